// The keys of this server by slot: how many there are, which ones, and those on their way to another shard or
// from one. Hears of every key that comes, changes or goes.
#pragma once

#include <cstdint>
#include <string_view>

#include "module/keyspace/slot_counters.hpp"
#include "module/keyspace/slot_dropper.hpp"
#include "module/keyspace/slot_export.hpp"
#include "module/keyspace/slot_import.hpp"
#include "module/keyspace/slot_index.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

struct Keyspace {
  Keyspace(const Api& api, std::uint64_t seed) : index(api, seed), dropper(api), exports(api), imports(api) {}

  void added(std::string_view key, int database) {
    has_foreign_database |= database != 0;
    if (database != 0) return;
    const core::Slot slot = core::key_slot(key);
    counters.added(slot);
    if (index.tracks(slot)) index.added(slot, key);
  }
  void removed(std::string_view key) {
    const core::Slot slot = core::key_slot(key);
    counters.removed(slot);
    if (exports.active()) exports.changed(slot, key);
    if (index.tracks(slot)) index.removed(slot, key);
  }
  // Changed or removed. A command tells of each key that it removed, or of another in the same slot (RENAME),
  // before anything else is told: what the data set lacks went with this one, which may be there again.
  void changed(const Api& api, Ctx* ctx, String* name) {
    const std::uint64_t keys = api.DbSize(ctx);
    if (keys >= counters.all() && !exports.active()) return;
    if (api.GetSelectedDb(ctx) != 0) return;  // the last writes of a set, on their way to a replica
    const std::string_view key = api.text(name);
    const core::Slot slot = core::key_slot(key);
    if (exports.active()) exports.changed(slot, key);
    if (keys >= counters.all()) return;
    counters.removed(slot, counters.all() - keys);
    if (index.tracks(slot) && api.KeyExists(ctx, name) == 0) index.removed(slot, key);
  }
  void touched(std::string_view key) {  // and maybe changed, of which no notification tells
    if (exports.active()) exports.touched(core::key_slot(key), key);
  }
  void emptied() {
    counters.clear();
    index.clear();
  }
  // The index knows how many keys a slot has that nobody has counted; it is asked for the next of them.
  void count_by_index() {
    const auto& guessed = counters.guessed();
    for (std::size_t next = guessed._Find_first(); next < core::slot_count; next = guessed._Find_next(next)) {
      const auto slot = static_cast<core::Slot>(next);
      if (!index.ready(slot)) return index.want(slot);
      counters.know(slot, index.known(slot));
    }
  }
  const core::SlotKeyCounts& counts() const { return counters.counts(); }

  SlotCounters counters;
  SlotIndex index;
  SlotDropper dropper;
  SlotExport exports;
  SlotImport imports;
  bool has_foreign_database = false;  // keys in one above 0, which a cluster cannot serve
};

}  // namespace vswim::module
