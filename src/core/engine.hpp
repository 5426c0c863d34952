// Between Core and the thing that holds the data (a valkey-server, the simulator's engine): plain actions one
// way, plain reports the other. Core never touches keys or sockets.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/address.hpp"
#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/protocol/reply.hpp"
#include "core/registers/data_version.hpp"
#include "core/registers/server_address.hpp"
#include "core/registers/slots.hpp"

namespace vswim::core {

using CommandTicket = std::uint64_t;

// ---- Core -> engine ----
struct Follow {  // REPLICAOF that node; ip and client port (tls_port when the server replicates over TLS)
  NodeId primary;
  std::string host;
  std::uint16_t port = 0;
  friend bool operator==(const Follow&, const Follow&) = default;
};
struct Promote {};  // REPLICAOF NO ONE: writable as far as the engine is concerned
struct Detach {     // not serving and following nobody: clients' writes are refused, blocked clients cut off
  std::string reason;
};
struct CutOff {};  // lease lost: what waits in the server must not run (docs/architecture.md, "The fence")
struct DropSlots {
  std::vector<Slot> slots;
};                       // delete all keys of these slots (lost for good: rule I21)
struct FlushAll {};      // RESET or REPLICATE of an emptied replica
struct FeedReplicas {};  // send something that changes nothing: who has it is being fed
struct KnowHistory {     // data of this replication history is that shard's: to be known after a restart
  std::string history;
  ShardId shard;
  std::uint64_t reign = 0;  // the revision of `primaryship` under which this node last had the newest data
  friend bool operator==(const KnowHistory&, const KnowHistory&) = default;
};
struct ListKeys {
  CommandTicket ticket = 0;
  Slot slot = 0;
  std::int64_t count = 0;  // below 0: FLUSHSLOT, all of them go and the answer is OK
};                         // answers GETKEYSINSLOT itself

// Slots on their way to another shard (exports.hpp, imports.hpp). A transfer is one attempt
// on one side; answers that name another one are ignored.
using TransferId = std::uint64_t;
struct MovedKey {  // a key as it is now
  std::string name;
  std::optional<std::string> payload;  // the engine's own form, a server's DUMP; absent: there is no such key
  std::int64_t expires_at_ms = 0;      // Unix time; 0: never
  friend bool operator==(const MovedKey&, const MovedKey&) = default;
};
struct BeginExport {  // from now on every change in these slots is noted; Promote, Follow and Detach end it
  TransferId transfer = 0;
  std::vector<Slot> slots;
  bool plain_strings = false;  // the target takes them beside dumps
};
// About so many bytes of keys; answer: Core::on_exported. The first pass goes over all keys, every later one
// over those that changed during the one before.
struct PullExport {
  TransferId transfer = 0;
  std::size_t bytes = 0;
  // No command can change these slots any more: this pass goes over all that changed, and what is uncertain.
  bool behind_fence = false;
};
struct EndExport {
  TransferId transfer = 0;
};
struct EmptySlots {  // before a copy: what an earlier attempt left; answer: Core::on_imported
  TransferId transfer = 0;
  std::vector<Slot> slots;
};
struct ImportKeys {  // keys of slots that are not served here yet; answer: Core::on_imported
  TransferId transfer = 0;
  std::vector<MovedKey> keys;
  bool may_evict = true;  // If not, the import fails before the server's memory is full.
};
struct AdoptSlots {  // the copy is this shard's data now: what is in these slots stays
  std::vector<Slot> slots;
  ShardId from;
};
using EngineAction =
    std::variant<Follow, Promote, Detach, CutOff, DropSlots, FlushAll, ListKeys, BeginExport, PullExport,
                 EndExport, EmptySlots, ImportKeys, AdoptSlots, FeedReplicas, KnowHistory>;

// ---- engine -> Core ----
struct EngineReport {  // pushed at every change of role or link, and at least each second
  bool is_replica = false;
  bool link_up = false;           // replica: the link to the followed primary is up
  bool sync_in_progress = false;  // replica: a full sync runs
  bool loading = false;           // the data set is being loaded from disk
  std::uint64_t offset = 0;       // own replication offset (primary: produced; replica: processed)
  std::string history;            // replication id of the data set's history
  // Primary: what that was called since this is one. Replicas that stay connected know it by the old name.
  std::vector<std::string> former_names;
  // Of the data in memory. A history to which nothing has been written yet still has the version at which it began.
  DataVersion version;
  DataVersion origin;                 // primary: the version that it had when it became the primary
  std::uint64_t down_since_ms = 0;    // replica: how long the link has been down
  std::uint64_t keys = 0;             // keys in the data set
  bool uses_other_databases = false;  // A server of a cluster has keys outside database 0.
  bool rejected_writes = false;       // It could not apply a command of the cluster that it follows.
  bool has_uncounted_writes =
      false;  // It is a primary without a backlog, so its offset has not moved with them.
  bool has_unsynced_imports =
      false;                // Keys of slots that come here are not safe in the append-only file yet.
  bool lacks_file = false;  // It has appendonly yes, and is still writing that file anew after a full sync.
  bool loaded_functions = false;  // The data that this process loaded at its start included functions.
  // What this process loaded when it started, and whose data that is, as far as KnowHistory has told. The server does not take up
  // the offset of an append-only file: `offset` starts again, and so does that of the shard if this node becomes its primary.
  DataVersion loaded;
  std::optional<ShardId> loaded_of;
  bool loaded_append_only = false;
  bool loaded_abandoned_file = false;  // An earlier process had stopped appending to that file.
  std::optional<std::uint64_t>
      loaded_age_ms;                   // how long before it was loaded the append-only file was last written
  std::uint32_t replicas = 0;          // primary: connected replicas that have its data and get what is new
  std::uint32_t syncing_replicas = 0;  // primary: connected replicas that are still receiving a full sync
  std::string link;                    // replica, while it is up: this node's end of it, "ip:port"
  // The code of the error that clients get for writes ("OOM"), or for new connections. A replica tells what they would get after its promotion,
  // or NOSPACE if its next save would fail, or NOAUTH if its next login at a primary would.
  std::string refusal;
  // It is a replica that is so far over its maxmemory that a promotion would cost it keys.
  bool would_evict = false;
  // Writes are held, and some client still waits for the confirmation of an earlier one. After a handover it would learn nothing.
  bool awaits_confirmation = false;
  static constexpr Duration confirmation_grace = milliseconds(200);  // A handover waits this long for that.
  bool is_linked() const { return is_replica && link_up && !sync_in_progress; }
  friend bool operator==(const EngineReport&, const EngineReport&) = default;
};

struct ReplicaProgress {
  std::string host;  // as it tells its primary
  std::uint16_t port = 0;
  std::uint64_t offset = 0;  // it has said that it has everything before
  std::string link{};        // its end of the connection
};
struct ConfirmationFigures {  // clients whose replies wait until no failover can lose what they tell
  std::uint64_t waiting = 0, confirmed = 0, unknown = 0, refused = 0;
  std::uint64_t usual_us = 0;  // that one waits
  bool refuses = false;        // writes, while fewer replicas are in sync than swim.min-sync-replicas
};
struct FeedReport {           // of a primary
  std::uint64_t offset = 0;   // what it has produced; 1 for nothing, as before its first replica came
  std::uint64_t awaited = 0;  // of that, what some client waits for; 0: nobody does
  bool wanted = true;         // somebody may want to know again
  std::vector<ReplicaProgress> replicas;  // all that follow, members or not
  bool alone_counts = true;               // without any replica in sync everything is confirmed
};

struct SlotUsage {  // of the commands about a slot
  std::uint64_t cpu_us = 0, bytes_in = 0, bytes_out = 0;
};
using SlotUsageTable = std::array<SlotUsage, slot_count>;

// Keys per slot, kept exact by the engine; Core only reads.
struct SlotKeyCounts {
  using Counts = std::array<std::uint32_t, slot_count>;
  Counts keys{};
  Counts removals{};  // A counter changes whenever its slot may have lost a key.

  void clear() {
    keys.fill(0);
    for (auto& count : removals) ++count;
  }
};

}  // namespace vswim::core
