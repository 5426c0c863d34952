#include "core/data/discarded_writes.hpp"

#include "core/machine.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

// No write takes fewer bytes of the replication stream. A PING does.
constexpr std::uint64_t shortest_write_bytes = 18;

void report_in_own_shard(Machine& m, const status::Event& event) {
  log_discard(m, event);
  publish_discard(m, m.view.own_shard(), event);
}

void report_keys(Machine& m, const SlotSet& slots, std::uint64_t keys, const ShardId& winner,
                 const char* cause) {
  if (keys == 0) return;
  auto event = discard_event(m, winner);
  event.keys = keys;
  event.slots = slots_text(slots, status::slot_ranges_max);
  event.cause = cause;
  report_in_own_shard(m, event);
}

}  // namespace

status::Event discard_event(const Machine& m, const ShardId& winner) {
  const auto primary = m.view.primary_of(winner);
  status::Event event;
  event.at_ms = status::unix_ms(m, m.now);
  event.kind = status::EventKind::dropped;
  event.nodes = {status::address_of(m, m.view.self())};
  event.count = 1;
  event.from = primary ? status::address_of(m, *primary) : winner.hex();
  return event;
}

void log_discard(Machine& m, const status::Event& event) {
  m.dropped_bytes += event.bytes;
  m.note(NoteLevel::warning, status::event_text(event));
}

void publish_discard(Machine& m, const ShardId& shard, const status::Event& event) {
  const auto key = status::dropped_key(shard);
  status::note_event(m, event);  // Another server's report may replace this one in the register.
  write_gossip(m, contract::Scope::global,
               {{key, status::encode_event(event), m.view.global().revision(key)}});
}

void check_diverged_writes(Machine& m) {
  const DataVersion& previous = m.copy.previous();
  const auto& named = m.log.primaryship();
  if (!previous.known() || !m.copy.is_current() || !m.engine.report.link_up || !named) return;
  const auto* primary = m.view.info(named->node);
  if (primary == nullptr || !primary->origin.known()) return;
  // If the primary has written nothing yet, its version is still that of its origin.
  const DataVersion& origin = primary->origin;
  const Age age = compare(previous, m.copy.version(), origin);
  if (age == Age::unknown)
    return;  // The next report tells the term of a history that has just been received.
  const bool lost = age == Age::diverged || (age == Age::newer && previous.history == origin.history);
  if (lost && previous.offset >= origin.offset + shortest_write_bytes) {
    auto event = discard_event(m, m.view.own_shard());
    event.bytes = previous.offset - origin.offset;
    event.cause = "the new primary never received them";
    report_in_own_shard(m, event);
  }
  forget_previous_copy(m);
}

void report_lost_keys(Machine& m, const SlotSet& slots, std::uint64_t keys, const ShardId& winner) {
  report_keys(m, slots, keys, winner, "the other shard has the higher claim");
}

void report_reloaded_keys(Machine& m, const SlotSet& slots) {
  const auto listed = slot_list(slots);
  if (listed.empty()) return;
  std::uint64_t keys = 0;
  for (const Slot slot : listed) keys += m.counts.keys[slot];
  report_keys(m, slots, keys, m.owner_of(listed.front()).value_or(m.view.own_shard()),
              "they were loaded from a file that is older than the move of these slots");
}

}  // namespace vswim::core
