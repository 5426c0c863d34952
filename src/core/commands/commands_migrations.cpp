// CLUSTER MIGRATESLOTS, GETSLOTMIGRATIONS and CANCELSLOTMIGRATIONS, as Valkey 9 names and answers them.
#include "base/joined.hpp"
#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"

namespace vswim::core {

namespace {

// One pair of numbers into `gift`; the error or nothing.
std::string add_range(const LocalNode& local, const std::string& from, const std::string& to, SlotGift& gift,
                      std::vector<SlotRange>& ranges) {
  const auto first = parse_slot(from);
  const auto last = parse_slot(to);
  if (!first || !last) return "ERR Invalid or out of range slot";
  if (*first > *last)
    return "ERR Start slot number " + std::to_string(*first) + " is greater than end slot number " +
           std::to_string(*last) + ".";
  for (const auto& range : ranges) {
    if (*first <= range.last && range.first <= *last)
      return "ERR Slot range " + std::to_string(*first) + "-" + std::to_string(*last) +
             " overlaps with previous range " + std::to_string(range.first) + "-" +
             std::to_string(range.last) + ".";
  }
  ranges.push_back({*first, *last});
  for (std::uint32_t slot = *first; slot <= *last; ++slot) {
    if (local.table.owner[slot] == RoutingTable::unowned)
      return "ERR Slot " + std::to_string(slot) + " has no node served";
    if (local.table.owner[slot] != local.table.owner[ranges.front().first])
      return "ERR Requested slots span multiple shards";
    gift.slots.set(slot);
  }
  return "";
}

bool served_here(const LocalNode& local, const SlotSet& slots) {
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const bool waits = local.table.settling[slot] || local.table.mode[slot] == SlotMode::fenced;
    if (slots[slot] && !local.table.served[slot] && !waits) return false;
  }
  return true;
}

std::string parse_target(const LocalNode& local, const std::string& text, SlotGift& gift) {
  const auto node = known_node(local, text);
  if (!NodeId::parse(text)) return "ERR Invalid node name: " + text;
  if (!node) return "ERR Unknown node name: " + text;
  if (*node == local.self()) return "ERR Target node can not be this node.";
  if (!local.view.is_primary(*node)) return "ERR Target node is not a primary";
  if (local.says(*node, &NodeInfo::arbiter))
    return "ERR Target node is an arbiter (swim.arbiter), and takes no data";
  gift.to = local.view.member(*node)->shard;
  if (gift.to == local.shard()) return "ERR Target node is in this node's shard";
  return "";
}

// SLOTSRANGE a b [a b ...] NODE id [AUTH user password], from `at` on, which it moves behind the gift.
std::string parse_gift(const LocalNode& local, const Arguments& a, std::size_t& at, SlotGift& gift) {
  // Servers compare up to the first NUL, and valkey-cli 9.1 sends one at the end of this word.
  if (!equal_ignoring_case(a[at].c_str(), "slotsrange")) return "ERR syntax error";
  ++at;
  std::vector<SlotRange> ranges;
  while (at < a.size() && parse_integer(a[at])) {
    if (at + 1 >= a.size()) return "ERR No end slot for final slot range";
    if (auto error = add_range(local, a[at], a[at + 1], gift, ranges); !error.empty()) return error;
    at += 2;
  }
  if (ranges.empty()) return "ERR No slot ranges specified";
  if (!served_here(local, gift.slots)) return "ERR Slots are not served by this node.";
  if (at + 1 >= a.size() || !equal_ignoring_case(a[at], "node")) return "ERR syntax error";
  if (auto error = parse_target(local, a[at + 1], gift); !error.empty()) return error;
  at += 2;
  // Valkey 9.2 logs in at the target with these. Here the keys travel over the cluster bus, which needs no login.
  if (at + 2 < a.size() && equal_ignoring_case(a[at], "auth")) at += 3;
  return "";
}

std::string ranges_of(const SlotSet& slots) {
  return joined(runs(slots), " ",
                [](SlotRange run) { return std::to_string(run.first) + "-" + std::to_string(run.last); });
}

}  // namespace

void migrate_slots(Components& c, const Invocation& call) {
  const auto refuse = [&](std::string text) { c.out.refuse(call.ticket, std::move(text)); };
  if (c.local.is_replica_role()) return refuse("ERR Slot migration can only be used on primary nodes.");
  if (!c.local.primary_here) return refuse("CLUSTERDOWN The cluster is down");
  if (!c.local.settings.migration_obstacle.empty())
    return refuse("ERR " + c.local.settings.migration_obstacle);
  for (Slot slot = 0; slot < slot_count; ++slot) {
    const auto way = open_way(c.local, slot);
    if (way == OpenWay::out) return refuse("ERR Slots are being manually migrated");
    if (way == OpenWay::in) return refuse("ERR Slots are being manually imported");
  }
  std::vector<SlotGift> gifts;
  SlotSet seen;
  for (std::size_t at = 1; at < call.arguments.size();) {
    SlotGift gift;
    if (auto error = parse_gift(c.local, call.arguments, at, gift); !error.empty()) return refuse(error);
    if ((gift.slots & seen).any()) return refuse("ERR Slot ranges in migrations overlap");
    seen |= gift.slots;
    gifts.push_back(std::move(gift));
  }
  auto taken = slots_where(c.local, seen, [](const SlotEntry& e) { return e.state != SlotState::active; });
  for (const auto& [id, job] : c.local.log.exports()) taken |= job.value.slots & seen;
  if (taken.any())
    return refuse("ERR I am already migrating slot " + std::to_string(runs(taken).front().first) + ".");
  c.exports.begin(gifts, c.waits.waiting_client(call));
}

void cancel_migrations(Components& c, const Invocation& call) {
  if (call.arguments.size() > 2 ||
      (call.arguments.size() == 2 && !equal_ignoring_case(call.arguments[1], "all")))
    return c.out.refuse(call.ticket,
                        "ERR wrong number of arguments for 'cluster|cancelslotmigrations' command");
  c.exports.cancel_all(call);
}

Reply migrations_reply(Components& c) {
  c.migrations.drop_old();
  Reply::Array all;
  for (const auto& record : c.migrations.all()) {
    Reply::Map map;
    add(map, "name", record.job.hex());
    add(map, "operation", record.import ? "IMPORT" : "EXPORT");
    add(map, "slot_ranges", ranges_of(record.slots));
    add(map, "target_node", record.target.hex());
    add(map, "source_node", record.source.hex());
    add(map, "create_time", record.created_s);
    add(map, "last_update_time", record.updated_s);
    add(map, "last_ack_time", record.acknowledged_s);
    add(map, "state", record.state);
    add(map, "message", record.message);
    add(map, "cow_size", 0);
    add(map, "remaining_repl_size", static_cast<std::int64_t>(record.remaining_bytes));
    all.push_back(Reply{std::move(map)});
  }
  return {std::move(all)};
}

}  // namespace vswim::core
