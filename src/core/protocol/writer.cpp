#include "core/protocol/writer.hpp"

#include "base/overloaded.hpp"

namespace vswim::core {

namespace {

// Errors quote clients, who must not end the line.
void write_line(std::string& out, char kind, std::string_view text) {
  out += kind;
  for (const char c : text) out += c == '\r' || c == '\n' ? ' ' : c;
  out += "\r\n";
}

void write_text(std::string& out, char kind, std::string_view text) {
  write_line(out, kind, std::to_string(text.size()));
  out.append(text).append("\r\n");
}

void write_items(std::string& out, char kind, const Reply::Array& items, bool resp3) {
  write_line(out, kind, std::to_string(items.size()));
  for (const auto& item : items) write_reply(out, item, resp3);
}

}  // namespace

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

std::string command_bytes(const std::vector<std::string>& words) {
  std::string bytes;
  write_items(bytes, '*', bulks(words), false);
  return bytes;
}

}  // namespace vswim::core
