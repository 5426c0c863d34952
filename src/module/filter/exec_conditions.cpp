#include "module/filter/exec_conditions.hpp"

#include "base/text.hpp"

namespace vswim::module {

std::optional<std::vector<ExecCondition>> parse_exec_conditions(const std::vector<std::string_view>& words) {
  std::vector<ExecCondition> conditions;
  for (std::size_t at = 1; at < words.size();) {
    const auto is = [&](std::string_view name) { return equal_ignoring_case(words[at], name); };
    const bool compares = is("ifeq") || is("ifne");
    const std::size_t length = compares ? 3 : 2;
    if ((!compares && !is("nx") && !is("xx")) || at + length > words.size()) return std::nullopt;
    conditions.push_back({std::string(words[at + 1]),
                          compares ? std::optional<std::string>(words[at + 2]) : std::nullopt,
                          is("ifne") || is("nx")});
    at += length;
  }
  return conditions;
}

}  // namespace vswim::module
