// Knows whether this node's registers in the global gossip are current. Publisher computes their content.
#pragma once

#include "core/services/operations.hpp"
#include "core/services/waits.hpp"

namespace vswim::core {

// This register names the shard that a takeover has created in place of `shard`.
inline std::string successor_key(const ShardId& shard) { return shard_key(shard, "heir"); }

class OwnGossip {
 public:
  OwnGossip(const LocalNode& local, Outbox& out, Operations& operations, Waits& waits)
      : local_(local), out_(out), operations_(operations), waits_(waits) {}

  void invalidate(bool has_changed = true) { is_stale_ |= has_changed; }
  bool take_due();  // Returns true if the registers have to be compared and published now.
  void publish(contract::Batch batch, bool saves_at_once);
  void reset() { write_ = {}; }  // This node is in another cluster now.
  void reply_when_published(CommandTicket client);

  // Returns deletions of the registers of a shard, except those that `stays` accepts by their key.
  contract::Batch deletions(const ShardId& shard, const std::function<bool(const std::string&)>& stays) const;
  void delete_shard(const ShardId& shard);
  void delete_register(const std::string& key);

 private:
  const LocalNode& local_;
  Outbox& out_;
  Operations& operations_;
  Waits& waits_;
  bool is_stale_ = true;
  Ticket write_;
};

}  // namespace vswim::core
