#include "core/protocol/info.hpp"

#include <limits>

#include "base/text.hpp"

namespace vswim::core {

std::string_view info_value(std::string_view info, std::string_view name) {
  for (auto at = info.find(name); at != std::string_view::npos; at = info.find(name, at + 1)) {
    const auto rest = info.substr(at + name.size());
    if ((at == 0 || info[at - 1] == '\n') && rest.starts_with(':'))
      return rest.substr(1, rest.find_first_of("\r\n") - 1);
  }
  return {};
}

std::uint64_t info_number(std::string_view info, std::string_view name) {
  return parse_number(info_value(info, name), std::numeric_limits<std::int64_t>::max()).value_or(0);
}

}  // namespace vswim::core
