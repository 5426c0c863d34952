// Changes of slots that are under way: what this shard writes to its log, what it asks other shards for, and
// who waits for that.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/core_messages.hpp"
#include "core/engine.hpp"
#include "core/registers/slot_table.hpp"

namespace vswim::core {

// ---- in this shard's log ----
struct SlotChange {  // of one slot's state, refused when the slot is in none of the states it may leave
  Slot slot = 0;
  SlotEntry to;  // `claim`: what a claim that is taken has to outrank; a claim that is held stays
  std::vector<SlotState> from;
};
struct HandOver {  // what an answer depends on once a slot is handed over in the log
  SlotEntry before;
  KeysLeft keys = KeysLeft::refuse;
  std::optional<NodeId> asker;  // who may take the slot then, and its question's number
  std::uint64_t question = 0;
};
struct SlotJob {
  SlotSet add, remove;
  std::optional<SlotChange> change;
  std::optional<HandOver> hand_over;
  bool compared = false;           // claims lost to a higher one: compared anew before it is tried again
  std::optional<ShardId> lost_to;  // and their keys go once the log is cleared (rule I21)
  std::optional<ShardId>
      moved_to;  // key by key: keys that are left stay, but none come back from an old file
  std::uint64_t keys_only_here = 0;  // how many of these keys no migration has copied to that shard
  std::optional<CommandTicket> client;
  Instant limit;
  // Nobody waits for this job: until then it waits for another one, to share an entry with.
  std::optional<Instant> alone_from;
};
struct SlotJobs {
  std::deque<SlotJob> queue;  // done one after the other
  Ticket write;               // of the first,
  std::size_t written = 0;    // or of the first two
};

// ---- between shards ----
struct Take {  // a slot that this shard wants from its owner
  Slot slot = 0;
  KeysLeft keys = KeysLeft::refuse;
  std::optional<CommandTicket> client;
  Instant limit;
  bool granted = false;  // a replica is to have all that came with it, before it is claimed
};
struct TakeState {
  std::map<std::uint64_t, Take> open;  // by number of its question
  std::uint64_t last_question = 0;
  Instant next_ask{};
  SlotSet disowned;  // another shard's, named by DELSLOTS here: ADDSLOTS may take them for a while
  Instant disowned_until = Instant::long_ago();
};
struct GiveState {
  std::map<Slot, Instant> handed_over;  // this shard's, promised to others since then
  SlotSet with_keys;                    // by BUMPEPOCH: their keys go once the taker has them
  Instant next_offer{};
};
struct ClaimState {
  Instant next_ask = Instant::never();
  Instant yield_until = Instant::never();  // a join that nothing came of gives them back
  SlotSet yielding;  // empty claims that give way to the cluster just joined: not served
  SlotSet disputed_noted;
};

// ---- slots that have just left ----
// They stay published under their old, lower claim for a moment: nobody sees a slot without an owner.
struct LingeringSlots {
  SlotTable claims;  // as ACTIVE
  SlotSet deleted;   // of them, by DELSLOTS: nobody's here, and free to be added again at once
  Instant until = Instant::never();
  std::map<ShardId, SlotSet> handed;  // given away: where their clients go until gossip says so
};

}  // namespace vswim::core
