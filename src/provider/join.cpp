// MEET. The joiner pulls the other cluster's complete global namespace, its Core looks at it, its new cluster
// id becomes durable in one record, and only then anything changes: a join that fails has changed nothing.
#include <algorithm>
#include <utility>

#include "provider/state.hpp"

namespace vswim::provider {

namespace {
constexpr Duration join_limit = seconds(2);               // of who does not answer
constexpr Duration join_limit_max = milliseconds(4'500);  // of who is far away; Core waits for 5 s
// Streams are opened both ways, with a cluster secret by a greeting.
constexpr std::int64_t join_round_trips = 10, answer_round_trips = 6;
constexpr Duration ask_interval = milliseconds(400);  // next endpoint, or the same again
constexpr Duration retry_busy = milliseconds(100);    // the other side was joining too
constexpr Duration no_switch = seconds(2);            // an accepted joiner may take this long to arrive
constexpr Duration tombstone_delay = seconds(60);     // Every member has heard of a FORGET by then.
constexpr std::uint64_t invited_ticket = std::uint64_t{1}
                                         << 63;  // tickets of joins that no command of ours began
// Each one told greets back and is answered; the others hear the rumour, or a thousand that join one after
// another would each talk to all that came before.
constexpr std::size_t told_at_once = 8;

const char* const no_merge =
    "that node is in another cluster of several nodes: two clusters cannot be merged";
const char* const no_answer =
    "no answer from that address within 2 s. Check that the server runs with this module, that its cluster "
    "bus port (cluster-port, or the server port + 10000) is reachable by UDP and TCP in both directions, and "
    "that both servers have the same cluster secret (see their logs)";

std::string one_way_only(const Address& to, const char* passes, const char* lost) {
  return to.text() + " answers by " + passes + " and not by " + lost +
         ": the cluster bus needs both on the same port, in both directions. Check the firewall; Docker maps "
         "only TCP unless you also publish PORT:PORT/udp";
}

// A join that only waits for a seed that is down must not keep another server out.
bool may_cross(const PendingJoin& join, const Address& asker) {
  return join.streams_pass || join.datagrams_pass || std::ranges::count(join.endpoints, asker) != 0;
}

std::string why_it_failed(const PendingJoin& join) {
  const auto& to = join.endpoints.front();
  if (join.invited_peer)
    return to.text() +
           " was invited to this cluster, but has not confirmed that it joined: see CLUSTER NODES";
  if (join.streams_pass) return one_way_only(to, "TCP", "UDP");
  if (join.datagrams_pass) return one_way_only(to, "UDP", "TCP");
  return no_answer;
}
}  // namespace

// Who left by RESET is listed, and is no company.
bool Provider::State::alone() const {
  if (swim->size() <= 1) return true;
  return std::ranges::all_of(swim->members(), [&](const swim::MemberView& member) {
    return member.record.id == record.node || swim::left_by_reset(member.record);
  });
}

// To another cluster: its id must not change under somebody whom it has just let in.
bool Provider::State::may_switch(Instant now) const {
  return alone() ? now >= no_switch_until : join && join->leaves;
}

// In another order each time: one that never answers must not keep the others from being asked.
std::vector<Address> Provider::State::strange_seeds() {
  std::vector<Address> strangers = settings.seeds;
  for (const auto& member : swim->members()) {
    if (member.record.status == swim::Status::alive) std::erase(strangers, member.record.address);
  }
  for (std::size_t i = 1; i < strangers.size(); ++i) std::swap(strangers[i], strangers[rng.below(i + 1)]);
  return strangers;
}

// A MEET between two clusters is only a mistake, but servers that have each other as seeds were meant to be one cluster.
void Provider::State::note_foreign_peer(Instant now, const NodeId& node, const Address& peer) {
  if (std::ranges::count(settings.seeds, peer) > 0) last_foreign_seed = {node, peer, now};
}

// Returns the address of a seed that was recently in another cluster, unless it has joined this one since.
std::string Provider::State::foreign_seed(Instant now) const {
  constexpr Duration remembered_for = seconds(30);
  if (now > last_foreign_seed.at + remembered_for) return "";
  const auto member = swim->find(last_foreign_seed.node);
  return member && !swim::left_by_reset(member->record) ? "" : last_foreign_seed.address.text();
}

void Provider::State::start_join(Instant now, const contract::JoinCluster& operation) {
  const bool of_seeds = operation.endpoints.empty();
  if (join && join->write == 0 && !of_seeds && (!join->ticket || join->of_seeds))
    end_join(false, "a CLUSTER MEET at this node takes precedence");
  if (join) {
    complete(operation.ticket, contract::Outcome::failed, "another CLUSTER MEET is still under way");
    return;
  }
  auto endpoints = of_seeds ? strange_seeds() : operation.endpoints;
  // Servers that have lost their disks may find each other before their cluster invites them. They can still go there one by one.
  if (of_seeds && operation.leaves && refused_inviter)
    endpoints.insert(endpoints.begin(), *std::exchange(refused_inviter, std::nullopt));
  if (endpoints.empty()) {
    complete(operation.ticket, contract::Outcome::failed, "no address to join");
    return;
  }
  join.emplace();
  join->ticket = operation.ticket;
  join->endpoints = std::move(endpoints);
  join->of_seeds = of_seeds;
  join->leaves = operation.leaves;
  join->began = now;
  join->deadline = now + join_limit;
  ask_to_join(now);
}

void Provider::State::ask_to_join(Instant now) {
  // An answer may be under way when the same node is asked again.
  if (join->request == 0 || join->endpoints.size() > 1) join->request = next_request++;
  join->ask_again = now + ask_interval;
  const auto& endpoint = join->endpoints[join->next_endpoint];
  join->next_endpoint = (join->next_endpoint + 1) % join->endpoints.size();
  const std::uint64_t members = alone() ? 1 : swim->size();
  send_control(endpoint, wire::JoinRequest{join->request, swim->self(), may_switch(now), members});
  if (!join->datagrams_pass) send_control(endpoint, wire::PathCheck{join->request}, true);
}

// Datagrams pass, and how long they take tells how long a join may take.
void Provider::State::on_path_check(Instant now, const Address& peer, const wire::PathCheck& check) {
  if (!check.answer) return send_control(peer, wire::PathCheck{check.request, true}, true);
  if (!join || check.request != join->request || join->datagrams_pass) return;
  join->datagrams_pass = true;
  const auto round_trip = now - join->began;
  const auto limit = std::min(join_limit + round_trip * join_round_trips, join_limit_max);
  join->deadline = std::max(join->deadline, join->began + limit);
  if (!join->streams_pass)
    join->ask_again = std::max(join->ask_again, join->began + round_trip * answer_round_trips);
}

void Provider::State::on_join_request(Instant now, const Address& peer, const wire::Packet& packet,
                                      const wire::JoinRequest& request) {
  wire::JoinAnswer answer;
  answer.request = request.request;
  answer.checks_paths = true;
  answer.cluster = record.cluster;
  const auto& joiner = packet.header.sender;
  if (packet.header.cluster == record.cluster && !swim->is_forgotten(joiner, packet.header.life.join)) {
    // The same cluster: MEET is an address hint, never refused.
    learn_own_address(now, packet.header.observed);
    answer.accepted = true;
    send_control(peer, answer);
    swim->announce_to(now, peer);
    return;
  }
  if (joiner == accepted_joiner && !request.alone)
    no_switch_until = now;  // it has company now: it will not come
  if (join && join->inviters_request == request.request && join->endpoints.front() == peer) {
    answer.invites = true;  // asked again: we are on our way
    return send_control(peer, answer);
  }
  const bool i_join = join && !join->invited_peer;
  // Who is alone comes to who has company, also when that one would leave it.
  const bool asker_stays = !request.alone || (alone() && request.members > 1);
  if (asker_stays && !alone()) {
    answer.reason = no_merge;
    refused_inviter = peer;
    note_foreign_peer(now, packet.header.sender, peer);
  } else if (!asker_stays && alone() && own_seat() != nullptr &&
             own_seat()->configuration().voters.size() > 1) {
    // Forgotten servers that find each other would regain the quorum of a shard that may have been replaced.
    answer.reason =
        "that node was forgotten by its cluster: send CLUSTER MEET or CLUSTER RESET to that node itself";
  } else if (reset || leaving ||
             (i_join && (join->write != 0 || (record.node > joiner && may_cross(*join, peer))))) {
    answer.reason = "busy";
  } else if (asker_stays) {
    // We are alone, the asker is not: we join its cluster.
    if (join) end_join(false, "this node is already joining the other node's cluster");
    answer.invites = true;
    join.emplace();
    join->inviters_request = request.request;
    join->endpoints = {peer};
    join->began = now;
    join->deadline = now + join_limit;
    send_control(peer, answer);
    ask_to_join(now);
    return;
  } else {
    if (i_join) {
      // Two joins crossed: the lower node id gives way (ours), takes the other in and asks again after that.
      // The delay is random, because several nodes that ask at regular intervals could otherwise cross every attempt.
      join->answer.reset();
      join->ask_again =
          now + retry_busy / 2 +
          Duration{static_cast<std::int64_t>(rng.below(static_cast<std::uint64_t>(retry_busy.ns)))};
    }
    answer.accepted = true;
    answer.members = swim->snapshot();
    for (const auto& member : answer.members) {
      if (member.id == joiner && member.status == swim::Status::forgotten)
        answer.join_min = member.life.join.next();
    }
    std::erase_if(answer.members, [&](const auto& member) { return member.id == joiner; });
    for (auto& member : answer.members) {
      if (member.id == record.node && !member.address.has_ip()) member.address = packet.header.observed;
    }
    answer.global = global->snapshot();
    no_switch_until = now + no_switch;
    accepted_joiner = joiner;
  }
  send_control(peer, answer);
}

void Provider::State::on_join_answer(Instant now, const Address& peer, const wire::Packet& packet,
                                     const wire::JoinAnswer& answer) {
  if (!join || answer.request != join->request || join->answer || join->write != 0) return;
  join->streams_pass = true;
  if (answer.cluster == record.cluster) {
    if (answer.accepted) end_join(true, {});
    return;
  }
  if (answer.invites) {
    join->invited_peer = true;
    join->ask_again = Instant::never();
    return;
  }
  if (!answer.accepted) {
    if (answer.reason == no_merge) note_foreign_peer(now, packet.header.sender, peer);
    if (answer.reason == "busy") {
      join->ask_again = std::min(join->deadline, now + retry_busy);
    } else {
      end_join(false, answer.reason);
    }
    return;
  }
  // A member that lacks this node's tombstone may be on a side that is about to be forgotten too (strangers.cpp).
  if (answer.cluster == forgotten_by.cluster && now < forgotten_by.at + tombstone_delay &&
      answer.join_min == JoinNumber{} && VSWIM_RULE(forgotten_rejoins_informed))
    return end_join(false,
                    "the forgotten server can rejoin only through a member that knows of the FORGET: meet "
                    "another member, or try again in a minute");
  if (!join->datagrams_pass && answer.checks_paths) {  // asked again, with the answer, until one passes
    join->ask_again = std::min(join->deadline, now + ask_interval);
    return;
  }
  if (!may_switch(now)) {
    join->ask_again = std::min(join->deadline, now + retry_busy);
    return;
  }
  if (packet.header.observed.has_ip()) learn_own_address(now, packet.header.observed);
  join->answer = answer;
  contract::JoinReview review;
  review.ticket = join->ticket.value_or(Ticket{invited_ticket | join->request});
  review.lower = answer.cluster < record.cluster;
  for (const auto& reg : answer.global.registers) {
    if (reg.value) review.registers.push_back(reg);
  }
  for (const auto& member : answer.members) {
    if (member.status != swim::Status::forgotten) {
      review.members.push_back({member.id, member.shard, member.address, contract::Health::ok, {}, {}});
    }
  }
  emit(std::move(review));
}

void Provider::State::on_join_verdict(Instant now, const contract::JoinVerdict& verdict) {
  if (!join || !join->answer || join->write != 0) return;
  if (verdict.ticket != join->ticket.value_or(Ticket{invited_ticket | join->request})) return;
  if (!verdict.accept) {
    end_join(false, verdict.reason);
    return;
  }
  record.cluster = join->answer->cluster;
  record.join = std::max(record.join.next(), join->answer->join_min);
  join->write = save_node_record();
  join->deadline = Instant::never();  // from here on it happens
  (void)now;
}

void Provider::State::switch_cluster(Instant now) {
  const auto answer = *join->answer;
  replace_cluster(now, answer.members, answer.global, Departure::joined);
  note(NoteLevel::notice,
       "joined cluster " + record.cluster.hex() + " of " + std::to_string(swim->size() - 1) + " other nodes");
  end_join(true, {});
}

void Provider::State::replace_cluster(Instant now, const std::vector<swim::MemberUpdate>& members,
                                      const gossip::Snapshot& snapshot, Departure departure) {
  swim.emplace(settings.swim, self_record(), now, fork_rng());
  last_foreign_seed = {};
  swim->set_seeds(settings.seeds);
  swim->merge(now, members, false);
  std::vector<Address> reachable;
  for (const auto& member : members) {
    const bool is_up = member.status == swim::Status::alive || member.status == swim::Status::suspect;
    if (is_up && member.id != record.node) reachable.push_back(member.address);
  }
  for (std::size_t i = 0; reachable.size() > told_at_once && i < told_at_once; ++i)
    std::swap(reachable[i], reachable[i + rng.below(reachable.size() - i)]);
  if (reachable.size() > told_at_once) reachable.resize(told_at_once);
  for (const auto& address : reachable) swim->announce_to(now, address);
  global->clear(now);
  global->take_output();
  emit(contract::Reset{contract::Namespace::global, namespace_number, record.node, record.membership.shard,
                       departure == Departure::forgotten});
  global->apply_snapshot(now, snapshot);
  members_dirty = gossip_dirty = view_dirty = true;
}

void Provider::State::on_join_result(Instant now, const wire::JoinResult& result) {
  (void)now;
  if (!join || !join->invited_peer || result.request != join->request) return;
  end_join(result.ok, result.reason);
}

void Provider::State::end_join(bool ok, const std::string& text) {
  auto ended = std::move(*join);
  join.reset();
  if (ended.inviters_request != 0) {
    send_control(ended.endpoints.front(), wire::JoinResult{ended.inviters_request, ok, text});
  }
  if (ended.ticket) complete(*ended.ticket, ok ? contract::Outcome::ok : contract::Outcome::failed, text);
}

void Provider::State::tick_join(Instant now) {
  if (!join || join->write != 0) return;
  if (now >= join->deadline) {
    end_join(false, why_it_failed(*join));
  } else if (now >= join->ask_again && !join->answer) {
    ask_to_join(now);
  }
}

}  // namespace vswim::provider
