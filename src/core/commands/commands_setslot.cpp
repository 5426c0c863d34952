// CLUSTER SETSLOT: the native checks and texts; then a change of this shard's log, which the client's OK
// waits for; before the change, as natively, the replicas have to be there (setslot_replicas.cpp). Nodes in
// commands become shards in the log. What concerns the slots of others is their business: accepted without
// effect, since valkey-cli tells every primary about every slot.
#include <algorithm>

#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/migration/migration_steps.hpp"

namespace vswim::core {

namespace {

constexpr Duration change_limit = seconds(2);
constexpr Duration agree_limit = milliseconds(300);  // until gossip has told what a client knows
constexpr Duration take_limit = seconds(5);          // outlives a failover of the owner
constexpr std::int64_t timeout_ms_max = std::int64_t{1} << 62;
constexpr Duration replicas_limit = seconds(2);                      // without TIMEOUT
constexpr std::int64_t forever_ms = std::int64_t{365} * 86'400'000;  // so much, and 0, is no limit

struct Setslot {
  enum class What : std::uint8_t { migrating, importing, stable, node };
  What what = What::stable;
  Slot slot = 0;
  NodeId node;    // not of stable
  ShardId shard;  // its
};

// The word behind the slot and how many arguments it takes; the rest are options.
std::optional<Setslot::What> parse_what(const Arguments& a, std::size_t& options_at) {
  using What = Setslot::What;
  const bool has_node = a.size() >= 4;
  options_at = has_node ? 4 : 3;
  if (equal_ignoring_case(a[2], "migrating") && has_node) return What::migrating;
  if (equal_ignoring_case(a[2], "importing") && has_node) return What::importing;
  if (equal_ignoring_case(a[2], "node") && has_node) return What::node;
  options_at = 3;
  if (equal_ignoring_case(a[2], "stable")) return What::stable;
  return std::nullopt;
}

// TIMEOUT <ms>: how long the replicas are waited for, from `limit` on.
std::string complaint_about_options(const Machine& m, const Arguments& a, std::size_t at, Instant& limit) {
  for (; at < a.size(); ++at) {
    if (!equal_ignoring_case(a[at], "timeout")) continue;
    if (at + 1 >= a.size()) return "ERR Missing timeout value";
    const auto timeout = parse_integer(a[at + 1]);
    if (!timeout) return "ERR timeout is not an integer or out of range";
    if (*timeout < 0) return "ERR timeout is negative";
    if (*timeout > timeout_ms_max) return "ERR timeout is out of range";
    const bool limited = *timeout != 0 && *timeout < forever_ms;
    limit = limited ? m.now + milliseconds(*timeout) : Instant::never();
  }
  return "";
}

// The node that the command names, or the native complaint about it or about the slot's owner.
std::string complaint_about_node(const Machine& m, const Arguments& a, Setslot& wanted) {
  using What = Setslot::What;
  const auto number = std::to_string(wanted.slot);
  const bool mine = place_of(m, wanted.slot).here();
  if (wanted.what == What::migrating && !mine) return "ERR I'm not the owner of hash slot " + number;
  if (wanted.what == What::importing && mine) return "ERR I'm already the owner of hash slot " + number;
  const auto node = known_node(m, a[3]);
  if (!node) return (wanted.what == What::node ? "ERR Unknown node " : "ERR I don't know about node ") + a[3];
  if (!m.view.is_primary(*node)) return "ERR Target node is not a master";
  if (wanted.what != What::node && *node == m.view.self()) return "ERR Target node is myself";
  wanted.node = *node;
  wanted.shard = m.view.member(*node)->shard;
  if (wanted.what == What::node && mine && *node != m.view.self() && m.counts.keys[wanted.slot] != 0) {
    return "ERR Can't assign hashslot " + number +
           " to a different node while I still hold keys for this hash slot.";
  }
  return "";
}

void submit(Machine& m, const Invocation& call, SlotChange change, std::optional<HandOver> hand_over = {}) {
  SlotJob job;
  job.change = std::move(change);
  job.hand_over = hand_over;
  job.client = waiting_client(m, call);
  change_slots(m, std::move(job), change_limit);
}

void refuse_handed(Machine& m, const Invocation& call, const Setslot& wanted) {
  m.reply(call.ticket, Reply::error(handed_over_text(m, wanted.slot, place_of(m, wanted.slot).planned.peer)));
}

void stable(Machine& m, const Invocation& call, const Setslot& wanted) {
  const auto entry = place_of(m, wanted.slot).planned;
  switch (entry.state) {
    case SlotState::importing:
      return submit(m, call, {wanted.slot, {SlotState::none, 0, {}}, {SlotState::importing}});
    case SlotState::migrating:
      return submit(m, call, {wanted.slot, {SlotState::active, 0, {}}, {SlotState::migrating}});
    case SlotState::handed_over:
      if (!m.view.members_of(entry.peer).empty()) return refuse_handed(m, call, wanted);
      // The other shard is no more: nobody can take what was promised to it.
      return submit(m, call, {wanted.slot, {SlotState::active, 0, {}}, {SlotState::handed_over}});
    default: return m.reply(call.ticket, Reply::ok());
  }
}

void migrating(Machine& m, const Invocation& call, const Setslot& wanted) {
  const auto entry = place_of(m, wanted.slot).planned;
  if (entry.state == SlotState::handed_over) {
    if (entry.peer == wanted.shard) return m.reply(call.ticket, Reply::ok());
    return refuse_handed(m, call, wanted);
  }
  submit(m, call,
         {wanted.slot, {SlotState::migrating, 0, wanted.shard}, {SlotState::active, SlotState::migrating}});
}

void importing(Machine& m, const Invocation& call, const Setslot& wanted) {
  submit(m, call,
         {wanted.slot, {SlotState::importing, 0, wanted.shard}, {SlotState::none, SlotState::importing}});
}

// On the node that is to have it.
void node_here(Machine& m, const Invocation& call, const Setslot& wanted) {
  const auto entry = place_of(m, wanted.slot).planned;
  const auto keys_left_at = [&](const ShardId& owner) {
    const bool bumped = m.epochs.bumped != 0 && m.epochs.bumped == m.epochs.own;
    return bumped && m.epochs.own > m.view.epoch_of(owner) ? KeysLeft::go : KeysLeft::refuse;
  };
  if (entry.state == SlotState::handed_over) {
    if (!call.caller.can_block) return refuse_handed(m, call, wanted);
    // The other shard may have it, and gossip not have told yet.
    return wait_for_owner(m, call.ticket, wanted.slot, entry.peer, take_limit, keys_left_at(entry.peer));
  }
  if (state_owns(entry.state)) {
    const bool open = entry.state == SlotState::migrating && m.counts.keys[wanted.slot] == 0;
    if (!open) return m.reply(call.ticket, Reply::ok());
    return submit(m, call, {wanted.slot, {SlotState::active, 0, {}}, {SlotState::migrating}});
  }
  const auto owner = m.table.owner[wanted.slot];
  const auto keys =
      owner == RoutingTable::unowned ? KeysLeft::refuse : keys_left_at(m.table.routes[owner].shard);
  take_slot(m, {wanted.slot, keys, waiting_client(m, call), m.now + take_limit});
}

// On any other: the owner gives the slot away, whoever does not own it has nothing to change.
void node_elsewhere(Machine& m, const Invocation& call, const Setslot& wanted) {
  const auto entry = place_of(m, wanted.slot).planned;
  const bool promised = entry.state == SlotState::handed_over;
  if (promised && entry.peer != wanted.shard) return refuse_handed(m, call, wanted);
  if (!state_owns(entry.state) || promised) {
    // Whoever was told so may act on it, and must find neither nobody nor the former owner: valkey-cli begins no other
    // reshard while nodes disagree.
    const auto owner = m.table.owner[wanted.slot];
    const bool nobody = !promised && (owner == RoutingTable::unowned || owner == m.table.own_route);
    const bool agrees = !promised && !nobody && m.table.routes[owner].shard == wanted.shard;
    if (agrees || !call.caller.can_block) return m.reply(call.ticket, Reply::ok());
    return wait_for_owner(m, call.ticket, wanted.slot, wanted.shard, nobody ? take_limit : agree_limit);
  }
  submit(m, call,
         {wanted.slot, {SlotState::handed_over, 0, wanted.shard}, {SlotState::active, SlotState::migrating}},
         HandOver{entry, KeysLeft::refuse, std::nullopt, 0});
}

void setslot(Machine& m, const Invocation& call, bool replicated) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { m.reply(call.ticket, Reply::error(std::move(text))); };
  if (m.is_replica_role()) return refuse("ERR Please use SETSLOT only with masters.");
  if (a.size() >= 4 && (equal_ignoring_case(a[2], "migrating") || equal_ignoring_case(a[2], "importing"))) {
    if (an_import_is_open(m)) return refuse("ERR Slot import in progress.");
    if (!m.log.exports().empty()) return refuse("ERR Slot export in progress.");
  }
  const auto slot = parse_slot(a[1]);
  if (!slot) return refuse("ERR Invalid or out of range slot");
  std::size_t options_at = 0;
  const auto what = parse_what(a, options_at);
  if (!what) {
    return refuse("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP");
  }
  Setslot wanted{*what, *slot, {}, {}};
  auto complaint = *what == Setslot::What::stable ? "" : complaint_about_node(m, a, wanted);
  auto limit = m.now + replicas_limit;
  if (complaint.empty()) complaint = complaint_about_options(m, a, options_at, limit);
  const auto place = place_of(m, *slot);
  const bool concerns_this_shard =
      *what != Setslot::What::node || wanted.node == m.view.self() || place.here();
  if (complaint.empty() && concerns_this_shard && place.migrates) {
    complaint = "ERR Slot " + std::to_string(*slot) + std::string(being_migrated);
  }
  if (!complaint.empty()) return refuse(complaint);
  if (concerns_this_shard && !replicated && wait_for_replicas(m, call, limit)) return;
  switch (*what) {
    case Setslot::What::migrating: return migrating(m, call, wanted);
    case Setslot::What::importing: return importing(m, call, wanted);
    case Setslot::What::stable: return stable(m, call, wanted);
    case Setslot::What::node:
      return wanted.node == m.view.self() ? node_here(m, call, wanted) : node_elsewhere(m, call, wanted);
  }
}

}  // namespace

void setslot_command(Machine& m, const Invocation& call) { setslot(m, call, false); }

void replicated_setslot(Machine& m, const Invocation& call) { setslot(m, call, true); }

}  // namespace vswim::core
