#include "core/slots/slot_taker.hpp"

#include "core/node/slot_batch.hpp"

namespace vswim::core {

namespace {

constexpr const char* left_shard = "ERR this node left its shard meanwhile";

}  // namespace

std::string handed_over_text(const ClusterView& view, Slot slot, const ShardId& to) {
  const auto primary = view.primary_of(to);
  const auto name = primary ? primary->hex() : "another shard", number = std::to_string(slot);
  return "ERR Slot " + number + " is handed over to " + name + ": SETSLOT " + number + " NODE " + name +
         " there completes it";
}

void SlotTaker::take(Slot slot, KeysLeft keys, std::optional<CommandTicket> client) {
  takes_.emplace(++last_number_, Take{slot, keys, client, now_ + timeout});
  next_request_ = clock_.wake_at(now_);
}

void SlotTaker::disown(const SlotSet& slots) {
  for (const Slot slot : slot_list(slots)) {
    const auto place = jobs_.place_of(slot);
    disowned_[slot] = place.elsewhere && !place.here();
  }
  disowned_until_ = now_ + timeout;
}

void SlotTaker::take_disowned(Slot slot, std::optional<CommandTicket> client) {
  disowned_.reset(slot);
  take(slot, KeysLeft::stay, client);
}

void SlotTaker::await_owner(CommandTicket client, Slot slot, const ShardId& owner, Duration limit,
                            std::optional<KeysLeft> taken_back) {
  waits_.add(client, now_ + limit, [=, this, own = local_.shard()](bool late) {
    const auto place = jobs_.place_of(slot);
    const bool agrees = place.planned.state != SlotState::handed_over && place.owner == owner;
    if (local_.shard() != own) {
      out_.refuse(client, left_shard);
    } else if (!agrees && !late) {
      return false;
    } else if (taken_back) {
      agrees ? take(slot, *taken_back, client) : out_.refuse(client, handed_over_text(view_, slot, owner));
    } else {  // If a third shard has the slot, that is not this one's business.
      out_.reply(client, place.owner
                             ? Reply::ok()
                             : Reply::error("ERR nobody has claimed slot " + std::to_string(slot) + " yet"));
    }
    return true;
  });
}

void SlotTaker::claim(const Take& take, ClaimNumber above) {
  SlotChange change{
      take.slot, {SlotState::active, above, {}}, {SlotState::none, SlotState::importing, SlotState::active}};
  jobs_.add({.change = std::move(change), .client = take.client}, seconds(2));
}

bool SlotTaker::ends_without_response(const Take& take) {
  if (take.is_granted) return false;
  const auto owner = local_.owner_of(take.slot).value_or(local_.shard());
  if (owner != local_.shard() && !clock_.due(take.deadline)) return false;
  // A shard without a live member cannot hold a lease.
  if (owner == local_.shard() || (take.keys != KeysLeft::refuse && !local_.has_live_member(owner))) {
    claim(take, 0);
  } else {
    out_.refuse(take.client, "ERR no answer from the owner of slot " + std::to_string(take.slot) +
                                 ", nothing was changed: try again");
  }
  return true;
}

void SlotTaker::step() {
  constexpr Duration request_interval = milliseconds(250);
  if (now_ >= disowned_until_) disowned_.reset();
  if (takes_.empty()) return;
  std::erase_if(takes_, [&](const auto& entry) { return ends_without_response(entry.second); });
  if (!clock_.every(request_interval, next_request_)) return;
  for (const auto& [number, take] : takes_) {
    const auto owner = local_.owner_of(take.slot);
    const auto primary = owner && !take.is_granted ? view_.primary_of(*owner) : std::nullopt;
    if (primary) out_.send(*primary, TakeQuestion{*owner, number, take.slot, take.keys});
  }
}

void SlotTaker::reset() {
  for (const auto& [number, take] : std::exchange(takes_, {})) out_.refuse(take.client, left_shard);
  disowned_.reset();
}

void SlotTaker::on_message(const NodeId& from, const TakeOffer& offer) {
  if (!local_.primary_here || !local_.speaks_for(from, offer.shard)) return;
  const auto& entry = log_.slots().at(offer.slot);
  if (entry.state != SlotState::importing || entry.peer != offer.shard || jobs_.place_of(offer.slot).changes)
    return;
  if (std::ranges::none_of(takes_, [&](const auto& one) { return one.second.slot == offer.slot; }))
    take(offer.slot, KeysLeft::refuse, {});
}

// If gossip names another owner by now, or is about to, the next request goes to that one.
void SlotTaker::on_message(const NodeId& from, const TakeAnswer& response) {
  using Verdict = TakeAnswer::Verdict;
  const auto found = takes_.find(response.number);
  if (found == takes_.end() || !local_.speaks_for(from, response.shard) ||
      response.verdict == Verdict::not_owner)
    return;
  auto& take = found->second;
  if (take.is_granted || local_.owner_of(take.slot) != response.shard) return;
  if (response.verdict == Verdict::granted || response.verdict == Verdict::unowned) {
    take.is_granted = true;
    return offsets_.when_replicated([this, response] {
      if (const auto granted = takes_.extract(response.number)) claim(granted.mapped(), response.claim);
    });
  }
  const auto primary = view_.primary_of(response.shard);
  const auto reason = response.verdict == Verdict::busy
                          ? " is on its way to another shard, nothing was changed"
                          : " still holds keys at its owner " +
                                (primary ? primary->hex() : response.shard.hex()) +
                                ", nothing was changed: move them first";
  out_.refuse(take.client, "ERR Slot " + std::to_string(take.slot) + reason);
  takes_.erase(found);
}

}  // namespace vswim::core
