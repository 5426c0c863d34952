// Shards that were founded in place of others, as gossip tells it, and how any two of them are related. Pure.
//
//   global   takeover:<new shard>   of=<old shard> offset=<number> since=<Unix ms> primary=<0|1> user=<0|1> [version=<text>]
//                                   [slots=<ranges>] [enabled=1] [attempt=<number>] [claim=<number>] [superseded=<ranges>]
//                                   [ceded=<shard>:<ranges>;...]
//
// One that a server founded by itself (swim.serve-without-majority) is a substitute. Substitutes form a tree under the shard
// that was there first; one that a user founded is in no tree, since it always wins.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

struct Founding {
  ShardId of;                 // in whose place
  std::uint64_t offset = 0;   // what the founder had of that one's replication stream
  std::int64_t since_ms = 0;  // Its copy may lack the writes after this Unix time. It is only printed.
  bool was_primary = false;
  bool by_user = false;
  DataVersion version{};  // of the founder's data
  // The first entry of the new shard's log gets these, even if the founder restarts before it has written that.
  SlotSet slots{};
  bool is_enabled = false;  // by CLUSTER ENABLE
  std::uint32_t attempt =
      0;  // It is above that of each earlier takeover of the same shard that the founder knew of.
  std::uint64_t lowest_claim = 0;  // With regions, this orders takeovers that do not know of each other.
  SlotSet superseded{};            // Other shards have the valid data of these slots.
  SlotsByShard ceded{};   // These surviving shards have the only keys of these slots, and claim them.
  bool confirms = false;  // The old shard had a list of replicas with confirmed writes.
  friend bool operator==(const Founding&, const Founding&) = default;
};

std::string founding_key(const ShardId& shard);
std::string founding_text(const Founding& founding);
std::optional<Founding> parse_founding(std::string_view text);

// What another shard is to this one. Of rivals neither substitutes for the other: all rank them alike.
enum class Kin : std::uint8_t { none, ancestor, descendant, better_rival, worse_rival };

class Lineage {
 public:
  // Any register of the global gossip. A text that is not understood counts as absent.
  void apply(std::string_view key, const std::optional<std::string>& value);
  const Founding* founding(const ShardId& shard) const;
  const std::map<ShardId, Founding>& foundings() const { return foundings_; }
  std::vector<ShardId> takeovers_of(
      const ShardId& shard) const;  // the shards that users have founded in its place
  bool has_heirs(const ShardId& shard) const;
  bool descends_from(const ShardId& shard, const ShardId& ancestor) const;  // also through a user's takeover
  Kin kin(const ShardId& own, const ShardId& other) const;
  std::map<ShardId, Kin> kin_of(const ShardId& own) const;  // all that are any
  // The founding by which the data of the two went different ways; null: none is known.
  const Founding* parting(const ShardId& a, const ShardId& b) const;

 private:
  std::vector<ShardId> path(const ShardId& shard, bool through_users) const;  // from the first shard to this

  std::map<ShardId, Founding> foundings_;
};

}  // namespace vswim::core
