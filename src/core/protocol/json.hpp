// JSON for programs that ask a server: texts, objects and arrays, on one line.
#pragma once

#include <array>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

#include "base/joined.hpp"

namespace vswim::core {

inline std::string quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    if (static_cast<unsigned char>(c) >= ' ') {
      out += c;
    } else {
      std::array<char, 8> code{};
      std::snprintf(code.data(), code.size(), "\\u%04x", static_cast<unsigned>(c));
      out += code.data();
    }
  }
  return out + "\"";
}

class JsonObject {
 public:
  JsonObject& text(const char* name, std::string_view value) { return raw(name, quoted(value)); }
  JsonObject& number(const char* name, std::int64_t value) { return raw(name, std::to_string(value)); }
  JsonObject& flag(const char* name, bool value) { return raw(name, value ? "true" : "false"); }
  JsonObject& raw(const char* name, const std::string& value) {
    fields_ += (fields_.empty() ? "" : ",") + quoted(name) + ":" + value;
    return *this;
  }
  std::string done() const { return "{" + fields_ + "}"; }

 private:
  std::string fields_;
};

template <class Items, class Text>
std::string array_of(const Items& items, const Text& text) {
  return "[" + joined(items, ",", text) + "]";
}

}  // namespace vswim::core
