// The servers that follow this one: who each says it is, and up to where it has said that it has everything.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "core/engine.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class Followers {
 public:
  explicit Followers(const Api& api) : api_(api) {}

  // REPLCONF <what> <value>, or "psync": from here on it gets the stream. True: it has said how far it is.
  bool says(std::uint64_t client, std::string_view what, std::string_view value);
  void gone(std::uint64_t client) {
    followers_.erase(client);
    on_valkey_8_.erase(client);
  }
  bool any_on_valkey_8() const { return !on_valkey_8_.empty(); }
  std::vector<core::ReplicaProgress> list() const;
  core::ServerAddress address_of(std::uint64_t client) const;  // as far as it told

 private:
  const Api& api_;
  std::map<std::uint64_t, core::ReplicaProgress> followers_;  // `link` is empty until it gets the stream
  std::set<std::uint64_t> on_valkey_8_;
};

}  // namespace vswim::module
