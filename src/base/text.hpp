// Words and numbers in the texts of servers, peers and users. Only ASCII letters have a case.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vswim {

constexpr char lower_case(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }
std::string lower_case(std::string word);

inline bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](char x, char y) { return lower_case(x) == lower_case(y); });
}

std::vector<std::string_view> split(std::string_view text, char separator);  // Parts may be empty.
std::vector<std::string_view> split_words(std::string_view text,
                                          std::string_view separators = " \t,");  // Words may not.

// Returns the value of the first field with that name in "name=value name=value ...".
std::optional<std::string_view> find_field(std::string_view fields, std::string_view name);
inline std::string_view field_of(std::string_view fields, std::string_view name) {
  return find_field(fields, name).value_or("");
}

// What may stand in a line of CLUSTER NODES: printable, no space, comma, quote or bracket.
bool plain_name(std::string_view text, std::size_t bytes_max);

constexpr std::uint64_t largest_counter = 9'000'000'000'000'000'000;  // It fits a signed integer.
// Accepts decimal digits only, without a sign, spaces or leading zeros, up to `max`.
std::optional<std::uint64_t> parse_number(std::string_view text, std::uint64_t max = largest_counter);
// Accepts exactly the 64-bit integers that a server accepts.
std::optional<std::int64_t> parse_integer(std::string_view text);

}  // namespace vswim
