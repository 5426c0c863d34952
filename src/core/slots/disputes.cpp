#include "core/slots/disputes.hpp"

#include "core/failover/rival_takeovers.hpp"
#include "core/node/slot_batch.hpp"
#include "core/views/join_review.hpp"

namespace vswim::core {

namespace {

// Returns the slots of this shard that another shard with members publishes under a higher claim.
std::map<ShardId, SlotSet> outranked(const LocalNode& local) {
  std::map<ShardId, SlotSet> found;
  for (const auto& [shard, meta] : local.view.shard_metas()) {
    if (shard == local.shard() || local.view.members_of(shard).empty()) continue;
    for (const auto& claimed : meta.claims) {
      for (const auto& range : stretches(local.log.slots().cuts(), claimed.range)) {
        const auto& entry = local.log.slots().at(range.first);
        if (state_owns(entry.state) && outranks({claimed.claim, shard}, {entry.claim, local.shard()}))
          add_range(found[shard], range);
      }
    }
  }
  return found;
}

bool is_handed_over(const SlotEntry& entry) { return entry.state == SlotState::handed_over; }

}  // namespace

Disputes::Disputes(Services& services, const Kinship& kinship, SlotJobs& jobs, Lingering& lingering,
                   const SlotGiver& giver, DiscardedWrites& discarded)
    : Component(services),
      kinship_(kinship),
      jobs_(jobs),
      lingering_(lingering),
      giver_(giver),
      discarded_(discarded) {
  jobs_.observe([this](const SlotJob& job) {
    out_.invalidate_routing((yielding_ & job.remove).any());
    yielding_ &= ~job.remove;
    if (job.is_disputed)
      next_request_ = clock_.wake_at(now_);  // Another shard may have got further slots meanwhile.
  });
}

// Slots that an operator moves key by key go without their keys, because those that are left here have not been moved yet.
void Disputes::give_up(SlotJob job, const ShardId& winner) {
  job.remove &= ~jobs_.being_given_up();
  if (job.remove.none()) return;
  job.is_disputed = true;
  job.moved_to = winner;
  const auto slots = slots_text(job.remove), to = " to " + local_.name_of(winner);
  if (job.lost_to) {
    out_.warn("giving up slots " + slots + to + ", whose log holds the higher claim");
  } else if (const auto left = with_keys(local_, job.remove); left.any()) {
    out_.warn("slots " + slots_text(left) + " went" + to +
              " before all of their keys were moved; the remaining keys stay here, but are not served");
  } else {
    out_.note(NoteLevel::debug, "slots " + slots + " went" + to);
  }
  jobs_.add(std::move(job));
}

void Disputes::give_way(const SlotJob& lost) {
  if (lost.remove.none() || successor_of(local_, local_.shard())) return;
  discarded_.report_keys(lost.remove, lost.keys_only_here, *lost.lost_to,
                         "the other shard has the higher claim");
  operations_.save_gossip({local_.gossip_write(successor_key(local_.shard()), lost.lost_to->hex())});
}

// Slots that were promised to that shard and have no keys here need no response, because nothing is served or dropped. This
// returns these slots.
SlotSet Disputes::clear_promised(const ShardId& taker, const SlotSet& slots) {
  constexpr Duration next_slot_delay = milliseconds(100);  // valkey-cli has come to its next slot by then.
  const auto primary = view_.primary_of(taker);
  if (!primary || !kinship_.claims_count(*primary)) return {};
  auto promised = slots_where(local_, slots,
                              [&](const SlotEntry& one) { return is_handed_over(one) && one.peer == taker; });
  promised &= ~with_keys(local_, promised) & ~giver_.given_with_keys();
  if (promised.none()) return {};
  SlotJob job{.remove = promised & ~jobs_.being_given_up()};
  // What a shard does after its last slot must not be delayed.
  if ((log_.slots().owned() & ~promised).any()) job.alone_from = now_ + next_slot_delay;
  lingering_.add(job.remove);
  give_up(std::move(job), taker);
  return promised;
}

void Disputes::step(bool has_routing_changed) {
  constexpr Duration request_interval = seconds(1);
  if (clock_.due(join_deadline_)) on_join_failed();
  if (!has_routing_changed && !clock_.due(next_request_)) return;
  auto lost = local_.primary_here ? outranked(local_) : std::map<ShardId, SlotSet>{};
  if (lost.empty() && local_.primary_here) reported_.reset();
  if (lost.empty()) return void(next_request_ = Instant::never());
  for (auto& [shard, slots] : lost) slots &= ~clear_promised(shard, slots);
  if (next_request_ != Instant::never() && !clock_.due(next_request_)) return;
  next_request_ = clock_.in(request_interval);
  for (const auto& [shard, slots] : lost) {
    if ((slots & ~reported_ & ~log_.slots().where(is_handed_over)).any()) {
      out_.warn("slots " + slots_text(slots) + " are also claimed by " + local_.name_of(shard) +
                " with a higher claim; asking its primary");
      reported_ |= slots;
    }
    if (const auto primary = view_.primary_of(shard); primary && slots.any())
      out_.send(*primary, ClaimQuestion{shard, slots});
  }
}

void Disputes::on_message(const NodeId& from, const ClaimQuestion& request) {
  if (!local_.primary_here || request.shard != local_.shard() || !kinship_.claims_count(from)) return;
  const auto& slots = log_.slots();
  const auto is_held = [&](Slot slot) {
    return request.slots[slot] && log_.slot_right(slot) && !yielding_[slot];
  };
  const auto have_same_claim = [&](Slot a, Slot b) { return slots.at(a).claim == slots.at(b).claim; };
  ClaimAnswer response{request.shard, {}};
  for (const auto& range : runs(0, slot_count - 1, is_held, have_same_claim))
    response.held.push_back({range, slots.at(range.first).claim});
  out_.send(from, response);
}

void Disputes::on_message(const NodeId& from, const ClaimAnswer& response) {
  if (!local_.primary_here || !local_.speaks_for_another(from, response.shard) ||
      !kinship_.claims_count(from))
    return;
  SlotJob dropped{.lost_to = response.shard}, kept;
  SlotSet only_here;
  for (const auto& [range, claim] : response.held) {
    for (Slot slot = range.first; slot <= range.last; ++slot) {
      const auto& entry = log_.slots().at(slot);
      if (!state_owns(entry.state) || !outranks({claim, response.shard}, {entry.claim, local_.shard()}))
        continue;
      const bool keeps_keys =
          (entry.state == SlotState::migrating || is_handed_over(entry)) && !giver_.given_with_keys()[slot];
      (keeps_keys ? kept : dropped).remove.set(slot);
      if (!keeps_keys && entry.state != SlotState::fenced) only_here.set(slot);
    }
  }
  dropped.keys_only_here = count_keys(local_, only_here);
  // The servers of a takeover that has lost everything to another one join that one, and keep their data until they have synced.
  if (dropped.remove == log_.slots().owned() && are_rival_takeovers(local_, local_.shard(), response.shard) &&
      VSWIM_RULE(region_loser_keeps_data))
    return give_way(dropped);
  lingering_.add(dropped.remove | kept.remove);
  give_up(std::move(dropped), response.shard);
  give_up(std::move(kept), response.shard);
}

void Disputes::review_join(const contract::JoinReview& review) {
  constexpr Duration timeout = seconds(10);
  const auto disputed = log_.slots().owned() & slots_claimed_by_others(review, local_.shard());
  if (const auto used = with_keys(local_, disputed); used.any())
    return out_.operate(
        contract::JoinVerdict{review.ticket, false,
                              "slots " + slots_text(used) +
                                  " are served by that cluster and hold keys here: nothing was "
                                  "changed; move or delete the keys first"});
  join_deadline_ = now_ + timeout;
  yielding_ = disputed;  // So no key can slip in before the log is cleared.
  out_.invalidate_routing();
  out_.operate(contract::JoinVerdict{review.ticket, true, ""});
}

void Disputes::on_joined() {
  join_deadline_ = Instant::never();
  if (yielding_.none()) return;
  out_.notice("slots " + slots_text(yielding_) +
              " are empty here and served by the cluster just joined: giving up the claims");
  jobs_.add({.remove = yielding_});
}

void Disputes::on_join_failed() {
  if (std::exchange(join_deadline_, Instant::never()) == Instant::never()) return;
  yielding_.reset();
  out_.invalidate_routing();
}

}  // namespace vswim::core
