// A RESP reply as a value, so that Core answers CLUSTER commands without knowing a server.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace vswim::core {

struct Reply {
  struct Simple {
    std::string text;
  };  // +OK
  struct Error {
    std::string text;
  };  // -ERR ... (with its code, without the dash)
  struct Bulk {
    std::string text;
  };
  struct Verbatim {
    std::string text;
  };  // RESP3 verbatim "txt", RESP2 bulk (CLUSTER NODES, INFO)
  struct Null {};
  using Array = std::vector<Reply>;
  struct Map {
    std::vector<std::pair<Reply, Reply>> entries;
  };  // RESP3 map, RESP2 flat array

  std::variant<Simple, Error, Bulk, Verbatim, Null, std::int64_t, Array, Map> value;

  static Reply ok() { return {Simple{"OK"}}; }
  static Reply error(std::string text) { return {Error{std::move(text)}}; }
  static Reply bulk(std::string text) { return {Bulk{std::move(text)}}; }
  static Reply integer(std::int64_t n) { return {n}; }
};

inline constexpr const char* not_an_integer = "ERR value is not an integer or out of range";

// With `plain`, for RESP2, it is an array of lines, because a terminal would show one long text full of escapes.
Reply text_reply(const std::string& text, bool plain);
Reply::Array bulks(const std::vector<std::string>& words);

// The text of a simple, bulk or verbatim reply; of others nothing.
std::string_view reply_text(const Reply& reply);
// Of an error, with its code; else empty.
std::string_view reply_error(const Reply& reply);
// Of a map, which is a flat array in the older protocol.
std::vector<std::pair<const Reply*, const Reply*>> entries_of(const Reply& reply);
const Reply* value_of(const Reply& reply, std::string_view name);  // null: it has none of that name

}  // namespace vswim::core
