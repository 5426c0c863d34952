// Keys of slots that arrive: what Core asks for with EmptySlots and ImportKeys, done in small steps as writes
// that replicas and AOF follow. Where memory is full the server evicts first, as for a client's write. Pauses
// while CLIENT PAUSE holds writes. Main thread only.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "core/engine.hpp"
#include "module/keyspace/eviction.hpp"
#include "module/keyspace/key_scan.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class SlotImport {
 public:
  struct Answer {
    core::TransferId transfer = 0;
    std::string error;  // of the server, that refused a key
  };

  explicit SlotImport(const Api& api) : api_(api), scan_(api), eviction_(api) {}

  void empty(const core::EmptySlots& action) { waiting_.emplace_back(action); }
  void import(core::ImportKeys action) { waiting_.emplace_back(std::move(action)); }
  void clear();  // no primary any more: nothing of it is wanted
  bool working() const { return !waiting_.empty(); }
  // The next step restores values of other modules. It has to run as a client's command, or a value that fails to load ends the server.
  bool needs_client() const;
  struct
      Replicas {  // They would skip a key that they cannot load and still acknowledge the offset, so a failover would lose it.
    bool any_on_valkey_8 = false;
    std::string missing_module;
  };
  std::vector<Answer> step(Ctx* ctx, Instant now, const core::SlotKeyCounts& counts,
                           const Replicas& replicas);

 private:
  static constexpr int keys_per_step = 1'000;

  bool empty_further(Ctx* ctx, const core::EmptySlots& action, const core::SlotKeyCounts& counts,
                     std::string& error);
  std::string write(Ctx* ctx, const core::ImportKeys& batch);
  std::string write(Ctx* ctx, const core::MovedKey& key);

  const Api& api_;
  KeyScan scan_;
  Eviction eviction_;
  std::deque<std::variant<core::EmptySlots, core::ImportKeys>> waiting_;
};

}  // namespace vswim::module
