#include "core/outside/picture.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/outside/resp.hpp"

namespace vswim::core {

namespace {

constexpr std::uint64_t number_max = 9'000'000'000'000'000'000;
constexpr std::uint64_t port_max = 65'535;
constexpr std::size_t host_bytes_max = 255;

const Reply::Array* array_of(const Reply& reply) { return std::get_if<Reply::Array>(&reply.value); }

std::optional<std::uint64_t> number_in(const Reply& reply, std::uint64_t max) {
  const auto* number = std::get_if<std::int64_t>(&reply.value);
  if (number == nullptr || *number < 0 || static_cast<std::uint64_t>(*number) > max) return std::nullopt;
  return static_cast<std::uint64_t>(*number);
}

// It goes into MOVED, and into REPLICAOF.
bool is_host(std::string_view text) {
  return !text.empty() && text.size() <= host_bytes_max &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

// [host, port, id, ...]
bool take_node(OutsideShard& shard, const Reply& reply, const ServerAddress& asked) {
  const auto* node = array_of(reply);
  if (node == nullptr || node->size() < 3) return false;
  const auto port = number_in((*node)[1], port_max);
  const auto host = reply_text((*node)[0]);
  const bool told = is_host(host) && host != "?";
  if (!port || *port == 0 || (!told && !host.empty() && host != "?")) return false;
  shard.primary = {told ? std::string(host) : asked.host, static_cast<std::uint16_t>(*port)};
  shard.id = reply_text((*node)[2]);
  return is_host(shard.id);
}

// Its slots have been taken, and it lets nobody in any more: others go on telling it, without a port.
bool is_closed(const Reply& reply) {
  const auto* node = array_of(reply);
  return node != nullptr && node->size() >= 3 && number_in((*node)[1], port_max) == 0;
}

// "slave0:ip=10.0.0.1,port=7001,state=online,offset=77,lag=0"
std::optional<OutsideFollower> follower_in(std::string_view line) {
  OutsideFollower follower;
  for (const auto field : split(line, ',')) {
    const auto equals = field.find('=');
    if (equals == std::string_view::npos) continue;
    const auto name = field.substr(0, equals), value = field.substr(equals + 1);
    if (name == "ip" && is_host(value)) follower.at.host = value;
    if (name == "port")
      follower.at.port = static_cast<std::uint16_t>(parse_number(value, port_max).value_or(0));
    if (name == "lag") follower.seconds = parse_number(value, number_max).value_or(0);
    if (name == "offset") follower.offset = parse_number(value, number_max).value_or(0);
  }
  return follower.at.host.empty() || follower.at.port == 0 ? std::nullopt : std::optional(follower);
}

// <id> <ip:port@bus[,hostname]> <flags> <primary> <ping> <pong> <epoch> <link> <slot>...
constexpr std::size_t address_at = 1, flags_at = 2, primary_at = 3, link_at = 7, slots_at = 8;

template <class Visit>
void each_node(std::string_view nodes, const Visit& visit) {
  for (auto line : split(nodes, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    const auto words = split(line, ' ');
    if (words.size() >= slots_at) visit(words);
  }
}

bool has_flag(std::string_view flags, std::string_view wanted) {
  const auto all = split(flags, ',');
  return std::ranges::find(all, wanted) != all.end();
}

void add_slots(const std::vector<std::string_view>& words, SlotSet& slots) {
  for (std::size_t i = slots_at; i < words.size(); ++i) {
    const auto range = parse_range(words[i]);
    for (std::uint32_t slot = range ? range->first : 1; range && slot <= range->last; ++slot) slots.set(slot);
  }
}

std::string_view address_in(std::string_view word) { return word.substr(0, word.find('@')); }

// Valkey forked from Redis 7.2, and reports that as its redis_version.
std::string_view newer_redis_in(std::string_view info) {
  constexpr std::pair<std::uint64_t, std::uint64_t> forked_from{7, 2};
  const auto version = info_value(info, "redis_version");
  const auto parts = split(version, '.');
  if (parts.size() < 2 || !info_value(info, "valkey_version").empty()) return {};
  const std::pair release{parse_number(parts[0], number_max).value_or(0),
                          parse_number(parts[1], number_max).value_or(0)};
  return release > forked_from ? version : std::string_view{};
}

}  // namespace

std::string_view info_value(std::string_view text, std::string_view name) {
  for (auto line : split(text, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.size() > name.size() && line.starts_with(name) && line[name.size()] == ':')
      return line.substr(name.size() + 1);
  }
  return {};
}

bool runs_module(std::string_view info) { return !info_value(info, "swim_role").empty(); }

std::optional<NodeId> node_in(std::string_view info) {
  return NodeId::parse(info_value(info, "swim_node_id"));
}

bool names_the_same(std::string_view setting, const std::vector<ServerAddress>& named) {
  std::string text(setting);
  std::erase_if(text, [](char c) { return c == '[' || c == ']'; });
  std::ranges::replace_if(
      text, [](char c) { return c <= ' '; }, ',');
  std::set<std::string> there, here;
  for (const auto word : split(text, ',')) {
    if (!word.empty()) there.emplace(word);
  }
  for (const auto& at : named) here.insert(at.text());
  return there == here;
}

std::optional<std::vector<OutsideShard>> outside_shards(const Reply& slots, const ServerAddress& asked) {
  const auto* entries = array_of(slots);
  if (entries == nullptr) return std::nullopt;
  std::vector<OutsideShard> shards;
  for (const auto& entry : *entries) {
    const auto* parts = array_of(entry);
    if (parts == nullptr || parts->size() < 3) return std::nullopt;
    const auto first = number_in((*parts)[0], slot_count - 1), last = number_in((*parts)[1], slot_count - 1);
    OutsideShard shard;
    if (!first || !last || *first > *last) return std::nullopt;
    if (is_closed((*parts)[2])) continue;
    if (!take_node(shard, (*parts)[2], asked)) return std::nullopt;
    auto same = std::ranges::find(shards, shard.id, &OutsideShard::id);
    if (same == shards.end()) same = shards.insert(shards.end(), std::move(shard));
    for (auto slot = *first; slot <= *last; ++slot) same->slots.set(slot);
  }
  return shards;
}

std::uint64_t keys_in(std::string_view info) {
  std::uint64_t keys = 0;
  for (const auto line : split(info, '\n')) {
    if (!line.starts_with("db") || line.find(":keys=") == std::string_view::npos) continue;
    const auto fields = line.substr(line.find('=') + 1);
    keys += parse_number(fields.substr(0, fields.find_first_of(",\r")), number_max).value_or(0);
  }
  return keys;
}

bool add_replication(OutsideShard& shard, std::string_view info) {
  shard.answers = info_value(info, "role") == "master";
  shard.history = info_value(info, "master_replid");
  shard.former_history = info_value(info, "master_replid2");
  shard.offset = parse_number(info_value(info, "master_repl_offset"), number_max).value_or(0);
  shard.followers.clear();
  shard.keys = keys_in(info);
  shard.newer_redis = newer_redis_in(info);
  for (auto line : split(info, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    const auto colon = line.find(':');
    if (!line.starts_with("slave") || colon == std::string_view::npos || colon == 5) continue;
    if (!parse_number(line.substr(5, colon - 5), port_max)) continue;  // slave_repl_offset and the like
    if (auto follower = follower_in(line.substr(colon + 1))) shard.followers.push_back(std::move(*follower));
  }
  return shard.answers;
}

std::optional<OwnSlots> own_slots(std::string_view nodes) {
  std::optional<OwnSlots> own;
  each_node(nodes, [&](const auto& words) {
    if (!has_flag(words[flags_at], "myself")) return;
    own.emplace();
    add_slots(words, own->slots);
    own->open = std::ranges::any_of(words, [](std::string_view word) { return word.starts_with('['); });
  });
  return own;
}

SlotSet slots_of_all(std::string_view nodes) {
  SlotSet slots;
  each_node(nodes, [&](const auto& words) { add_slots(words, slots); });
  return slots;
}

std::vector<std::string> live_replicas(std::string_view nodes) {
  std::vector<std::string> found;
  each_node(nodes, [&](const auto& words) {
    const auto flags = words[flags_at];
    const bool lost = has_flag(flags, "fail") || has_flag(flags, "fail?") || has_flag(flags, "noaddr") ||
                      has_flag(flags, "handshake") || words[link_at] != "connected";
    if (has_flag(flags, "slave") && !lost) found.emplace_back(address_in(words[address_at]));
  });
  return found;
}

std::string nodes_seen_by(std::string_view nodes, const Myself& self) {
  std::string text;
  bool told = false;
  constexpr std::string_view prefix = "myself,";
  each_node(nodes, [&](const auto& words) {
    const bool own = address_in(words[address_at]) == self.at.text();
    told = told || own;
    for (std::size_t i = 0; i < words.size(); ++i) {
      auto word = std::string(words[i]);
      if (i == 0 && own) word = self.id;
      if (i == flags_at && word.starts_with(prefix)) word.erase(0, prefix.size());
      if (i == flags_at && own) word = "myself,slave";
      if (i == primary_at && own) word = self.primary;
      if (i == link_at && own) word = "connected";
      if (own && i >= slots_at) break;
      text += (i == 0 ? "" : " ") + word;
    }
    text += "\n";
  });
  if (!told)
    text += self.id + " " + self.at.text() + "@0 myself,slave " + self.primary + " 0 0 0 connected\n";
  return text;
}

}  // namespace vswim::core
