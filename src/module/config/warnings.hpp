// Finds settings that are valid but probably not what the user meant. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "module/config/arguments.hpp"

namespace vswim::module {

// Each is a sentence without its full stop, and none contains a password. `file`: the text of the configuration file.
std::vector<std::string> configuration_warnings(const OwnSettings& own, std::string_view file,
                                                std::uint16_t client_port, std::uint16_t bus_port);

}  // namespace vswim::module
