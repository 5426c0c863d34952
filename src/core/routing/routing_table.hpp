// What the hot path reads: for every slot its owner, for every shard its primary's address as a client sees
// it. Rebuilt by Core when something changed, then read without asking anybody (main thread only).
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/engine.hpp"
#include "core/registers/slot_ranges.hpp"
#include "core/routing/data_policy.hpp"
#include "core/routing/lease_deadline.hpp"

namespace vswim::core {

// fenced: the slot is on its way to another shard; its commands, reads too, wait for where it ends up.
// handed_over: promised to the shard at the other end, of which it may be had by ASK until that one owns it.
enum class SlotMode : std::uint8_t { stable, migrating, importing, fenced, handed_over };

struct Route {  // one shard's primary
  ShardId shard;
  NodeId primary;
  std::string endpoint;                              // "host:port" as MOVED prints it for plain clients
  std::string tls_endpoint;                          // the same for TLS clients
  bool known = false;                                // false: no primary known, answer CLUSTERDOWN
  std::string endpoint_ipv6{}, tls_endpoint_ipv6{};  // for clients that came over IPv6
  std::string host{};                                // as its peers reach it, and
  std::uint16_t port = 0;                            // where it feeds replicas
  ServerAddress announced{};                         // as the Sentinel port names it
};

struct OutsideRoutes {  // of another cluster, which has the slots that nobody has here (cutover/)
  std::array<std::uint16_t, slot_count> owner{};
  std::vector<Route> routes;
  std::uint16_t copied = 0xffff;  // whose data is here
};

struct ReadBound {                           // swim.replica-max-age-ms (regions/copy_age.hpp)
  bool is_set = false, is_measured = false;  // A remote replica measures its age even without a bound.
  Instant until = Instant::long_ago();       // The copy of `slots` is recent enough before this time.
  SlotSet slots;
  bool allows(Slot slot, Instant now) const { return !is_set || (now < until && slots[slot]); }
  bool allows_keyless(Instant now) const { return !is_set || now < until; }
};

struct RoutingTable {
  static constexpr std::uint16_t unowned = 0xffff;

  std::array<std::uint16_t, slot_count> owner{};  // index into routes; `unowned`
  std::array<SlotMode, slot_count> mode{};        // of slots that this node's shard serves or imports
  std::array<std::uint16_t, slot_count> peer{};   // of slots that are not stable: the other end's route
  SlotSet cuts;                      // between slots that differ in anything that this cluster knows of them
  std::vector<SlotRange> stretches;  // of slots that are alike, and were in the build before
  std::vector<Route> routes;
  std::uint16_t own_route = unowned;  // index of this node's shard
  std::shared_ptr<const OutsideRoutes>
      outside;  // null: every slot has an owner here, or no other cluster is known
  // Who has it outside; null: somebody has it here, or nobody anywhere.
  const Route* outside_of(Slot slot) const {
    const bool there = outside && owner[slot] == unowned && outside->owner[slot] != unowned;
    return there ? &outside->routes[outside->owner[slot]] : nullptr;
  }
  bool copied(Slot slot) const {
    return outside_of(slot) != nullptr && outside->owner[slot] == outside->copied;
  }

