// Names and values of the gossip registers that Core keeps, and the strict codec of
// their text: what a peer wrote is checked before it is believed or printed.
//
//   global   node:<id>:info      port=7000 tls=0 bus=17000 ip=.. host=.. name=.. zone=.. client4=..
//                                client6=.. cport=.. ctls=.. flags=nofailover health=online
//            shard:<id>:primary  <node>
//            shard:<id>:epoch    <number>
//            shard:<id>:slots:<b> <claim>:<a>-<b>,...
//   shard    node:<id>:offset    <offset>:<1 may stand, 0 may not>:<history>
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/ids.hpp"
#include "core/registers/claims.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

constexpr std::uint32_t default_priority = 100;  // of replica-priority

// A server without a region is near to all others.
inline bool regions_differ(std::string_view a, std::string_view b) {
  return !a.empty() && !b.empty() && a != b;
}

struct NodeInfo {
  std::uint16_t port = 0, tls_port = 0, bus_port = 0;
  std::string ip;  // announced; empty: as the provider reaches the node
  std::string hostname, human_name, zone, region;
  std::string client_ipv4, client_ipv6;  // what clients are told instead of ip; ports likewise
  std::uint16_t client_port = 0, client_tls_port = 0;
  bool no_failover = false;
  std::uint32_t priority = default_priority;  // Of equal copies, the one with the lowest number takes over.
  std::string health = "online";              // online | loading
  bool confirms = false;    // its shard keeps writes that were confirmed to clients (failover/confirmer.hpp)
  bool tells_link = false;  // it answers a LinkQuestion (core_messages.hpp)
  bool names_keys = false;  // that MIGRATE moves, and a KeysQuestion
  bool takes_strings = false;  // as they are, beside dumps, when slots move (MovedKey)
  bool unannounced = false;    // The Sentinel port does not list it among the replicas.
  bool lacks_room = false;     // It would refuse writes as a primary, because its disk or its memory is full.
  bool lacks_link = false;     // It is a replica, and has had no link to a primary for some seconds.
  bool lacks_file = false;     // as in EngineReport
  bool is_no_seed = false;     // This server of a set has swim.seeds, and is not known to be among them.
  bool deaf = false;           // no datagrams come to its bus port
  bool knows_regions = false;  // It understands PositionRequest and PromotionRequest.
  bool takes_wishes = false;   // it knows FailoverWish
  bool compares_versions = false;  // It understands the DataVersion in messages.
  bool slotless = false;           // its clients know nothing of slots (policy/policy.hpp)
  bool arbiter = false;
  bool draining = false;  // It has swim.drain.
  std::optional<bool>
      brings_keys{};  // of a server that has no place yet; a cluster's server only says if it has some
  bool brings_functions = false;  // into a set that forms
  DataVersion brought{};          // of a set's server: the version of the files that it has loaded, and
  ShardId brought_from{};         // whose they are, if that is known
  bool loads_files = false;       // It has just started, and is loading its dump or append-only file.
  std::vector<NodeId> awaits{};   // Its shard waits for these nodes, although they were forgotten.
  DataVersion origin{};           // of a primary: the version that it had when it became the primary
  // It has swim.follow, and became the primary with just the files that it had loaded. Without an origin, it may yet do so.
  bool resumed = false;
  std::uint16_t sentinel_port = 0;
  std::uint64_t loaded_reign = 0;  // while it has only what it loaded (EngineReport)
  std::vector<std::string> modules{}, modules_in_cluster{};  // as in Settings; older releases tell of none
  bool shares_configuration = false;                         // It knows SWIM.ALL.
  std::uint64_t shared_origin = 0, shared_digest = 0;        // of its shared::Document
  // Among equal copies, a server that lacks room is the last to take over.
  std::uint32_t rank() const { return lacks_room ? UINT32_MAX : priority; }
  friend bool operator==(const NodeInfo&, const NodeInfo&) = default;
};

struct ClaimedRange {
  SlotRange range;
  ClaimNumber claim = 0;
  friend bool operator==(const ClaimedRange&, const ClaimedRange&) = default;
};

// Behind those that are there; it joins the last one if it can.
void add_claimed(std::vector<ClaimedRange>& ranges, const ClaimedRange& next);
// The parts of ascending ranges that lie `within`.
std::vector<ClaimedRange> claimed_in(const std::vector<ClaimedRange>& ranges, SlotRange within);

// The key of a shard's register in the global gossip. Without a name, it is the prefix of all of them.
std::string shard_key(const ShardId& shard, std::string_view name = "");

struct OffsetRegister {
  std::uint64_t offset = 0;
  bool may_stand = false;
  std::string history;
  friend bool operator==(const OffsetRegister&, const OffsetRegister&) = default;
};

struct NodeInfoKey {
  NodeId node;
};
struct ShardPrimaryKey {
  ShardId shard;
};
struct ShardEpochKey {
  ShardId shard;
};
struct ShardSlotsKey {
  ShardId shard;
  std::uint16_t bucket = 0;
};
struct NodeOffsetKey {
  NodeId node;
};
using Key = std::variant<NodeInfoKey, ShardPrimaryKey, ShardEpochKey, ShardSlotsKey, NodeOffsetKey>;

constexpr std::string_view shard_slots_name = "slots:";  // between the shard and the bucket

std::string key_text(const Key& key);
std::optional<Key> parse_key(std::string_view text);
// The part of the namespace that is Core's, understood by this version or not.
bool is_core_key(std::string_view text);

std::string node_info_text(const NodeInfo& info);
std::optional<NodeInfo> parse_node_info(std::string_view text);
std::string claimed_text(const std::vector<ClaimedRange>& ranges);
std::optional<std::vector<ClaimedRange>> parse_claimed(SlotRange within, std::string_view text);
std::string offset_text(const OffsetRegister& offset);
std::optional<OffsetRegister> parse_offset(std::string_view text);

}  // namespace vswim::core
