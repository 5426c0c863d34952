// I25: a write that was confirmed to its client is in the data of whoever serves its slot later, as long as one of
// those whom the shard's log names has run on since it was confirmed. A user's FORCE and FLUSHALL end that, and ADDSLOTS
// that takes a slot from its owner, whose keys stay there. Fed with what clients are told, and with the data of every new
// primary.
#pragma once

#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "core/registers/in_sync_list.hpp"
#include "core/registers/slots.hpp"
#include "core/routing/routing_table.hpp"
#include "sim/checkers/observations.hpp"
#include "sim/checkers/violations.hpp"
#include "sim/engine_messages.hpp"

namespace vswim::sim {

class ConfirmedWrites {
 public:
  explicit ConfirmedWrites(Violations& violations) : violations_(&violations) {}

  // Values are never written twice.
  void on_written(const std::string& key, const std::string& value) { order_[{key, value}] = ++written_; }
  void on_confirmed(const ShardId& shard, const std::string& key, const std::string& value,
                    std::set<NodeId> holders) {
    auto& newest = confirmed_[key];
    const auto order = order_[{key, value}];
    // Their word was on its way when they died.
    std::erase_if(holders, [&](const NodeId& holder) {
      const auto gone = gone_.find(holder);
      return gone != gone_.end() && gone->second >= order;
    });
    if (order >= newest.order) newest = {order, value, shard, std::move(holders)};
    // What is not known is older.
    for (auto known = order_.lower_bound({key, ""}); known != order_.end() && known->first.first == key;)
      known = known->second < newest.order ? order_.erase(known) : std::next(known);
  }
  void on_named(const ShardId& shard, const std::set<NodeId>& named) {
    named_[shard] = named;
    for (auto& [key, write] : confirmed_) {
      if (write.shard == shard)
        std::erase_if(write.holders, [&](const NodeId& holder) { return !named.contains(holder); });
    }
  }
  std::set<NodeId> named(const ShardId& shard) const {
    const auto found = named_.find(shard);
    return found == named_.end() ? std::set<NodeId>{} : found->second;
  }
  void on_gone(const NodeId& node) {  // its memory, or its place in the shard
    gone_[node] = written_;
    for (auto& [key, write] : confirmed_) write.holders.erase(node);
  }
  void on_forced(NodeIndex node) { forced_.insert(node); }
  void on_emptied(const ShardId& shard) { forget(shard); }
  void on_taken(const ShardId& taker, core::Slot slot) {
    std::erase_if(confirmed_, [&](const auto& entry) {
      return core::key_slot(entry.first) == slot && entry.second.shard != taker;
    });
  }
  // These slots are another shard's now, with this data.
  void on_adopt(WorldTime now, const CoreSeen& core, const std::vector<core::Slot>& slots,
                const DataSet& data) {
    const std::set<core::Slot> adopted(slots.begin(), slots.end());
    forget_lost();
    for (auto& [key, write] : confirmed_) {
      if (!adopted.contains(core::key_slot(key))) continue;
      judge(now, core, key, write, data);
      write.shard = core.shard;
      write.holders = named(core.shard);
      write.holders.insert(core.id);
    }
  }
  void on_promoted(WorldTime now, const CoreSeen& core, const core::RoutingTable& routing,
                   const DataSet& data, const core::InSyncList& in_sync) {
    if (forced_.erase(core.node) != 0) return forget(core.shard);
    forget_lost();
    for (auto& [key, write] : confirmed_) {
      if (write.shard != core.shard || !routing.served[core::key_slot(key)]) continue;
      judge(now, core, key, write, data);
      // Its predecessor counts no more, and whoever was lost has not come back by being named.
      std::erase_if(write.holders, [&](const NodeId& holder) { return !in_sync.nodes.contains(holder); });
      write.holders.insert(core.id);
    }
  }

 private:
  struct Write {
    std::uint64_t order = 0;
    std::string value;
    ShardId shard;
    std::set<NodeId> holders;
  };
  void forget_lost() {  // no memory has them: the disks may
    std::erase_if(confirmed_, [](const auto& entry) { return entry.second.holders.empty(); });
  }
  void forget(const ShardId& shard) {
    std::erase_if(confirmed_, [&](const auto& entry) { return entry.second.shard == shard; });
  }
  void judge(WorldTime now, const CoreSeen& core, const std::string& key, const Write& write,
             const DataSet& data) {
    const auto found = data.find(key);
    if (found != data.end() && order_[{key, found->second}] >= write.order) return;
    violations_->add("I25", node_name(core.node), now,
                     "serves " + key + (found == data.end() ? " no more" : "=" + found->second) + ", while " +
                         write.value + " had been confirmed");
  }

  Violations* violations_;
  std::map<std::pair<std::string, std::string>, std::uint64_t> order_;
  std::uint64_t written_ = 0;
  std::map<std::string, Write> confirmed_;
  std::map<ShardId, std::set<NodeId>> named_;
  std::map<NodeId, std::uint64_t> gone_;  // what had been written then
  std::set<NodeIndex> forced_;
};

}  // namespace vswim::sim
