#include "sentinel/protocol.hpp"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "base/overloaded.hpp"
#include "core/commands/command_table.hpp"

namespace vswim::sentinel {

namespace {

constexpr std::string_view line_end = "\r\n";

Request bad_request(const std::string& why) { return {.error = "ERR Protocol error: " + why}; }

std::optional<std::string_view> take_line(std::string_view& rest) {
  const auto end = rest.find(line_end);
  if (end == std::string_view::npos) return std::nullopt;
  return std::exchange(rest, rest.substr(end + line_end.size())).substr(0, end);
}

Request parse_array(std::string_view bytes) {
  auto rest = bytes;
  const auto head = take_line(rest);
  if (!head) return {};
  const auto count = core::parse_integer(head->substr(1));
  if (!count || std::cmp_greater(*count, request_words_max)) return bad_request("invalid multibulk length");
  Words words;
  while (std::cmp_less(words.size(), *count)) {
    if (!rest.empty() && rest.front() != '$')
      return bad_request(std::string("expected '$', got '") + rest.front() + "'");
    const auto line = take_line(rest);
    if (!line) return {};
    const auto size = core::parse_integer(line->substr(1)).value_or(-1);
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

Request parse_inline(std::string_view bytes) {
  const auto end = bytes.find('\n');
  if (end == std::string_view::npos) return {};
  Words words;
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

// Errors quote clients, who must not end the line.
void write_line(std::string& out, char kind, std::string_view text) {
  out += kind;
  for (const char c : text) out += c == '\r' || c == '\n' ? ' ' : c;
  out += line_end;
}

void write_text(std::string& out, char kind, std::string_view text) {
  write_line(out, kind, std::to_string(text.size()));
  out.append(text).append(line_end);
}

void write_items(std::string& out, char kind, const Reply::Array& items, bool resp3) {
  write_line(out, kind, std::to_string(items.size()));
  for (const auto& item : items) write_reply(out, item, resp3);
}

}  // namespace

Request parse_request(std::string_view bytes) {
  bytes = bytes.substr(0, request_bytes_max);
  auto request = bytes.starts_with('*') ? parse_array(bytes) : parse_inline(bytes);
  if (request.bytes == 0 && request.error.empty() && bytes.size() == request_bytes_max)
    return bad_request("a request to this port has at most " + std::to_string(request_bytes_max) + " bytes");
  return request;
}

void write_reply(std::string& out, const Reply& reply, bool resp3) {
  std::visit(Overloaded{[&](const Reply::Simple& simple) { write_line(out, '+', simple.text); },
                        [&](const Reply::Error& error) { write_line(out, '-', error.text); },
                        [&](const Reply::Bulk& bulk) { write_text(out, '$', bulk.text); },
                        [&](const Reply::Verbatim& page) {
                          write_text(out, resp3 ? '=' : '$', (resp3 ? "txt:" : "") + page.text);
                        },
                        [&](const Reply::Null&) { out += resp3 ? "_\r\n" : "$-1\r\n"; },
                        [&](std::int64_t number) { write_line(out, ':', std::to_string(number)); },
                        [&](const Reply::Array& items) { write_items(out, '*', items, resp3); },
                        [&](const Reply::Map& map) {
                          write_line(out, resp3 ? '%' : '*',
                                     std::to_string(map.entries.size() * (resp3 ? 1 : 2)));
                          for (const auto& [name, value] : map.entries) {
                            write_reply(out, name, resp3);
                            write_reply(out, value, resp3);
                          }
                        }},
             reply.value);
}

void write_push(std::string& out, const Reply::Array& items, bool resp3) {
  write_items(out, resp3 ? '>' : '*', items, resp3);
}

void write_no_array(std::string& out, bool resp3) { out += resp3 ? "_\r\n" : "*-1\r\n"; }

Reply::Array bulks(const Words& words) {
  Reply::Array items;
  items.reserve(words.size());
  for (const auto& word : words) items.push_back(Reply::bulk(word));
  return items;
}

std::string lower_case(std::string word) {
  for (char& c : word) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return word;
}

}  // namespace vswim::sentinel
