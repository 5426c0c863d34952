#include "base/text.hpp"

#include <charconv>

namespace vswim {

std::string lower_case(std::string word) {
  for (char& c : word) c = lower_case(c);
  return word;
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    const auto end = text.find(separator);
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) break;
    text.remove_prefix(end + 1);
    if (text.empty())
      parts.push_back(text);  // a trailing separator is an empty part, which no grammar here accepts
  }
  return parts;
}

std::vector<std::string_view> split_words(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> words;
  while (true) {
    const std::size_t start = text.find_first_not_of(separators);
    if (start == std::string_view::npos) return words;
    const std::size_t end = text.find_first_of(separators, start);
    words.push_back(text.substr(start, end == std::string_view::npos ? end : end - start));
    if (end == std::string_view::npos) return words;
    text.remove_prefix(end);
  }
}

std::optional<std::uint64_t> parse_number(std::string_view text, std::uint64_t max) {
  constexpr std::size_t digits_max = 19;  // never overflows 64 bits
  if (text.empty() || text.size() > digits_max || (text.size() > 1 && text[0] == '0')) return std::nullopt;
  std::uint64_t number = 0;
  for (const char c : text) {
    if (c < '0' || c > '9') return std::nullopt;
    number = number * 10 + static_cast<std::uint64_t>(c - '0');
  }
  if (number > max) return std::nullopt;
  return number;
}

std::optional<std::int64_t> parse_integer(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || text.empty()) return std::nullopt;
  const bool negative = text[0] == '-';
  const auto digits = text.substr(negative ? 1 : 0);
  if (digits.size() > 1 && digits[0] == '0')
    return std::nullopt;  // "007" and "-0" are no integers to a server
  if (negative && number == 0) return std::nullopt;
  return number;
}

std::optional<std::string_view> find_field(std::string_view fields, std::string_view name) {
  while (!fields.empty()) {
    const auto field = fields.substr(0, fields.find(' '));
    if (field.starts_with(name) && field.substr(name.size()).starts_with('='))
      return field.substr(name.size() + 1);
    fields.remove_prefix(std::min(field.size() + 1, fields.size()));
  }
  return std::nullopt;
}

bool plain_name(std::string_view text, std::size_t bytes_max) {
  constexpr std::string_view refused = " ,\"'[]{}<>=\\";
  return text.size() <= bytes_max && std::all_of(text.begin(), text.end(), [&](char c) {
           return c > ' ' && c < '\x7f' && refused.find(c) == std::string_view::npos;
         });
}

}  // namespace vswim
