// The subcommands that count, list and delete the keys of a slot.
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

  return is_lost(entry) || (entry.state == SlotState::fenced && local.owner_of(slot) == entry.peer);
}

void leave_to_engine(Components& c, const ListKeys& listing) {
  c.out.forget_client(listing.ticket);
  c.out.act(ListKeys{listing});
}

}  // namespace

void list_keys(Components& c, const Invocation& call) {
  const auto slot = parse_integer(call.arguments[1]);
  const auto count = parse_integer(call.arguments[2]);
  if (!slot || !count) return c.out.refuse(call.ticket, not_an_integer);
  if (*slot < 0 || *slot >= slot_count || *count < 0)
    return c.out.refuse(call.ticket, "ERR Invalid slot or number of keys");
  if (*count == 0 || c.local.counts.keys[static_cast<std::size_t>(*slot)] == 0)
    return c.out.reply(call.ticket, {Reply::Array{}});
  leave_to_engine(c, {call.ticket, static_cast<Slot>(*slot), *count});
}

// The keys that are there when it comes, in the background as DropSlots: ASYNC and SYNC are the same here.
void flush_slot(Components& c, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](const char* text) { c.out.refuse(call.ticket, text); };
  const auto slot = parse_slot(a[1]);
  if (!slot) return refuse("ERR Invalid or out of range slot");
  if (a.size() > 3 ||
      (a.size() == 3 && !equal_ignoring_case(a[2], "sync") && !equal_ignoring_case(a[2], "async")))
    return refuse("ERR syntax error");
  if (c.local.is_replica_role()) return refuse("READONLY You can't write against a read only replica.");
  if (!c.local.primary_here) return refuse("CLUSTERDOWN The cluster is down");
  if (c.local.counts.keys[*slot] == 0) return c.out.reply(call.ticket, Reply::ok());
  const auto brings_slot = [&](const auto& entry) {
    return entry.second.value.stage == ImportStage::taking && entry.second.value.slots[*slot];
  };
  if (std::ranges::any_of(c.local.log.imports(), brings_slot))
    return refuse("ERR The slot is being imported. Run CLUSTER CANCELSLOTMIGRATIONS at its owner first");
  leave_to_engine(c, {call.ticket, *slot, -1});
}

// In a native cluster, a slot's keys go at the instant at which it becomes another shard's. Here they go in small steps afterwards
// (rule I21). So the reply waits for that, and nobody sees the slot elsewhere while its keys are still here.
void count_keys(Components& c, const Invocation& call) {
  const auto slot = parse_integer(call.arguments[1]);
  if (!slot) return c.out.refuse(call.ticket, not_an_integer);
  if (*slot < 0 || *slot >= slot_count) return c.out.refuse(call.ticket, "ERR Invalid slot");
  const auto answer = [asked = static_cast<Slot>(*slot), client = call.ticket, &c](bool late) {
    if (!late && are_leaving(c.local, asked)) {
      c.local.clock.in(look_interval);
      return false;
    }
    const Reply count = Reply::integer(c.local.counts.keys[asked]);  // g++ 12 warns about a temporary.
    c.out.reply(client, count);
    return true;
  };
  if (!answer(!call.caller.can_block)) c.waits.add(call.ticket, c.local.clock.now + patience, answer);
}

}  // namespace vswim::core
