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
bool are_leaving(const Machine& m, Slot slot) {
  if (!m.primary_here || m.counts.keys[slot] == 0) return false;
  const auto& entry = m.log.slots().at(slot);
  if (is_lost(entry)) return true;
  const auto owner = m.table.owner[slot];
  return entry.state == SlotState::fenced && owner != RoutingTable::unowned &&
         m.table.routes[owner].shard == entry.peer;
}

}  // namespace

void count_keys(Machine& m, const Invocation& call) {
  const auto slot = parse_integer(call.arguments[1]);
  if (!slot) return m.reply(call.ticket, Reply::error(not_an_integer));
  if (*slot < 0 || *slot >= slot_count) return m.reply(call.ticket, Reply::error("ERR Invalid slot"));
  const auto answer = [asked = static_cast<Slot>(*slot), client = call.ticket](Machine& machine, bool late) {
    if (!late && are_leaving(machine, asked)) {
      machine.in(look_interval);
      return false;
    }
    const Reply count =
        Reply::integer(machine.counts.keys[asked]);  // as a temporary g++ 12 warns falsely about it
    machine.reply(client, count);
    return true;
  };
  if (!answer(m, !call.caller.can_block)) wait(m, {call.ticket, m.now + patience, answer});
}

}  // namespace vswim::core
