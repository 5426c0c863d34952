// This node's votes after its death (rule L12): its seats go on from the state file, and nothing else does. Every packet
// repeats the last words, so that nobody takes the node for alive. A version that knows last words and no stand-ins
// hears only those; one that knows neither has a voter that answers no probe.
#include <algorithm>

#include "provider/state.hpp"

namespace vswim::provider {

namespace {
constexpr std::int64_t unneeded_ttls = 5;  // then it ends; votes have left the dead after three
// Other stand-ins begin at about the same moment, and have missed the last words.
constexpr std::size_t greetings_max = 6;
constexpr Duration greeting_interval = milliseconds(25);
}  // namespace

std::unique_ptr<Provider> Provider::stand_in(const Settings& settings, std::string_view file,
                                             std::string_view last_words, Instant now, std::uint64_t seed,
                                             std::string& error) {
  const auto words = wire::decode(last_words);
  const auto* died = words.error == wire::DecodeError::none ? death_in(words.packet) : nullptr;
  const auto contents = wire::read_file(file);
  if (died == nullptr || !contents.ok) {
    error = died == nullptr ? "the server's prepared failure notice cannot be read" : contents.error;
    return nullptr;
  }
  const auto& header = words.packet.header;
  auto state = std::make_unique<State>(settings, now, seed);
  state->stand_in = StandIn{header, *died};
  if (!state->start_from(now, contents.records, error)) return nullptr;
  const auto& record = state->record;
  if (record.node != header.sender || record.cluster != header.cluster ||
      record.generation != header.life.generation) {
    error = "the state file does not belong to the process that has died";
    return nullptr;
  }
  state->tell_seat(now, words.packet, *died);
  state->stand_in_is_needed(now);
  state->note(NoteLevel::notice,
              "the server has died; its keeper votes in its place for as long as that is needed");
  state->pump(now);
  return std::unique_ptr<Provider>(new Provider(std::move(state)));
}

void Provider::State::stand_in_is_needed(Instant now) {
  stand_in->needed_until = now + settings.shard_log.lease_ttl * unneeded_ttls;
}

void Provider::State::on_packet_as_stand_in(Instant now, const Address& peer, const wire::Packet& packet) {
  swim::MemberUpdate sender;  // the file may not know it yet, or not at this address
  sender.id = packet.header.sender;
  sender.life = packet.header.life;
  sender.status = swim::Status::alive;
  sender.address = peer;
  if (address_of(sender.id) != peer) swim->merge(now, {&sender, 1}, true);
  if (const auto* died = death_in(packet)) tell_seat(now, packet, *died);
  on_shard_log(now, packet);
}

void Provider::State::pump_stand_in(Instant now) {
  swim->take_output();
  for (const auto& [shard, seat] : seats) drain_seat(now, shard);
  compact_if_large();
  auto& self = *stand_in;
  if (durable_write != 0 && self.greetings == 0) self.greet_at = now;
  if (now >= self.greet_at) {
    self.greet_at = ++self.greetings < greetings_max ? now + greeting_interval : Instant::never();
    greet();
  }
  if (now < self.needed_until) return;
  self.needed_until = Instant::never();
  emit(contract::ClusterDown{"its vote is no longer needed"});
}

void Provider::State::greet() {
  std::set<NodeId> voters;
  for (const auto& [shard, seat] : seats) {
    for (const auto& voter : seat.configuration().voters) voters.insert(voter.node);
  }
  voters.erase(record.node);
  for (const auto& node : voters) {
    if (const auto address = address_of(node)) transmit(*address, {});
  }
}

}  // namespace vswim::provider
