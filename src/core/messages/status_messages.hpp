// Between Cores, when somebody asks how the cluster is: "vc1 status? <number>", and the answer of each node as
// "vc1 status <number> <name>=<value> ..." or "vc1 events <number>" with an event in each further line. Who does
// not know these kinds ignores them; who knows less or more names passes over the others.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/ids.hpp"
#include "core/messages/events.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/slot_ranges.hpp"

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
  std::vector<NodeId> awaits;       // as a primary that has restarted: who may have confirmed writes
  std::uint64_t fitness = 0;        // to substitute for its shard (failover/substitution.hpp); 0: it does not
  bool gives_way = false;           // its shard would, to a substitute
  DataVersion version{};            // of its data; older releases send none
  bool follows = false;             // It replicates from a primary of another cluster.
  std::uint64_t follow_lag_ms = 0;  // Its copy is less old than this; 0 if that is not known.
  bool is_orphan = false;           // Its log names a primary that has left the shard.
  bool waits_to_resume = false;  // It is the primary and has a lease, but has not served since its restart.
  std::uint64_t user_fingerprint = 0, library_fingerprint = 0,
                setting_fingerprint = 0;  // shared::Fingerprints
  bool shared_is_unconfirmed = false, shared_has_failed = false,
       ignores_managed_users = false;  // about SWIM.ALL
  std::uint64_t age_ms = 0;            // This replica's copy is less old than this; 0 if that is not known.
  std::string foreign_seed{};          // This is the bus address of a seed that belongs to another cluster.
  // Only servers with a region send the rest. The age holds for the complete slots, and the others are moving.
  SlotSet complete_slots{}, leaving_slots{}, arriving_slots{};
  // These have keys here, and are neither complete nor leftovers. A primary reports only those that it imports key by key.
  SlotSet occupied_slots{};
  // These count as complete but have no keys here, so keys on another copy are better evidence. Only a copy in doubt reports them.
  SlotSet doubtful_slots{};
  SlotSet copied_slots{};    // An atomic migration is copying these here, so the source has their keys too.
  SlotSet emptied_slots{};   // As a primary, it is moving these key by key, and has none of their keys left.
  SlotSet leftover_slots{};  // As a primary, it has keys in these, although they belong to other shards.
  std::uint64_t unchanged_ms = 0;  // Its offset last changed this long ago.
  // Its offset has changed well after it lost its lease, so only the bus had failed then.
  bool outlasted_bus = false;
  bool may_be_primary = false;  // Its log names it as the primary, or a manual failover to it is under way.
  std::string home{};
  bool has_copy = false;     // A takeover could use it.
  bool would_evict = false;  // as in EngineReport
  bool awaits_remote_copy =
      false;  // It has restarted, and a server in another region that is down may have more.
  friend bool operator==(const Facts&, const Facts&) = default;
};

constexpr std::uint64_t of_a_server = 0;  // the number of questions that no client has asked

struct Question {
  std::uint64_t number = 0;
  bool events = false;  // of the shard that only its members know; else Facts
};
struct Answer {
  std::uint64_t number = 0;
  std::variant<Facts, std::vector<Event>> told;
};
using Message = std::variant<Question, Answer>;

// "<id>:data:answers,<id>:witness:silent", also as the provider tells it (CLUSTER INFO, swim_shard_voters).
std::optional<std::vector<Voter>> parse_voters(std::string_view text);

std::string encode_status(const Message& message);
// Absent: of another kind, or damaged.
std::optional<Message> decode_status(std::string_view bytes);

}  // namespace vswim::core::status
