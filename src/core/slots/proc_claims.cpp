// Conflicting claims. Gossip shows that two shards claim a slot; their primaries
// compare directly. Only the lower, having the higher one's answer from its committed log, clears its own log
// and only then drops the keys. Without an answer it keeps serving and keeps the keys. Claims over empty
// slots yield to a cluster that is joined.
#include <algorithm>

#include "core/failover/takeover.hpp"
#include "core/machine.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr Duration ask_interval = seconds(1);
constexpr Duration job_limit = seconds(10);
constexpr Duration company_limit = milliseconds(100);  // valkey-cli has come to its next slot by then
constexpr std::size_t ranges_named_max = 8;

// Own slots that another shard with members publishes under a higher claim, by that shard.
std::map<ShardId, SlotSet> outranked(const Machine& m) {
  std::map<ShardId, SlotSet> found;
  const auto& own = m.view.own_shard();
  for (const auto& [shard, meta] : m.view.shard_metas()) {
    if (shard == own || m.view.members_of(shard).empty()) continue;
    for (const auto& claimed : meta.claims) {
      for (const auto& range : stretches(m.log.slots().cuts(), claimed.range)) {
        const auto& entry = m.log.slots().at(range.first);
        if (state_owns(entry.state) && outranks({claimed.claim, shard}, {entry.claim, own}))
          add_range(found[shard], range);
      }
    }
  }
  return found;
}

SlotSet slots_claimed_by_others(const contract::JoinReview& review, const ShardId& own) {
  std::set<ShardId> present;
  for (const auto& member : review.members) present.insert(member.shard);
  SlotSet slots;
  for (const auto& reg : review.registers) {
    const auto key = parse_key(reg.key);
    const auto* of_slots = key ? std::get_if<ShardSlotsKey>(&*key) : nullptr;
    if (of_slots == nullptr || !reg.value || of_slots->shard == own || present.count(of_slots->shard) == 0) {
      continue;
    }
    const auto ranges = parse_claimed(of_slots->bucket, *reg.value);
    if (!ranges) continue;
    for (const auto& claimed : *ranges) add_range(slots, claimed.range);
  }
  return slots;
}

bool is_handed_over(const SlotEntry& entry) { return entry.state == SlotState::handed_over; }

// Slots that an operator moves key by key go without their keys: what is left here was not moved yet.
void give_up_slots(Machine& m, SlotJob job, const ShardId& winner) {
  job.remove &= ~being_given_up(m);
  if (job.remove.none()) return;
  job.compared = true;
  job.moved_to = winner;
  const auto slots = slots_text(job.remove, ranges_named_max);
  const auto to = " to " + m.name_of(winner);
  const auto left = with_keys(m, job.remove);
  if (job.lost_to) {
    m.note(NoteLevel::warning, "giving up slots " + slots + to + ", whose log holds the higher claim");
  } else if (left.any()) {
    m.note(NoteLevel::warning, "slots " + slots_text(left, ranges_named_max) + " went" + to +
                                   " before all of their keys were moved: the keys stay here, not served");
  } else {
    m.note(NoteLevel::debug, "slots " + slots + " went" + to);
  }
  change_slots(m, std::move(job), job_limit);
}

// A slot that was promised to that shard, and has no keys here, needs no answer: nothing is served or dropped on gossip's word.
// Returns those slots.
SlotSet clear_promised(Machine& m, const ShardId& taker, const SlotSet& slots) {
  const auto primary = m.view.primary_of(taker);
  if (!primary || !claims_count(m, *primary)) return {};
  auto promised = slots_where(
      m, slots, [&](const SlotEntry& entry) { return is_handed_over(entry) && entry.peer == taker; });
  promised &= ~with_keys(m, promised) & ~m.gives.with_keys;
  if (promised.none()) return {};
  SlotJob job;
  job.remove = promised & ~being_given_up(m);
  // What a shard may do once it has no slots must not wait.
  if ((m.log.slots().owned() & ~promised).any()) job.alone_from = m.now + company_limit;
  linger(m, job.remove);
  give_up_slots(m, std::move(job), taker);
  return promised;
}

}  // namespace

