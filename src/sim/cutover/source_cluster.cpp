#include "sim/cutover/source_cluster.hpp"

#include <algorithm>
#include <utility>

namespace vswim::sim {

namespace {

constexpr NodeIndex first_source_index = 2'000'000;
constexpr Duration startup_delay = seconds(2);  // A native primary serves nothing for so long after a start.

using core::Reply;

}  // namespace

std::string replication_info(const Engine& engine, WorldTime now) {
  const auto report = engine.report(now);
  auto text = std::string("role:") + (report.is_replica ? "slave" : "master") +
              "\nmaster_link_status:" + (report.link_up ? "up" : "down") +
              "\nmaster_replid:" + report.history + "\nmaster_replid2:" + engine.previous_history() +
              "\nsecond_repl_offset:" + std::to_string(engine.previous_history_end() + 1) +
              "\nmaster_repl_offset:" + std::to_string(report.offset) +
              "\nloading:" + (report.loading ? "1" : "0") + "\ndb0:keys=" + std::to_string(report.keys) +
              "\n";
  for (const auto& replica : engine.feed().replicas)
    text += "slave0:ip=" + replica.host + ",port=" + std::to_string(replica.port) + "\n";
  return text;
}

SourceCluster::SourceCluster(Cluster& world, std::size_t shards, Rng rng)
    : world_(&world), rng_(rng), is_standalone_(shards == 0) {
  constexpr std::uint16_t port = 6'379;
  const std::size_t count = std::max<std::size_t>(shards, 1);
  for (std::size_t i = 0; i < 2 * count; ++i) {
    auto& server = servers_.emplace_back(
        Server{{"192.0.2." + std::to_string(10 + i), port}, rng_.id<NodeId>().hex(), i % count});
    if (i >= count) continue;
    core::add_range(server.announced, {static_cast<core::Slot>(core::slot_count * i / count),
                                       static_cast<core::Slot>(core::slot_count * (i + 1) / count - 1)});
  }
  for (auto& server : servers_) start(server);
  tick();
}

NodeIndex SourceCluster::index_of(const Server& server) const {
  return first_source_index + static_cast<NodeIndex>(&server - servers_.data());
}

SourceCluster::Server* SourceCluster::at(const core::ServerAddress& address) {
  const auto found = std::ranges::find(servers_, address, &Server::address);
  return found == servers_.end() ? nullptr : &*found;
}

SourceCluster::Server* SourceCluster::owner_of(core::Slot slot) {
  return &*std::ranges::find_if(servers_, [&](const Server& server) { return server.announced[slot]; });
}

SourceCluster::Server& SourceCluster::partner_of(const Server& server) {
  return servers_[partner_index(index_of(server) - first_source_index)];
}

SourceCluster::Server& SourceCluster::primary_of(std::size_t shard) {
  return *std::ranges::find_if(
      servers_, [&](const Server& server) { return server.shard == shard && server.announced.any(); });
}

// ---- what happens to it ----

void SourceCluster::stop(Server& server) {
  if (server.engine) server.dump = server.engine->image();
  server.engine.reset();
}

void SourceCluster::start(Server& server) {
  if (server.engine) return;
  server.engine = std::make_unique<Engine>(server.dump, world_->now(), Rng(rng_.next()));
  ++server.runs;
  server.slots = server.announced;
  server.paused_until = {};
  server.serves_from = world_->now() + (is_standalone_ ? Duration{} : startup_delay);
  server.is_closed = server.lacks_replicas = false;
  if (server.announced.any()) return server.engine->begin_history();
  const auto& primary = primary_of(server.shard).address;
  server.engine->apply(world_->now(), core::Follow{{}, primary.host, primary.port});
}

void SourceCluster::restart_from_append_only_file(Server& server) {
  stop(server);
  server.dump->history = rng_.id<NodeId>().hex();
  server.dump->offset = 0;
  start(server);
}

void SourceCluster::fail_over(std::size_t shard, bool may_lose_writes) {
  auto& old = primary_of(shard);
  auto& next = partner_of(old);
  if (!next.listens() || (!may_lose_writes && (!old.listens() || next.engine->data() != old.engine->data())))
    return;
  has_failed_over_ = true;
  next.engine->apply(world_->now(), core::Promote{});
  next.slots = next.announced = std::exchange(old.announced, {});
  old.slots.reset();
  if (!old.engine) return;
  old.engine->disconnect_replicas();
  old.engine->apply(world_->now(), core::Follow{{}, next.address.host, next.address.port});
  send_outgoing(old);
}

void SourceCluster::move_slot(const std::string& key, std::size_t to_shard) {
  const auto slot = core::key_slot(key);
  auto &from = *owner_of(slot), &to = primary_of(to_shard);
  if (&from == &to || !accepts_write(from, slot) || !to.listens() || !from.engine->data().contains(key))
    return;
  write(to, key, from.engine->data().at(key));
  write(from, key, std::nullopt);
  from.slots = from.announced.reset(slot);
  to.slots = to.announced.set(slot);
}

// ---- clients and replication ----

bool SourceCluster::accepts_write(const Server& server, core::Slot slot) const {
  return server.listens() && server.is_primary() && server.slots[slot] && !server.lacks_replicas &&
         world_->now() >= std::max(server.paused_until, server.serves_from);
}

void SourceCluster::write(Server& server, const std::string& key, std::optional<std::string> value) {
  server.engine->write(key, std::move(value));
  send_outgoing(server);
}

void SourceCluster::on_engine_message(NodeIndex to, NodeIndex from, const EngineMessage& message) {
  auto& server = servers_[to - first_source_index];
  if (!server.engine) return;
  server.engine->on_message(world_->now(), from, message, server.listens() && server.is_primary());
  send_outgoing(server);
}

void SourceCluster::send_outgoing(Server& server) {
  const NodeIndex from = index_of(server);
  for (auto& outgoing : server.engine->take_outgoing()) {
    if (auto* request = std::get_if<SyncRequest>(&outgoing.message)) {
      request->host = server.address.host;
      request->port = server.address.port;
    }
    const NodeIndex to = outgoing.to ? *outgoing.to : index_of(*at({outgoing.host, outgoing.port}));
    world_->network().carry(from, to, [this, from, to, message = std::move(outgoing.message)] {
      to < first_source_index ? world_->node(to).on_engine_message(from, message)
                              : on_engine_message(to, from, message);
    });
  }
}

void SourceCluster::tick() {
  for (auto& server : servers_) {
    if (!server.engine) continue;
    server.engine->on_tick(world_->now());
    send_outgoing(server);
  }
  world_->scheduler().after(Engine::tick_interval, [this] { tick(); });
}

// ---- commands ----

core::ServerResponse SourceCluster::execute(Server& server, const core::ServerCommands& commands) {
  if (!server.listens()) return {0, {}, "Connection refused", true};
  core::ServerResponse response;
  const bool is_busy = world_->now() < server.busy_until;
  for (const auto& words : commands)
    response.replies.push_back(is_busy ? Reply::error("BUSY running a script") : run(server, words));
  return response;
}

Reply SourceCluster::run(Server& server, const std::vector<std::string>& words) {
  const auto is = [&](const char* command, const char* subcommand) {
    return words[0] == command && words[1] == subcommand;
  };
  if (words[0] == "QUIT") return Reply::ok();
  if (words[0] == "INFO") return Reply::bulk(info(server));
  if (words[0] == "CLUSTER") return run_cluster(server, words);
  if (is("CLIENT", "PAUSE"))
    server.paused_until = std::max(server.paused_until, world_->now() + milliseconds(std::stoll(words[2])));
  if (is("CLIENT", "UNPAUSE")) server.paused_until = {};
  if (is("CONFIG", "SET") && words.back() == "-1")
    return Reply::error("ERR argument must be between 0 and 2147483647");
  if (is("CONFIG", "SET")) (words[2].ends_with("port") ? server.is_closed : server.lacks_replicas) = true;
  return is("CONFIG", "GET") || words[0] == "ACL" || words[0] == "PUBSUB" ? Reply{Reply::Array{}}
                                                                          : Reply::ok();
}

Reply SourceCluster::run_cluster(Server& server, const std::vector<std::string>& words) const {
  if (is_standalone_) return Reply::error("ERR This instance has cluster support disabled");
  if (words[1] == "NODES") return Reply::bulk(nodes(server));
  if (words[1] == "SLOTS") return slots(server);
  if (words[1] == "MYID") return Reply::bulk(server.id);
  if (words[1] != "DELSLOTSRANGE") return Reply{Reply::Array{}};
  core::SlotSet deleted;
  for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
    const auto range = core::parse_range(words[i] + "-" + words[i + 1]);
    if (!range) return Reply::error("ERR start slot number is greater than end slot number");
    core::add_range(deleted, *range);
  }
  if ((deleted & ~server.slots).any()) return Reply::error("ERR Slot is already unassigned");
  server.slots &= ~deleted;
  return Reply::ok();
}

