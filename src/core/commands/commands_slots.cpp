// ADDSLOTS and its relatives: checked as natively against the routing view, then handed to the slot jobs.
// What concerns another shard's slots is that shard's business: accepted where it changes nothing, else
// refused.
#include "base/text.hpp"
#include "core/commands/commands.hpp"

namespace vswim::core {

namespace {

constexpr Duration slot_command_limit = seconds(2);

struct ParsedSlots {
  SlotSet slots;
  std::string error;
};

// The first native complaint about this slot, or none. What is queued counts: valkey-cli sends DELSLOTS and ADDSLOTS in
// one transaction.
std::string complaint(const Components& c, const SlotSet& before, Slot slot, bool removing) {
  const auto number = std::to_string(slot);
  const auto place = c.slot_jobs.place_of(slot);
  if (removing && !place.here() && !place.elsewhere) return "ERR Slot " + number + " is already unassigned";
  if (!removing && (place.here() || (place.elsewhere && !c.taker.disowned()[slot])))
    return "ERR Slot " + number + " is already busy";
  if (place.ends) return "ERR Slot " + number + std::string(being_migrated);
  if (before[slot]) return "ERR Slot " + number + " specified multiple times";
  return removing ? "" : refusal_for_leftovers(c.local, slot);
}

ParsedSlots parse_list(const Components& c, const Arguments& arguments, bool removing) {
  ParsedSlots parsed;
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    if (!parse_slot(arguments[i])) return {{}, "ERR Invalid or out of range slot"};
  }
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    const auto slot = *parse_slot(arguments[i]);
    parsed.error = complaint(c, parsed.slots, slot, removing);
    if (!parsed.error.empty()) return parsed;
    parsed.slots.set(slot);
  }
  return parsed;
}

ParsedSlots parse_ranges(const Components& c, const Arguments& arguments, bool removing) {
  ParsedSlots parsed;
  if (arguments.size() % 2 == 0) {
    const auto name = removing ? "delslotsrange" : "addslotsrange";
    return {{}, "ERR wrong number of arguments for 'cluster|" + std::string(name) + "' command"};
  }
  for (std::size_t i = 1; i + 1 < arguments.size(); i += 2) {
    const auto first = parse_slot(arguments[i]);
    const auto last = parse_slot(arguments[i + 1]);
    if (!first || !last) return {{}, "ERR Invalid or out of range slot"};
    if (*first > *last)
      return {{},
              "ERR start slot number " + std::to_string(*first) + " is greater than end slot number " +
                  std::to_string(*last)};
    for (std::uint32_t n = *first; n <= *last; ++n) {
      parsed.error = complaint(c, parsed.slots, static_cast<Slot>(n), removing);
      if (!parsed.error.empty()) return parsed;
      parsed.slots.set(n);
    }
  }
  return parsed;
}

void queue(Components& c, const Invocation& call, const SlotSet& slots, bool removing) {
  if (c.local.is_replica_role())
    return c.out.refuse(call.ticket, "ERR slots are assigned to primaries, this node is a replica");
  SlotJob job;
  (removing ? job.remove : job.add) = slots;
  if (removing) {
    c.taker.disown(slots);
    c.lingering.add_deleted(slots & c.local.log.slots().owned());
  } else if (const auto taken = slots & c.taker.disowned(); taken.any()) {
    // The slot is taken from its owner, which keeps whatever keys it has.
    if (slots.count() == 1)
      return c.taker.take_disowned(runs(taken).front().first, c.waits.waiting_client(call));
    return c.out.refuse(call.ticket,
                        "ERR Slot " + std::to_string(runs(taken).front().first) + " is already busy");
  }
  if (!removing) c.slot_jobs.keep(slots);
  job.client = c.waits.waiting_client(call);
  c.slot_jobs.add(std::move(job), slot_command_limit);
}

}  // namespace

std::optional<Slot> parse_slot(const std::string& text) {
  const auto slot = parse_integer(text);
  if (!slot || *slot < 0 || *slot >= slot_count) return std::nullopt;
  return static_cast<Slot>(*slot);
}

void slot_command(Components& c, Command command, const Invocation& call) {
  if (command == Command::flushslots) {
    if (c.local.engine.report.keys != 0)
      return c.out.refuse(call.ticket, "ERR DB must be empty to perform CLUSTER FLUSHSLOTS.");
    return queue(c, call, c.local.log.slots().owned(), true);
  }
  const bool removing = command == Command::delslots || command == Command::delslotsrange;
  const bool list = command == Command::addslots || command == Command::delslots;
  const auto parsed =
      list ? parse_list(c, call.arguments, removing) : parse_ranges(c, call.arguments, removing);
  if (!parsed.error.empty()) return c.out.refuse(call.ticket, parsed.error);
  queue(c, call, parsed.slots, removing);
}

}  // namespace vswim::core
