// Patterns of the server's kind (KEYS, SCAN MATCH, PSUBSCRIBE): * ? [classes] \escapes. Pure.
#pragma once

#include <string_view>

namespace vswim {

bool glob_matches(std::string_view pattern, std::string_view text);

}  // namespace vswim
