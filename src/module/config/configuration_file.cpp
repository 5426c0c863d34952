#include "module/config/configuration_file.hpp"

#include <algorithm>

#include "base/text.hpp"

namespace vswim::module {

std::string without_settings(std::string_view file, const std::vector<std::string_view>& names) {
  std::string result;
  while (!file.empty()) {
    const std::size_t newline = file.find('\n');
    const std::string_view line = file.substr(0, newline == std::string_view::npos ? newline : newline + 1);
    const auto words = split_words(line, " \t\r\n");
    const bool named = !words.empty() && std::ranges::any_of(names, [&](std::string_view name) {
      return equal_ignoring_case(words[0], name);
    });
    if (!named) result += line;
    file.remove_prefix(line.size());
  }
  return result;
}

}  // namespace vswim::module
