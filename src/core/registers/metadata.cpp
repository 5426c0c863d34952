#include "core/registers/metadata.hpp"

#include <algorithm>

#include "base/next_minor.hpp"
#include "base/overloaded.hpp"
#include "core/registers/record_codec.hpp"
#include "core/registers/slot_table.hpp"

namespace vswim::core {

namespace {

constexpr std::size_t name_bytes_max = 255;  // a host name's limit
constexpr std::size_t info_bytes_max = 2'048;
constexpr std::uint64_t epoch_max = 1'000'000'000'000'000'000;
constexpr std::uint64_t priority_max = 2'147'483'647;
constexpr std::size_t history_bytes_max = 64;
constexpr std::string_view node_prefix = "node:", shard_prefix = "shard:";

namespace info_record {
using namespace record;
constexpr auto port = number(65'535);
constexpr auto name = plain_text(name_bytes_max);
constexpr Format brings{[](std::optional<bool> keys) { return keys == true ? "keys" : "nothing"; },
                        flag("keys").parse};
constexpr Format health{
    name.text, [](std::string_view text) { return std::optional(text == "loading" ? text : "online"); }};

constexpr std::tuple fields{Field{"port", &NodeInfo::port, port, Rule::always},
                            Field{"tls", &NodeInfo::tls_port, port, Rule::always},
                            Field{"bus", &NodeInfo::bus_port, port, Rule::always},
                            Field{"ip", &NodeInfo::ip, name},
                            Field{"host", &NodeInfo::hostname, name},
                            Field{"name", &NodeInfo::human_name, name},
                            Field{"zone", &NodeInfo::zone, name},
                            Field{"region", &NodeInfo::region, name},
                            Field{"regions", &NodeInfo::knows_regions, flag("yes")},
                            Field{"client4", &NodeInfo::client_ipv4, name},
                            Field{"client6", &NodeInfo::client_ipv6, name},
                            Field{"cport", &NodeInfo::client_port, port},
                            Field{"ctls", &NodeInfo::client_tls_port, port},
                            Field{"sentinel", &NodeInfo::sentinel_port, port},
                            Field{"reign", &NodeInfo::loaded_reign, number(epoch_max), Rule::lenient},
                            Field{"origin", &NodeInfo::origin, version(), Rule::lenient},
                            Field{"brought", &NodeInfo::brought, version(), Rule::lenient},
                            Field{"brought-from", &NodeInfo::brought_from, id<ShardId>, Rule::lenient},
                            Field{"priority", &NodeInfo::priority, number(priority_max), Rule::lenient},
                            Field{"brings", &NodeInfo::brings_keys, brings},
                            Field{"flags", &NodeInfo::no_failover, flag("nofailover")},
                            Field{"confirms", &NodeInfo::confirms, flag("yes")},
                            Field{"awaits", &NodeInfo::awaits, list_of(id<NodeId>), Rule::lenient},
                            Field{"tells", &NodeInfo::tells_link, flag("link")},
                            Field{"names", &NodeInfo::names_keys, flag("keys")},
                            Field{"takes", &NodeInfo::takes_strings, flag("strings")},
                            Field{"hears", &NodeInfo::deaf, flag("tcp")},
                            Field{"knows", &NodeInfo::takes_wishes, flag("wishes")},
                            Field{"slots", &NodeInfo::slotless, flag("no")},
                            Field{"arbiter", &NodeInfo::arbiter, flag("yes")},
                            Field{"draining", &NodeInfo::draining, flag("yes")},
                            Field{"compares", &NodeInfo::compares_versions, flag("versions")},
                            Field{"functions", &NodeInfo::brings_functions, flag("yes")},
                            Field{"announced", &NodeInfo::unannounced, flag("no")},
                            Field{"saves", &NodeInfo::lacks_room, flag("no")},
                            Field{"linked", &NodeInfo::lacks_link, flag("no")},
                            Field{"appends", &NodeInfo::lacks_file, flag("no")},
                            Field{"seed", &NodeInfo::is_no_seed, flag("no")},
                            Field{"resumed", &NodeInfo::resumed, flag("yes")},
                            Field{"loads", &NodeInfo::loads_files, flag("files")},
                            Field{"modules", &NodeInfo::modules, list_of(any_text())},
                            Field{"modules-in-cluster", &NodeInfo::modules_in_cluster, list_of(any_text())},
                            Field{"shares", &NodeInfo::shares_configuration, flag("yes")},
                            Field{"shared-origin", &NodeInfo::shared_origin, number(), Rule::lenient},
                            Field{"shared-digest", &NodeInfo::shared_digest, number(), Rule::lenient},
                            Field{"health", &NodeInfo::health, health, Rule::always}};
}  // namespace info_record

// Splits "<prefix><40 hex>:<rest>".
std::optional<std::pair<std::string_view, std::string_view>> id_and_rest(std::string_view text,
                                                                         std::string_view prefix) {
  constexpr std::size_t hex_chars = 40;
  if (text.substr(0, prefix.size()) != prefix) return std::nullopt;
  text.remove_prefix(prefix.size());
  if (text.size() < hex_chars + 2 || text[hex_chars] != ':') return std::nullopt;
  return std::pair(text.substr(0, hex_chars), text.substr(hex_chars + 1));
}

std::optional<Key> parse_shard_key(const ShardId& shard, std::string_view rest) {
  if (rest == "primary") return ShardPrimaryKey{shard};
  if (rest == "epoch") return ShardEpochKey{shard};
  if (!rest.starts_with(shard_slots_name)) return std::nullopt;
  const auto bucket = parse_number(rest.substr(shard_slots_name.size()), bucket_count - 1);
  if (!bucket) return std::nullopt;
  return ShardSlotsKey{shard, static_cast<std::uint16_t>(*bucket)};
}

}  // namespace

std::string shard_key(const ShardId& shard, std::string_view name) {
  return std::string(shard_prefix).append(shard.hex()).append(":").append(name);
}

std::string key_text(const Key& key) {
  return std::visit(Overloaded{[](const NodeInfoKey& k) { return "node:" + k.node.hex() + ":info"; },
                               [](const ShardPrimaryKey& k) { return shard_key(k.shard, "primary"); },
                               [](const ShardEpochKey& k) { return shard_key(k.shard, "epoch"); },
                               [](const ShardSlotsKey& k) {
                                 return shard_key(k.shard, shard_slots_name) + std::to_string(k.bucket);
                               },
                               [](const NodeOffsetKey& k) { return "node:" + k.node.hex() + ":offset"; }},
                    key);
}

std::optional<Key> parse_key(std::string_view text) {
  if (const auto shard = id_and_rest(text, shard_prefix)) {
    const auto id = ShardId::parse(shard->first);
    return id ? parse_shard_key(*id, shard->second) : std::nullopt;
  }
  if (const auto node = id_and_rest(text, node_prefix)) {
    const auto id = NodeId::parse(node->first);
    if (!id) return std::nullopt;
    if (node->second == "info") return NodeInfoKey{*id};
    if (node->second == "offset") return NodeOffsetKey{*id};
  }
  return std::nullopt;
}

void add_claimed(std::vector<ClaimedRange>& ranges, const ClaimedRange& next) {
  if (ranges.empty() || ranges.back().claim != next.claim || ranges.back().range.last + 1 != next.range.first)
    return ranges.push_back(next);
  ranges.back().range.last = next.range.last;
}

std::vector<ClaimedRange> claimed_in(const std::vector<ClaimedRange>& ranges, SlotRange within) {
  const auto [first, last] = within;
  std::vector<ClaimedRange> found;
  auto next = std::ranges::lower_bound(ranges, first, {}, [](const auto& one) { return one.range.last; });
  for (; next != ranges.end() && next->range.first <= last; ++next)
    found.push_back({{std::max(first, next->range.first), std::min(last, next->range.last)}, next->claim});
  return found;
}

bool is_core_key(std::string_view text) {
  return text.substr(0, node_prefix.size()) == node_prefix ||
         text.substr(0, shard_prefix.size()) == shard_prefix;
}

std::string node_info_text(const NodeInfo& info) {
  return record::write(info, info_record::fields) + (next_minor ? " unheard-of=field" : "");
}

std::optional<NodeInfo> parse_node_info(std::string_view text) {
  return text.size() > info_bytes_max ? std::nullopt : record::read<NodeInfo>(text, info_record::fields);
}

std::string claimed_text(const std::vector<ClaimedRange>& ranges) {
  return joined(ranges, ",",
                [](const auto& one) { return std::to_string(one.claim) + ":" + range_text(one.range); });
}

std::optional<std::vector<ClaimedRange>> parse_claimed(SlotRange within, std::string_view text) {
  std::vector<ClaimedRange> ranges;
  std::uint32_t next = within.first;
  for (const auto part : split(text, ',')) {
    const auto colon = part.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto claim = parse_number(part.substr(0, colon), claim_max);
    const auto range = parse_range(part.substr(colon + 1));
    if (!claim || !range || range->first < next || range->last > within.last) return std::nullopt;
    ranges.push_back({*range, *claim});
    next = range->last + 1U;
  }
  return ranges;
}

std::string offset_text(const OffsetRegister& offset) {
  return std::to_string(offset.offset) + ":" + (offset.may_stand ? "1" : "0") + ":" + offset.history;
}

std::optional<OffsetRegister> parse_offset(std::string_view text) {
  const auto first = text.find(':');
  if (first == std::string_view::npos || text.size() < first + 3 || text[first + 2] != ':')
    return std::nullopt;
  const auto offset = parse_number(text.substr(0, first), epoch_max);
  const char stand = text[first + 1];
  const auto history = text.substr(first + 3);
  if (!offset || (stand != '0' && stand != '1') || !plain_name(history, history_bytes_max))
    return std::nullopt;
  return OffsetRegister{*offset, stand == '1', std::string(history)};
}

}  // namespace vswim::core
