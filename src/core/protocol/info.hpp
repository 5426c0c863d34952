// Reads the fields of INFO and CLUSTER INFO, which are lines of the form "name:value".
#pragma once

#include <cstdint>
#include <string_view>

namespace vswim::core {

std::string_view info_value(std::string_view info,
                            std::string_view name);  // It is empty if there is no such field.
std::uint64_t info_number(std::string_view info,
                          std::string_view name);  // It is 0 if the field is missing or no number.

}  // namespace vswim::core
