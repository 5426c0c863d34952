// The death of a process is known to its own kernel at once. What is to be said of it is prepared while it
// lives and sent by who outlives it (rule L11); here is both ends.
#include <algorithm>

#include "provider/state.hpp"

namespace vswim::provider {

namespace {
constexpr std::size_t bystanders_max = 3;  // a shard of one has nobody else to pass it on
}

// Said of a start that is on the disk, or the next one would bear the same number.
void Provider::State::prepare_last_words(bool new_view) {
  LastWords words;
  const auto* seat = own_seat();
  if (seat != nullptr && durable_write != 0 && !reset && !leaving) {
    words.header = blank_packet({}).header;
    const auto ballot = seat->dying_ballot();
    words.died = {record.membership.shard, seat->configuration().epoch, ballot.round, ballot.seat};
    if (!new_view && words.header == last_words.header && words.died == last_words.died) return;
    const auto tell = [&](const NodeId& node) {
      const auto address = node == record.node ? std::nullopt : address_of(node);
      if (address && std::ranges::find(words.to, *address) == words.to.end()) words.to.push_back(*address);
    };
    for (const auto& voter : seat->configuration().voters) tell(voter.node);
    std::ranges::for_each(bystanders, tell);
  }
  if (words == last_words) return;
  last_words = std::move(words);
  out.last_words.emplace();
  for (const auto& to : last_words.to) {
    wire::Packet packet;
    packet.header = last_words.header;
    packet.header.observed = to;
    packet.control = last_words.died;
    out.last_words->push_back({to, Transport::datagram, wire::encode(packet)});
  }
}

// Those behind this node in the order of ids, so that each has others and they seldom change.
void Provider::State::choose_bystanders(const std::vector<swim::MemberView>& views) {
  bystanders.clear();
  const auto own = std::ranges::find(views, record.node, [](const auto& view) { return view.record.id; });
  const auto consider = [&](const swim::MemberView& view) {
    const bool there = view.record.status == swim::Status::alive && view.record.id != record.node;
    if (there && bystanders.size() < bystanders_max) bystanders.push_back(view.record.id);
  };
  std::for_each(own, views.end(), consider);
  std::for_each(views.begin(), own, consider);
}

bool Provider::State::on_death(Instant now, const wire::Packet& packet, const wire::Died& died) {
  const auto& header = packet.header;
  const auto& node = header.sender;
  if (!swim->find(node)) {
    ++counters.unknown_sender;
    return false;
  }
  auto& ended = ended_lives[node];
  view_dirty |= ended < header.life;  // a stand-in says it with every packet
  ended = std::max(ended, header.life);
  swim->confirm_dead(now, node, header.life);
  tell_seat(now, packet, died);
  return true;
}

void Provider::State::tell_seat(Instant now, const wire::Packet& packet, const wire::Died& died) {
  const auto& node = packet.header.sender;
  const auto seat = seats.find(died.shard);
  if (seat == seats.end()) return;
  const StartNonce start{packet.header.life.generation.value};
  const bool with_answers = !packet.small_log.empty() || !packet.shard_log.empty();
  seat->second.on_death(now, {node, start, died.epoch, {died.round, node, died.seat}, with_answers});
}

bool Provider::State::has_died(const swim::MemberUpdate& member) const {
  const auto ended = ended_lives.find(member.id);
  if (ended == ended_lives.end()) return false;
  const auto& life = ended->second;
  return std::tie(member.life.join, member.life.generation) <= std::tie(life.join, life.generation);
}

}  // namespace vswim::provider
