// A model of a native cluster, or of a standalone primary, that the simulated servers follow. Its servers replicate as theirs do,
// and answer the commands that a cutover sends. News of slots and failovers reaches all of its servers at once.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/registers/slot_ranges.hpp"
#include "core/source/requests.hpp"
#include "sim/cluster.hpp"

namespace vswim::sim {

class SourceCluster {
 public:
  struct Server {
    core::ServerAddress address;
    std::string id;
    std::size_t shard = 0;
    std::unique_ptr<Engine> engine{};  // It is null while the server is down.
    std::optional<EngineImage> dump{};
    // The others list `announced`. They do not notice when the server deletes slots.
    core::SlotSet slots{}, announced{};
    WorldTime paused_until{}, serves_from{}, busy_until{};
    std::uint64_t runs = 0;
    bool has_append_only_file = true;
    bool is_closed = false;
    bool lacks_replicas = false;  // for min-replicas-to-write

    bool listens() const { return engine && !is_closed; }
    bool is_primary() const { return engine && engine->role() == EngineRole::primary; }
  };

  // Each shard has a primary and a replica. With no shards, there is one standalone primary and its replica.
  SourceCluster(Cluster& world, std::size_t shards, Rng rng);
  SourceCluster(const SourceCluster&) = delete;
  SourceCluster& operator=(const SourceCluster&) = delete;

  std::vector<Server>& servers() { return servers_; }
  NodeIndex index_of(const Server& server) const;  // on the network
  Server* at(const core::ServerAddress& address);
  Server* owner_of(core::Slot slot);         // as the source lists it
  Server& partner_of(const Server& server);  // the other server of its shard

  core::ServerResponse execute(Server& server, const core::ServerCommands& commands);
  bool accepts_write(const Server& server, core::Slot slot) const;
  void write(Server& server, const std::string& key, std::optional<std::string> value);
  void on_engine_message(NodeIndex to, NodeIndex from, const EngineMessage& message);

  void stop(Server& server);
  void start(Server& server);  // with all the data that it had, and with its old configuration
  void restart_from_append_only_file(Server& server);  // It keeps its data, and counts its offset from 0.
  // The replica takes over if it has everything, or if `may_lose_writes` is set.
  void fail_over(std::size_t shard, bool may_lose_writes);
  bool has_failed_over() const { return has_failed_over_; }
  void move_slot(const std::string& key, std::size_t to_shard);  // It must be the only key of its slot.

 private:
  core::Reply run(Server& server, const std::vector<std::string>& words);
  core::Reply run_cluster(Server& server, const std::vector<std::string>& words) const;
  std::string info(const Server& server) const;
  std::string nodes(const Server& self) const;
  core::Reply slots(const Server& self) const;
  std::size_t partner_index(std::size_t index) const {
    return (index + servers_.size() / 2) % servers_.size();
  }
  Server& primary_of(std::size_t shard);
  void send_outgoing(Server& server);
  void tick();

  Cluster* world_;
  Rng rng_;
  bool is_standalone_, has_failed_over_ = false;
  std::vector<Server> servers_;
};

// The reply to INFO replication keyspace.
std::string replication_info(const Engine& engine, WorldTime now);

}  // namespace vswim::sim
