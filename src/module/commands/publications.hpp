// PUBLISH and SPUBLISH between nodes (publish.hpp says who gets a copy), and subscribers of channels whose slot
// has left.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "contract/types.hpp"
#include "module/clients/run_as.hpp"
#include "module/commands/publish.hpp"
#include "module/filter/router.hpp"
#include "module/filter/shard_subscribers.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/log.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

class Publications {
 public:
  Publications(const Api& api, Ctx* ctx, const Log& log, ClientTable& clients,
               const core::RoutingTable& table, const Situation& situation, RunAs& run_as,
               ShardSubscribers& subscribers, const std::unique_ptr<runtime::Node>& node)
      : api_(api),
        ctx_(ctx),
        log_(log),
        clients_(clients),
        table_(table),
        situation_(situation),
        run_as_(run_as),
        subscribers_(subscribers),
        node_(node) {}

  // The server is about to publish it: the others are told. False: it cannot publish now.
  bool publishes_now(String** words, bool shard);
  void on_published(String** words, bool shard);
  // Sends copies to the other nodes. `is_replicated`: a primary's replicas get it by replication.
  void relay(std::string_view channel, std::string_view message, bool shard, bool is_replicated);
  // Where this module publishes it instead.
  void answer(Ctx* ctx, const std::vector<String*>& words, bool asking);
  // Copies of what other nodes published, and who they are.
  void hear(const contract::Event& event);
  void deliver();
  void part_with_subscribers();

 private:
  const Api& api_;
  Ctx* ctx_;
  const Log& log_;
  ClientTable& clients_;
  const core::RoutingTable& table_;
  const Situation& situation_;
  RunAs& run_as_;
  ShardSubscribers& subscribers_;
  const std::unique_ptr<runtime::Node>& node_;
  Audience audience_;
  struct Copies {
    std::uint64_t builds = 0;  // of the routing that they follow from
    bool streams = false;
    std::vector<Audience::Copy> list;
  };
  const std::vector<Audience::Copy>& copies(bool shard, bool is_replicated);
  std::optional<Copies> known_copies_[2];  // of PUBLISH and of SPUBLISH, while nothing changes
  std::deque<Published> heard_;            // copies that wait to be published here
  std::uint64_t dropped_ = 0, subscribers_builds_ = 0;
  bool told_of_long_ = false;
};

}  // namespace vswim::module
