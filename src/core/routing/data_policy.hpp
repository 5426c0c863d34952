// What distinguishes a cluster from a set (docs/one-data-set.md). Code asks for the property that it depends on, and never for
// which of the two it is in. core/policy chooses the row, and has the rules by which each of them forms.
#pragma once

namespace vswim::core {

struct DataPolicy {
  bool routes_by_slot;       // Otherwise one primary serves every key, and the filter does not look at keys.
  bool counts_keys_by_slot;  // That needs a notification for each new key.
  bool presents_cluster;     // in INFO, CONFIG GET, redirections and advice
  bool relays_messages;      // PUBLISH goes over the bus instead of the replication stream.
  bool has_all_databases;
  bool has_one_shard;
  bool can_be_demoted;  // A standby may take its slots away.
  friend bool operator==(const DataPolicy&, const DataPolicy&) = default;
};
constexpr DataPolicy cluster_policy{true, true, true, true, false, false, true};
constexpr DataPolicy set_policy{false, false, false, false, true, true, false};

}  // namespace vswim::core
