#include "module/commands/glob.hpp"

#include "core/registers/slots.hpp"

namespace vswim::module {

std::int32_t glob_slot(std::string_view pattern) {
  const std::size_t special = pattern.find_first_of("*?[\\");
  const std::string_view plain = pattern.substr(0, special);
  if (special == std::string_view::npos) return core::key_slot(pattern);
  const std::size_t open = plain.find('{');
  if (open == std::string_view::npos) return -1;
  const std::size_t close = plain.find('}', open + 1);
  if (close == std::string_view::npos || close == open + 1) return -1;
  return core::key_slot(plain);
}

}  // namespace vswim::module
