// The owner's side of a slot that changes hands (proc_take_slot.cpp): it promises the slot in its log, and then says so.
#include <algorithm>
#include <utility>

#include "core/machine.hpp"
#include "core/migration/migration_steps.hpp"

namespace vswim::core {

namespace {

constexpr Duration job_limit = seconds(2);
constexpr Duration offer_interval = milliseconds(500);
using Verdict = TakeAnswer::Verdict;

void answer(Machine& m, const NodeId& to, std::uint64_t number, Verdict verdict, ClaimNumber held) {
  m.send(to, TakeAnswer{m.view.own_shard(), number, verdict, held});
}

// A primary that dies right after this must not leave an heir with keys that went.
void grant(Machine& m, const NodeId& to, std::uint64_t question, Slot slot) {
  when_replicated(m, [=](Machine& machine) {
    const auto& entry = machine.log.slots().at(slot);
    if (machine.primary_here && entry.state == SlotState::handed_over)
      answer(machine, to, question, Verdict::granted, entry.claim);
  });
}

}  // namespace

std::string handed_over_text(const Machine& m, Slot slot, const ShardId& to) {
  const auto primary = m.view.primary_of(to);
  const auto name = primary ? primary->hex() : "another shard", number = std::to_string(slot);
  return "ERR Slot " + number + " is handed over to " + name + ": SETSLOT " + number + " NODE " + name +
         " there completes it";
}

void end_gives(Machine& m) { m.gives = {}; }

void note_handed_over(Machine& m) {
  const auto before = std::exchange(m.gives.handed_over, {});
  for (const auto& range : m.table.stretches) {
    if (m.table.mode[range.first] != SlotMode::handed_over) continue;
    for (Slot slot = range.first; slot <= range.last; ++slot) {
      const auto known = before.find(slot);
      m.gives.handed_over[slot] = known == before.end() ? m.now : known->second;
    }
  }
}

// As natively a slot finds its new owner also if only the old one was told: who imports it asks for it then.
void offer_handed_over(Machine& m) {
  if (!m.primary_here || m.gives.handed_over.empty()) {
    m.gives.next_offer = m.now + offer_interval;
    return;
  }
  if (!m.every(offer_interval, m.gives.next_offer)) return;
  for (const auto& [slot, since] : m.gives.handed_over) {
    const auto primary = m.view.primary_of(m.log.slots().at(slot).peer);
    if (primary && m.counts.keys[slot] == 0) m.send(*primary, TakeOffer{m.view.own_shard(), slot});
  }
}

void on_take_question(Machine& m, const NodeId& from, const TakeQuestion& question) {
  const auto* sender = m.view.member(from);
  if (!m.primary_here || sender == nullptr || question.shard != m.view.own_shard()) return;
  const auto place = place_of(m, question.slot);
  if (sender->shard == m.view.own_shard() || place.changes) return;  // it asks again
  const auto& entry = m.log.slots().at(question.slot);
  const auto say = [&](Verdict verdict) { answer(m, from, question.number, verdict, entry.claim); };
  if (place.migrates) {
    // It asks again, and the migration is over by then.
    if (question.keys == KeysLeft::go && end_open_export(m, question.slot)) return;
    return say(Verdict::busy);
  }
  switch (entry.state) {
    case SlotState::none:
    case SlotState::importing: return say(place.elsewhere ? Verdict::not_owner : Verdict::unowned);
    case SlotState::fenced:
    case SlotState::taking_over: return say(Verdict::busy);
    case SlotState::handed_over:
      return entry.peer == sender->shard ? grant(m, from, question.number, question.slot)
                                         : say(Verdict::busy);
    case SlotState::active:
    case SlotState::migrating: break;
  }
  if (m.counts.keys[question.slot] != 0 && question.keys == KeysLeft::refuse) return say(Verdict::has_keys);
  SlotJob job;
  job.change = SlotChange{
      question.slot, {SlotState::handed_over, 0, sender->shard}, {SlotState::active, SlotState::migrating}};
  job.hand_over = HandOver{entry, question.keys, from, question.number};
  change_slots(m, std::move(job), job_limit);
}

void on_handed_over(Machine& m, const SlotJob& job) {
  const auto& how = *job.hand_over;
  const auto slot = job.change->slot;
  const auto held = m.log.slots().at(slot).claim;
  if (m.counts.keys[slot] == 0 || how.keys != KeysLeft::refuse) {
    m.gives.with_keys[slot] = how.keys == KeysLeft::go;
    if (how.asker) grant(m, *how.asker, how.question, slot);
    return m.reply(job.client, Reply::ok());
  }
  // Written before the slot was closed: nobody was promised anything yet.
  SlotJob back;
  back.change = SlotChange{slot, how.before, {SlotState::handed_over}};
  change_slots(m, std::move(back), job_limit);
  if (how.asker) answer(m, *how.asker, how.question, Verdict::has_keys, held);
  m.reply(job.client, Reply::error("ERR Can't assign hashslot " + std::to_string(slot) +
                                   " to a different node while I still hold keys for this hash slot."));
}

}  // namespace vswim::core
