#include "sim/oracle.hpp"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/overloaded.hpp"
#include "sim/checkers/acknowledged.hpp"
#include "sim/checkers/answered_in_time.hpp"
#include "sim/checkers/bounded.hpp"
#include "sim/checkers/chains.hpp"
#include "sim/checkers/complete_leaders.hpp"
#include "sim/checkers/confirmed_writes.hpp"
#include "sim/checkers/core_leases.hpp"
#include "sim/checkers/dropped_slots.hpp"
#include "sim/checkers/durable_commits.hpp"
#include "sim/checkers/failed_peers.hpp"
#include "sim/checkers/gossip_reads.hpp"
#include "sim/checkers/history.hpp"
#include "sim/checkers/kept_slots.hpp"
#include "sim/checkers/leader_leases.hpp"
#include "sim/checkers/one_dealer.hpp"
#include "sim/checkers/one_leader.hpp"
#include "sim/checkers/one_primary.hpp"
#include "sim/checkers/planned_handovers.hpp"
#include "sim/checkers/promises.hpp"
#include "sim/checkers/restarted_primaries.hpp"
#include "sim/checkers/sealed_epochs.hpp"
#include "sim/checkers/seat_files.hpp"
#include "sim/checkers/silence.hpp"
#include "sim/checkers/slot_overlap.hpp"
#include "sim/checkers/steady_primaries.hpp"
#include "sim/checkers/sync_sources.hpp"
#include "sim/checkers/voter_memory.hpp"
#include "sim/checkers/witnesses.hpp"

namespace vswim::sim {

struct Oracle::Checkers {
  explicit Checkers(Violations& found) : violations(found) {}