std::string SourceCluster::info(const Server& server) const {
  const auto primary = std::ranges::find_if(
      servers_, [&](const Server& one) { return one.shard == server.shard && one.announced.any(); });
  return replication_info(*server.engine, world_->now()) + "master_host:" + primary->address.host +
         "\nmaster_port:" + std::to_string(primary->address.port) + "\nrun_id:" + server.id +
         std::to_string(server.runs) + "\naof_enabled:" + (server.has_append_only_file ? "1" : "0") + "\n";
}

std::string SourceCluster::nodes(const Server& self) const {
  std::string text;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const auto& server = servers_[i];
    auto listed = core::slots_text(&server == &self ? server.slots : server.announced, core::slot_count);
    std::ranges::replace(listed, ',', ' ');
    text += server.id + " " + server.address.text() + "@16379 " + (&server == &self ? "myself," : "") +
            (server.announced.any() ? "master -" : "slave " + servers_[partner_index(i)].id) + " 0 0 1 " +
            (server.engine ? "connected " : "disconnected ") + listed + "\n";
  }
  return text;
}

Reply SourceCluster::slots(const Server& self) const {
  Reply::Array entries;
  for (const auto& server : servers_) {
    for (const auto& range : core::runs(&server == &self ? server.slots : server.announced)) {
      const Reply::Array node = {Reply::bulk(server.address.host), Reply::integer(server.address.port),
                                 Reply::bulk(server.id)};
      entries.push_back({Reply::Array{Reply::integer(range.first), Reply::integer(range.last), {node}}});
    }
  }
  return {std::move(entries)};
}

}  // namespace vswim::sim
