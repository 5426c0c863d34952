// FORGET of another node, RESET and FORGET of myself. The victim's shard drops it by a voter change first, so
// that no shard waits for a node that cannot come back.
#include "provider/state.hpp"
#include "shard_log/quorum.hpp"

namespace vswim::provider {

namespace {
// This allows for a voter change of two rounds, with an election in between. Core waits for 5 s.
constexpr Duration forget_limit = milliseconds(4'800);
constexpr Duration forget_retry = milliseconds(500);
constexpr Duration reset_limit = seconds(2);  // gracefully if that works in 2 s, else locally
}  // namespace

void Provider::State::start_forget(Instant now, const contract::RemoveFromCluster& operation) {
  if (operation.node == record.node) {
    start_reset(now, operation.ticket, operation.new_node_id);
    return;
  }
  const auto view = swim->find(operation.node);
  if (!view || view->record.status == swim::Status::forgotten) {
    bool tombstone = false;
    for (const auto& member : swim->snapshot()) {
      if (member.id == operation.node && member.status == swim::Status::forgotten) tombstone = true;
    }
    complete(operation.ticket, tombstone ? contract::Outcome::ok : contract::Outcome::failed,
             tombstone ? "" : "Unknown node " + operation.node.hex());
    return;
  }
  const bool dead = health_of(now, *view) == contract::Health::fail;
  if (operation.victim_owns_slots && !dead) {
    complete(operation.ticket, contract::Outcome::failed, "that node is alive and owns slots");
    return;
  }
  forgets.push_back({operation.ticket, operation.node, 0, 0, now, now + forget_limit});
  ask_to_drop(now, forgets.back());
}

void Provider::State::ask_to_drop(Instant now, PendingForget& forget) {
  forget.next_try = now + forget_retry;
  if (forget.request == 0) forget.request = next_request++;
  const auto view = swim->find(forget.victim);
  const auto request = forget.request;
  if (!view) {
    on_drop_answer(now, request, contract::Outcome::ok, {});
    return;
  }
  const auto shard = view->record.shard;
  std::vector<NodeId> peers;
  for (const auto& node : shard_members(shard)) {
    if (node != forget.victim) peers.push_back(node);
  }
  if (peers.empty()) {
    on_drop_answer(now, request, contract::Outcome::ok, {});  // the last member: its shard ends with it
    return;
  }
  const auto peer = peers[forget.attempt++ % peers.size()];
  if (peer == record.node) {
    const auto inner = inner_ticket();
    seat_requests[inner] = {std::nullopt, request};
    ask_seat(now, shard, inner, false, forget.victim, {});
  } else if (const auto address = address_of(peer)) {
    send_control(*address, wire::ShardRequest{request, shard, false, forget.victim, {}});
  }
}

void Provider::State::on_drop_answer(Instant now, std::uint64_t request, contract::Outcome outcome,
                                     const std::string& text) {
  const auto forget =
      std::find_if(forgets.begin(), forgets.end(), [&](const auto& f) { return f.request == request; });
  if (forget == forgets.end()) return;
  if (outcome == contract::Outcome::unknown || outcome == contract::Outcome::stale)
    return;  // the timer asks again
  const auto done = *forget;
  forgets.erase(forget);
  if (outcome == contract::Outcome::failed) {
    complete(done.ticket, outcome, text);
    return;
  }
  swim->forget(now, done.victim);
  view_dirty = members_dirty = true;
  save_members(now, true);  // Otherwise a crash right afterwards would undo what the reply confirms.
  complete(done.ticket, contract::Outcome::ok);
}

void Provider::State::tick_forgets(Instant now) {
  const auto pending = forgets;
  for (const auto& copy : pending) {
    const auto forget =
        std::find_if(forgets.begin(), forgets.end(), [&](const auto& f) { return f.ticket == copy.ticket; });
    if (forget == forgets.end()) continue;
    if (now >= forget->deadline) {
      const auto view = swim->find(forget->victim);
      const bool dead = !view || health_of(now, *view) == contract::Health::fail;
      on_drop_answer(now, forget->request, dead ? contract::Outcome::ok : contract::Outcome::failed,
                     "its shard has no majority that could remove that node; start the shard's missing "
                     "voters, or if they are permanently lost, run the command that SWIM.STATUS suggests");
    } else if (now >= forget->next_try) {
      ask_to_drop(now, *forget);
    }
  }
}

swim::MemberUpdate tombstone_of(const wire::Header& sender) {
  swim::MemberUpdate tombstone;
  tombstone.id = sender.sender;
  tombstone.life = sender.life;
  tombstone.status = swim::Status::forgotten;
  return tombstone;
}

// The reply includes this node's own record, because the sender may have lost its members.
void Provider::State::tell_forgotten(const Address& peer, const wire::Packet& packet) {
  const auto is_own_tombstone = [&](const swim::MemberUpdate& update) {
    return update.id == record.node && update.status == swim::Status::forgotten;
  };
  // Two nodes that have forgotten each other would otherwise reply to each other forever.
  if (packet.swim && std::ranges::any_of(packet.swim->updates, is_own_tombstone)) return;
  auto reply = blank_packet(peer);
  reply.swim = wire::SwimPart{swim::Rumours{}, {swim->self(), tombstone_of(packet.header)}};
  transmit(peer, std::move(reply));
}

// ---- myself ----

void Provider::State::start_reset(Instant now, std::optional<Ticket> ticket, bool new_node_id) {
  if (reset || move) {
    if (ticket) complete(*ticket, contract::Outcome::failed, "this node is already leaving its shard");
    return;
  }
  if (join) end_join(false, "the node was reset");
  reset.emplace();
  reset->ticket = ticket;
  reset->new_node_id = new_node_id;
  reset->deadline = now + reset_limit;
  emit(contract::ClusterDown{"reset"});
  const auto* seat = own_seat();
  const bool company = seat != nullptr && seat->configuration().voters.size() > 1;
  if (!company) {
    advance_reset(now);
    return;
  }
  // The shard goes on without us; the answer is our seat's end (on_seat_ended), or the limit.
  own_seat()->set_has_core(now, false);
  const auto inner = inner_ticket();
  seat_requests[inner] = {std::nullopt, 0};
  own_seat()->request_member(now, inner, false, record.node, seat->seat().uuid, true);
}

// A leave, not a failure; by stream, because nobody would ask again. Natively the others go on knowing a node
// that was reset: with a new id there is nobody of the old one, else it is listed in its new shard. A FORGET
// of this life outranks that, before and after.
void Provider::State::say_farewell(const ShardId& new_shard) {
  constexpr std::size_t told_max = 8;  // the rest hears it as a rumour
  swim::MemberUpdate farewell;
  if (reset->new_node_id) {
    farewell.id = record.node;
    farewell.life = swim->self().life;
    farewell.status = swim::Status::forgotten;
  } else {
    farewell = swim->self();
    farewell.life.incarnation = farewell.life.incarnation.next();
    farewell.status = swim::Status::left;
    farewell.shard = new_shard;
    farewell.shard_epoch = swim::reset_epoch;
  }
  for (const auto& node : swim->sample(told_max, rng)) {
    const auto address = address_of(node);
    if (!address) continue;
    auto packet = blank_packet(*address);
    packet.swim = wire::SwimPart{swim::Rumours{}, {farewell}};
    transmit(*address, std::move(packet), true);
  }
}

// First call: leave and forget everything, durably. Second call (durable): tell Core.
void Provider::State::advance_reset(Instant now) {
  if (reset->write == 0) {
    const auto new_shard = rng.id<ShardId>();
    say_farewell(new_shard);
    while (!seats.empty()) drop_seat(seats.begin()->first);
    ended_seats.clear();
    seat_requests.clear();
    forgets.clear();
    if (reset->new_node_id) {
      record.node = rng.id<NodeId>();
      forgotten_by = {};
    }
    record.cluster = rng.id<ClusterId>();
    record.generation = record.generation.next();
    record.join = record.join.next();
    const bool new_node_id = reset->new_node_id;
    swim.emplace(settings.swim, self_record(), now, fork_rng());
    if (new_node_id) {
      global.emplace(settings.gossip, record.node, now, fork_rng());
      shard_gossip.emplace(settings.gossip, record.node, now, fork_rng());
    }
    global->clear(now);
    global->take_output();
    emit(
        contract::Reset{contract::Namespace::global, namespace_number, record.node, record.membership.shard});
    bootstrap_own_shard(now, new_shard);
    members_dirty = gossip_dirty = true;
    reset->write = last_write;
    reset->deadline = Instant::never();
    return;
  }
  const auto ticket = reset->ticket;
  reset.reset();
  if (ticket) complete(*ticket, contract::Outcome::ok);
}

// The cluster has forgotten this node: alone from now on, under a cluster id of its own; keys stay until
// RESET.
void Provider::State::become_alone(Instant now) {
  if (reset) return;
  note(NoteLevel::warning,
       "the cluster has forgotten this node: it is alone now and keeps its keys until CLUSTER RESET");
  forgotten_by = {record.cluster, now, true};
  record.cluster = rng.id<ClusterId>();
  record.join = record.join.next();
  if (!VSWIM_RULE(forgotten_in_one_write)) save_node_record();
  if (join) end_join(false, "the cluster forgot this node");
  settings.seeds.clear();
  replace_cluster(now, {}, {}, Departure::forgotten);
  const auto* seat = own_seat();
  if (move || seat == nullptr) return;
  // The only vote of a shard that has other members: one of them may serve by a user's word (TAKEOVER), and
  // this node would beside it.
  const auto& configuration = seat->configuration();
  const auto* self = shard_log::find_voter(configuration, record.node);
  const bool decides_alone =
      self != nullptr && shard_log::counts(*self) && shard_log::voter_count(configuration) == 1;
  if (!decides_alone || configuration.voters.size() < 2) return;
  drop_seat(record.membership.shard);
  bootstrap_own_shard(now, rng.id<ShardId>());
}

}  // namespace vswim::provider