  Violations& violations;
  OneDealer one_dealer{violations};
  OneLeader one_leader{violations};
  LeaderLeases leader_leases{violations};
  OnePrimary one_primary{violations};
  Witnesses witnesses{violations};
  Acknowledged acknowledged{violations};
  FailedPeers failed_peers{violations};
  CoreLeases core_leases{violations};
  AnsweredInTime answered_in_time{violations};
  SeatFiles seat_files{violations};
  Promises promises{violations};
  Chains chains{violations};
  DurableCommits durable_commits{violations};
  CompleteLeaders complete_leaders{violations, durable_commits};
  SealedEpochs sealed_epochs{violations};
  History history{violations};
  VoterMemory voter_memory{violations};
  Silence silence{violations};
  Bounded bounded{violations};
  GossipReads gossip_reads{violations};
  Primaryships primaryships;
  SyncSources sync_sources{violations, primaryships};
  RestartedPrimaries restarted_primaries{violations, primaryships};
  SlotOverlap slot_overlap{violations};
  DroppedSlots dropped_slots{violations};
  MovedSlots moved_slots{violations};
  KeptSlots kept_slots{violations};
  PlannedHandovers planned_handovers{violations};
  ConfirmedWrites confirmed_writes{violations};
  SteadyPrimaries steady_primaries{violations};
};

Oracle::Oracle() : checkers_(std::make_unique<Checkers>(violations)) {
  // Commits are counted before anybody judges by them.
  for (SeatFileReader* reader : std::initializer_list<SeatFileReader*>{
           &checkers_->sealed_epochs, &checkers_->durable_commits, &checkers_->promises, &checkers_->chains,
           &checkers_->complete_leaders, &checkers_->voter_memory, &checkers_->silence,
           &checkers_->bounded}) {
    checkers_->seat_files.tell(*reader);
  }
  checkers_->durable_commits.tell(checkers_->sealed_epochs);
  checkers_->durable_commits.tell(checkers_->history);
}

Oracle::~Oracle() = default;

void Oracle::connect(const std::function<bool(NodeIndex, NodeIndex)>& connected) {
  checkers_->slot_overlap.connect(connected);
  // Who may lack what was confirmed to clients leaves the primary alone.
  checkers_->restarted_primaries.connect([this, connected](NodeIndex node, NodeIndex other) {
    const auto named = named_in_sync(cores_[other].shard);
    return (named.empty() || named.contains(cores_[other].id)) && connected(node, other);
  });
}

void Oracle::mix(std::uint64_t value) {
  hash_ = (hash_ ^ value) * 0x9fb21c651e98df25ULL;
  hash_ ^= hash_ >> 32;
}

void Oracle::on_start(WorldTime now, NodeIndex node, std::uint64_t life, Instant reading, Duration ttl,
                      std::string_view file) {
  if (cores_.size() <= node) cores_.resize(node + 1);
  cores_[node] = {};
  cores_[node].node = node;
  if (ttls_.size() <= node) ttls_.resize(node + 1);
  ttls_[node] = ttl;
  longest_ttl_ = std::max(longest_ttl_, ttl);
  if (life > 1) ++coverage.restarts;
  checkers_->core_leases.on_start(node, reading);
  checkers_->answered_in_time.on_start(node, reading);
  checkers_->bounded.on_start(node, file.size());
  checkers_->gossip_reads.on_start(node);
  checkers_->seat_files.on_restart(now, node, file);
  checkers_->failed_peers.on_restart(node);
  commits.on_namespace(node);
}

void Oracle::on_crash(WorldTime, NodeIndex node) {
  ++coverage.crashes;
  checkers_->restarted_primaries.on_crash(node, cores_);
  checkers_->confirmed_writes.on_gone(cores_[node].id);
  cores_[node].alive = false;
  checkers_->slot_overlap.on_crash(node);
  checkers_->planned_handovers.on_crash(node);
  checkers_->one_primary.on_crash(node);
  answers.on_crash(node);
}

void Oracle::on_stand_in(WorldTime now, NodeIndex node, std::string_view file) {
  ++coverage.stand_ins;
  checkers_->bounded.on_start(node, file.size());
  checkers_->seat_files.on_restart(now, node, file);
}

void Oracle::on_seats_gone(NodeIndex node) {
  checkers_->leader_leases.on_crash(node);
  checkers_->silence.on_gone(node);
}

void Oracle::on_turn(WorldTime now, NodeIndex node, Instant reading) {
  checkers_->core_leases.on_turn(node, reading, ttls_[node]);
  checkers_->answered_in_time.on_turn(now, node, reading, ttls_[node]);
  checkers_->restarted_primaries.on_turn(now, node);
}

void Oracle::on_operation(NodeIndex node, const contract::Operation& operation) {
  if (std::holds_alternative<contract::Pulse>(operation) ||
      std::holds_alternative<contract::Shown>(operation)) {
    checkers_->core_leases.on_core_alive(node);
  } else if (const auto* update = std::get_if<contract::UpdateShardLog>(&operation)) {
    checkers_->answered_in_time.on_proposed(node, update->ticket.value);
  }
}

void Oracle::on_seats(WorldTime now, NodeIndex node, const NodeId& id, std::uint64_t life,
                      const NodeClock& clock, std::vector<shard_log::Status> statuses) {
  checkers_->bounded.on_seats(now, node, statuses.size());
  for (auto& status : statuses) {
    const auto shard = status.shard;
    const auto deadline = clock.when_reads(status.leader_deadline);
    const SeatSeen seat{node, id, shard, std::move(status), clock.read(now), deadline};
    checkers_->one_leader.on_seat(now, seat, life);
    leads_until_[{node, shard}] = seat.status.leading ? seat.deadline : WorldTime{};
    checkers_->leader_leases.on_seat(now, seat);
    checkers_->witnesses.on_seat(now, seat);
    checkers_->silence.on_ballot(node, shard,
                                 seat.status.leading ? seat.status.promised : shard_log::Ballot{});
    if (seat.status.leading) checkers_->silence.on_leading(now, node, shard);
    if (!seat.status.ended) checkers_->voter_memory.on_held(now, node, shard, seat.status.uuid);
    if (!seat.status.ended) checkers_->durable_commits.on_claim(now, node, shard, seat.status.committed);
    count_configuration(shard, seat.status.configuration);
  }
  checkers_->core_leases.on_turn_ended(now, node);
  coverage.elections = checkers_->one_leader.ballots_led();
}

void Oracle::count_configuration(const ShardId& shard, const shard_log::Configuration& configuration) {
  auto& seen = configurations_[shard];
  if (configuration.epoch.value <= seen.epoch) return;
  std::set<NodeId> witnesses, members;
  for (const auto& voter : configuration.voters) {
    (voter.role == shard_log::Role::witness ? witnesses : members).insert(voter.node);
  }
  if (seen.epoch != 0) {
    ++coverage.seals;
    if (witnesses != seen.witnesses) ++coverage.witness_changes;
    if (members != seen.members) ++coverage.member_changes;
  }
  seen = {configuration.epoch.value, std::move(witnesses), std::move(members)};
}

void Oracle::on_disk_write(WorldTime now, NodeIndex node, std::uint64_t sequence, bool rewrite,
                           std::string_view bytes) {
  checkers_->bounded.on_disk_write(now, node, rewrite, bytes.size());
  checkers_->seat_files.on_write(now, node, sequence, rewrite, bytes);
}

void Oracle::on_durable(WorldTime now, NodeIndex node, std::uint64_t sequence) {
  checkers_->seat_files.on_durable(now, node, sequence);
}

void Oracle::on_provider_event(WorldTime now, NodeIndex node, const ShardId& shard,
                               const contract::Event& event) {
  checkers_->core_leases.on_event(now, node, event, longest_ttl_);
  std::visit(
      Overloaded{
          [&](const contract::Settled& settled) {
            ++coverage.settled;
            checkers_->primaryships.on_settled(shard, settled.revision.minor);
            checkers_->acknowledged.on_settled(now, node, shard, settled.revision.minor, cores_);
          },
          [&](const contract::Completed& completed) {
            checkers_->answered_in_time.on_completed(node, completed.ticket.value);
            if (completed.outcome != contract::Outcome::ok || !completed.revision) return;
            checkers_->acknowledged.on_settled(now, node, shard, completed.revision->minor, cores_);
          },
          [&](const contract::MembershipChanged& view) {
            for (const auto& member : view.members) {
              if (member.health == contract::Health::fail && member.shard == view.own_shard)
                ++coverage.peers_failed;
            }
            checkers_->failed_peers.on_membership(now, node, view, cores_, now < leads_until_[{node, shard}]);
          },
          [&](const contract::ClusterDown&) { ++coverage.lease_losses; },
          [&](const contract::ShardLogUpdated& update) {
            if (update.snapshot) ++coverage.snapshots_shown;
            if (!update.snapshot && update.registers.empty())
              checkers_->acknowledged.on_empty_entry(shard, update.revision.minor);
            const auto is_about_failover = [](const contract::Register& one) {
              return one.key == "primaryship" || one.key == "in-sync" || one.key == "former-holders" ||
                     one.key == "served" || one.key == "home";
            };
            if (!update.snapshot && std::ranges::all_of(update.registers, is_about_failover))
              checkers_->acknowledged.on_failover_entry(shard, update.revision.minor);
          },
          [](const contract::GossipUpdated&) {},
          [](const contract::Reset&) {},
          [](const contract::Heartbeat&) {},
          [](const contract::JoinReview&) {},
          [](const contract::ReceivedFromCore&) {},
          [](const contract::ProviderStatus&) {},
      },
      event);
}

void Oracle::on_handed(WorldTime now, NodeIndex node, const contract::Event& event) {
  checkers_->core_leases.on_handed(node, event);
  checkers_->gossip_reads.on_event(now, node, event);
}

void Oracle::on_shown(WorldTime now, NodeIndex node, const ShardId& shard,
                      const contract::ShardLogUpdated& update) {
  commits.on_shown(now, node, shard, update);
  checkers_->history.on_shown(now, node, shard, update);
  for (const auto& entry : update.registers) {
    checkers_->primaryships.on_register(shard, entry);
    checkers_->dropped_slots.on_register(shard, entry);
    checkers_->one_dealer.on_register(now, node, shard, entry);
    if (entry.value) answers.on_committed_value(now, node, *entry.value);
  }
}

void Oracle::on_proposed(WorldTime now, NodeIndex node, std::uint64_t ticket, const ShardId& shard,
                         const std::string& unique_value, const contract::Batch& batch) {
  answers.on_proposed(node, ticket, unique_value, now);
  checkers_->history.on_proposed(unique_value, shard, batch);
}

void Oracle::on_completed(WorldTime now, NodeIndex node, const ShardId& shard,
                          const std::string& unique_value, const contract::Batch& batch,
                          const contract::Completed& completed) {
  answers.on_completed(now, node, completed.ticket.value, completed.outcome);
  const auto revision = completed.revision ? completed.revision->minor : 0;
  checkers_->history.on_completed(now, node, shard, unique_value, completed.outcome, revision);
  if (completed.outcome == contract::Outcome::ok && completed.revision)
    commits.on_acknowledged(now, node, shard, revision, batch);
}

void Oracle::on_core(WorldTime now, const CoreSeen& core, const core::RoutingTable& routing,
                     const core::EngineReport& report) {
  const auto& before = cores_[core.node];
  const bool went_on = before.leased(now);
  if (!before.id.is_nil() && before.shard != core.shard) checkers_->confirmed_writes.on_gone(before.id);
  CoreSeen seen = core;
  seen.leased_since = went_on ? before.leased_since : now;
  seen.leased_to = went_on ? now : std::max(before.leased_to, before.lease_until);
  seen.synced_at = before.synced_at;
  // A sync that was given since may have been lost on its way.
  const bool in_sync = report.is_replica && report.link_up && seen.synced_at > before.away_until;
  seen.away_until = now > seen.leased_to + longest_ttl_ ? now : in_sync ? WorldTime{} : before.away_until;
  cores_[core.node] = seen;
  checkers_->one_primary.on_core(now, core, cores_);
  checkers_->acknowledged.on_core(now, core);
  checkers_->core_leases.on_core(now, core.node, routing.lease_until);
  checkers_->slot_overlap.on_core(now, core, routing, longest_ttl_, cores_);
  checkers_->restarted_primaries.on_core(now, core, report, cores_);
  if (!core.serves(now)) return;
  auto& primary = primaries_[core.shard];
  if (primary.id == core.id) return;
  if (!primary.id.is_nil()) ++coverage.failovers;
  primary = {core.id, now};
  checkers_->steady_primaries.on_serving(now, core);
}

bool Oracle::was_away(NodeIndex node, const ShardId& shard) const {
  const auto primary = primaries_.find(shard);
  if (primary == primaries_.end() || cores_[node].away_until == WorldTime{}) return false;
  const auto since = primary->second.since;  // it may also have come back when that one had not served yet
  return cores_[node].away_until > since || cores_[node].synced_at < since;
}

void Oracle::on_namespace_shown(NodeIndex node) { commits.on_namespace(node); }

void Oracle::on_sent(WorldTime now, NodeIndex node, std::string_view bytes) {
  checkers_->silence.on_sent(now, node, bytes);
}

void Oracle::on_published(WorldTime now, NodeIndex node, const contract::Write& write,
                          const std::optional<std::string>& before, const core::RoutingTable& routing) {
  checkers_->kept_slots.on_published(now, node, write, before, routing);
}

void Oracle::on_term_told(WorldTime now, NodeIndex node, const ShardId& shard, std::uint64_t term) {
  checkers_->sync_sources.on_term_told(now, node, shard, term);
}

void Oracle::on_sync_given(WorldTime now, const CoreSeen& source, NodeIndex to) {
  checkers_->sync_sources.on_sync_given(now, source, to);
  if (to >= cores_.size()) return;  // it follows from outside
  cores_[to].synced_at = now;
}

void Oracle::on_adopt(WorldTime now, NodeIndex node, const std::vector<core::Slot>& slots,
                      const DataSet& data, const std::vector<SourceSeen>& sources) {
  ++coverage.slot_migrations;
  checkers_->moved_slots.on_adopt(now, node, slots, data, sources);
  checkers_->confirmed_writes.on_adopt(now, cores_[node], slots, data);
}

void Oracle::on_drop(WorldTime now, NodeIndex node, const ShardId& shard, core::Slot slot,
                     std::uint64_t keys) {
  checkers_->dropped_slots.on_drop(now, node, shard, slot, keys);
  checkers_->planned_handovers.on_removed(node, slot);
}

bool Oracle::lost(const ShardId& shard, core::Slot slot) const {
  return checkers_->dropped_slots.lost(shard, slot);
}

void Oracle::on_acknowledged_write(NodeIndex node, const std::string& key, const std::string& value) {
  checkers_->planned_handovers.on_acknowledged(node, key, value);
  const bool somebody_asks = !named_in_sync(cores_[node].shard).empty();
  if (somebody_asks) checkers_->confirmed_writes.on_written(key, value);
}

void Oracle::on_late_write(const std::string& key, const std::string& value) {
  checkers_->confirmed_writes.on_written(key, value);
}

void Oracle::on_named_in_sync(const ShardId& shard, const std::set<NodeId>& named) {
  checkers_->confirmed_writes.on_named(shard, named);
}

std::set<NodeId> Oracle::named_in_sync(const ShardId& shard) const {
  return checkers_->confirmed_writes.named(shard);
}

void Oracle::on_confirmed_write(const ShardId& shard, const std::string& key, const std::string& value,
                                std::set<NodeId> holders) {
  ++coverage.confirmed_writes;
  checkers_->confirmed_writes.on_confirmed(shard, key, value, std::move(holders));
}

void Oracle::on_slow_write(NodeIndex node, const ShardId& shard) {
  checkers_->one_primary.on_command(node, shard);
}

void Oracle::on_slow_write_over(WorldTime now, NodeIndex node, bool answered) {
  checkers_->one_primary.on_command_over(now, node, answered);
}

void Oracle::on_failover_asked(NodeIndex node, bool forced) {
  checkers_->planned_handovers.on_failover_asked(node, forced);
  checkers_->steady_primaries.on_failover_asked(node, forced);
  if (forced) checkers_->confirmed_writes.on_forced(node);
}

void Oracle::on_taken(NodeIndex node, core::Slot slot) {
  checkers_->confirmed_writes.on_taken(cores_[node].shard, slot);
}

void Oracle::on_emptied(NodeIndex node) {
  checkers_->planned_handovers.on_emptied(node);
  checkers_->confirmed_writes.on_emptied(cores_[node].shard);
}

void Oracle::on_primary_proposed(NodeIndex node, const ShardId& shard, const NodeId* over_the_fence_of) {
  checkers_->planned_handovers.on_proposed(node, shard, over_the_fence_of);
}

void Oracle::on_held_for_gone(WorldTime now, NodeIndex node, const NodeId& primary, std::uint64_t named_at) {
  if (named_at < checkers_->primaryships.newest(cores_[node].shard)) return;  // the log refuses that
  if (!configurations_[cores_[node].shard].members.contains(primary)) return;
  checkers_->steady_primaries.on_held_for_gone(now, cores_[node], primary, cores_);
}

void Oracle::on_promoted(WorldTime now, const CoreSeen& core, const core::RoutingTable& routing,
                         const DataSet& data, const core::InSyncList& in_sync) {
  checkers_->confirmed_writes.on_promoted(now, core, routing, data, in_sync);
  if (checkers_->planned_handovers.on_promoted(now, core, data)) ++coverage.manual_failovers;
}

void Oracle::on_gossip(WorldTime now, NodeIndex node, std::size_t registers) {
  checkers_->bounded.on_gossip(now, node, registers);
}

}  // namespace vswim::sim
