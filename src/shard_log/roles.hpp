// What a seat remembers as a follower, as a candidate and as the leader.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "shard_log/lease.hpp"
#include "shard_log/messages.hpp"
#include "shard_log/register_state.hpp"

namespace vswim::shard_log {

struct Follower {};

struct Candidate {
  Ballot ballot;
  bool preparing = false;  // else asking for pre-votes
  Instant since;
  Instant retry_at;
  Ballot released;                       // stands on a ballot given up in our favour
  std::set<NodeId> granted;              // pre-votes, then promises; self by its durable promise
  std::map<NodeId, Revision> committed;  // of those who promised
  std::map<NodeId, Instant> install_at;  // pace of Installs to voters that are an epoch behind
  std::optional<Promised> best;          // the newest log of the quorum when it is not our own
  Instant released_until = Instant::long_ago();
};

struct Peer {  // a member as its leader sees it
  Voter voter;
  Epoch epoch;
  Instant supported = Instant::long_ago();  // L2: it supports this ballot for T from then
  Instant heard = Instant::long_ago();
  std::optional<Revision> committed;  // where entries can begin for it
  Revision matched = 0;               // durable there under this ballot
  Revision sent = 0;
  std::uint32_t in_flight = 0;
  Revision told_committed = 0;
  Revision told_settled = 0;
  Instant told_at = Instant::long_ago();  // the last Append left
  Instant retry_at = Instant::long_ago();
};

struct InstallRound {  // of a committed Seal
  Configuration next;
  Snapshot snapshot;
  Instant since;
  PersistSequence written;  // our own copy is durable from here on, when we are a member of `next`
  bool member = false;
  bool others_wait = false;       // until one that can lead `next` has it
  std::map<NodeId, Instant> own;  // voters that took our Install: its send time (S3, S4)
};

struct Transfer {
  NodeId to;
  Instant give_up;
  std::optional<Ticket> release;  // this node stops: answered by Released
};

struct Change {
  bool add = true;
  NodeId node;
  VoterUuid uuid;
  Instant since;
  struct Requester {
    NodeId node;
    StartNonce start;
    Ticket request;
  };
  std::vector<Requester> requesters;
};

struct Leader {
  Ballot ballot;
  Instant since;
  bool finishing = false;  // S1: the log was adopted with a Seal
  bool active = false;     // no-op committed: may acknowledge and grant (L4)
  Revision noop = 0;
  std::map<NodeId, Peer> peers;
  LeaseTable table;
  std::optional<Instant> frozen;  // S2
  std::optional<InstallRound> install;
  std::optional<Transfer> transfer;
  Instant heartbeat_at;
  Duration lease;  // what heartbeats bind for, T at most, since
  Instant lease_since = Instant::long_ago();
  Instant seal_wanted_at = Instant::long_ago();
  std::map<NodeId, RegisterState::Newest> logged;         // newest proposal in the log, by proposer
  std::deque<std::pair<Revision, Instant>> commit_times;  // of what somebody with a lease may still not show
  std::optional<NodeId> predecessor;                      // led before us, and was not heard of since
  std::deque<Change> changes;
  Instant follow_at = Instant::long_ago();  // earliest next hand-over to the primary
  NodeId preferred;                         // a learner that should lead needs a voter's seat first
  // For each recent proposal, these are the members that it need not wait for (rule L14).
  std::map<std::tuple<NodeId, StartNonce, ProposalSequence>, std::vector<NodeId>> unaffected;
};

// A former leader keeps this for a while, because its messages about the release may be lost.
struct ReleasedBallot {
  ReleaseBallot message;
  std::optional<NodeId> successor;
  Instant repeat_until;
};

}  // namespace vswim::shard_log