void check_claims(Machine& m, bool routing_changed) {
  if (m.due(m.claims.yield_until)) end_yielding(m);
  if (!routing_changed && !m.due(m.claims.next_ask)) return;
  if (!m.primary_here) {
    m.claims.next_ask = Instant::never();
    return;
  }
  auto lost = outranked(m);
  if (lost.empty()) {
    m.claims.next_ask = Instant::never();
    m.claims.disputed_noted.reset();
    return;
  }
  for (auto& [shard, slots] : lost) slots &= ~clear_promised(m, shard, slots);
  if (m.claims.next_ask != Instant::never() && !m.due(m.claims.next_ask)) return;
  m.claims.next_ask = m.in(ask_interval);
  for (const auto& [shard, slots] : lost) {
    const auto primary = m.view.primary_of(shard);
    if ((slots & ~m.claims.disputed_noted & ~m.log.slots().where(is_handed_over)).any()) {
      m.note(NoteLevel::warning, "slots " + slots_text(slots, ranges_named_max) + " are also claimed by " +
                                     m.name_of(shard) + " with a higher claim; asking its primary");
      m.claims.disputed_noted |= slots;
    }
    if (primary && slots.any()) m.send(*primary, ClaimQuestion{shard, slots});
  }
}

void on_claim_question(Machine& m, const NodeId& from, const ClaimQuestion& question) {
  if (!m.primary_here || question.shard != m.view.own_shard() || !claims_count(m, from))
    return;  // no answer is better than a wrong one
  const auto& slots = m.log.slots();
  ClaimAnswer answer{question.shard, {}};
  for (const auto& asked : runs(question.slots)) {
    for (const auto& range : runs(
             asked.first, asked.last,
             [&](Slot slot) { return m.log.slot_right(slot) && !m.claims.yielding[slot]; },
             [&](Slot a, Slot b) { return slots.at(a).claim == slots.at(b).claim; })) {
      answer.held.push_back({range, slots.at(range.first).claim});
    }
  }
  m.send(from, answer);
}

void on_claim_answer(Machine& m, const NodeId& from, const ClaimAnswer& answer) {
  const auto* sender = m.view.member(from);
  if (!m.primary_here || sender == nullptr || sender->shard != answer.shard) return;
  if (answer.shard == m.view.own_shard() || !claims_count(m, from)) return;
  SlotJob job, kept;
  for (const auto& claimed : answer.held) {
    for (std::uint32_t n = claimed.range.first; n <= claimed.range.last; ++n) {
      const auto& entry = m.log.slots().at(static_cast<Slot>(n));
      if (!state_owns(entry.state)) continue;
      if (!outranks({claimed.claim, answer.shard}, {entry.claim, m.view.own_shard()})) continue;
      const bool moved = (entry.state == SlotState::migrating || entry.state == SlotState::handed_over) &&
                         !m.gives.with_keys[n];
      (moved ? kept : job).remove.set(n);
      if (!moved && entry.state != SlotState::fenced) job.keys_only_here += m.counts.keys[n];
    }
  }
  linger(m, job.remove | kept.remove);
  job.lost_to = answer.shard;
  give_up_slots(m, std::move(job), answer.shard);
  give_up_slots(m, std::move(kept), answer.shard);
}

void review_join(Machine& m, const contract::JoinReview& review) {
  if (!may_join(m, review)) {
    m.operate(contract::JoinVerdict{review.ticket, false, "that cluster comes to this one"});
    return;
  }
  const auto disputed = m.log.slots().owned() & slots_claimed_by_others(review, m.view.own_shard());
  const auto holding = with_keys(m, disputed);
  if (holding.any()) {
    m.operate(contract::JoinVerdict{review.ticket, false,
                                    "slots " + slots_text(holding, ranges_named_max) +
                                        " are served by that cluster and hold keys here: nothing was "
                                        "changed; move or delete the keys first"});
    return;
  }
  m.claims.yield_until = m.now + job_limit;
  m.claims.yielding =
      disputed;  // not served from here on, so that no key can slip in before the log is cleared
  m.dirty = true;
  m.operate(contract::JoinVerdict{review.ticket, true, ""});
}

void end_yielding(Machine& m) {
  m.claims.yielding.reset();
  m.claims.yield_until = Instant::never();
  m.dirty = true;
}

void on_given_up(Machine& m, const SlotJob& job) {
  m.dirty |= (m.claims.yielding & job.remove).any();
  m.claims.yielding &= ~job.remove;
  if (job.compared) m.claims.next_ask = m.wake_at(m.now);  // about those that another shard got meanwhile
}

void yield_after_join(Machine& m) {
  m.claims.yield_until = Instant::never();
  if (m.claims.yielding.none()) return;
  SlotJob job;
  job.remove = m.claims.yielding;
  m.note(NoteLevel::notice,
         "slots " + slots_text(job.remove, ranges_named_max) +
             " are empty here and served by the cluster just joined: giving up the claims");
  change_slots(m, std::move(job), job_limit);
}

}  // namespace vswim::core
