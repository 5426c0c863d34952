// Writes whose clients want to know that no failover can lose them. This shard's log names the replicas that have
// every write that was confirmed: a write is confirmed when all of them have it, and whoever is not among them does
// not become primary by itself. A replica that falls behind, or comes back, is first taken out of the log's list, or
// put into it. Every change of the list renews `primaryship` with it: the log lets either that change through or a
// successor who did not know of it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/registers/in_sync_list.hpp"

namespace vswim::core {

struct Machine;

struct InSyncState {                       // of a primary
  std::map<NodeId, std::uint64_t> have;    // up to where each replica has said that it has everything
  std::map<NodeId, Instant> behind_since;  // while somebody waits for more
  std::set<NodeId> joining;  // clients wait for them, too: the log is to name them, and may have
  bool in_doubt = false;     // it gave no answer to that
  bool none = false;         // there is no list, and no replica to begin one with
  Instant joining_until = Instant::long_ago();
  contract::Revision known;               // of the list
  std::uint64_t offset = 0, awaited = 0;  // produced, and wanted by somebody
  bool alone_counts = true;               // without any replica in sync everything is confirmed
  std::uint64_t lately = 0, sampled = 0;  // produced a moment ago, and at
  Instant sampled_at{};
  std::uint64_t moved = 0;                  // wanted by slots that arrive
  std::uint64_t confirmed = 0;              // nothing before this can be lost
  std::optional<std::uint64_t> began_at{};  // who is to be named has at least what there was then
  Instant began{}, wanted_at{}, next_feed{};
};

// Of a node since it started: whether it has had everything that was confirmed. From then on it is asked before more is.
// What it loads from disk is older, and a link that is up again brings the rest in a moment.
struct KeptState {
  bool all = false;
  std::optional<Instant> linked{};        // since when the link is up, and
  std::optional<std::uint64_t> wanted{};  // what the primary had then
  Instant next_look{};
  std::set<NodeId> replaced{};  // of those who are named: lost with their disks
};

// ---- proc_in_sync.cpp ----
void step_in_sync(Machine& m);
// This node may lack what was confirmed to clients, and somebody else may have it: the primary as well, until it says
// that it came back with nothing.
bool lacks_confirmed(const Machine& m);
bool waits_for_confirmed(const Machine& m);  // A node that may have them is gone.
bool is_left_out(const Machine& m);          // The list names others, but not this node.
bool others_have_confirmed(const Machine& m, const NodeId& primary);
// What was confirmed to clients lives on in this node.
bool keeps_confirmed(const Machine& m);
// The same, or it loaded what it saved when it ended in good order as such a replica. Nothing is confirmed without a node
// that the log names, so that is still all.
bool has_confirmed(const Machine& m);
// Of those who answered before this node stands, some have run on since they were named, or may have. If this node is not named,
// a named one also counts unless it is known to have less.
bool confirmed_lives_on(const Machine& m);
// Of this primary's stream: all who are named have it. Who does not say so soon is taken off the list.
bool in_sync_have(Machine& m, std::uint64_t offset);
// The others who have everything that was confirmed: a primary that was restarted waits for their word.
std::set<NodeId> have_confirmed(const Machine& m);

}  // namespace vswim::core
