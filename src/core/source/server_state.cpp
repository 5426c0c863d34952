#include "core/source/server_state.hpp"

#include <algorithm>
#include <limits>

#include "base/text.hpp"
#include "core/protocol/info.hpp"
#include "core/protocol/reply.hpp"

namespace vswim::core::source {

namespace {

constexpr std::uint64_t largest_number = std::numeric_limits<std::int64_t>::max();

// The fields of a line are: id, ip:port@bus[,hostname], flags, primary, ping, pong, epoch, link state, and any number of slots.
constexpr std::size_t address_field = 1, flags_field = 2, primary_field = 3, link_field = 7,
                      first_slot_field = 8;

std::string_view without_return(std::string_view line) {
  return line.ends_with('\r') ? line.substr(0, line.size() - 1) : line;
}

std::vector<std::vector<std::string_view>> node_fields(std::string_view text) {
  std::vector<std::vector<std::string_view>> lines;
  for (const auto line : split(text, '\n')) {
    if (auto fields = split(without_return(line), ' '); fields.size() >= first_slot_field)
      lines.push_back(std::move(fields));
  }
  return lines;
}

std::string_view client_address(std::string_view field) { return field.substr(0, field.find('@')); }

NodeLine parse_node(const std::vector<std::string_view>& fields) {
  const auto flags = split(fields[flags_field], ',');
  const auto has = [&](std::string_view flag) { return std::ranges::count(flags, flag) > 0; };
  NodeLine node;
  node.id = fields.front();
  node.address = client_address(fields[address_field]);
  node.primary_id = fields[primary_field];
  node.is_self = has("myself");
  node.is_replica = has("slave");
  node.is_alive = !has("fail") && !has("fail?") && !has("noaddr") && !has("handshake") &&
                  fields[link_field] == "connected";
  for (std::size_t i = first_slot_field; i < fields.size(); ++i) {
    if (const auto range = parse_range(fields[i])) add_range(node.slots, *range);
    node.has_open_slots = node.has_open_slots || fields[i].starts_with('[');
  }
  return node;
}

}  // namespace

std::uint64_t key_count(std::string_view info) {
  std::uint64_t keys = 0;
  for (const auto line : split(info, '\n')) {
    if (!line.starts_with("db") || line.find(":keys=") == std::string_view::npos) continue;
    const auto fields = line.substr(line.find('=') + 1);
    keys += parse_number(fields.substr(0, fields.find_first_of(",\r")), largest_number).value_or(0);
  }
  return keys;
}

bool is_plain(const Reply& reply) {
  return reply_error(reply).find("cluster support disabled") != std::string_view::npos;
}

bool runs_module(std::string_view info) { return !info_value(info, "swim_role").empty(); }

std::optional<NodeId> module_node_id(std::string_view info) {
  return NodeId::parse(info_value(info, "swim_node_id"));
}

// The offset 0 would make the version unknown, and no command is as short as one byte.
DataVersion stream_position(std::string_view history, std::uint64_t offset) {
  return {std::string(history), 0, std::max<std::uint64_t>(offset, 1)};
}

std::optional<DataVersion> primary_position(std::string_view info) {
  const auto offset = parse_number(info_value(info, "master_repl_offset"), largest_number);
  if (info_value(info, "role") != "master" || !offset) return std::nullopt;
  return stream_position(info_value(info, "master_replid"), *offset);
}

std::vector<NodeLine> parse_nodes(std::string_view text) {
  std::vector<NodeLine> nodes;
  for (const auto& fields : node_fields(text)) nodes.push_back(parse_node(fields));
  return nodes;
}

std::string nodes_as_seen_by(std::string_view text, const std::string& id, const ServerAddress& address,
                             const std::string& primary_id) {
  constexpr std::string_view self_flag = "myself,";
  std::string result;
  bool is_listed = false;
  for (auto fields : node_fields(text)) {
    if (fields[flags_field].starts_with(self_flag)) fields[flags_field].remove_prefix(self_flag.size());
    if (client_address(fields[address_field]) == address.text()) {
      is_listed = true;
      fields.resize(first_slot_field);
      fields.front() = id;
      fields[flags_field] = "myself,slave";
      fields[primary_field] = primary_id;
      fields[link_field] = "connected";
    }
    for (const auto field : fields) result.append(field).append(" ");
    result.back() = '\n';
  }
  if (!is_listed)
    result += id + " " + address.text() + "@0 myself,slave " + primary_id + " 0 0 0 connected\n";
  return result;
}

std::optional<ServerState> parse_server_state(const Reply& info, const Reply& nodes) {
  const auto text = reply_text(info);
  if (info_value(text, "role").empty()) return std::nullopt;
  ServerState state;
  state.runs_module = runs_module(text);
  state.position = primary_position(text);
  state.knows_own_slots = !state.runs_module || info_value(text, "swim_role") == "primary";
  state.is_standalone = is_plain(nodes);
  if (state.is_standalone) {
    (state.position ? state.slots : state.slots_of_others).set();
    return state;
  }
  state.nodes = parse_nodes(reply_text(nodes));
  for (const auto& node : state.nodes) {
    (node.is_self ? state.slots : state.slots_of_others) |= node.slots;
    state.has_open_slots = state.has_open_slots || (node.is_self && node.has_open_slots);
  }
  if (std::ranges::none_of(state.nodes, &NodeLine::is_self)) return std::nullopt;
  return state;
}

std::vector<ServerAddress> other_servers_of_shard(const ServerState& state) {
  const auto primary_of = [](const NodeLine& node) { return node.is_replica ? node.primary_id : node.id; };
  const auto self = std::ranges::find_if(state.nodes, &NodeLine::is_self);
  std::vector<ServerAddress> servers;
  for (const auto& node : state.nodes) {
    const auto address = parse_address(node.address);
    if (address && !node.is_self && primary_of(node) == primary_of(*self)) servers.push_back(*address);
  }
  return servers;
}

std::uint64_t generation_in(const Reply& cluster_info) {
  return info_number(reply_text(cluster_info), "swim_takeover_generation");
}

SlotSet former_slots_in(std::string_view cluster_info) {
  return parse_slot_list(info_value(cluster_info, "swim_former_slots")).value_or(SlotSet{});
}

bool lists_open_migration(const Reply& reply) {
  const auto* jobs = std::get_if<Reply::Array>(&reply.value);
  return jobs != nullptr && std::ranges::any_of(*jobs, [](const Reply& job) {
           const auto* state = value_of(job, "state");
           const auto text = state == nullptr ? "success" : reply_text(*state);
           return text != "success" && text != "failed" && text != "cancelled";
         });
}

}  // namespace vswim::core::source
