// What an operator asks about afterwards: who failed, who took over, which slots went where. The last ones stay,
// as values with the addresses of that moment, since a node that was forgotten has none any more.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"

namespace vswim::core::status {

constexpr std::size_t slot_ranges_max = 64;  // of an event, or of slots that move

enum class EventKind : std::uint8_t {
  started,  // the node that is asked: it knows nothing from before
  joined,
  forgotten,
  failed,
  back,
  failover,     // `nodes`: who took over; `from`: whom; `cause`, `took_ms` without a primary
  slots,        // `slots` went to `nodes` from `from`; either may be nobody
  lease_lost,   // by a primary; `cause`
  no_majority,  // `nodes`: the members of a shard
  majority,     // again
  witness,      // `nodes` are the witnesses of the shard of `from` now
  dropped,  // `nodes` gave way to `from`, and dropped `bytes` written after `since_ms`, or `keys` of `slots`; `cause`
};

struct Event {
  std::int64_t at_ms = 0;  // Unix time
  EventKind kind = EventKind::started;
  std::vector<std::string> nodes;  // by address; the first ones, when there are many
  std::uint64_t count = 0;         // of all of them
  std::string from, cause, slots;
  std::uint64_t took_ms = 0;
  std::uint64_t bytes = 0, keys = 0;
  std::int64_t since_ms = 0;
  friend bool operator==(const Event&, const Event&) = default;
};

const char* name_of(EventKind kind);          // stable: SWIM.EVENTS JSON has it
std::string event_text(const Event& event);   // a sentence without its time
std::string time_text(std::int64_t unix_ms);  // UTC, "2026-01-31 12:00:00.123"

// "at=.. kind=.. nodes=a,b ..": between nodes, and as the register of a shard's last failover. A name that this
// version does not know is passed over, a kind refuses the event.
std::string encode_event(const Event& event);
std::optional<Event> decode_event(std::string_view text);

// These gossip registers have the last failover of a shard, and the last writes that were dropped for it.
std::string failover_key(const ShardId& shard);
inline std::string dropped_key(const ShardId& shard) { return "dropped:" + shard.hex(); }

class EventRing {
 public:
  static constexpr std::size_t events_max = 200;
  // In order of time. What goes on (nodes that fail one after the other, slots that move one by one) is one
  // event; one that is known already is not kept twice.
  void add(Event event);
  const std::deque<Event>& events() const { return events_; }

 private:
  std::deque<Event> events_;
};

}  // namespace vswim::core::status
