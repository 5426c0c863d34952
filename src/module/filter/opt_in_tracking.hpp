// CLIENT TRACKING ON OPTIN: such a client says CLIENT CACHING YES before what it will cache, and clients do
// so before a transaction. The server forgets that at the next command unless its own MULTI follows, and in
// that nobody can be told where a slot went. So the first such MULTI has the connection track all that it
// reads from then on: its transactions can be this module's, and no change of a cached key goes untold.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "module/filter/client_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class OptInTracking {
 public:
  explicit OptInTracking(const Api& api) : api_(api) {}

  // A CLIENT command passes by.
  void on_client(FilterCtx* filter, ClientState& client, int count);
  // A MULTI right behind CLIENT CACHING YES does. True: its answer will be OK, and the rest of the
  // transaction is this module's.
  bool begins_transaction(FilterCtx* filter, const ClientState& client);
  void forget(std::uint64_t client) { followed_.erase(client); }

 private:
  struct Followed {
    std::vector<std::string> words;  // CLIENT TRACKING ON ... without OPTIN
    std::uint64_t redirect = 0;
    bool opts_in = false, opts_out = false, broadcast = false;
    bool tracks_all = false;

    bool may_follow(const Followed& last) const {
      return broadcast == last.broadcast && !(opts_in && last.opts_out) && !(opts_out && last.opts_in);
    }
  };
  std::optional<Followed> read(FilterCtx* filter, int count) const;
  void replace(FilterCtx* filter, const std::vector<std::string>& words) const;

  const Api& api_;
  std::unordered_map<std::uint64_t, Followed> followed_;
};

}  // namespace vswim::module
