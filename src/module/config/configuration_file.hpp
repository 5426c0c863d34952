// Edits the text of the server's configuration file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace vswim::module {

// A configuration file without the lines that give these settings.
std::string without_settings(std::string_view file, const std::vector<std::string_view>& names);
// Moves the line that loads this module before the first line that uses it as the loader, if it comes after that.
std::string with_own_module_first(std::string_view file);

}  // namespace vswim::module
