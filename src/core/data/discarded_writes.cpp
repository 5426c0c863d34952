#include "core/data/discarded_writes.hpp"

namespace vswim::core {

status::Event DiscardedWrites::make_event(const ShardId& winner) const {
  const auto primary = view_.primary_of(winner);
  return events_.make(status::EventKind::dropped, {events_.address_of(local_.self())},
                      primary ? events_.address_of(*primary) : winner.hex());
}

void DiscardedWrites::report(const status::Event& event, const std::optional<ShardId>& published_for) {
  bytes_ += event.bytes;
  out_.warn(status::event_text(event));
  if (!published_for) return;
  events_.add(event);  // Another server's report may replace this one in the register.
  operations_.write_gossip(
      {local_.gossip_write(status::dropped_key(*published_for), status::encode_event(event))});
}

bool DiscardedWrites::report_diverged_writes() {
  const DataVersion& previous = copy_.previous();
  if (!previous.known() || !copy_.is_current() || !engine_.link_up || !log_.primaryship()) return false;
  const auto* primary = view_.info(log_.primaryship()->node);
  if (primary == nullptr || !primary->origin.known()) return false;
  // If the primary has written nothing yet, its version is still that of its origin.
  const DataVersion& origin = primary->origin;
  const Age age = compare(previous, copy_.version(), origin);
  const bool is_lost = age == Age::diverged || (age == Age::newer && previous.history == origin.history);
  if (is_lost && previous.offset >= origin.offset + shortest_write_bytes) {
    auto event = make_event(local_.shard());
    event.bytes = previous.offset - origin.offset;
    event.cause = "the new primary never received them";
    report(event, local_.shard());
  }
  return age != Age::unknown;  // The next report tells the term of a history that has just been received.
}

void DiscardedWrites::report_keys(const SlotSet& slots, std::uint64_t keys, const ShardId& winner,
                                  const char* cause) {
  if (keys == 0) return;
  auto event = make_event(winner);
  event.keys = keys;
  event.slots = slots_text(slots, status::slot_ranges_max);
  event.cause = cause;
  // A shard that has lost its last slot is about to dissolve, and its registers with it.
  report(event, (log_.slots().owned() & ~slots).any() ? local_.shard() : winner);
}

}  // namespace vswim::core
