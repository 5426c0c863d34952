// COUNTKEYSINSLOT. Natively a slot's keys go in the instant in which it becomes another shard's. Here the log
// is cleared of the slot first and the keys go in small steps (rule I21): who asks in between is answered
// when they are gone, so that nobody sees the slot elsewhere and its keys still here.
#include "base/text.hpp"
#include "core/commands/commands.hpp"

namespace vswim::core {

namespace {

constexpr Duration patience = seconds(2);  // then with what is left
constexpr Duration look_interval = milliseconds(5);

// Keys that go because another shard holds the slot, by this shard's log or by its own published word.
bool are_leaving(const LocalNode& local, Slot slot) {
  if (!local.primary_here || local.counts.keys[slot] == 0) return false;
  const auto& entry = local.log.slots().at(slot);
  if (is_lost(entry)) return true;
  const auto owner = local.table.owner[slot];
  return entry.state == SlotState::fenced && owner != RoutingTable::unowned &&
         local.table.routes[owner].shard == entry.peer;
}

}  // namespace

void count_keys(Components& c, const Invocation& call) {
  const auto slot = parse_integer(call.arguments[1]);
  if (!slot) return c.out.refuse(call.ticket, not_an_integer);
  if (*slot < 0 || *slot >= slot_count) return c.out.refuse(call.ticket, "ERR Invalid slot");
  const auto answer = [asked = static_cast<Slot>(*slot), client = call.ticket, &c](bool late) {
    if (!late && are_leaving(c.local, asked)) {
      c.local.clock.in(look_interval);
      return false;
    }
    const Reply count =
        Reply::integer(c.local.counts.keys[asked]);  // as a temporary g++ 12 warns falsely about it
    c.out.reply(client, count);
    return true;
  };
  if (!answer(!call.caller.can_block)) c.waits.add(call.ticket, c.local.clock.now + patience, answer);
}

}  // namespace vswim::core
