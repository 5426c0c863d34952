// Records out: what a node must remember over a crash, in the order it happened. The runtime (or the
// simulator's disk) writes and syncs; nothing here is believed durable before on_durable says so.
#include "provider/state.hpp"
#include "wire/shard_log_codec.hpp"

namespace vswim::provider {

namespace {
constexpr std::size_t file_slack_bytes = 1024 * 1024;  // below this a compaction is not worth its two syncs
// Hints need not be fresher than this, nor be written more often than so much for each member or register.
constexpr Duration members_interval = seconds(1), gossip_interval = seconds(5);
constexpr Duration interval_each = milliseconds(30);
constexpr Duration wait_for_barred_slots = seconds(30);  // A host of the C interface may never save any.

Duration hint_rest(Duration least, std::size_t entries) {
  return std::max(least, interval_each * static_cast<std::int64_t>(entries));
}

std::string seat_bytes(const ShardId& shard, const VoterUuid& uuid,
                       const std::vector<shard_log::Record>& records) {
  std::string bytes = wire::encode_record(wire::SeatOpenedRecord{shard, uuid});
  for (const auto& seat_record : records) {
    bytes += wire::encode_record(wire::SeatRecord{shard, wire::encode_seat_record(seat_record)});
  }
  return bytes;
}
}  // namespace

std::uint64_t Provider::State::append_bytes(std::string bytes) {
  file_bytes += bytes.size();
  out.writes.push_back({++last_write, false, std::move(bytes)});
  return last_write;
}

std::uint64_t Provider::State::append(const wire::FileRecord& file_record) {
  return append_bytes(wire::encode_record(file_record));
}

std::uint64_t Provider::State::save_node_record() {
  forgotten_by.is_still_in_file = false;
  return append(record);
}

void Provider::State::append_seat_output(const ShardId& shard, const shard_log::Output& output) {
  if (output.records.empty()) return;
  const auto& uuid = seats.at(shard).seat().uuid;
  if (output.compacted) {
    // Never as an append: a torn write would leave half of the whole state where all of it was before.
    rewrite_file();
    seat_writes.push_back({last_write, shard, uuid, output.persist_upto});
    return;
  }
  std::string bytes;
  for (const auto& seat_record : output.records) {
    bytes += wire::encode_record(wire::SeatRecord{shard, wire::encode_seat_record(seat_record)});
  }
  const auto write = append_bytes(std::move(bytes));
  seat_writes.push_back({write, shard, uuid, output.persist_upto});
}

// Records still inside another seat are in its whole state already and are appended again later: replaying
// them changes nothing, and what they promise is not told before that later append is durable.
void Provider::State::rewrite_file() {
  std::string bytes = wire::file_preamble();
  bytes += wire::encode_record(record);
  if (swim) bytes += wire::encode_record(wire::KnownMembersRecord{swim->snapshot()});
  if (swim) own_shard_saved = addresses_in_own_shard();
  if (global) bytes += wire::encode_record(wire::GossipHintRecord{global->snapshot()});
  for (const auto& [shard, seat] : seats) bytes += seat_bytes(shard, seat.seat().uuid, seat.whole_state());
  file_bytes = file_base_bytes = bytes.size();
  forgotten_by.is_still_in_file = false;
  out.writes.push_back({++last_write, true, std::move(bytes)});
}

void Provider::State::compact_if_large() {
  if (file_bytes > file_slack_bytes && file_bytes > file_base_bytes * 2) rewrite_file();
}

// A new address is saved at once. If this server moved too before that, neither of the two could find the other.
std::map<NodeId, Address> Provider::State::addresses_in_own_shard() const {
  std::map<NodeId, Address> addresses;
  for (const auto& node : swim->in_shard(record.membership.shard)) {
    if (const auto member = swim->find(node)) addresses[node] = member->record.address;
  }
  return addresses;
}

// A member of the own shard is on the disk before any entry that Core writes about it, and so is somebody to ask at the next start.
void Provider::State::save_members(Instant now, bool at_once) {
  if (!members_dirty || forgotten_by.is_still_in_file) return;
  auto own_shard = addresses_in_own_shard();
  const bool urgent = own_shard != own_shard_saved || (swim->size() > 1 && !file_names_others);
  if (!at_once && !urgent && now < members_saved + hint_rest(members_interval, swim->size())) return;
  members_dirty = false;
  members_saved = now;
  own_shard_saved = std::move(own_shard);
  file_names_others = swim->size() > 1;
  append(wire::KnownMembersRecord{swim->snapshot()});
}

void Provider::State::save_hints(Instant now, bool at_once) {
  // A forgotten node that restarted alone, but without the gossip in which Core bars its slots, would serve them again. So both are
  // saved in one write. After a crash before that write, the node contacts its old cluster and is told again.
  if (forgotten_by.is_still_in_file) {
    if (at_once || now >= forgotten_by.at + wait_for_barred_slots) rewrite_file();
    return;
  }
  save_members(now, at_once);
  // Gossip says how the shard that this node has moved to is related to the one that its files are from.
  const bool has_moved = gossip_saved_in != record.membership.shard;
  if (gossip_dirty &&
      (at_once || has_moved || now >= gossip_saved + hint_rest(gossip_interval, global->size()))) {
    gossip_dirty = false;
    gossip_saved_in = record.membership.shard;
    gossip_saved = now;
    append(wire::GossipHintRecord{global->snapshot()});
  }
}

void Provider::State::on_durable(Instant now, std::uint64_t sequence) {
  durable_write = std::max(durable_write, sequence);
  while (!seat_writes.empty() && seat_writes.front().write <= sequence) {
    const auto done = seat_writes.front();
    seat_writes.pop_front();
    const auto seat = seats.find(done.shard);
    if (seat != seats.end() && seat->second.seat().uuid == done.uuid)
      seat->second.on_persisted(now, done.upto);
  }
  release_held_offers();
  if (join && join->write != 0 && join->write <= durable_write) switch_cluster(now);
  if (move && move->write != 0 && move->write <= durable_write) advance_move(now);
  if (reset && reset->write != 0 && reset->write <= durable_write) advance_reset(now);
}

}  // namespace vswim::provider
