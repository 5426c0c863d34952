// The witnesses of a shard: which nodes are asked for a seat, which of them get it, and when a better one
// takes their place. Every new member is asked for its seat before anything is sealed.
#include "shard_log/state.hpp"

namespace vswim::shard_log {

namespace {
constexpr std::int64_t offer_valid_ttls = 2;
constexpr std::int64_t useless_ttls = 10;  // a candidate without an answer is left alone for so long
}  // namespace

// ---- asking for a seat ----

void ShardLog::State::on(Instant, const NodeId& from, const SeatRequest&) {
  if (!ended) out.send(from, SeatOffer{seat.uuid, configuration.epoch});
}

// A witness that was dropped and has not heard of it: that word is on its way and ends the seat, which must not
// be given a vote before.
bool ShardLog::State::offers_dropped_seat(const NodeId& from, const SeatOffer& message) const {
  const auto& changes = leading()->changes;
  const bool joins = std::ranges::any_of(changes, [&](const Change& c) { return c.add && c.node == from; });
  const bool in_former_epoch = message.epoch != Epoch{} && message.epoch < configuration.epoch;
  return VSWIM_RULE(dropped_seat) && in_former_epoch && !joins &&
         find_voter(configuration, from, message.uuid) == nullptr;
}

// Unasked: a seat that waits for its Install for long. Only who leads knows that it was not named.
void ShardLog::State::on(Instant now, const NodeId& from, const SeatOffer& message) {
  if (leading() == nullptr) return;
  if (offers_dropped_seat(from, message)) return out.send(from, Moved{configuration});
  if (!search.asked_since.contains(from)) {
    const bool changing = !leading()->active || log.seal_of(configuration.epoch) != nullptr;
    const bool named = find_voter(configuration, from, message.uuid) != nullptr;
    if (!changing && !named) out.send(from, Moved{configuration});
    return;
  }
  search.offers[from] = {message.uuid, now};
  tick_changes(now);
}

const SeatSearch::Offer* ShardLog::State::fresh_offer(Instant now, const NodeId& node) const {
  const auto offer = search.offers.find(node);
  const bool fresh =
      offer != search.offers.end() && now - offer->second.at <= settings.lease_ttl * offer_valid_ttls;
  return fresh ? &offer->second : nullptr;
}

// A fresh offer of that node, or it is asked for one.
const SeatSearch::Offer* ShardLog::State::offered(Instant now, const NodeId& node, Role seat_role) {
  if (const auto* offer = fresh_offer(now, node)) return offer;
  const bool first = search.asked_since.try_emplace(node, now).second;
  if (first || now >= search.ask_at) {
    search.ask_at = now + interval() / 2;
    out.send(node, SeatRequest{seat_role});
  }
  return nullptr;
}

// For a seat as witness: neither dead, nor about to end, nor without an answer when it was asked last.
bool ShardLog::State::may_be_asked(Instant now, const NodeId& node) const {
  const auto useless = search.useless_until.find(node);
  const bool ends = stopped.contains(node) && find_voter(configuration, node) != nullptr;
  return !ends && !dead_since.contains(node) &&
         (useless == search.useless_until.end() || now >= useless->second);
}

std::span<const NodeId> ShardLog::State::better_than(const NodeId& witness) const {
  if (std::ranges::find(chosen.witnesses, witness) != chosen.witnesses.end()) return {};
  return chosen.witnesses;
}

// The others replace a chosen one that does not answer, until the next choice.
std::vector<NodeId> ShardLog::State::candidates_in_order() const {
  auto nodes = chosen.witnesses;
  std::ranges::copy_if(witness_candidates.nodes, std::back_inserter(nodes), [&](const NodeId& node) {
    return std::ranges::find(chosen.witnesses, node) == chosen.witnesses.end();
  });
  return nodes;
}

void ShardLog::State::forget_spare() {
  for (const auto& node : std::exchange(search.spare, {})) search.asked_since.erase(node);
}

void ShardLog::State::leave_alone(Instant now, const NodeId& node) {
  search.useless_until[node] = now + settings.lease_ttl * useless_ttls;
  search.asked_since.erase(node);
  search.spare.erase(node);
}

// ---- choosing ----

// Whoever was asked for a seat that is not wanted any more: its later offers are answered with what stands.
void ShardLog::State::forget_candidates(const std::optional<NodeId>& but) {
  const auto& changes = leading()->changes;
  std::erase_if(search.asked_since, [&](const auto& asked) {
    return asked.first != but && !search.spare.contains(asked.first) &&
           std::none_of(changes.begin(), changes.end(),
                        [&](const Change& change) { return change.node == asked.first; });
  });
}

ShardLog::State::WitnessChoice ShardLog::State::wanted_witness(Instant now, const std::vector<Voter>& data,
                                                               std::size_t there) {
  if (!wants_witness(there)) {
    forget_candidates(std::nullopt);
    return {};
  }
  const auto is_data = [&](const NodeId& node) {
    return std::any_of(data.begin(), data.end(), [&](const Voter& voter) { return voter.node == node; });
  };
  std::optional<Voter> present;
  bool fine = false;
  for (const auto& voter : configuration.voters) {  // a chosen one, else a fine one
    if (voter.role != Role::witness || is_data(voter.node)) continue;
    if (fine && !better_than(voter.node).empty()) continue;
    if (fine && better_than(present->node).empty()) break;
    present = voter;
    fine = !is_to_leave(voter.node) && !witness_is_bad(now, voter);
  }
  const auto in_order = fine ? std::vector<NodeId>{} : candidates_in_order();
  std::span<const NodeId> candidates = in_order;
  // It votes on until a better one has offered its seat, and while the others are no majority: the better one
  // may be cut off before its Install.
  const auto heard =
      std::ranges::count_if(data, [&](const Voter& voter) { return heard_lately(now, voter.node); });
  if (fine && std::cmp_greater_equal(heard, there)) candidates = better_than(present->node);
  for (const auto& node : candidates) {
    if (node == seat.node || is_data(node) || is_to_leave(node) || !may_be_asked(now, node)) continue;
    if (fine && find_voter(configuration, node) != nullptr) continue;  // a spare one
    const auto* offer = offered(now, node, Role::witness);
    const bool same = present && offer != nullptr && present->node == node && present->uuid == offer->uuid;
    if (offer != nullptr && !same) {
      stopped.erase(node);
      return {Voter{node, offer->uuid, Role::witness}, false};
    }
    if (!same && now - search.asked_since[node] < fraction(2)) return {present, !fine};
    leave_alone(now, node);
  }
  if (fine) forget_candidates(present->node);
  const bool is_gone = present && (stopped.contains(present->node) || is_long_dead(now, present->node));
  if (present && (is_to_leave(present->node) || (is_gone && is_primary()))) present.reset();
  if (!present && !told_no_witness && wants_witness(data.size())) {
    told_no_witness = true;
    out.note(NoteLevel::warning,
             "this shard has two voters and no witness, so it cannot fail over automatically");
  }
  return {present, false};
}

// As many more witnesses as make five votes, or none: an even number of votes survives no more than the odd one below. Those there
// are stay while others are asked for; nothing waits for that.
std::vector<Voter> ShardLog::State::spare_witnesses(Instant now, const std::vector<Voter>& data,
                                                    const std::optional<Voter>& witness, std::size_t wanted) {
  const auto taken = [&](const NodeId& node) {
    return node == seat.node || (witness && witness->node == node) ||
           std::ranges::find(data, node, &Voter::node) != data.end() || is_to_leave(node);
  };
  std::vector<Voter> present;
  std::size_t steady = 0;  // of the others
  for (const auto& voter : configuration.voters) {
    if (taken(voter.node)) {
      steady += counts(voter) && heard_lately(now, voter.node) ? 1 : 0;
    } else if (voter.role == Role::witness) {
      present.push_back(voter);
    }
  }
  // One too many: the witness was one of them until now, and another one gives way.
  std::ranges::stable_sort(present, {}, [&](const Voter& voter) { return better_than(voter.node).size(); });
  present.resize(std::min(present.size(), wanted));
  std::vector<Voter> good;
  for (const auto& voter : present)
    if (!witness_is_bad(now, voter)) good.push_back(voter);
  const auto to_ask = [&](const NodeId& node) {
    const bool fine = std::ranges::find(good, node, &Voter::node) != good.end();
    return !taken(node) && !fine && may_be_asked(now, node);
  };
  const auto poorer = std::ranges::find_if(
      good, [&](const Voter& voter) { return std::ranges::any_of(better_than(voter.node), to_ask); });
  if (poorer != good.end()) good.erase(poorer);  // one at a time; it may be asked again, as the last
  std::vector<NodeId> candidates;
  std::ranges::copy_if(candidates_in_order(), std::back_inserter(candidates), to_ask);
  // Who is asked opens a seat: nobody is in vain, if that can be known. Whoever was hears so, should it offer
  // again.
  if (good.size() == wanted || good.size() + candidates.size() < wanted) {
    candidates.clear();
    forget_spare();
  }
  std::size_t asked = 0;
  for (const auto& node : candidates) {
    if (good.size() + asked == wanted) break;
    search.spare.insert(node);
    const auto* offer = offered(now, node, Role::witness);
    const auto* same = offer == nullptr ? nullptr : find_voter(configuration, node, offer->uuid);
    if (offer != nullptr && (same == nullptr || !witness_is_bad(now, *same))) {
      stopped.erase(node);
      good.push_back({node, offer->uuid, Role::witness});
    } else if (offer != nullptr || now - search.asked_since[node] >= fraction(2)) {
      leave_alone(now, node);
    } else {
      ++asked;
    }
  }
  // Who has only offered a seat may lose it with its disk before the Install. Two such votes, and one that is
  // silent already, would be a majority lost for ever: the others have to be one by themselves.
  const bool known = std::ranges::all_of(
      good, [&](const Voter& voter) { return find_voter(configuration, voter.node, voter.uuid) != nullptr; });
  if (good.size() == wanted && (known || steady >= majority_of(5))) return good;
  return present.size() == wanted && (asked > 0 || good.size() == wanted) ? present : std::vector<Voter>{};
}

}  // namespace vswim::shard_log
