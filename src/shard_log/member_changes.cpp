// Requests to add and remove members, at the seat that was asked and at the leader, and the change of voters
// that follows from them: one at a time, everything else waits in line. The voters are chosen in
// placement.cpp, whose votes go to others in absence.cpp.
#include "shard_log/state.hpp"

namespace vswim::shard_log {

namespace {
constexpr std::size_t changes_max = 64;          // requests in line at a leader
constexpr std::int64_t request_limit_ttls = 10;  // then the requester hears "unknown" and may ask again
constexpr std::int64_t seat_answer_ttls =
    2;  // a member to be added that does not answer for so long is refused

// Nobody can read a configuration with more than voters_max entries, and up to three of them are needed for witnesses.
bool has_room_for(const std::vector<Voter>& members, const NodeId& node) {
  return members.size() + 3 < voters_max || std::ranges::find(members, node, &Voter::node) != members.end();
}
}  // namespace

// ---- at the seat that was asked ----

void ShardLog::State::request_member(Instant now, Ticket request, bool add, const NodeId& node,
                                     const VoterUuid& uuid, bool may_close) {
  if (ended || vacant()) {
    const bool fulfilled = ended && !add && node == seat.node;
    request_done(request, fulfilled ? contract::Outcome::ok : contract::Outcome::unknown,
                 fulfilled ? "" : "this node is not a member of the shard", configuration.epoch);
    return;
  }
  requests[request] = {add, node, uuid, may_close, now, now};
  tick_requests(now);
}

void ShardLog::State::request_done(Ticket request, contract::Outcome outcome, const std::string& text,
                                   Epoch epoch) {
  requests.erase(request);
  out.event(MembershipDone{request, outcome, text, epoch});
}

void ShardLog::State::tick_requests(Instant now) {
  std::vector<Ticket> expired;
  std::vector<std::pair<Ticket, Request>> due;
  for (auto& [ticket, request] : requests) {
    if (now - request.since >= settings.lease_ttl * request_limit_ttls) {
      expired.push_back(ticket);
    } else if (now >= request.send_at) {
      request.send_at = now + fraction(4);
      due.emplace_back(ticket, request);
    }
  }
  for (const auto ticket : expired)
    request_done(ticket, contract::Outcome::unknown, "the shard did not answer", {});
  for (const auto& [ticket, request] : due) {
    const ChangeRequest message{seat.start, ticket, request.add, request.node, request.uuid};
    if (leading() != nullptr) {
      on(now, seat.node, message);
    } else if (leader && !ended) {
      out.send(*leader, message);
    }
  }
}

void ShardLog::State::on(Instant, const NodeId&, const ChangeAnswer& message) {
  if (message.start == seat.start && requests.contains(message.request)) {
    request_done(message.request, message.outcome, message.text, message.epoch);
  }
}

// ---- at the leader ----

bool ShardLog::State::satisfied(const Change& change) const {
  const auto* voter = find_voter(configuration, change.node);
  if (!change.add) return voter == nullptr;
  return voter != nullptr && voter->uuid == change.uuid && voter->role != Role::witness;
}

void ShardLog::State::answer_change(const Change& change, contract::Outcome outcome,
                                    const std::string& text) {
  for (const auto& requester : change.requesters) {
    if (requester.node == seat.node) {
      if (requests.contains(requester.request))
        request_done(requester.request, outcome, text, configuration.epoch);
    } else {
      out.send(requester.node,
               ChangeAnswer{requester.start, requester.request, outcome, text, configuration.epoch});
    }
  }
}

void ShardLog::State::answer_changes(Instant) {
  auto* office = leading();
  for (auto it = office->changes.begin(); it != office->changes.end();) {
    if (!satisfied(*it)) {
      ++it;
      continue;
    }
    const auto change = std::move(*it);
    it = office->changes.erase(it);
    answer_change(change, contract::Outcome::ok, {});
  }
}

void ShardLog::State::on(Instant now, const NodeId& from, const ChangeRequest& message) {
  auto* office = leading();
  if (office == nullptr || !office->active) return;  // asked again by the requester's timer
  Change change{message.add, message.node, message.uuid, now, {{from, message.start, message.request}}};
  if (satisfied(change)) return answer_change(change, contract::Outcome::ok, {});
  for (auto& queued : office->changes) {
    if (queued.add != change.add || queued.node != change.node || queued.uuid != change.uuid) continue;
    const bool known =
        std::any_of(queued.requesters.begin(), queued.requesters.end(), [&](const auto& requester) {
          return requester.node == from && requester.request == message.request;
        });
    if (!known && queued.requesters.size() < changes_max)
      queued.requesters.push_back(change.requesters.front());
    return;
  }
  if (office->changes.size() >= changes_max) return;
  office->changes.push_back(std::move(change));
  tick_changes(now);
}

std::optional<NodeId> ShardLog::State::successor(Instant now) const {
  const auto* office = leading();
  std::optional<NodeId> best;
  std::uint32_t best_rank = 0;
  for (const auto& [node, peer] : office->peers) {
    if (peer.voter.role != Role::data || peer.matched == 0 || now - peer.heard > fraction(2)) continue;
    const auto* line = office->table.find(node);
    const auto rank_there = line == nullptr || stopped.contains(node) ? ~0U : line->rank;
    if (!best || rank_there < best_rank) {
      best = node;
      best_rank = rank_there;
    }
  }
  return best;
}

// One request applied to the members there should be. False: it is not ready or not possible yet.
bool ShardLog::State::add_wanted(Instant now, const Change& change, std::vector<Voter>& data) {
  if (!change.add) {
    std::erase_if(data, [&](const Voter& voter) { return voter.node == change.node; });
    return true;
  }
  const auto* present = find_voter(configuration, change.node, change.uuid);
  if (present == nullptr) {
    // What it offered before it was to be added, as a witness perhaps, may have been another seat.
    const auto before = search.offers.find(change.node);
    if (before != search.offers.end() && before->second.uuid != change.uuid &&
        before->second.at < change.since) {
      search.offers.erase(before);
      search.asked_since.erase(change.node);
    }
    const auto* offer = offered(now, change.node, Role::data);
    if (offer == nullptr || offer->uuid != change.uuid) return false;
  }
  if (!has_room_for(data, change.node)) return false;
  std::erase_if(data, [&](const Voter& voter) { return voter.node == change.node; });
  data.push_back({change.node, change.uuid, Role::learner});
  return true;
}

// A move that was given up on one side only, or that left a seat behind in a shard without a majority: the
// node is a member of another shard for longer than any move takes. Its vote is nobody's to rely on.
bool ShardLog::State::lives_elsewhere(Instant now, const Voter& voter) const {
  const auto since = elsewhere_since.find(voter.node);
  return voter.node != seat.node && since != elsewhere_since.end() &&
         now - since->second >= settings.elsewhere_remove_after + replace_jitter;
}

std::vector<Voter> ShardLog::State::wanted_data(Instant now) {
  auto& office = *leading();
  std::vector<Voter> data;
  for (const auto& voter : configuration.voters) {
    if (voter.role != Role::witness && !lives_elsewhere(now, voter)) data.push_back(voter);
  }
  std::vector<Change> dropped;
  for (auto it = office.changes.begin(); it != office.changes.end();) {
    const bool self = !it->add && it->node == seat.node;
    if (self || add_wanted(now, *it, data) || now - it->since < settings.lease_ttl * seat_answer_ttls) {
      ++it;
    } else {
      search.asked_since.erase(it->node);
      dropped.push_back(std::move(*it));
      it = office.changes.erase(it);
    }
  }
  for (const auto& change : dropped) {
    const auto offer = search.offers.find(change.node);
    const bool other = offer != search.offers.end() && offer->second.uuid != change.uuid;
    answer_change(change, contract::Outcome::unknown,
                  !has_room_for(data, change.node)
                      ? "the shard has too many members: forget those that are lost"
                  : other ? "the node has rejoined since the request to add it"
                          : "the node to be added does not answer");
  }
  return data;
}

// Who has just started is heard and may not answer an Install yet (rule L7): nobody would lead meanwhile.
bool ShardLog::State::enough_alive(Instant now, const std::vector<Voter>& voters) const {
  const auto supports = [&](const NodeId& node) {
    const auto peer = leading()->peers.find(node);
    return node == seat.node ||
           (peer != leading()->peers.end() && now - peer->second.supported <= settings.lease_ttl);
  };
  std::size_t count = 0;
  std::size_t alive = 0;
  for (const auto& voter : voters) {
    if (!counts(voter)) continue;
    ++count;
    alive += supports(voter.node) || fresh_offer(now, voter.node) != nullptr ? 1 : 0;
  }
  return alive >= majority_of(count);
}

void ShardLog::State::tick_changes(Instant now) {
  auto* office = leading();
  if (office == nullptr || !office->active || office->install || office->transfer) return;
  if (log.seal_of(configuration.epoch) != nullptr) return;
  answer_changes(now);
  auto data = wanted_data(now);
  for (const auto& change : office->changes) {
    if (change.add || change.node != seat.node) continue;
    if (data.size() == 1) return may_close(change) ? close_shard(now) : refuse_closing(change);
    // Who leads cannot leave: another data voter takes over and goes on with it.
    if (const auto to = successor(now)) {
      office->transfer = Transfer{*to, now + settings.lease_ttl, std::nullopt};
      return;
    }
    for (const auto& voter : data) {  // or a learner, once it has a vote
      if (voter.node != seat.node && voter.role == Role::learner) office->preferred = voter.node;
    }
    if (may_lead(office->preferred)) return;
    break;
  }
  auto gone = absent(now, data, WitnessState::up);
  choose(now, data, gone);
  if (is_whole(now, data, gone) && !chosen_have_offered(now)) return;
  auto voting = chosen_members();
  const auto there = voting.empty() ? data.size() - gone.size() : voting.size();
  auto witness = wanted_witness(now, data, there);
  if (witness.waiting && !witness.voter) return;
  // Only now is it known whether the shard can have a witness.
  const auto hoped = std::exchange(gone, absent(now, data, witness_state(now, witness.voter)));
  if (gone != hoped || (wants_witness(there) && !witness.voter)) voting.clear();
  PlanInput input{std::move(data), seat.node, office->preferred, {}, {},
                  std::move(gone), {},        std::move(voting)};
  if (witness.voter) input.witnesses.push_back(*witness.voter);
  auto voters = plan_configuration(input);
  if (chosen.members.size() + chosen.witnesses.size() > 3 && wants_spare(voters)) {
    const auto wanted = chosen.witnesses.size() - (wants_witness(there) ? 1 : 0);
    input.spare = spare_witnesses(now, input.data, witness.voter, wanted);
    voters = plan_configuration(input);
  } else {
    forget_spare();
  }
  if (voters != configuration.voters) {  // as it changes anyway
    for (const auto& voter : input.data) {
      const auto peer = office->peers.find(voter.node);
      const bool quiet = peer == office->peers.end() || now - peer->second.heard > fraction(4);
      if (voter.node != seat.node && (quiet || dead_since.contains(voter.node)))
        input.ailing.push_back(voter.node);
    }
    voters = plan_configuration(input);
  }
  if (remote_voter_awaits_lease(now)) return;
  if (voters == configuration.voters) {
    if (may_lead(office->preferred) && office->preferred != seat.node) {
      office->transfer = Transfer{office->preferred, now + settings.lease_ttl, std::nullopt};
      office->preferred = {};
    }
    return;
  }
  if (!enough_alive(now, voters) || !ready_to_seal(now)) return;
  if (witness.voter) told_no_witness = false;
  seal(now, {configuration.epoch.next(), std::move(voters)});
}

// Only this seat's own word counts: who asked to leave a shard of several may be the last by now, and the
// shard's data and slots would go with it.
bool ShardLog::State::may_close(const Change& change) const {
  return std::any_of(change.requesters.begin(), change.requesters.end(), [&](const auto& requester) {
    const auto own = requests.find(requester.request);
    return requester.node == seat.node && own != requests.end() && own->second.may_close;
  });
}

void ShardLog::State::refuse_closing(const Change& change) {
  const auto refused = change;
  std::erase_if(leading()->changes,
                [&](const Change& other) { return !other.add && other.node == refused.node; });
  answer_change(refused, contract::Outcome::failed, "this node has become the last member of its shard");
}

// The last member leaves: nobody is left to ask.
void ShardLog::State::close_shard(Instant now) {
  end_seat(now, {configuration.epoch.next(), {}}, "the shard is closed");
}

}  // namespace vswim::shard_log
