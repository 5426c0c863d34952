// How a slot that was moved key by key changes hands: SETSLOT NODE on the taker asks the owner's primary
// first (proc_give_slot.cpp). That one writes HANDED_OVER to its own log, serves nothing of the slot from then
// on (it redirects with ASK) and only then answers; the taker writes ACTIVE with a higher claim, which clears
// the owner's log (proc_claims.cpp). So at no instant do two shards serve the slot, and a slot that still
// holds keys is not given away unless the operator said so by BUMPEPOCH before. Either side may fail over at
// every step: the states are in the logs, and asking again leads to the same end.
#include <algorithm>
#include <utility>

#include "core/machine.hpp"

namespace vswim::core {

namespace {

constexpr Duration ask_interval = milliseconds(250);
constexpr Duration job_limit = seconds(2);
constexpr Duration take_limit = seconds(5);
constexpr Duration disowned_for = seconds(5);
constexpr Duration replica_limit = seconds(1);  // one that takes longer has lost its link, or there is none
constexpr const char* left_shard = "ERR this node left its shard meanwhile";
using Verdict = TakeAnswer::Verdict;

std::string keys_left(const Machine& m, Slot slot, const ShardId& owner) {
  const auto primary = m.view.primary_of(owner);
  return "ERR Slot " + std::to_string(slot) + " still holds keys at its owner " +
         (primary ? primary->hex() : owner.hex()) + ", nothing was changed: move them first";
}

// Nobody of that shard can hold a lease, and nobody can answer.
bool gone(const Machine& m, const ShardId& shard) {
  return std::ranges::none_of(m.view.members_of(shard),
                              [&](const NodeId& id) { return m.view.is_alive(id); });
}

void claim(Machine& m, const Take& take, ClaimNumber above) {
  SlotJob job;
  job.change = SlotChange{
      take.slot, {SlotState::active, above, {}}, {SlotState::none, SlotState::importing, SlotState::active}};
  job.client = take.client;
  change_slots(m, std::move(job), job_limit);
}

// True when this take is over: it needs nobody's answer, or there will be none.
bool decided(Machine& m, const Take& take) {
  if (take.granted) return false;
  const auto owner = m.owner_of(take.slot);
  if (!owner || *owner == m.view.own_shard()) {
    claim(m, take, 0);
    return true;
  }
  if (!m.due(take.limit)) return false;
  if (take.keys != KeysLeft::refuse && gone(m, *owner)) {
    claim(m, take, 0);
  } else {
    m.reply(take.client, Reply::error("ERR no answer from the owner of slot " + std::to_string(take.slot) +
                                      ", nothing was changed: try again"));
  }
  return true;
}

void claim_when_replicated(Machine& m, std::uint64_t number, ClaimNumber above) {
  m.takes.open.at(number).granted = true;
  when_replicated(m, [=](Machine& machine) {
    const auto take = machine.takes.open.extract(number);
    if (!take.empty()) claim(machine, take.mapped(), above);
  });
}

}  // namespace

void when_replicated(Machine& m, std::function<void(Machine&)> then) {
  wait(m, {{},
           m.now + replica_limit,
           [then = std::move(then), offset = m.engine.report.offset, since = m.now](Machine& machine,
                                                                                    bool late) {
             const auto peers = machine.reachable_peers();
             const bool has_it = std::ranges::any_of(
                 peers, [&](const NodeId& node) { return has_offset(machine, node, offset, since); });
             if (!late && !has_it && !peers.empty()) {
               ask_offsets(machine, since);
               return false;
             }
             then(machine);
             return true;
           }});
}

void take_slot(Machine& m, Take take) {
  m.takes.open.emplace(++m.takes.last_question, take);
  m.takes.next_ask = m.wake_at(m.now);
}

// A claim in another log is not this node's to change: DELSLOTS of it has no effect but that ADDSLOTS may
// follow here, as when valkey-cli --cluster fix chooses another owner.
void disown(Machine& m, const SlotSet& slots) {
  for (const auto& range : runs(slots)) {
    for (std::uint32_t n = range.first; n <= range.last; ++n) {
      const auto slot = static_cast<Slot>(n);
      const auto place = place_of(m, slot);
      m.takes.disowned[slot] = place.elsewhere && !place.here();
    }
  }
  m.takes.disowned_until = m.now + disowned_for;
}

void take_disowned(Machine& m, Take take) {
  m.takes.disowned.reset(take.slot);
  take_slot(m, std::move(take));
}

void wait_for_owner(Machine& m, CommandTicket client, Slot slot, const ShardId& owner, Duration patience,
                    std::optional<KeysLeft> taken_back) {
  wait(m, {client, m.now + patience, [=, own = m.view.own_shard()](Machine& machine, bool late) {
             const auto say = [&](const std::string& error) {
               machine.reply(client, error.empty() ? Reply::ok() : Reply::error(error));
               return true;
             };
             if (machine.view.own_shard() != own) return say(left_shard);
             // It is free to come back when this shard has given it up.
             const auto place = place_of(machine, slot);
             if (place.planned.state != SlotState::handed_over && place.owner == owner) {
               if (!taken_back) return say("");
               take_slot(machine, {slot, *taken_back, client, machine.now + take_limit});
               return true;
             }
             if (!late) return false;
             if (taken_back) return say(handed_over_text(machine, slot, owner));
             if (place.owner) return say("");  // another one's, and their business
             return say("ERR nobody has claimed slot " + std::to_string(slot) + " yet");
           }});
}

void step_takes(Machine& m) {
  auto& takes = m.takes;
  if (m.now >= takes.disowned_until) takes.disowned.reset();
  if (takes.open.empty()) return;
  std::erase_if(takes.open, [&](const auto& entry) { return decided(m, entry.second); });
  if (!m.every(ask_interval, takes.next_ask)) return;
  for (const auto& [number, take] : takes.open) {
    const auto owner = m.owner_of(take.slot);
    const auto primary = owner && !take.granted ? m.view.primary_of(*owner) : std::nullopt;
    if (primary) m.send(*primary, TakeQuestion{*owner, number, take.slot, take.keys});
  }
}

void end_takes(Machine& m) {
  for (const auto& [number, take] : std::exchange(m.takes.open, {}))
    m.reply(take.client, Reply::error(left_shard));
  m.takes.disowned.reset();
}

void on_take_offer(Machine& m, const NodeId& from, const TakeOffer& offer) {
  const auto* sender = m.view.member(from);
  if (!m.primary_here || sender == nullptr || sender->shard != offer.shard) return;
  const auto& entry = m.log.slots().at(offer.slot);
  if (entry.state != SlotState::importing || entry.peer != offer.shard || place_of(m, offer.slot).changes)
    return;
  const bool asked =
      std::ranges::any_of(m.takes.open, [&](const auto& take) { return take.second.slot == offer.slot; });
  if (!asked) take_slot(m, Take{offer.slot, KeysLeft::refuse, std::nullopt, m.now + take_limit});
}

void on_take_answer(Machine& m, const NodeId& from, const TakeAnswer& said) {
  const auto found = m.takes.open.find(said.number);
  const auto* sender = m.view.member(from);
  if (found == m.takes.open.end() || sender == nullptr || sender->shard != said.shard) return;
  const auto take = found->second;
  if (take.granted || m.owner_of(take.slot) != said.shard) return;  // decided anew by what gossip says now
  const auto refuse = [&](const std::string& text) {
    m.takes.open.erase(found);
    m.reply(take.client, Reply::error(text));
  };
  switch (said.verdict) {
    case Verdict::granted:
    case Verdict::unowned: return claim_when_replicated(m, said.number, said.claim);
    case Verdict::has_keys: return refuse(keys_left(m, take.slot, said.shard));
    case Verdict::busy:
      return refuse("ERR Slot " + std::to_string(take.slot) +
                    " is on its way to another shard, nothing was changed");
    case Verdict::not_owner: return;  // its gossip is on its way here
  }
}

}  // namespace vswim::core
