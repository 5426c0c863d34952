#include "core/messages/events.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>

#include "core/registers/metadata.hpp"
#include "core/registers/record_codec.hpp"

namespace vswim::core::status {

namespace {

constexpr std::array<const char*, 12> names = {"started",     "joined",   "forgotten", "failed",
                                               "back",        "failover", "slots",     "lease-lost",
                                               "no-majority", "majority", "witness",   "dropped"};
constexpr std::size_t nodes_max = 8;  // of an event
constexpr std::size_t text_bytes_max = 4'096;
constexpr std::int64_t goes_on_ms = 5'000, moves_on_ms = 600'000;

std::string list_text(const Event& event) {
  auto text = joined(event.nodes, ", ");
  if (event.count > event.nodes.size())
    text += " and " + std::to_string(event.count - event.nodes.size()) + " more";
  return text;
}

std::string seconds_text(std::uint64_t ms) {
  std::array<char, 32> text{};
  const int digits = ms < 100 ? 3 : 2;
  std::snprintf(text.data(), text.size(), "%.*f s", ms < 10'000 ? digits : 0,
                static_cast<double>(ms) / 1'000);
  return text.data();
}

std::string slots_event_text(const Event& event) {
  const auto what = "slots " + event.slots;
  if (event.nodes.empty()) return what + " were given up by " + event.from;
  return what + " went to " + list_text(event) + (event.from.empty() ? "" : " from " + event.from);
}

std::string dropped_event_text(const Event& event) {
  const auto what = event.keys == 0 ? std::to_string(event.bytes) + " bytes of writes"
                                    : std::to_string(event.keys) + " keys of the slots " + event.slots;
  const auto text = list_text(event) + " gave way to " + event.from + " and dropped " + what;
  if (!event.cause.empty()) return text + ", because " + event.cause;
  return text + ", from about " + time_text(event.since_ms) + " to " + time_text(event.at_ms);
}

// Slots that follow each other key by key, and nodes that fail or join together.
bool goes_on(const Event& last, const Event& next) {
  const bool slots = next.kind == EventKind::slots;
  const auto later = next.at_ms - last.at_ms;
  if (last.kind != next.kind || later > (slots ? moves_on_ms : goes_on_ms)) return false;
  if (slots) return last.nodes == next.nodes && last.from == next.from;
  return next.kind == EventKind::joined || next.kind == EventKind::forgotten ||
         next.kind == EventKind::failed || next.kind == EventKind::back;
}

bool unite(Event& last, const Event& next) {
  if (next.kind == EventKind::slots) {
    const auto before = parse_slot_list(last.slots), more = parse_slot_list(next.slots);
    if (!before || !more) return false;
    last.slots = slots_text(*before | *more, slot_ranges_max);
  } else {
    for (const auto& node : next.nodes) {
      if (std::ranges::find(last.nodes, node) != last.nodes.end()) return false;
    }
    last.count += next.count;
    for (const auto& node : next.nodes) {
      if (last.nodes.size() < nodes_max) last.nodes.push_back(node);
    }
  }
  return true;
}

namespace event_record {
using namespace record;
std::string replaced(std::string text, char from, char to) {
  std::ranges::replace(text, from, to);
  return text;
}

std::optional<EventKind> parse_kind(std::string_view text) {
  const auto* found = std::ranges::find(names, text);
  return found == names.end() ? std::nullopt : std::optional(static_cast<EventKind>(found - names.begin()));
}

constexpr Format sentence{
    [](const std::string& text) { return replaced(text, ' ', '_'); },
    [](std::string_view text) { return std::optional(replaced(std::string(text), '_', ' ')); }};
constexpr std::tuple fields{Field{"at", &Event::at_ms, number(), Rule::always},
                            Field{"kind", &Event::kind, Format{&name_of, &parse_kind}, Rule::required},
                            Field{"nodes", &Event::nodes, list_of(any_text())},
                            Field{"count", &Event::count, number()},
                            Field{"from", &Event::from, any_text()},
                            Field{"cause", &Event::cause, sentence},
                            Field{"slots", &Event::slots, any_text()},
                            Field{"took", &Event::took_ms, number()},
                            Field{"bytes", &Event::bytes, number()},
                            Field{"keys", &Event::keys, number()},
                            Field{"since", &Event::since_ms, number()}};
}  // namespace event_record

}  // namespace

const char* name_of(EventKind kind) { return names[static_cast<std::size_t>(kind)]; }

std::string time_text(std::int64_t unix_ms) {
  const std::time_t seconds = unix_ms / 1'000;
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  std::array<char, 32> text{};
  const auto size = std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S", &parts);
  std::snprintf(text.data() + size, text.size() - size, ".%03d", static_cast<int>(unix_ms % 1'000));
  return text.data();
}

std::string event_text(const Event& event) {
  const auto who = list_text(event);
  const bool several = event.count > 1;
  switch (event.kind) {
    case EventKind::started: return who + " started; earlier events may be missing";
    case EventKind::joined: return who + " joined the cluster";
    case EventKind::forgotten: return who + (several ? " were" : " was") + " forgotten";
    case EventKind::failed: return who + " failed";
    case EventKind::back: return who + (several ? " are" : " is") + " back";
    case EventKind::failover:
      return who + " took over from " + event.from + ": " + event.cause + "; " + seconds_text(event.took_ms) +
             " without a primary";
    case EventKind::slots: return slots_event_text(event);
    case EventKind::lease_lost: return who + " lost its lease and stopped serving: " + event.cause;
    case EventKind::no_majority: return "the shard of " + event.from + " lost the majority of its voters";
    case EventKind::majority: return "the shard of " + event.from + " has a majority of its voters again";
    case EventKind::witness:
      return event.nodes.empty() ? "the shard of " + event.from + " no longer has a witness"
                                 : "the shard of " + event.from + " has " + who + " as witness";
    case EventKind::dropped: return dropped_event_text(event);
  }
  return "";
}

std::string encode_event(const Event& event) { return record::write(event, event_record::fields); }

std::optional<Event> decode_event(std::string_view text) {
  const auto printable = [](char c) { return c >= ' ' && c < '\x7f' && c != '"' && c != '\\'; };
  if (text.size() > text_bytes_max || !std::ranges::all_of(text, printable)) return std::nullopt;
  auto event = record::read<Event>(text, event_record::fields);
  return event && event->nodes.size() <= nodes_max ? event : std::nullopt;
}

void EventRing::add(Event event) {
  if (event.nodes.size() > nodes_max) event.nodes.resize(nodes_max);
  const auto after = std::upper_bound(events_.begin(), events_.end(), event.at_ms,
                                      [](std::int64_t at, const Event& e) { return at < e.at_ms; });
  for (auto it = after; it != events_.begin() && std::prev(it)->at_ms == event.at_ms; --it) {
    if (*std::prev(it) == event) return;
  }
  if (after != events_.begin() && goes_on(*std::prev(after), event) && unite(*std::prev(after), event))
    return;
  events_.insert(after, std::move(event));
  if (events_.size() > events_max) events_.pop_front();
}

std::string failover_key(const ShardId& shard) { return shard_key(shard, "failover"); }

}  // namespace vswim::core::status
