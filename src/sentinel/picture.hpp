// The set as one node knows it at a moment, without its Core: the shard that has all slots, its primary, the replicas, and who
// else has a Sentinel port. Where this node has a seat in that shard's log, as a witness too, the log names the primary; else gossip.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "contract/types.hpp"
#include "core/core.hpp"
#include "core/views/cluster_view.hpp"
#include "core/views/log_view.hpp"

namespace vswim::sentinel {

enum Family : std::uint8_t {
  ipv4,
  ipv6
};  // of a client's connection: servers may announce an address for each
inline Family family_of(const Address& address) { return address.is_v4() ? ipv4 : ipv6; }
std::string replica_name(const core::ServerAddress& address);

struct Instance {
  NodeId id;                              // nil: a primary outside, which the set still follows
  std::array<core::ServerAddress, 2> at;  // by Family; no host: this node, which nobody has told its address
  bool down = false;
  Instant heard_at{};
  bool has_data = false;  // this and the rest: of replicas
  bool never_primary = false, unannounced = false;
  std::uint32_t priority = core::default_priority;
  std::uint64_t offset = 0;  // known within the shard only
};

struct Picture {
  std::optional<Instance> primary;  // none: no set is known
  std::vector<Instance> replicas, sentinels;
  std::optional<NodeId> heir;  // of a planned failover
  std::uint64_t epoch = 0;
  std::size_t quorum = 0;
  bool in_touch = false;          // with a majority; else there may be another primary
  bool outlives_primary = false;  // the others that live are one
  bool suspected = false;         // the primary may be dead
  bool fenced = false;            // it hands over
  bool promoted = false;          // it has said itself that it serves
};

struct Seat {  // this node's in the set's log
  bool in_touch = false;
  std::vector<NodeId> voters;
  friend bool operator==(const Seat&, const Seat&) = default;
};

class Knowledge {
 public:
  // These two return whether the picture may have changed.
  bool step(const contract::Event& event);
  bool set_seat(const std::optional<Seat>& seat);
  void set_log(std::vector<contract::Register> committed);  // of that seat

  const std::optional<ShardId>& shard() const { return shard_; }  // the set's
  const NodeId& self() const { return view_.self(); }
  Picture picture(const core::Settings& settings) const;

 private:
  void find_shard();
  Instance instance(const core::Settings& settings, const contract::Member& member) const;
  void add_primary(const core::Settings& settings, Picture& picture) const;
  void count_votes(Picture& picture) const;
  std::optional<NodeId> best_of(const std::vector<Instance>& replicas) const;

  core::ClusterView view_;
  core::LogView log_;
  std::optional<ShardId> shard_;
  std::optional<core::ServerAddress> followed_;
  std::optional<Seat> seat_;
  bool leased_ = false;
};

}  // namespace vswim::sentinel
