// Which settings SWIM.ALL compares and manages, and under which of their names. It does no I/O.
#pragma once

#include <string>
#include <string_view>

namespace vswim::module {

std::string canonical_setting(std::string name);  // It turns "MasterAuth" into "primaryauth".
// These take a canonical name.
bool is_own_to_each_server(std::string_view name);             // It is expected to differ, as a port does.
std::string why_not_manageable(std::string_view name);         // The text is empty if it may be managed.
bool is_listed(std::string_view name, std::string_view list);  // The list may use other spellings.

}  // namespace vswim::module
