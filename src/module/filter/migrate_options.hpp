// MIGRATE host port key|"" db timeout [COPY] [REPLACE] [AUTH password] [AUTH2 user password] [KEYS key ...]
#pragma once

#include <string_view>

#include "module/filter/call.hpp"

namespace vswim::module {

// Returns the position of the option. If it is not there, the position is past the last argument.
inline int find_migrate_option(const Arguments& words, std::string_view name) {
  constexpr int first_option = 6;
  int at = first_option;
  while (at < words.count && !words.has_option(at, name)) {
    if (words.has_option(at, "keys")) return words.count;
    at += words.has_option(at, "auth") ? 2 : words.has_option(at, "auth2") ? 3 : 1;
  }
  return at;
}

}  // namespace vswim::module
