// Removes the keys of slots that another shard's log holds for good (rule I21): a scan in small steps, every
// key deleted by a propagated UNLINK, so that replicas and AOF follow. The keys live on elsewhere: as
// natively this server's subscribers hear of no deletion, other modules and clients that track keys do.
// Pauses while CLIENT PAUSE holds writes.
#pragma once

#include <bitset>
#include <string>
#include <string_view>
#include <vector>

#include "core/engine.hpp"
#include "core/routing/routing_table.hpp"
#include "module/keyspace/key_scan.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

std::string error_of(const Reply& reply, const char* command);  // empty: it was carried out
// The first error. Many keys at once: a command costs more than a key.
std::string unlink(const Api& api, Ctx* ctx, const std::vector<std::string>& keys);
// The same of keys that are not deleted, but here no more.
std::string unlink_quietly(const Api& api, Ctx* ctx, const std::vector<std::string>& keys);
// One step of such a scan; true when the pass is complete. `error`: of the first key that could not go.
bool unlink_step(const Api& api, Ctx* ctx, KeyScan& scan, const std::bitset<core::slot_count>& slots,
                 int keys, std::string& error);

class SlotDropper {
 public:
  explicit SlotDropper(const Api& api) : api_(api), scan_(api) {}
  void drop(const std::vector<core::Slot>& slots);
  // Forgets all orders. Core repeats those that still hold once this server is a primary again.
  void cancel() { slots_.reset(); }
  bool working() const { return slots_.any(); }
  void step(Ctx* ctx);
  // The slot is served here again: what is in it stays.
  void keep(core::Slot slot) { slots_.reset(slot); }
  void keep_what_came_back(const core::RoutingTable& table);

 private:
  static constexpr int keys_per_step = 500;

  const Api& api_;
  std::bitset<core::slot_count> slots_;
  KeyScan scan_;
};

}  // namespace vswim::module
