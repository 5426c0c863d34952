// Functions that other modules get in the place of the server's.
#pragma once

#include <span>
#include <string_view>

namespace vswim::module {

struct Substitute {
  template <class Function>
  Substitute(std::string_view its_name, Function* its_function)
      : name(its_name), function(reinterpret_cast<void*>(its_function)) {}
  std::string_view name;  // It lacks the prefix ValkeyModule_ or RedisModule_.
  void* function;
};

using Substitutes = std::span<const Substitute>;

}  // namespace vswim::module
