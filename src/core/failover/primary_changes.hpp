// Owns and connects the components that change the primary of this node's shard. Each uses only those declared before it.
#pragma once

#include "core/failover/election.hpp"
#include "core/failover/failover_record.hpp"
#include "core/failover/forgotten_node.hpp"
#include "core/failover/hand_over.hpp"
#include "core/failover/missed_writes.hpp"
#include "core/failover/responder.hpp"
#include "core/failover/shard_return.hpp"
#include "core/failover/substitution.hpp"

namespace vswim::core {

struct PrimaryChanges {
  Services& services;
  EventLog& events;
  Rights& rights;
  Relocation& relocation;
  Policy& policy;
  DiscardedWrites& discarded;

  PeerOffsets offsets{services};
  Proposer proposer{services};
  ReplicaLinks links{services};
  ConfirmedCopy confirmed{services, offsets};
  Confirmer confirmer{services, proposer, links};
  MissedWrites missed_writes{services, offsets};
  Eligibility eligibility{services, confirmed};
  Restart restart{services, proposer, confirmed, eligibility};
  LastWrites last_writes{services};
  Responder responder{services, confirmer, confirmed, eligibility, last_writes};
  Election election{services, {offsets, relocation, proposer, confirmed, eligibility, restart, last_writes}};
  Initiator initiator{services};
  HandOver hand_over{services, proposer, initiator};
  Kinship kinship{services};
  Founder founder{services, {rights, relocation, policy, discarded, proposer, restart, kinship}};
  ForgottenNode forgotten{services, rights};
  ShardReturn shard_return{services, relocation};
  SwitchoverList switchover_list{services};
  ManualFailover manual{services, {proposer, eligibility, restart, kinship, founder, switchover_list}};
  Substitution substitution{services, {offsets, policy, eligibility, kinship, founder, manual}};
  FailoverRecord record{services, events, eligibility, manual};

  // This node may move to another shard by itself, because its shard is healthy and no change is under way.
  bool may_move() const {
    const auto& named = services.local.log.primaryship();
    return services.local.leased() && relocation.is_ready() && named && !named->fenced &&
           !proposer.is_busy() && election.is_idle() && !manual.mode() && hand_over.is_idle();
  }
  void reset() {
    reset_all(offsets, proposer, links, confirmed, confirmer, missed_writes, eligibility, restart,
              last_writes, responder, election, initiator, hand_over, kinship, switchover_list, manual,
              substitution);
  }
};

}  // namespace vswim::core
