// The config epoch of this node's shard. Natively it decides who owns a slot; here claims do, and the epoch
// is for those who read it: a promotion raises it, no two primaries keep the same, and SET-CONFIG-EPOCH and
// BUMPEPOCH change it.
#include <algorithm>

#include "base/text.hpp"
#include "core/commands/commands.hpp"

namespace vswim::core {

std::uint64_t current_epoch(const Machine& m) {
  return std::max({m.view.epoch_seen(), m.epochs.own, m.epochs.before_reset});
}

void take_up_epoch(Machine& m, bool was_elsewhere) {
  const auto* meta = m.view.shard(m.view.own_shard());
  // Gossip may lag behind the log (a node that has just returned): what the log said meanwhile counts as
  // well.
  if (was_elsewhere || (meta != nullptr && meta->primary && *meta->primary != m.view.self())) {
    m.epochs.own = current_epoch(m) + 1;
  } else if (meta != nullptr) {
    m.epochs.own = std::max(m.epochs.own, meta->epoch);
  }
}

void leave_epoch(Machine& m) { m.epochs.own = 0; }

void reset_epoch(Machine& m, std::uint64_t before, bool hard) {
  m.epochs.before_reset = before;
  if (hard) leave_epoch(m);
}

void resolve_epoch_ties(Machine& m) {
  if (!m.primary_here || m.alone()) return;
  auto& own = m.epochs.own;
  own = std::max(own, m.view.epoch_of(m.view.own_shard()));
  std::uint64_t before_me = 0;  // primaries with my epoch and a higher id: the highest id keeps it
  for (const auto& [shard, members] : m.view.shards()) {
    const auto* meta = m.view.shard(shard);
    if (shard == m.view.own_shard() || meta == nullptr || !meta->primary) continue;
    if (meta->epoch == own && *meta->primary > m.view.self()) ++before_me;
  }
  if (before_me > 0) own = current_epoch(m) + before_me;
  m.unpublished = true;
}

Reply set_config_epoch(Machine& m, const Arguments& a) {
  const auto epoch = parse_integer(a[1]);
  if (!epoch) return Reply::error(not_an_integer);
  if (*epoch < 0) return Reply::error("ERR Invalid config epoch specified: " + std::to_string(*epoch));
  if (!m.alone()) {
    return Reply::error(
        "ERR The user can assign a config epoch only when the node does not know any other node.");
  }
  if (m.epochs.own != 0) return Reply::error("ERR Node config epoch is already non-zero");
  m.epochs.own = static_cast<std::uint64_t>(*epoch);
  m.unpublished = true;
  return Reply::ok();
}

Reply bump_epoch(Machine& m) {
  const bool highest = m.epochs.own != 0 && m.epochs.own == current_epoch(m);
  if (!highest) m.epochs.own = current_epoch(m) + 1;
  m.epochs.bumped = m.epochs.own;
  m.unpublished = true;
  return {Reply::Simple{(highest ? "STILL " : "BUMPED ") + std::to_string(m.epochs.own)}};
}

}  // namespace vswim::core
