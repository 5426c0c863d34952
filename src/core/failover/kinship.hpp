// Decides whether this shard gives way to one that was founded in its place, or to the one that it substitutes for (lineage.hpp).
// A shard that a user has founded always wins. Nobody has vouched that the servers behind a substitute are gone, so:
//
// - A shard that went on serving wins over its substitutes.
// - One that did not gives way to them, and takes no lease while one of their servers is alive.
// - Of two substitutes, the one that began with more data wins.
//
// A substitute gives way only to a primary that has just said that it serves.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class Kinship : Component {
 public:
  using Component::Component;

  void step();
  bool on_facts(const ShardId& shard,
                const status::Facts& facts);  // Returns false if it has not asked that shard.
  void reset() { s_ = {}; }

  std::optional<ShardId> winner() const;  // the shard that this one gives way to
  std::optional<ShardId> winner_by_user() const;
  bool went_on() const;  // This shard serves, and has for a lease.
  Instant leaseless_since() const { return s_.leaseless_since; }
  bool claims_count(
      const NodeId& with) const;  // A comparison of claims with that node may cost either side its keys.
  static constexpr Duration poll_interval = milliseconds(500);

 private:
  Instant last_service() const;
  void note_service();
  void withdraw_claims_of_losers();

  struct State {
    Instant leaseless_since = Instant::never();
    Instant served_since{}, served_at = Instant::long_ago();  // as this node saw it while it had a lease
    bool served_while_split = false;  // At the last input, a member may have been substituting.
    std::optional<ShardId> asked, gives_way_to;
    Instant gives_way_until = Instant::long_ago();
    Instant next_request{}, next_withdrawal{};
  } s_;
};

// A majority gets this long to respond. It may have to wait for a lease to end, and to elect a leader.
inline Duration time_for_a_majority(const Settings& settings) { return settings.lease_ttl + seconds(1); }
// The shard that a user has founded in place of this one, or in place of that successor. It also replaces the substitutes of the
// old shard, as long as one of its servers is alive.
std::optional<ShardId> successor_of(const LocalNode& local, const ShardId& shard);
// Adds the gossip writes that record how `shard` was founded.
void add_founding(contract::Batch& batch, const LocalNode& local, const ShardId& shard,
                  const Founding& founding);

}  // namespace vswim::core
