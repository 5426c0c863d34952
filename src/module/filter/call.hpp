// One command of one client on its way through the filter. Its arguments are read in place: the server's, or
// those of a command that this module runs.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.hpp"
#include "module/filter/client_table.hpp"
#include "module/filter/command_keys.hpp"
#include "module/filter/command_table.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/discard_transaction.hpp"

namespace vswim::module {

struct Arguments {
  const Api& api;
  FilterCtx* filter;              // null for a command that this module runs:
  int count;                      //
  String* const* list = nullptr;  // then these

  std::size_t size() const { return static_cast<std::size_t>(count); }
  String* at(int i) const { return list ? list[i] : api.CommandFilterArgGet(filter, i); }
  std::string_view operator[](int i) const { return api.text(at(i)); }
  bool has(int i, std::string_view word) const { return i < count && equal_ignoring_case((*this)[i], word); }
  // The server compares options as C strings, so it ignores whatever follows a zero byte.
  bool has_option(int i, std::string_view word) const {
    return i < count && equal_ignoring_case((*this)[i].substr(0, (*this)[i].find('\0')), word);
  }
  std::vector<std::string_view> words() const {
    std::vector<std::string_view> words;
    words.reserve(size());
    for (int i = 0; i < count; ++i) words.push_back((*this)[i]);
    return words;
  }
  void copy_to(std::vector<String*>& words) const {
    words.clear();
    for (int i = 0; i < count; ++i) words.push_back(at(i));
  }
  // Makes it the command `name` without arguments. From then on `count` is out of date.
  void replace_with(std::string_view name) const {
    String* word = api.make(name);
    for (int i = count - 1; i > 0; --i) api.CommandFilterArgDelete(filter, i);
    api.CommandFilterArgReplace(filter, 0, word);
  }
};

struct Call {
  const Arguments& arguments;
  const Command& command;
  ClientState& client;
  bool asking;           // it came after ASKING
  bool caching = false;  // after CLIENT CACHING YES
};

inline bool has_flag(const Api& api, const ClientState& client, std::uint64_t flag) {
  ClientInfo info;
  return api.GetClientInfoById(&info, client.id) == api_ok && (info.flags & flag) != 0;
}

// The server may have refused the MULTI that was passed on.
inline bool in_server_transaction(const Api& api, const ClientState& client) {
  return client.in_transaction && has_flag(api, client, client_flag_multi);
}

// Makes the server's transaction one of this module's. That ends its WATCH, after which it must not run.
inline void take_over_transaction(ClientState& client) {
  discard_transaction(client.id);
  client.end_transaction();
  client.begin_own_transaction(client.transaction_asking);
  client.watching = false;
}

}  // namespace vswim::module
