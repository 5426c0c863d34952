// What may fail next without an outage, and what must not: arithmetic over a Cluster.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

// Why a shard's slots would not be served. Those up to `too_few_voters` are what `swim_automatic_failover` in
// CLUSTER INFO says, in its order.
enum class Cause : std::uint8_t {
  none,
  no_majority,
  no_replica,
  replicas_failed,
  no_failover,  // cluster-replica-no-failover
  no_recent_copy,
  no_witness,
  too_few_voters,
  all_together,  // a machine or a zone has all of its servers
  failing_over,  // a replica is taking over
  no_primary,
  not_serving,  // the primary lives and does not serve
  silent,       // nobody who would know answered
  unowned,      // nobody's slots
  writes_refused,
  cut_off,  // most servers did not answer the one that was asked
  no_tcp,   // a node is reached by the other protocol only
  no_udp,
  no_spare_replica,  // The primary needs every replica in order to accept writes.
  replica_refuses,   // It would refuse writes after a failover.
  stranded,          // SETSLOT NODE was sent to a slot's owner only, so clients are redirected in a circle.
  following,         // The slots are still in the cluster that this one follows.
};

const char* name_of(Cause cause);  // as JSON and other nodes are told
Cause cause_of(std::string_view name);
const Move* stranded_slots(const Shard& shard);  // It is null if there are none.

// A replica that may take over from a lost primary.
struct Heir {
  bool failed = false, lost = false;  // `lost`: together with the primary
  bool no_failover = false, recent = false;
};
Cause why_no_heir(std::vector<Heir> replicas);  // none: one of them would

enum class Level : std::uint8_t { fine, hint, risk, down };

struct Finding {
  Level level = Level::fine;
  Cause cause = Cause::none;
  std::vector<const Shard*> shards;
  std::vector<const Node*> nodes;  // each of which must not fail; of what is down: who is gone
  std::string place;               // a machine or a zone that must not fail
};

struct Verdict {  // points into the Cluster that it is about
  Level level = Level::fine;
  std::vector<Finding> findings;  // the worst first
};

// Whether the shard goes on serving when all nodes for which `lost` holds fail at the same moment. Of its own loss a primary
// knows best: who reaches whom by which protocol, and what its log is about to change.
Cause outage_without(const Shard& shard, const std::function<bool(const NodeId&)>& lost);
Verdict judge(const Cluster& cluster);

}  // namespace vswim::core::status
