#include "module/config/configuration_file.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "module/server_api/directives.hpp"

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

std::string with_own_module_first(std::string_view file) {
  auto lines = split(file, '\n');
  const auto first_guest =
      std::ranges::find_if(lines, [](auto line) { return loads_guest(split_directive(line)); });
  if (first_guest == lines.end()) return std::string(file);
  const std::string library = split_directive(*first_guest)[1];
  const auto own = std::find_if(first_guest, lines.end(), [&](auto line) {
    const Directive words = split_directive(line);
    return loads_module(words) && !loads_guest(words) && words[1] == library;
  });
  if (own != lines.end()) std::rotate(first_guest, own, own + 1);
  std::string result;
  for (const auto line : lines) result.append(line).push_back('\n');
  result.pop_back();
  return result;
}

}  // namespace vswim::module
