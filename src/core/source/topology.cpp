#include "core/source/topology.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/text.hpp"
#include "core/protocol/info.hpp"
#include "core/protocol/reply.hpp"

namespace vswim::core::source {

namespace {

constexpr std::uint64_t highest_port = std::numeric_limits<std::uint16_t>::max();

std::optional<std::uint16_t> small_number(const Reply& reply, std::uint64_t largest) {
  const auto* number = std::get_if<std::int64_t>(&reply.value);
  if (number == nullptr || *number < 0 || static_cast<std::uint64_t>(*number) > largest) return std::nullopt;
  return static_cast<std::uint16_t>(*number);
}

// The text is passed on in MOVED and in REPLICAOF.
bool is_one_word(std::string_view text) {
  constexpr std::size_t longest = 255;
  return !text.empty() && text.size() <= longest &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

// An entry has the form [first slot, last slot, [host, port, id, ...], ...].
std::optional<Shard> parse_slot_entry(const Reply& reply, const ServerAddress& asked) {
  const auto* entry = std::get_if<Reply::Array>(&reply.value);
  const auto* node =
      entry == nullptr || entry->size() < 3 ? nullptr : std::get_if<Reply::Array>(&(*entry)[2].value);
  if (node == nullptr || node->size() < 3) return std::nullopt;
  const auto first = small_number((*entry)[0], slot_count - 1),
             last = small_number((*entry)[1], slot_count - 1);
  const auto port = small_number((*node)[1], highest_port);
  const auto host = reply_text((*node)[0]);
  if (!first || !last || *first > *last || !port) return std::nullopt;
  Shard shard;
  shard.primary = {host.empty() || host == "?" ? asked.host : std::string(host), *port};
  shard.id = reply_text((*node)[2]);
  add_range(shard.slots, {*first, *last});
  if (!is_one_word(shard.primary.host) || !is_one_word(shard.id)) return std::nullopt;
  return shard;
}

// The argument has the form "ip=10.0.0.1,port=7001,state=online,offset=77,lag=0".
std::optional<ServerAddress> parse_replica(std::string_view text) {
  std::string host, port;
  for (const auto field : split(text, ',')) {
    if (field.starts_with("ip=")) host = field.substr(field.find('=') + 1);
    if (field.starts_with("port=")) port = field.substr(field.find('=') + 1);
  }
  return parse_address(host + ":" + port);
}

// Valkey forked from Redis 7.2, and reports that as its redis_version.
std::string_view unsupported_redis_version(std::string_view info) {
  constexpr std::pair<std::uint64_t, std::uint64_t> forked_from{7, 2};
  constexpr std::uint64_t largest = 1'000'000;
  const auto version = info_value(info, "redis_version");
  const auto parts = split(version, '.');
  if (parts.size() < 2 || !info_value(info, "valkey_version").empty()) return {};
  const std::pair release{parse_number(parts[0], largest).value_or(0),
                          parse_number(parts[1], largest).value_or(0)};
  return release > forked_from ? version : std::string_view{};
}

}  // namespace

const Shard* Topology::with_id(std::string_view id) const {
  const auto found = std::ranges::find(shards, id, &Shard::id);
  return found == shards.end() ? nullptr : &*found;
}

const Shard* Topology::with_primary(const ServerAddress& primary) const {
  const auto found = std::ranges::find(shards, primary, &Shard::primary);
  return found == shards.end() ? nullptr : &*found;
}

std::optional<std::vector<Shard>> parse_shards(const Reply& slots, const ServerAddress& asked) {
  const auto* entries = std::get_if<Reply::Array>(&slots.value);
  if (entries == nullptr) return std::nullopt;
  std::vector<Shard> shards;
  for (const auto& entry : *entries) {
    auto shard = parse_slot_entry(entry, asked);
    if (!shard) return std::nullopt;
    if (shard->primary.port == 0)
      continue;  // A cutover has closed this primary, but the others still list it.
    const auto same = std::ranges::find(shards, shard->id, &Shard::id);
    if (same == shards.end()) {
      shards.push_back(std::move(*shard));
    } else {
      same->slots |= shard->slots;
    }
  }
  return shards;
}

void add_primary_info(Shard& shard, std::string_view info) {
  constexpr std::string_view replica_prefix = "slave";
  shard.answers = info_value(info, "role") == "master" && info_value(info, "loading") != "1";
  shard.history = info_value(info, "master_replid");
  shard.former_history = info_value(info, "master_replid2");
  shard.offset = info_number(info, "master_repl_offset");
  shard.former_end = info_number(info, "second_repl_offset");
  shard.uptime_s = info_number(info, "uptime_in_seconds");
  shard.run_id = info_value(info, "run_id");
  shard.has_append_only_file = info_value(info, "aof_enabled") == "1";
  shard.keys = key_count(info);
  shard.unsupported_redis = unsupported_redis_version(info);
  shard.valkey_version = info_value(info, "valkey_version");
  shard.replicas.clear();
  for (const auto line : split(info, '\n')) {
    const auto fields = line.find(":ip=");
    if (!line.starts_with(replica_prefix) || fields == std::string_view::npos) continue;
    if (auto replica = parse_replica(line.substr(fields + 1, line.find('\r') - fields - 1)))
      shard.replicas.push_back(std::move(*replica));
  }
}

std::optional<NativeServer> parse_native_server(const ServerAddress& address, std::string_view info) {
  const auto primary = parse_address(std::string(info_value(info, "master_host")) + ":" +
                                     std::string(info_value(info, "master_port")));
  const bool is_primary = info_value(info, "role") == "master";
  if (runs_module(info) || (!is_primary && !primary)) return std::nullopt;
  return NativeServer{address,
                      is_primary ? std::nullopt : primary,
                      std::string(info_value(info, "run_id")),
                      std::string(info_value(info, "master_replid")),
                      info_number(info, "master_repl_offset"),
                      key_count(info)};
}

}  // namespace vswim::core::source
