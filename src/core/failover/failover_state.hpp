// How far a change of this shard's primary is, on every side of it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/core_messages.hpp"
#include "core/failover/lineage.hpp"

namespace vswim::core {

struct LastWritesState {  // of a primary that died a moment ago: what it had sent still arrives
  enum class Phase : std::uint8_t { none, arriving, taken_in };
  Phase phase = Phase::none;
  std::uint64_t offset = 0;
  Instant since{}, moved_at{}, look_at{};
  std::set<NodeId> askers;  // for this node's offset
};

struct FailoverState {
  enum class Phase : std::uint8_t { idle, exchanging, waiting_turn, proposing, backoff };
  Phase phase = Phase::idle;
  Instant deadline = Instant::never();
  Instant asked{};                // the others, for their offsets
  std::uint32_t turns = 0;        // waited for somebody who ranks before this node
  std::optional<NodeId> deposed;  // the primary that is being replaced, for the notes
  Instant lost_since = Instant::never();
  contract::Revision named;  // of the primaryship last looked at, and
  Instant old_news_until{};  // how long older news says nothing about whom it names
  std::string barred_note;   // said once per reason
  std::optional<std::uint32_t> advised_rank;
  Instant rival_asked_at = Instant::long_ago();  // Another replica was about to stand then.
};

struct RestartState {
  bool open = false;               // the right may be taken up
  bool saw_other_primary = false;  // in this life and namespace: then it was not a restart
  bool proposed = false;           // this life's own proposal may have written the register
  bool asking = false;
  const char* resumes = nullptr;  // why, while the log is asked to name this node anew
  Instant started{}, next_ask{};
  std::map<NodeId, RestartAnswer> answers;
  std::map<NodeId, Instant> promised;  // since when: to stand
  bool down_noted = false, wait_noted = false, loading_noted = false;
  std::optional<NodeId> announced_by;  // the logged primary came back and this replica stands,
  bool announced_empty = false;
  Instant announced_until{};  // for so long

  bool is_announced(Instant now) const { return announced_by && now < announced_until; }
};

struct HandOverState {  // the primary's side of a manual failover
  enum class Phase : std::uint8_t { open, fencing, fenced, reverting };
  Phase phase = Phase::open;
  NodeId heir;
  std::uint64_t attempt = 0;
  std::uint64_t revision = 0;        // of FENCED in the log
  Instant end = Instant::never();    // of the whole attempt
  Instant limit = Instant::never();  // the nearest of that and the heir's silence
  Instant retry_at{};
  bool doubtful = false;      // somebody may still be named by a hand-over that nobody waits for
  bool holding = false;       // FENCED was shown: writes are held since
  bool offset_known = false;  // and the engine has reported since
};

struct ManualState {  // the replica's side
  enum class Phase : std::uint8_t { idle, asking, catching_up, taking, forcing };
  Phase phase = Phase::idle;
  NodeId primary;
  bool takeover = false;  // of a forced one: without the log, if it gives no answer
  Instant silent_at{};    // by then
  std::uint64_t attempt = 0;
  std::optional<HandOverOffer> offer;
  Instant limit = Instant::never();
  Instant next{}, ask_at{};                      // to look again, to ask again
  Instant arriving_until = Instant::long_ago();  // clients wait here for the promotion
};

struct SubstituteState {
  Instant leaseless_since = Instant::never();
  Instant served_since{}, served_at = Instant::long_ago();  // the shard, as this node saw it with a lease
  // At the last input the shard served, and a member may have been substituting.
  bool served_while_split = false;
  int round = 0;             // of questions to the other members
  bool is_needless = false;  // one of them has a lease, or would do it better
  bool is_heard = false;     // Some node has answered in these rounds.
  std::optional<ShardId> asked_kin, gives_way_to;
  Instant gives_way_until = Instant::long_ago();
  Instant next_round{}, next_ask_of_kin{}, next_withdrawal{};
};

struct FailingDiskState {
  Instant next_wish = Instant::never();  // never: this node is not a primary that cannot save
  bool admits_replicas = false;          // as in the routing table
  bool noted = false;
};

struct Takeovers {
  Lineage lineage;
  // The shards that have not answered since this node became a substitute. A node that hears nobody is slow to call others failed.
  std::set<ShardId> unheard;
  Instant next_roll_call{};
  bool stays_cluster = false;  // The new shard's log has yet to record the CLUSTER ENABLE of the old one.
};

struct EndState {
  enum class Phase : std::uint8_t {
    idle,
    courted,
    waiting,
    awaiting_sync,
    writing,
    emptying,
    releasing,
    done
  };
  Phase phase = Phase::idle;
  bool failover_asked = false;        // also to a replica with cluster-replica-no-failover
  bool doubtful = false;              // the log gave no answer to a hand-over, which may still be written
  Instant courted_until{};            // by a primary that looks for an heir: this replica may be named
  std::optional<Instant> sync_limit;  // until when a replica that is still syncing is waited for
  Ticket release;                     // of the operation that gives the lease back
  Instant started{}, asked{};         // the replicas, for their offsets
  std::uint64_t reports = 0;          // of the engine, before writes were held
  Instant limit = Instant::never();   // never: as long as the server waits for its replicas
};

}  // namespace vswim::core
