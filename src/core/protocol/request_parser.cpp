#include "core/protocol/request_parser.hpp"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "base/text.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view line_end = "\r\n";

ParsedRequest bad_request(const std::string& why) { return {.error = "ERR Protocol error: " + why}; }

std::optional<std::string_view> take_line(std::string_view& rest) {
  const auto end = rest.find(line_end);
  if (end == std::string_view::npos) return std::nullopt;
  return std::exchange(rest, rest.substr(end + line_end.size())).substr(0, end);
}

ParsedRequest parse_array(std::string_view bytes) {
  auto rest = bytes;
  const auto head = take_line(rest);
  if (!head) return {};
  const auto count = parse_integer(head->substr(1));
  if (!count || std::cmp_greater(*count, request_words_max)) return bad_request("invalid multibulk length");
  std::vector<std::string> words;
  while (std::cmp_less(words.size(), *count)) {
    if (!rest.empty() && rest.front() != '$')
      return bad_request(std::string("expected '$', got '") + rest.front() + "'");
    const auto line = take_line(rest);
    if (!line) return {};
    const auto size = parse_integer(line->substr(1)).value_or(-1);
    if (size < 0 || std::cmp_greater(size, request_bytes_max)) return bad_request("invalid bulk length");
    if (rest.size() < size + line_end.size()) return {};
    if (!rest.substr(size).starts_with(line_end)) return bad_request("invalid CRLF in request");
    words.emplace_back(rest.substr(0, size));
    rest.remove_prefix(size + line_end.size());
  }
  return {bytes.size() - rest.size(), std::move(words)};
}

bool is_blank(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
char take_char(std::string_view& rest) { return std::exchange(rest, rest.substr(1)).front(); }

// Behind a backslash between double quotes.
char take_escaped(std::string_view& rest) {
  constexpr std::string_view letters = "nrtba", meanings = "\n\r\t\b\a";
  const char c = take_char(rest);
  unsigned char byte = 0;
  if (c == 'x' && rest.size() >= 2 &&
      std::from_chars(rest.data(), rest.data() + 2, byte, 16).ptr == rest.data() + 2) {
    rest.remove_prefix(2);
    return static_cast<char>(byte);
  }
  const auto known = letters.find(c);
  return known == std::string_view::npos ? c : meanings[known];
}

// None: a quote is not closed, or not at the end of the word.
std::optional<std::string> take_word(std::string_view& rest) {
  std::string word;
  char quote = 0;
  while (!rest.empty()) {
    const char c = take_char(rest);
    if (quote == 0 && is_blank(c)) break;
    if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else if (quote != 0 && c == quote) {
      return rest.empty() || is_blank(rest.front()) ? std::optional(word) : std::nullopt;
    } else if (quote != 0 && c == '\\' && !rest.empty() && (quote == '"' || rest.front() == quote)) {
      word += take_escaped(rest);
    } else {
      word += c;
    }
  }
  return quote == 0 ? std::optional(word) : std::nullopt;
}

ParsedRequest parse_inline(std::string_view bytes) {
  const auto end = bytes.find('\n');
  if (end == std::string_view::npos) return {};
  std::vector<std::string> words;
  for (auto rest = bytes.substr(0, end); !rest.empty();) {
    if (is_blank(rest.front())) {
      rest.remove_prefix(1);
      continue;
    }
    auto word = take_word(rest);
    if (!word) return bad_request("unbalanced quotes in request");
    if (words.size() == request_words_max) return bad_request("too big inline request");
    words.push_back(std::move(*word));
  }
  return {end + 1, std::move(words)};
}

}  // namespace

ParsedRequest parse_request(std::string_view bytes) {
  bytes = bytes.substr(0, request_bytes_max);
  auto request = bytes.starts_with('*') ? parse_array(bytes) : parse_inline(bytes);
  if (request.bytes == 0 && request.error.empty() && bytes.size() == request_bytes_max)
    return bad_request("a request to this port has at most " + std::to_string(request_bytes_max) + " bytes");
  return request;
}

}  // namespace vswim::core
