// How the cluster is, as one value: made by gather.cpp from what this node knows and what the others answered,
// judged by verdict.cpp, told by status_text.cpp and status_json.cpp.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "contract/types.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/slot_ranges.hpp"
#include "core/status/events.hpp"

namespace vswim::core::status {

enum class VoterRole : std::uint8_t { data, witness, learner };  // a learner stores the log and has no vote
struct Voter {
  NodeId node;
  VoterRole role = VoterRole::data;
  bool answers = true;  // the leader of the shard's log
  friend bool operator==(const Voter&, const Voter&) = default;
};

struct Move {  // slots on their way out of a shard
  // The state of slots that were given up and that nobody has taken.
  static constexpr const char* stranded = "stranded";
  ShardId to;
  std::string slots;  // ranges
  std::string state;  // as CLUSTER GETSLOTMIGRATIONS has it; "migrating": key by key
  std::uint64_t bytes_left = 0;
  friend bool operator==(const Move&, const Move&) = default;
};

struct Seen {  // another member or voter, by a node that does not serve
  NodeId node;
  std::optional<std::uint64_t> silent_ms;  // none: not heard since the start
  std::optional<std::uint64_t> offset;     // as it last gossiped
  friend bool operator==(const Seen&, const Seen&) = default;
};

struct Facts {  // what a node says of itself, and of its shard's log as it sees that
  std::uint64_t offset = 0;
  std::uint64_t lease_ms = 0;  // 0: it has none
  bool serves = false;         // as the primary
  bool in_sync = false;        // as a replica: its link to the primary is up
  bool loading = false, syncing = false;
  bool leads = false, majority = false;
  bool stalled = false;                   // It has had no lease for longer than an election takes.
  bool refuses_writes = false;            // as the primary, while too few replicas are in sync
  std::uint64_t replicas_needed = 0;      // With fewer, it refuses writes when it is the primary.
  std::uint64_t confirming_replicas = 0;  // So many of those must be able to take over.
  std::string refusal;  // the code of its error for writes; of a replica: as it would be after a promotion
  std::string outage;   // as the primary: what its loss would lead to now; a Cause's name, or none
  std::vector<Voter> voters;
  std::vector<NodeId> heirs;  // replicas with a copy that is recent enough to take over
  std::vector<Move> moves;
  std::vector<NodeId> lacks_tcp, lacks_udp;  // nodes that it reaches by the other protocol only
  SlotSet keeps;                             // as a primary: slots that nobody has, and whose keys are here
  std::uint64_t keys = 0;
  std::vector<Seen> seen;
  std::vector<NodeId> awaits;  // as a primary that has restarted: who may have confirmed writes
  std::uint64_t fitness = 0;   // to substitute for its shard (failover/proc_substitute.cpp); 0: it does not
  bool gives_way = false;      // its shard would, to a substitute
  DataVersion version{};       // of its data; older releases send none
  bool follows = false;        // It replicates from a primary of another cluster.
  std::uint64_t follow_lag_ms = 0;  // Its copy is less old than this; 0 if that is not known.
  friend bool operator==(const Facts&, const Facts&) = default;
};

struct Node {
  NodeId id;
  std::string address;  // where clients reach it
  std::string name, machine, zone;
  contract::Health health = contract::Health::ok;
  std::uint16_t bus_port = 0;
  bool no_failover = false, arbiter = false;
  bool deaf = false;           // no datagrams come to it
  std::optional<Facts> facts;  // absent: it did not answer
  bool failed() const { return health == contract::Health::fail; }
};

struct Shard {
  ShardId id;
  SlotSet slots;
  std::vector<Node> nodes;  // the primary first, if there is one
  bool has_primary = false;
  std::optional<Event> failover;  // the last one
  std::optional<Event> dropped;   // the last writes that a server lost when it gave way to this shard

  const Node* primary() const { return has_primary ? &nodes.front() : nullptr; }
  // Who knows most of the shard's log: its leader, else its primary, else anybody who answered.
  const Facts* word() const;
};

struct Cluster {
  std::int64_t at_ms = 0;      // Unix time
  std::vector<Shard> shards;   // by their lowest slot; those without slots last
  bool full_coverage = true;   // cluster-require-full-coverage: one shard that is down stops all
  bool clear_bus = false;      // what nodes tell each other can be read, although tls-cluster is set
  bool asked = true;           // false: the client could not wait for the others' answers
  bool learning = false;       // servers have just met: who has which slots is still on its way
  std::size_t forms_with = 0;  // servers that have to meet before a cluster forms itself; 0: it does not
  bool slotless = false;       // one data set, and
  std::string set_waits;       // what that waits for before it forms
  // Another cluster has the slots until a takeover (swim.follow).
  enum class Source : std::uint8_t { none, answers, silent } source = Source::none;
  SlotSet unfollowed;  // No server of this cluster copies these slots of the source.

  std::vector<std::string> warnings;  // about the configuration; they do not change the verdict

  const Node* find(const NodeId& id) const;
  SlotSet unowned() const;
  std::vector<const Node*> silent() const;  // did not answer the one that was asked
  bool hears(const NodeId& id) const;       // it did
};

}  // namespace vswim::core::status