  ReadBound read_bound;
  DataPolicy policy = cluster_policy;
  bool awaits_cutover = false;  // Its slots are still served by a source cluster.
  bool awaits_configuration =
      false;  // Its users may be out of date, so commands wait (shared/reconciler.hpp).
  // The same holds from this time on, unless there is a lease. After a freeze, commands come before Core has noticed it.
  Instant awaits_configuration_from = Instant::never();
  bool holds_all_commands(Instant now) const {
    return awaits_configuration || (now >= awaits_configuration_from && now >= lease_until);
  }
  bool admits_replicas =
      false;  // This primary cannot save, and answers PING all the same so that a replica can connect.
  bool hands_over = false;    // FAILOVER was said to this primary
  bool cluster_ok = false;    // CLUSTER INFO cluster_state (its lease part is `lease_until`)
  std::string down_reason;    // text of -CLUSTERDOWN when not cluster_ok
  bool primary_here = false;  // this node holds the settled right of primaryship
  bool replica_here = false;  // this node follows its shard's primary
  bool lacks_data = false;    // This replica has not received its shard's data yet.
  bool is_forgotten = false;  // The cluster has forgotten this node, so its data is no longer updated.
  bool primary_is_silent =
      false;  // This replica must not begin a sync, because another server may be at that address.
  bool has_remote_replicas = false;  // The server's own WAIT would count them, although they never take over.
  bool named_elsewhere = false;      // the shard's log names another node primary, followed already or not
  bool handed_over =
      false;  // shutting down, and the log names another primary already: everything is redirected
  bool writes_held = false;   // primaryship is fenced for a planned hand-over: writes wait, reads go on
  bool flushes_wait = false;  // slots are between two shards: what empties all slots waits for their end
  // The log names this node, which is primary in a moment; or this node hands over because it ends:
  // everything waits for that.
  bool arriving = false;
  LeaseDeadline lease_until{};  // compare with the clock at every use (rule L6)
  bool keeps_arrivals =
      false;  // among them are writes that were confirmed to clients (failover/confirmer.hpp)
  // Slots that move key by key, of which the source names each key before it goes, and those whose commands wait now
  // (slots/leaving_keys.hpp).
  std::bitset<slot_count> named_keys;
  std::set<std::string, std::less<>> waiting_keys;
  std::bitset<slot_count> leftover;  // MIGRATE may send their keys to the owner (slots/leftovers.hpp).
  std::uint64_t builds = 0;          // raised whenever the table is built anew
  std::uint64_t lapses = 0;          // raised whenever a lease ended, also when it was renewed later
  // What is in these is a copy of another shard's keys, on its way here: not to be seen yet, or any more.
  std::bitset<slot_count> copies;
  std::bitset<slot_count> settling;  // the log gives it to this primary, who may take it up in a moment
  std::array<bool, slot_count>
      served{};  // primary_here and the slot is settled ACTIVE (or MIGRATING) in the log
};

// hold: neither run nor refused; decided anew when the table was rebuilt.
enum class Decision : std::uint8_t { serve, moved, ask, clusterdown, crossslot, tryagain, hold };

struct RouteQuery {
  Slot slot = 0;
  bool write = false;            // or a command that COMMAND does not flag but may write
  bool readonly_client = false;  // READONLY was sent on this connection
  bool asking = false;
  bool allow_reads_when_down = false;
  bool of_channel = false;  // The slot is that of a shard channel, which needs no data.
};

// Pure; `now` is read by the caller for this very command.
Decision decide(const RoutingTable& table, const RouteQuery& query, Instant now);
// Whether `decide` says serve to everybody, whatever else holds.
bool serves_as_ever(const RoutingTable& table, Slot slot, Instant now);
// Of one data set, in which slot 0 stands for all.
inline bool leads_set(const RoutingTable& table, Instant now) {
  return table.served[0] && now < table.lease_until;
}
// Returns the error with which a replica of a set refuses to read keys, or nullptr.
const char* set_replica_refusal(const RoutingTable& table);
// The same as `decide` for what may write but names no slot (FLUSHALL, a script without keys): serve, hold or
// clusterdown. `flushes`: it may empty all slots.
Decision decide_keyless_write(const RoutingTable& table, Instant now, bool flushes);
// The error of Decision::clusterdown, with its code: "CLUSTERDOWN ...".
std::string clusterdown_text(const RoutingTable& table, const RouteQuery& query, Instant now);
// "<host>:<port>" as such a client is told.
const std::string& endpoint_for(const Route& route, bool tls, bool ipv6);
// "MOVED <slot> <host>:<port>" for a slot whose Decision was `moved`.
std::string moved_text(const RoutingTable& table, Slot slot, bool tls, bool ipv6 = false);

}  // namespace vswim::core
