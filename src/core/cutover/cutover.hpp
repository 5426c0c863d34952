// Follows a source cluster (swim.follow) and takes its slots over; see docs/switching.md.
//
// The server that a shard's log names as its primary is not promoted while the shard has no slots. It becomes the *follower* of a
// source primary instead, and feeds the replicas of its own shard. The decisions are made by machines that know nothing of Core:
//
//   source/monitor.hpp   reads the source's topology      shard_cutover.hpp  moves one shard's slots
//   node/lag_meter.hpp   measures the lag                 coordinator.hpp    keeps the shards in step
//   placement.hpp        says who follows which shard     successors.hpp     chooses among copies
//   fence.hpp            keeps the source from serving    reservation.hpp    keeps other standbys out
//
// This owns the components that connect them to Core. Each uses only those declared before it.
#pragma once

#include "core/cutover/follow_command.hpp"

namespace vswim::core::cutover {

struct Cutover {
  Services& services;
  PrimaryChanges& changes;
  Lingering& lingering;
  Newcomer& newcomer;
  const shared::Store& shared;

  ShardCutover machine{};
  SourceClient client{services};
  Following following{services, client, changes.restart, machine};
  Safeguards safeguards{services, changes.restart, following, machine};
  ConfigurationSync configuration{services, client, following, machine, shared};
  Recorder recorder{services, lingering, following, safeguards, machine};
  Placing placing{services, changes, newcomer, following, safeguards, machine};
  Fencing fencing{services, client, following, recorder, machine};
  Takeover takeover{
      services, {changes.rights, client, following, safeguards, configuration, recorder, fencing}, machine};
  Assessor assessor{services, following, placing};
  FollowCommand commands{services, {following, safeguards, recorder, takeover, assessor}, machine};

  void step();
  void on_response(const ServerResponse& response) {
    if (!client.on_response(response)) following.on_response(response);
  }
};

}  // namespace vswim::core::cutover
