// Decides whether to listen to a node that this one does not know, although it has the same cluster id.
//
// Usually such a node has just joined. But it may have joined on the other side of a partition, through servers that a user has
// since forgotten here. It would then bring back what the user meant to discard, such as a takeover by one of those servers. So a
// node that has forgotten others first asks the stranger for its members, and listens only if they give no sign of that.
#include <algorithm>

#include "provider/state.hpp"

namespace vswim::provider {

namespace {

using Members = std::vector<swim::MemberUpdate>;

constexpr Duration request_interval = seconds(1);
// A member that knows the stranger gets this long to say so.
constexpr Duration time_to_vouch = seconds(10);
constexpr std::size_t most_strangers = 1'000;

const Members* members_in(const wire::Packet& packet) {
  if (!packet.control) return nullptr;
  const auto* part = std::get_if<wire::RepairPart>(&*packet.control);
  if (part != nullptr && part->scope == contract::Scope::global) return &part->members;
  const auto* whole = std::get_if<wire::SnapshotAnswer>(&*packet.control);
  return whole != nullptr && whole->scope == contract::Scope::global ? &whole->members : nullptr;
}

// A reset replaces a node's epoch with a mark, so then only its shard shows that it has moved.
bool has_moved(const swim::MemberUpdate& ours, const swim::MemberUpdate& theirs) {
  if (ours.shard.is_nil() || theirs.shard.is_nil()) return false;
  return theirs.shard_epoch > ours.shard_epoch ||
         (theirs.shard_epoch == swim::reset_epoch && theirs.shard != ours.shard &&
          VSWIM_RULE(forgotten_side_was_reset));
}

// A takeover moves its server to a new shard. The stranger comes from a forgotten side if it knows of moves that this node has
// missed, and all the nodes that made them are forgotten here.
bool is_from_forgotten_side(const swim::Swim& swim, const Members& theirs) {
  std::map<NodeId, swim::MemberUpdate> known;
  for (const auto& member : swim.snapshot()) known.emplace(member.id, member);
  bool has_missed_a_move = false;
  for (const auto& member : theirs) {
    const auto ours = known.find(member.id);
    if (ours == known.end() || !has_moved(ours->second, member)) continue;
    if (ours->second.status != swim::Status::forgotten) return false;
    // A node that has rejoined on this side is in a shard of its own, or in one that is known here.
    const bool is_in_unknown_group = swim.in_shard(member.shard).empty() &&
                                     std::ranges::count(theirs, member.shard, &swim::MemberUpdate::shard) > 1;
    has_missed_a_move |= swim.is_forgotten(member.id, member.life.join) || is_in_unknown_group;
    if (!VSWIM_RULE(forgotten_side_rejoined) && !swim.is_forgotten(member.id, member.life.join)) return false;
  }
  return has_missed_a_move;
}

// If each side has forgotten the other, they are separate clusters, and this node must not believe the stranger's tombstone for it.
bool is_forgetting_mutual(const swim::Swim& swim, const Members& theirs) {
  const auto is_own_tombstone = [&](const swim::MemberUpdate& member) {
    return member.id == swim.self().id && member.status == swim::Status::forgotten &&
           member.life.join >= swim.self().life.join;
  };
  const auto is_forgotten_only_here = [&](const swim::MemberUpdate& member) {
    return member.status != swim::Status::forgotten && swim.is_forgotten(member.id, member.life.join);
  };
  return std::ranges::any_of(theirs, is_own_tombstone) &&
         std::ranges::any_of(theirs, is_forgotten_only_here) && VSWIM_RULE(forgotten_by_each_other);
}

}  // namespace

bool Provider::State::admits_sender(Instant now, const Address& peer, const wire::Packet& packet) {
  const auto& sender = packet.header.sender;
  if (swim->count(swim::Status::forgotten) == 0 || sender == accepted_joiner || swim->find(sender))
    return true;
  if (!VSWIM_RULE(forgotten_side)) return true;
  if (unknown_senders.size() >= most_strangers) unknown_senders.clear();
  auto& stranger = unknown_senders[{sender, packet.header.life.join}];
  if (stranger.refused_at) {
    const auto tombstone = tombstone_of(packet.header);
    if (now >= *stranger.refused_at + time_to_vouch) swim->merge(now, {&tombstone, 1}, false);
    return false;
  }
  const Members* members = members_in(packet);
  if (members == nullptr) {
    if (now >= stranger.asked_at + request_interval) {
      stranger.asked_at = now;
      ask_for_members(peer);
    }
    return false;
  }
  if (is_from_forgotten_side(*swim, *members) || is_forgetting_mutual(*swim, *members)) {
    stranger.refused_at = now;
    note(NoteLevel::warning,
         "node " + sender.hex() + " at " + peer.text() +
             " is ignored, because it has joined through servers that this cluster has forgotten");
    return false;
  }
  if (const auto own = std::ranges::find(*members, sender, &swim::MemberUpdate::id); own != members->end()) {
    auto member = *own;
    if (!member.address.has_ip()) member.address = peer;
    swim->merge(now, {&member, 1}, false);
  }
  return true;
}

// The stranger may not know this node either, so the request introduces it.
void Provider::State::ask_for_members(const Address& peer) {
  auto request = blank_packet(peer);
  request.swim = wire::SwimPart{swim::Rumours{}, {swim->self()}};
  request.control = repair_request(holding(contract::Scope::global), false);
  transmit(peer, std::move(request), true);
}

}  // namespace vswim::provider
