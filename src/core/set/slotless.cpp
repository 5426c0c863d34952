// Whether clients are told of slots, and the commands that change that.
#include <algorithm>

#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/placement/picture.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration log_limit = seconds(5);

// Else keys are elsewhere, or about to be, and a server that answered for all of them would lie.
bool one_shard_has_all(const Machine& m) {
  const auto& slots = m.log.slots();
  const auto state = slots.at(0).state;
  if (state != SlotState::active && state != SlotState::none) return false;
  for (Slot slot = 1; slot < slot_count; ++slot) {
    if (slots.at(slot).state != state) return false;
  }
  return m.log.exports().empty() && shards_with_slots(m).size() <= 1;
}

std::string refusal_to_change(const Machine& m, const Caller& caller, bool enable) {
  if (m.settings.slots) return "ERR this server has swim.slots yes, so its clients always see a cluster";
  if (!caller.can_block) return "ERR this takes a moment, which a transaction and a script cannot wait";
  if (!m.primary_here || !m.leased() || !m.log.slots().owns_any()) return "ERR say this to the primary";
  if (in_flight(m, m.set.enabling)) return "TRYAGAIN CLUSTER ENABLE is under way";
  return enable || one_shard_has_all(m) ? "" : "ERR move all slots to this shard first";
}

}  // namespace

std::string published_enabled_key(const ShardId& shard) {
  return "shard:" + shard.hex() + ":" + std::string(enabled_key);
}

// A server that has restarted without a majority does not see its log, but it remembers the gossip.
bool is_enabled_as_cluster(const Machine& m) {
  if (m.takeovers.stays_cluster || m.log.revision(std::string(enabled_key))) return true;
  return !m.log.primaryship() && m.view.global().value(published_enabled_key(m.view.own_shard())) != nullptr;
}

bool is_slotless(const Machine& m) {
  if (m.settings.slots || in_flight(m, m.set.enabling) || is_enabled_as_cluster(m)) return false;
  if (!one_shard_has_all(m)) return false;
  // Who is no member of that shard goes by its primary.
  const auto owner = m.table.owner.front();
  if (owner == RoutingTable::unowned || owner == m.table.own_route) return true;
  const auto* primary = m.view.info(m.table.routes[owner].primary);
  return primary == nullptr || primary->slotless;
}

std::string refusal_in_set(const Machine& m, Command command, const Arguments& arguments) {
  const auto is = [&](std::initializer_list<Command> list) { return std::ranges::count(list, command) > 0; };
  const bool adds = is({Command::addslots, Command::addslotsrange});
  const bool takes = command == Command::setslot && (equal_ignoring_case(arguments[2], "importing") ||
                                                     std::ranges::count(arguments, m.view.self().hex()) > 0);
  if (m.settings.arbiter && (adds || takes || command == Command::replicate))
    return "ERR this server is an arbiter (swim.arbiter), and takes no data";
  const bool adds_all =
      command == Command::addslotsrange && arguments == Arguments{arguments[0], "0", "16383"};
  const bool of_slots = adds || is({Command::delslots, Command::delslotsrange, Command::flushslot,
                                    Command::flushslots, Command::setslot, Command::migrateslots,
                                    Command::countkeysinslot, Command::getkeysinslot, Command::slot_stats});
  return m.table.slotless && of_slots && !adds_all
             ? "ERR this is one data set without slots (swim.slots no): CLUSTER ENABLE makes it a cluster"
             : "";
}

// The host has found no key that stands in the way, and from this input on none can be written.
void enable_command(Machine& m, const Invocation& call, bool enable) {
  if (auto refusal = refusal_to_change(m, call.caller, enable); !refusal.empty())
    return m.reply(call.ticket, Reply::error(std::move(refusal)));
  const std::string key(enabled_key);
  const auto revision = m.log.revision(key);
  if (revision.has_value() == enable) return m.reply(call.ticket, Reply::ok());
  limit_answer(m, call.ticket, log_limit);
  const auto value = enable ? std::optional<std::string>("yes") : std::nullopt;
  m.set.enabling =
      write_log(m, {{key, value, revision}}, [client = call.ticket](Machine& machine, const auto& done) {
        machine.dirty = true;
        machine.reply(client, done.outcome == contract::Outcome::ok
                                  ? Reply::ok()
                                  : Reply::error("ERR the shard log did not confirm it: say it again"));
      });
  m.dirty = true;
}

}  // namespace vswim::core
