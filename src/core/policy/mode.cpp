#include "core/policy/policy.hpp"
#include "core/services/operations.hpp"
#include "core/services/relocation.hpp"

namespace vswim::core {

namespace {

std::string published_enabled_key(const ShardId& shard) { return shard_key(shard, enabled_key); }

// Otherwise some keys are elsewhere, or will be soon, and no server can answer for all of them.
bool one_shard_has_all(const LocalNode& local) {
  const auto state = local.log.slots().at(0).state;
  if (state != SlotState::active && state != SlotState::none) return false;
  for (Slot slot = 1; slot < slot_count; ++slot) {
    if (local.log.slots().at(slot).state != state) return false;
  }
  return local.log.exports().empty() && local.shards_with_slots().size() <= 1;
}

}  // namespace

// A server that has restarted without a majority does not see its log, but it remembers the gossip.
bool Policy::is_enabled_as_cluster() const {
  if (keeps_enabled_ || log_.revision(std::string(enabled_key))) return true;
  return !log_.primaryship() && view_.global().value(published_enabled_key(local_.shard())) != nullptr;
}

bool Policy::qualifies_as_set() const {
  if (settings_.slots || operations_.in_flight(s_.enabling) || is_enabled_as_cluster() ||
      !one_shard_has_all(local_))
    return false;
  // A server outside that shard goes by its primary.
  const auto owner = table_.owner.front();
  if (owner == RoutingTable::unowned || owner == table_.own_route) return true;
  const auto* primary = view_.info(table_.routes[owner].primary);
  return primary == nullptr || primary->slotless;
}

// The host has found no key that stands in the way, and from this input on none can be written.
void Policy::enable(const Invocation& call, bool is_enabled) {
  constexpr Duration timeout = seconds(5);
  const auto refuse = [&](const char* text) { out_.refuse(call.ticket, text); };
  if (settings_.slots)
    return refuse("ERR this server has swim.slots yes, so its clients always see a cluster");
  if (!call.caller.can_block) return refuse(cannot_wait_error);
  if (!local_.primary_here || !local_.leased() || !log_.slots().owns_any())
    return refuse("ERR send this command to the primary");
  if (operations_.in_flight(s_.enabling)) return refuse("TRYAGAIN CLUSTER ENABLE is under way");
  if (!is_enabled && !one_shard_has_all(local_)) return refuse("ERR move all slots to this shard first");
  auto write = local_.log_write(enabled_key, is_enabled ? std::optional<std::string>("yes") : std::nullopt);
  if (write.expected.has_value() == is_enabled) return out_.reply(call.ticket, Reply::ok());
  waits_.limit(call.ticket, timeout);
  s_.enabling = operations_.write_log({std::move(write)}, [this, client = call.ticket](const auto& done) {
    out_.invalidate_routing();
    if (succeeded(done)) return out_.reply(client, Reply::ok());
    out_.refuse(client, "ERR the shard log did not confirm the change; repeat the command");
  });
  out_.invalidate_routing();
}

void Policy::describe(NodeInfo& info) const {
  if (!is_set()) {
    const bool is_alone_with_keys = forms_itself() && local_.only_member() && engine_.keys > 0;
    if (is_alone_with_keys && shard_is_empty(local_)) info.brings_keys = true;
    return;
  }
  info.slotless = true;
  info.is_no_seed = settings_.is_no_seed;
  info.brought = engine_.loaded;
  if (info.brought.known()) info.brought_from = engine_.loaded_of.value_or(ShardId{});
  const bool has_place = log_.slots().owns_any() || (local_.cluster_has_slots() && !local_.only_member());
  if (!forms_itself() || !local_.engine.is_known() || engine_.loading || has_place) return;
  info.brings_keys = engine_.keys > 0;
  info.brings_functions = engine_.loaded_functions;
}

void Policy::describe_shard(std::map<std::string, std::string>& registers) const {
  if (is_enabled_as_cluster()) registers[published_enabled_key(local_.shard())] = "yes";
}

}  // namespace vswim::core
