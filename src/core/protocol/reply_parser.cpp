#include "core/protocol/reply_parser.hpp"

#include <algorithm>
#include <utility>

#include "base/text.hpp"

namespace vswim::core {

namespace {

using State = ParsedReply::State;

constexpr std::size_t line_bytes_max = 64 * 1024;
constexpr std::size_t values_max = 1'000'000;
constexpr int depth_max = 8;

class Parser {
 public:
  explicit Parser(std::string_view bytes) : bytes_(bytes) {}

  State value(Reply& into, int depth) {
    if (depth > depth_max || ++values_ > values_max) return State::bad;
    std::string_view line;
    if (const auto state = take_line(line); state != State::whole) return state;
    if (line.empty()) return State::bad;
    const char kind = line.front();
    line.remove_prefix(1);
    switch (kind) {
      case '+':
      case ',': into.value = Reply::Simple{std::string(line)}; return State::whole;
      case '-': into.value = Reply::Error{std::string(line)}; return State::whole;
      case '_': into.value = Reply::Null{}; return line.empty() ? State::whole : State::bad;
      case '#':
        into.value = std::int64_t{line == "t" ? 1 : 0};
        return line == "t" || line == "f" ? State::whole : State::bad;
      default: break;
    }
    const auto number = parse_integer(line);
    if (!number || std::string_view(":$=*~%").find(kind) == std::string_view::npos) return State::bad;
    if (kind == ':') {
      into.value = *number;
      return State::whole;
    }
    if (*number == -1 && (kind == '$' || kind == '*')) {
      into.value = Reply::Null{};
      return State::whole;
    }
    if (*number < 0) return State::bad;
    const auto count = static_cast<std::size_t>(*number);
    if (kind == '$' || kind == '=') return text(into, count, kind == '=');
    return kind == '%' ? map(into, count, depth) : array(into, count, depth);
  }

  std::size_t read() const { return at_; }

 private:
  State take_line(std::string_view& into) {
    const auto rest = bytes_.substr(at_);
    const auto end = rest.substr(0, line_bytes_max).find('\r');
    if (end == std::string_view::npos) return rest.size() < line_bytes_max ? State::partial : State::bad;
    if (end + 1 == rest.size()) return State::partial;
    into = rest.substr(0, end);
    at_ += end + 2;
    return rest[end + 1] == '\n' && into.find('\n') == std::string_view::npos ? State::whole : State::bad;
  }

  State text(Reply& into, std::size_t size, bool verbatim) {
    constexpr std::string_view end = "\r\n";
    constexpr std::size_t format = 4;  // "txt:"
    if (size > reply_bytes_max || (verbatim && size < format)) return State::bad;
    const auto rest = bytes_.substr(at_);
    if (rest.size() < size + end.size()) return State::partial;
    if (rest.substr(size, end.size()) != end) return State::bad;
    at_ += size + end.size();
    if (verbatim) {
      into.value = Reply::Verbatim{std::string(rest.substr(format, size - format))};
    } else {
      into.value = Reply::Bulk{std::string(rest.substr(0, size))};
    }
    return State::whole;
  }

  State array(Reply& into, std::size_t count, int depth) {
    Reply::Array items;
    for (std::size_t i = 0; i < count; ++i) {
      Reply item;
      if (const auto state = value(item, depth + 1); state != State::whole) return state;
      items.push_back(std::move(item));
    }
    into.value = std::move(items);
    return State::whole;
  }

  State map(Reply& into, std::size_t count, int depth) {
    Reply::Map map;
    for (std::size_t i = 0; i < count; ++i) {
      std::pair<Reply, Reply> entry;
      for (Reply* part : {&entry.first, &entry.second}) {
        if (const auto state = value(*part, depth + 1); state != State::whole) return state;
      }
      map.entries.push_back(std::move(entry));
    }
    into.value = std::move(map);
    return State::whole;
  }

  std::string_view bytes_;
  std::size_t at_ = 0, values_ = 0;
};

}  // namespace

ParsedReply parse_reply(std::string_view bytes) {
  Parser parser(bytes);
  ParsedReply parsed;
  parsed.state = parser.value(parsed.reply, 0);
  if (parsed.state == State::partial && bytes.size() > reply_bytes_max) parsed.state = State::bad;
  if (parsed.state == State::whole) {
    parsed.bytes = parser.read();
  } else {
    parsed.reply = Reply{};
  }
  return parsed;
}

}  // namespace vswim::core
