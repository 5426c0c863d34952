#include "sim/regions/ledger.hpp"

#include "core/slots/slot_tags.hpp"

namespace vswim::sim {

Ledger::Ledger(Cluster& cluster, Rng rng) : cluster_(cluster), rng_(rng) {
  for (const int slot : {1'000, 6'000, 10'000, 15'000}) slots_.push_back({static_cast<core::Slot>(slot)});
}

void Ledger::start() {
  write(slots_[rng_.below(slots_.size())]);
  for (auto& slot : slots_) read(slot);
  cluster_.scheduler().after(microseconds(static_cast<std::int64_t>(rng_.below(40'000))),
                             [this] { start(); });
}

std::optional<NodeIndex> Ledger::server_of(core::Slot slot) {
  for (NodeIndex index = 0; index < cluster_.size(); ++index) {
    if (cluster_.serves(index) && cluster_.node(index).core().routing().served[slot]) return index;
  }
  return std::nullopt;
}

void Ledger::write(UsedSlot& slot) {
  const auto server = server_of(slot.number);
  if (!server) return void(++failed_writes);
  const auto key = "{" + core::slot_tag(slot.number) + "}" + std::to_string(++keys_);
  cluster_.node(*server).write_key(key, "1", [this, key, &slot](core::Decision decision) {
    decision == core::Decision::serve ? slot.writes.push_back({key, cluster_.now()}) : void(++failed_writes);
  });
}

// A failover may lose writes, but a migration must not. After a migration, the previous server keeps serving other slots.
void Ledger::note_new_server(UsedSlot& slot, NodeIndex server) {
  const auto previous = std::exchange(slot.server, server);
  if (previous && cluster_.serves(*previous) &&
      !cluster_.node(*previous).core().routing().served[slot.number])
    return;
  for (auto& one : slot.writes) one.was_lost |= !cluster_.node(server).engine().data().contains(one.key);
}

// It reads the routing table from outside, as a command does that comes first after a freeze. A write that a failover has lost is
// not expected anywhere.
void Ledger::read(UsedSlot& slot) {
  const auto server = server_of(slot.number);
  if (server && server != slot.server) note_new_server(slot, *server);
  for (NodeIndex index = 0; checks_reads && server && index < cluster_.size(); ++index) {
    auto& node = cluster_.node(index);
    if (!node.alive() || !node.core().routing().read_bound.is_set || !node.core().routing().replica_here)
      continue;
    if (core::decide(node.core().routing(), {slot.number, false, true}, node.clock_now()) !=
        core::Decision::serve)
      continue;
    ++bounded_reads;
    const auto is_due = [&](const Write& one) {
      return one.acknowledged + node.config().replica_max_age <= cluster_.now();
    };
    const auto due =
        static_cast<std::size_t>(std::ranges::partition_point(slot.writes, is_due) - slot.writes.begin());
    if (due == 0) continue;
    for (const auto* one : {&slot.writes[due - 1], &slot.writes[rng_.below(due)]}) {
      if (!one->was_lost && !node.engine().data().contains(one->key) &&
          cluster_.node(*server).engine().data().contains(one->key))
        cluster_.oracle().violations.add("I35", node_name(index), cluster_.now(),
                                         "answers without " + one->key + ", which is " +
                                             std::to_string((cluster_.now() - one->acknowledged).ms()) +
                                             " ms old");
    }
  }
}

void Ledger::expect_writes(WorldTime from, WorldTime until, const std::string& event,
                           const core::SlotSet& excused) {
  for (const auto& slot : slots_) {
    const auto server = server_of(slot.number);
    const auto lost = std::ranges::find_if(slot.writes, [&](const Write& one) {
      return one.acknowledged >= from && one.acknowledged < until &&
             (!server || !cluster_.node(*server).engine().data().contains(one.key));
    });
    if (lost != slot.writes.end() && !excused[slot.number])
      cluster_.oracle().violations.add("I37", "all", cluster_.now(), event + " has lost " + lost->key);
  }
}

}  // namespace vswim::sim
