#include "core/slots/slot_giver.hpp"

namespace vswim::core {

void SlotGiver::respond(const Requester& to, Verdict verdict) {
  out_.send(to.node,
            TakeAnswer{local_.shard(), to.request.number, verdict, log_.slots().at(to.request.slot).claim});
}

// If this primary dies right afterwards, its successor must not have keys that have moved.
void SlotGiver::grant(const Requester& to) {
  offsets_.when_replicated([this, to] {
    if (local_.primary_here && log_.slots().at(to.request.slot).state == SlotState::handed_over)
      respond(to, Verdict::granted);
  });
}

void SlotGiver::hand_over(Slot slot, const ShardId& to, std::optional<CommandTicket> client,
                          const std::optional<Requester>& by) {
  constexpr Duration timeout = seconds(2);
  const KeysLeft keys = by ? by->request.keys : KeysLeft::refuse;
  const auto then = [=, this, before = jobs_.place_of(slot).planned] {
    if (local_.counts.keys[slot] == 0 || keys != KeysLeft::refuse) {
      s_.with_keys[slot] = keys == KeysLeft::go;
      if (by) grant(*by);
      return out_.reply(client, Reply::ok());
    }
    // A key was written before the slot was closed. Nobody has heard of the promise yet, so it can be taken back.
    jobs_.add({.change = SlotChange{slot, before, {SlotState::handed_over}}}, timeout);
    if (by) respond(*by, Verdict::has_keys);
    out_.refuse(client, "ERR Can't assign hashslot " + std::to_string(slot) +
                            " to a different node while I still hold keys for this hash slot.");
  };
  SlotChange change{slot, {SlotState::handed_over, 0, to}, {SlotState::active, SlotState::migrating}};
  jobs_.add({.change = std::move(change), .client = client, .then = then}, timeout);
}

// A request that is ignored is repeated.
void SlotGiver::on_message(const NodeId& from, const TakeQuestion& request) {
  const auto* sender = view_.member(from);
  if (!local_.primary_here || sender == nullptr || request.shard != local_.shard()) return;
  const auto place = jobs_.place_of(request.slot);
  if (sender->shard == local_.shard() || place.changes) return;
  if (place.migrates && request.keys == KeysLeft::go && cancel_export_(request.slot)) return;
  const Requester requester{from, request};
  const auto& entry = place.planned;
  if (place.migrates) return respond(requester, Verdict::busy);
  if (!place.here()) return respond(requester, place.elsewhere ? Verdict::not_owner : Verdict::unowned);
  if (entry.state == SlotState::handed_over)
    return entry.peer == sender->shard ? grant(requester) : respond(requester, Verdict::busy);
  if (local_.counts.keys[request.slot] != 0 && request.keys == KeysLeft::refuse)
    return respond(requester, Verdict::has_keys);
  hand_over(request.slot, sender->shard, std::nullopt, requester);
}

void SlotGiver::on_new_routing() {
  auto before = std::exchange(s_.promised_at, {});
  for (const auto& range : table_.stretches) {
    if (table_.mode[range.first] != SlotMode::handed_over) continue;
    for (Slot slot = range.first; slot <= range.last; ++slot)
      s_.promised_at[slot] = before.try_emplace(slot, now_).first->second;
  }
}

// As in a native cluster, a slot finds its new owner even if only the old one was told. The offer makes the importing shard ask.
void SlotGiver::step() {
  constexpr Duration interval = milliseconds(500);
  if (!local_.primary_here || s_.promised_at.empty()) return void(s_.next_offer = now_ + interval);
  if (!clock_.every(interval, s_.next_offer)) return;
  for (const auto& [slot, since] : s_.promised_at) {
    const auto primary = view_.primary_of(log_.slots().at(slot).peer);
    if (primary && local_.counts.keys[slot] == 0) out_.send(*primary, TakeOffer{local_.shard(), slot});
  }
}

// A shard that imports a slot takes it within a second of the promise.
bool SlotGiver::is_stranded(Slot slot) const {
  return s_.promised_at.contains(slot) && now_ > s_.promised_at.at(slot) + seconds(3);
}

}  // namespace vswim::core
