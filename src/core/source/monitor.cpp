#include "core/source/monitor.hpp"

#include <algorithm>
#include <utility>

#include "base/text.hpp"
#include "core/protocol/info.hpp"
#include "core/protocol/reply.hpp"

namespace vswim::core::source {

namespace {

constexpr Duration round_interval = seconds(1), interval_without_topology = milliseconds(300);
constexpr Duration peer_lifetime = seconds(20);
constexpr std::size_t most_servers = 1'000;

// A member of a set refuses CLUSTER, as a standalone server does.
const ServerCommands describe_server = {{"INFO", "replication", "swim", "server", "keyspace", "persistence"},
                                        {"CLUSTER", "INFO"},
                                        {"CONFIG", "GET", "swim.follow", "swim.cluster-name"},
                                        {"CLUSTER", "MYID"}};
const ServerCommands describe_cluster = {describe_server[0],  describe_server[1],   describe_server[2],
                                         describe_server[3],  {"CLUSTER", "SLOTS"}, {"CLUSTER", "SHARDS"},
                                         {"CLUSTER", "NODES"}};
enum Position : std::uint8_t {
  info_reply,
  cluster_info_reply,
  settings_reply,
  id_reply,
  slots_reply,
  shards_reply,
  nodes_reply
};

ServerCommands describe_primary(const Topology& topology) {
  ServerCommands commands = {{"INFO", "replication", "keyspace", "server", "persistence"}};
  if (topology.runs_module) commands.push_back({"CLUSTER", "INFO"});
  if (topology.nodes.empty()) commands.push_back({"PUBSUB", "NUMSUB", "__sentinel__:hello"});
  if (topology.has_atomic_migrations) commands.push_back({"CLUSTER", "GETSLOTMIGRATIONS"});
  return commands;
}

bool has_atomic_migrations(std::string_view info) {
  constexpr std::uint64_t first_release = 9, largest = 1'000;
  const auto version = info_value(info, "valkey_version");
  return runs_module(info) ||
         parse_number(version.substr(0, version.find('.')), largest).value_or(0) >= first_release;
}

std::uint64_t subscriber_count(const Reply& reply) {
  const auto entries = entries_of(reply);
  const auto* count = entries.empty() ? nullptr : std::get_if<std::int64_t>(&entries.front().second->value);
  return count == nullptr || *count < 0 ? 0 : static_cast<std::uint64_t>(*count);
}

bool lacks_own_slots(const Shard& shard, std::string_view cluster_info, const SlotSet& listed) {
  return !info_value(cluster_info, "cluster_slots_assigned").empty() &&
         info_number(cluster_info, "cluster_slots_assigned") + shard.slots.count() <= listed.count();
}

}  // namespace

std::vector<ServerRequest> Monitor::step(Instant now, const Settings& settings, std::uint64_t& last_id) {
  if (!round_ && now >= next_round_) begin_round(now, settings);
  std::vector<ServerRequest> requests;
  while (round_ && round_->in_flight.empty()) {
    auto& round = *round_;
    const auto send = [&](const ServerAddress& server, const ServerCommands& commands) {
      round.in_flight[++last_id] = server;
      requests.push_back({last_id, server, commands});
    };
    if (round.stage == Stage::cluster && round.topology) {
      round.stage = Stage::primaries;
      for (const auto& shard : round.topology->shards) send(shard.primary, describe_primary(*round.topology));
    } else if (round.stage == Stage::cluster && !round.candidates.empty()) {
      send(round.candidates.front(), describe_cluster);
      round.candidates.pop_front();
    } else if (round.stage == Stage::primaries) {
      round.stage = Stage::others;
      for (const auto& server : other_servers()) send(server, describe_server);
    } else {
      finish_round(now);
    }
  }
  return requests;
}

bool Monitor::on_response(const ServerResponse& response) {
  if (!round_) return false;
  const auto request = round_->in_flight.extract(response.id);
  if (request.empty()) return false;
  if (!response.replies.empty() && reply_error(response.replies.front()).starts_with("BUSY "))
    round_->busy_servers.insert(request.mapped());
  switch (round_->stage) {
    case Stage::cluster: on_cluster(request.mapped(), response); break;
    case Stage::primaries: on_primary(request.mapped(), response); break;
    case Stage::others: on_other_server(request.mapped(), response); break;
  }
  return true;
}

void Monitor::read_again_after(Instant change) {
  if (round_began_ <= change) next_round_ = std::min(next_round_, change + milliseconds(1));
}

std::optional<Duration> Monitor::silence(Instant now) const {
  constexpr Duration recent = seconds(5);
  if (!topology_ || now < topology_->read_at + recent) return std::nullopt;
  return now - topology_->read_at;
}

void Monitor::begin_round(Instant now, const Settings& settings) {
  round_began_ = now;
  auto& candidates = round_.emplace(Round{settings}).candidates;
  const auto add = [&](const ServerAddress& server) {
    if (std::ranges::count(candidates, server) == 0 && candidates.size() < most_servers)
      candidates.push_back(server);
  };
  if (last_informant_) add(*last_informant_);
  for (std::size_t i = 0; topology_ && i < topology_->shards.size(); ++i) add(topology_->shards[i].primary);
  std::ranges::for_each(settings.servers, add);
}

// A server that starts right after a cutover must not begin to follow a primary that has been replaced.
void Monitor::ignore_former_owners() {
  auto& next = round_->topology;
  if (!next) return;
  std::erase_if(next->shards, [&](const Shard& shard) {
    return round_->former_owners.contains(shard.primary) &&
           (!topology_ || topology_->with_primary(shard.primary) == nullptr);
  });
  if (!next->shards.empty()) return;
  next.reset();
  last_error_ = "its primaries have no slots";
}

void Monitor::finish_round(Instant now) {
  // The follower of such a primary would otherwise take over slots whose keys it does not have.
  if (round_->is_outdated) {
    round_->topology.reset();
    last_error_ = "it lists slots at a primary that has given them away";
  }
  ignore_former_owners();
  has_lost_source_ = !round_->topology;
  if (round_->topology) {
    topology_ = std::move(round_->topology);
    topology_->read_at = round_began_;
    last_error_.clear();
  }
  const auto is_empty_peer = [&](const ServerAddress& server) {
    return round_->empty_peers.contains(server);
  };
  source_is_gone_ = !topology_ && std::ranges::all_of(round_->settings.servers, is_empty_peer);
  std::erase_if(peers_, [&](const auto& peer) { return round_began_ > peer.second.seen_at + peer_lifetime; });
  native_servers_ = std::move(round_->native_servers);
  busy_servers_ = std::move(round_->busy_servers);
  std::erase_if(busy_servers_, [&](const ServerAddress& server) {
    return topology_ && (topology_->runs_module || topology_->with_primary(server) != nullptr);
  });
  for (const auto& server : native_servers_) {
    if (!server.primary && server.address == round_->settings.last_followed) last_informant_ = server.address;
  }
  completed_round_began_ = round_began_;
  round_.reset();
  ++completed_rounds_;
  next_round_ = now + (topology_ ? round_interval : interval_without_topology);
}

void Monitor::on_cluster(const ServerAddress& server, const ServerResponse& response) {
  const auto fail = [&](std::string_view reason) { last_error_ = server.text() + std::string(reason); };
  if (!response.is_complete(describe_cluster.size())) return fail(": " + response.error);
  const auto& replies = response.replies;
  if (const auto successor = successor_of_demoted(replies[cluster_info_reply], replies[settings_reply])) {
    if (round_->tried_primaries.insert(*successor).second) round_->candidates.push_back(*successor);
    return fail(" is a standby of " + successor->text());
  }
  if (note_if_peer(server, response)) return;
  const auto info = reply_text(replies[info_reply]);
  note_if_native(server, info);
  if (is_plain(replies[cluster_info_reply])) {
    if (!runs_module(info)) return on_standalone(server, info);
    return fail(
        " belongs to a set, which cannot be followed; to join the set, copy its value of swim.follow to this "
        "server");
  }
  // CONFIG GET may be forbidden, and Redis 6.2 has no CLUSTER SHARDS.
  for (const auto required : {info_reply, cluster_info_reply, id_reply, slots_reply, nodes_reply}) {
    if (const auto error = reply_error(replies[required]); !error.empty())
      return fail(": " + std::string(error));
  }
  auto shards = parse_shards(replies[slots_reply], server);
  if (!shards || shards->empty()) return fail(" knows of no slots");
  auto& topology = round_->topology.emplace();
  topology.shards = std::move(*shards);
  topology.shards_reply = replies[shards_reply];
  topology.ports = outside_ports(topology.shards_reply);
  topology.nodes_text = reply_text(replies[nodes_reply]);
  topology.nodes = parse_nodes(topology.nodes_text);
  for (const auto& node : topology.nodes) round_->listed_slots |= node.slots;
  topology.runs_module = runs_module(info);
  topology.has_atomic_migrations = has_atomic_migrations(info);
  topology.is_configured_alike = topology.runs_module && is_configured_alike(replies[settings_reply]);
  keep_vanished_shards(topology);
  last_informant_ = server;
}

// A standalone primary is treated as the only shard of a cluster.
void Monitor::on_standalone(const ServerAddress& server, std::string_view info) {
  const auto run_id = info_value(info, "run_id");
  if (!round_->sought_run_id.empty() && run_id != round_->sought_run_id) return;
  const auto native = parse_native_server(server, info);
  if (!native) return;
  if (const auto& primary = native->primary) {
    if (round_->tried_primaries.insert(*primary).second) round_->candidates.push_front(*primary);
    return;
  }
  if (begins_to_seek_listed_name(server, run_id)) return;
  auto& shard = round_->topology.emplace().shards.emplace_back();
  shard.primary = server;
  shard.id = "0000000000000000000000000000000000000001";
  shard.slots.set();
  last_informant_ = server;
}

// A replica may know its primary by another name than swim.follow does. All followers have to use the same name, because they
// compare addresses to find out whether they have copies of the same data.
bool Monitor::begins_to_seek_listed_name(const ServerAddress& server, std::string_view run_id) {
  const auto& listed = round_->settings.servers;
  const bool is_known =
      std::ranges::count(listed, server) > 0 || (topology_ && topology_->with_primary(server) != nullptr);
  if (is_known || run_id.empty() || !round_->sought_run_id.empty()) return false;
  round_->sought_run_id = run_id;
  round_->candidates.assign(listed.begin(), listed.end());
  std::erase_if(round_->candidates, [&](const ServerAddress& other) { return other.port != server.port; });
  round_->candidates.push_back(server);
  return true;
}

void Monitor::on_primary(const ServerAddress& server, const ServerResponse& response) {
  for (auto& shard : round_->topology->shards) {
    if (shard.primary != server || response.replies.empty()) continue;
    shard.ip = response.ip;
    add_primary_info(shard, reply_text(response.replies.front()));
    if (!shard.answers) continue;
    const auto cluster_info =
        round_->topology->runs_module && response.replies.size() > 1 ? reply_text(response.replies[1]) : "";
    shard.is_resuming = info_value(cluster_info, "swim_primary_here") == "0";
    round_->is_outdated |= (former_slots_in(cluster_info) & shard.slots).any();
    // Other servers list the slots that a primary has given up for some more seconds.
    if (lacks_own_slots(shard, cluster_info, round_->listed_slots)) {
      shard.answers = false;
      round_->former_owners.insert(server);
    }
    auto& generation = round_->topology->generation;
    if (response.replies.size() > 1) generation = std::max(generation, generation_in(response.replies[1]));
    shard.is_migrating = lists_open_migration(response.replies.back());
    round_->topology->sentinels = subscriber_count(response.replies.back());
  }
}

// The primaries name their replicas. That is not enough if one of them is down, because its follower may have taken over, or for
// a standalone primary, which may have a rival.
std::set<ServerAddress> Monitor::other_servers() const {
  const auto& topology = *round_->topology;
  std::set<ServerAddress> servers;
  const auto add = [&](const ServerAddress& server) {
    const auto is_known_peer = [&](const auto& peer) {
      return peer.second.address == server && round_began_ < peer.second.seen_at + peer_lifetime / 2;
    };
    if (std::ranges::none_of(peers_, is_known_peer) && servers.size() < most_servers) servers.insert(server);
  };
  for (const auto& shard : topology.shards) {
    if (shard.answers) std::ranges::for_each(shard.replicas, add);
  }
  if (!topology.nodes.empty() &&
      (topology.runs_module || std::ranges::all_of(topology.shards, &Shard::answers)))
    return servers;
  for (const auto& node : topology.nodes) {
    const auto* shard = node.is_alive ? topology.with_id(node.primary_id) : nullptr;
    if (const auto address = parse_address(node.address); address && shard != nullptr && !shard->answers)
      add(*address);
  }
  // Each silent server delays the round by a timeout, so they take turns.
  const auto& listed = round_->settings.servers;
  for (std::size_t i = 0; i < listed.size(); ++i) {
    const bool is_due = !silent_.contains(listed[i]) || completed_rounds_ % listed.size() == i;
    if (is_due && topology.with_primary(listed[i]) == nullptr) add(listed[i]);
  }
  return servers;
}

void Monitor::on_other_server(const ServerAddress& server, const ServerResponse& response) {
  silent_.erase(server);
  if (!response.is_complete(describe_server.size())) {
    if (!response.refused && std::ranges::count(round_->settings.servers, server) > 0) silent_.insert(server);
    return;
  }
  auto& topology = *round_->topology;
  // After a failback, a member of the source may still report that it follows this cluster. It must not be joined.
  const bool is_member_of_source =
      topology.runs_module && !topology.is_configured_alike &&
      std::ranges::count(topology.nodes, reply_text(response.replies[id_reply]), &NodeLine::id) > 0;
  if (is_member_of_source || note_if_peer(server, response)) return;
  note_if_native(server, reply_text(response.replies[info_reply]));
  if (topology.nodes.empty() && std::ranges::count(topology.shards.front().replicas, server) > 0)
    topology.native_replicas.push_back(server);
}

// One server may be asked twice in a round, or under two names.
void Monitor::note_if_native(const ServerAddress& server, std::string_view info) {
  auto native = parse_native_server(server, info);
  auto& known = round_->native_servers;
  if (native && std::ranges::count(known, native->run_id, &NativeServer::run_id) == 0)
    known.push_back(std::move(*native));
}

// Returns true for any server that runs the module and cannot be the source, even if it belongs to another standby.
bool Monitor::note_if_peer(const ServerAddress& server, const ServerResponse& response) {
  const auto& replies = response.replies;
  const auto info = reply_text(replies[info_reply]), cluster = reply_text(replies[cluster_info_reply]);
  if (!runs_module(info)) return false;
  const auto id = module_node_id(info) ? module_node_id(info) : NodeId::parse(reply_text(replies[id_reply]));
  const bool may_be_alike =
      is_configured_alike(replies[settings_reply]) || !reply_error(replies[settings_reply]).empty();
  const bool waits = may_be_alike && info_number(cluster, "cluster_slots_assigned") != slot_count;
  if (waits && key_count(info) == 0 && info_value(info, "loading") == "0") round_->empty_peers.insert(server);
  if (!id || *id == round_->settings.self) return true;
  // A member of another cluster that has kept its own swim.follow says "nobody-yet" for a moment at each start.
  const auto followed = info_value(cluster, "swim_follows");
  if (!waits && (followed.empty() || (followed == "nobody-yet" && !may_be_alike))) return false;
  if (has_same_name(replies[settings_reply]) && peers_.size() < most_servers)
    peers_[*id] = {{response.ip.empty() ? server.host : response.ip, server.port}, round_began_};
  return true;
}

// A server of the source that follows other servers than this one does has been replaced by them.
std::optional<ServerAddress> Monitor::successor_of_demoted(const Reply& cluster_info,
                                                           const Reply& settings) const {
  const auto* value = value_of(settings, "swim.follow");
  const auto theirs = value == nullptr ? std::nullopt : parse_addresses(reply_text(*value));
  if (!theirs || std::ranges::find_first_of(*theirs, round_->settings.servers) != theirs->end())
    return std::nullopt;
  return parse_address(info_value(reply_text(cluster_info), "swim_follows"));
}

bool Monitor::has_same_name(const Reply& settings) const {
  const auto* name = value_of(settings, "swim.cluster-name");
  return name == nullptr || reply_text(*name) == round_->settings.cluster_name;
}

// A server that refuses CONFIG GET may belong to a cluster that is only to be followed, and must not be joined.
bool Monitor::is_configured_alike(const Reply& settings) const {
  const auto* value = value_of(settings, "swim.follow");
  const auto theirs = value == nullptr ? std::nullopt : parse_addresses(reply_text(*value));
  const auto& own = round_->settings.servers;
  return theirs && has_same_name(settings) &&
         std::set(theirs->begin(), theirs->end()) == std::set(own.begin(), own.end());
}

// Slots that the source no longer lists are on their way here. Meanwhile clients must not get a map with a gap.
void Monitor::keep_vanished_shards(Topology& next) const {
  if (!topology_) return;
  for (auto shard : topology_->shards) {
    const auto replaces = [&](const Shard& other) {
      return other.id == shard.id || (other.slots & shard.slots).any();
    };
    shard.answers = false;
    if (std::ranges::none_of(next.shards, replaces)) next.shards.push_back(std::move(shard));
  }
}

}  // namespace vswim::core::source
