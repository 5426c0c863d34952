// CLUSTER SETSLOT: the native checks and texts; then a change of this shard's log, which the client's OK
// waits for; before the change, as natively, the replicas have to be there (setslot_replicas.cpp). Nodes in
// commands become shards in the log. What concerns the slots of others is their business: accepted without
// effect, since valkey-cli tells every primary about every slot.
#include "base/text.hpp"
#include "core/commands/commands.hpp"

namespace vswim::core {

namespace {

constexpr Duration change_limit = seconds(2);
constexpr Duration agree_limit = milliseconds(300);  // until gossip has told what a client knows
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
std::string complaint_about_options(const LocalNode& local, const Arguments& a, std::size_t at,
                                    Instant& limit) {
  for (; at < a.size(); ++at) {
    if (!equal_ignoring_case(a[at], "timeout")) continue;
    if (at + 1 >= a.size()) return "ERR Missing timeout value";
    const auto timeout = parse_integer(a[at + 1]);
    if (!timeout) return "ERR timeout is not an integer or out of range";
    if (*timeout < 0) return "ERR timeout is negative";
    if (*timeout > timeout_ms_max) return "ERR timeout is out of range";
    const bool limited = *timeout != 0 && *timeout < forever_ms;
    limit = limited ? local.clock.now + milliseconds(*timeout) : Instant::never();
  }
  return "";
}

// The node that the command names, or the native complaint about it or about the slot's owner.
std::string complaint_about_node(const Components& c, const Arguments& a, Setslot& wanted) {
  using What = Setslot::What;
  const auto number = std::to_string(wanted.slot);
  const bool mine = c.slot_jobs.place_of(wanted.slot).here();
  if (wanted.what == What::migrating && !mine) return "ERR I'm not the owner of hash slot " + number;
  if (wanted.what == What::importing && mine) return "ERR I'm already the owner of hash slot " + number;
  const auto node = known_node(c.local, a[3]);
  if (!node) return (wanted.what == What::node ? "ERR Unknown node " : "ERR I don't know about node ") + a[3];
  if (!c.local.view.is_primary(*node)) return "ERR Target node is not a master";
  if (wanted.what != What::node && *node == c.local.self()) return "ERR Target node is myself";
  wanted.node = *node;
  wanted.shard = c.local.view.member(*node)->shard;
  if (wanted.what == What::node && mine && *node != c.local.self() && c.local.counts.keys[wanted.slot] != 0)
    return "ERR Can't assign hashslot " + number +
           " to a different node while I still hold keys for this hash slot.";
  const bool comes_here = wanted.what == What::importing || *node == c.local.self();
  return comes_here ? refusal_for_leftovers(c.local, wanted.slot) : "";
}

void submit(Components& c, const Invocation& call, SlotChange change) {
  c.slot_jobs.add({.change = std::move(change), .client = c.waits.waiting_client(call)}, change_limit);
}

void refuse_handed(Components& c, const Invocation& call, const Setslot& wanted) {
  c.out.refuse(call.ticket,
               handed_over_text(c.local.view, wanted.slot, c.slot_jobs.place_of(wanted.slot).planned.peer));
}

void stable(Components& c, const Invocation& call, const Setslot& wanted) {
  const auto entry = c.slot_jobs.place_of(wanted.slot).planned;
  switch (entry.state) {
    case SlotState::importing:
      return submit(c, call, {wanted.slot, {SlotState::none, 0, {}}, {SlotState::importing}});
    case SlotState::migrating:
      return submit(c, call, {wanted.slot, {SlotState::active, 0, {}}, {SlotState::migrating}});
    case SlotState::handed_over:
      if (!c.local.view.members_of(entry.peer).empty()) return refuse_handed(c, call, wanted);
      // The other shard is no more: nobody can take what was promised to it.
      return submit(c, call, {wanted.slot, {SlotState::active, 0, {}}, {SlotState::handed_over}});
    default: return c.out.reply(call.ticket, Reply::ok());
  }
}

void migrating(Components& c, const Invocation& call, const Setslot& wanted) {
  const auto entry = c.slot_jobs.place_of(wanted.slot).planned;
  if (entry.state == SlotState::handed_over) {
    if (entry.peer == wanted.shard) return c.out.reply(call.ticket, Reply::ok());
    return refuse_handed(c, call, wanted);
  }
  submit(c, call,
         {wanted.slot, {SlotState::migrating, 0, wanted.shard}, {SlotState::active, SlotState::migrating}});
}

void importing(Components& c, const Invocation& call, const Setslot& wanted) {
  submit(c, call,
         {wanted.slot, {SlotState::importing, 0, wanted.shard}, {SlotState::none, SlotState::importing}});
}

// On the node that is to have it.
void node_here(Components& c, const Invocation& call, const Setslot& wanted) {
  const auto entry = c.slot_jobs.place_of(wanted.slot).planned;
  const auto keys_left_at = [&](const ShardId& owner) {
    return c.epoch.was_bumped_above(owner) ? KeysLeft::go : KeysLeft::refuse;
  };
  if (entry.state == SlotState::handed_over) {
    if (!call.caller.can_block) return refuse_handed(c, call, wanted);
    // The other shard may have it, and gossip not have told yet.
    return c.taker.await_owner(call.ticket, wanted.slot, entry.peer, SlotTaker::timeout,
                               keys_left_at(entry.peer));
  }
  if (state_owns(entry.state)) {
    const bool open = entry.state == SlotState::migrating && c.local.counts.keys[wanted.slot] == 0;
    if (!open) return c.out.reply(call.ticket, Reply::ok());
    return submit(c, call, {wanted.slot, {SlotState::active, 0, {}}, {SlotState::migrating}});
  }
  const auto owner = c.local.owner_of(wanted.slot);
  c.taker.take(wanted.slot, owner ? keys_left_at(*owner) : KeysLeft::refuse, c.waits.waiting_client(call));
}

// On any other: the owner gives the slot away, whoever does not own it has nothing to change.
void node_elsewhere(Components& c, const Invocation& call, const Setslot& wanted) {
  const auto entry = c.slot_jobs.place_of(wanted.slot).planned;
  const bool promised = entry.state == SlotState::handed_over;
  if (promised && entry.peer != wanted.shard) return refuse_handed(c, call, wanted);
  if (!state_owns(entry.state) || promised) {
    // Whoever was told so may act on it, and must find neither nobody nor the former owner: valkey-cli begins no other
    // reshard while nodes disagree.
    const auto owner = c.local.table.owner[wanted.slot];
    const bool nobody = !promised && (owner == RoutingTable::unowned || owner == c.local.table.own_route);
    const bool agrees = !promised && !nobody && c.local.table.routes[owner].shard == wanted.shard;
    if (agrees || !call.caller.can_block) return c.out.reply(call.ticket, Reply::ok());
    return c.taker.await_owner(call.ticket, wanted.slot, wanted.shard,
                               nobody ? SlotTaker::timeout : agree_limit);
  }
  c.giver.give(wanted.slot, wanted.shard, c.waits.waiting_client(call));
}

}  // namespace

void setslot(Components& c, const Invocation& call, bool replicated) {
  const auto& a = call.arguments;
  const auto refuse = [&](std::string text) { c.out.refuse(call.ticket, std::move(text)); };
  if (c.local.is_replica_role()) return refuse("ERR Please use SETSLOT only with masters.");
  if (a.size() >= 4 && (equal_ignoring_case(a[2], "migrating") || equal_ignoring_case(a[2], "importing"))) {
    if (c.local.has_open_import()) return refuse("ERR Slot import in progress.");
    if (!c.local.log.exports().empty()) return refuse("ERR Slot export in progress.");
  }
  const auto slot = parse_slot(a[1]);
  if (!slot) return refuse("ERR Invalid or out of range slot");
  std::size_t options_at = 0;
  const auto what = parse_what(a, options_at);
  if (!what) return refuse("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP");
  Setslot wanted{*what, *slot, {}, {}};
  auto complaint = *what == Setslot::What::stable ? "" : complaint_about_node(c, a, wanted);
  auto limit = c.local.clock.now + replicas_limit;
  if (complaint.empty()) complaint = complaint_about_options(c.local, a, options_at, limit);
  const auto place = c.slot_jobs.place_of(*slot);
  const bool concerns_this_shard =
      *what != Setslot::What::node || wanted.node == c.local.self() || place.here();
  if (complaint.empty() && concerns_this_shard && place.migrates) {
    complaint = "ERR Slot " + std::to_string(*slot) + std::string(being_migrated);
  }
  if (!complaint.empty()) return refuse(complaint);
  const auto again = [&c](const Invocation& kept) { setslot(c, kept, true); };
  if (concerns_this_shard && !replicated && wait_for_replicas(c, call, limit, again)) return;
  switch (*what) {
    case Setslot::What::migrating: return migrating(c, call, wanted);
    case Setslot::What::importing: return importing(c, call, wanted);
    case Setslot::What::stable: return stable(c, call, wanted);
    case Setslot::What::node:
      return wanted.node == c.local.self() ? node_here(c, call, wanted) : node_elsewhere(c, call, wanted);
  }
}

}  // namespace vswim::core
