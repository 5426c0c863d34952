// A model of the thing that holds the data: a role, a replication history with an offset, keys per slot, and
// a PSYNC that syncs partially or fully. It answers Core's actions and reports to Core as a server's module
// does. Sans-IO: actions and messages in, messages out. Time is the world's; nothing here depends on clock
// errors.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/rng.hpp"
#include "core/engine.hpp"
#include "sim/engine_messages.hpp"
#include "sim/network.hpp"
#include "sim/world_time.hpp"

namespace vswim::sim {

enum class EngineRole : std::uint8_t { primary, replica };  // as a server: primary unless told to follow

enum class Persistence : std::uint8_t { dump, append_only };

struct EngineImage {          // what a server's file holds
  std::string history;        // An append-only file keeps neither this
  std::uint64_t offset = 0;   // nor this.
  std::optional<ShardId> of;  // whose data, where KnowHistory told of this history
  DataSet data;
  core::DataVersion version{};  // as the files beside the state file tell it
};

class Engine {
 public:
  struct Outgoing {
    std::optional<NodeIndex> to;  // absent: whoever answers at host:port
    std::string host;
    std::uint16_t port = 0;
    EngineMessage message;
  };

  Engine(std::optional<EngineImage> loaded, WorldTime now, Rng rng,
         Persistence persistence = Persistence::dump);

  void load_until(WorldTime end) { loading_until_ = end; }
  // The shard log has replaced this primary over its fence, so it keeps a complete copy when it follows its successor.
  void note_hand_over() { handed_over_ = role_ == EngineRole::primary; }
  // A replica ignores its maxmemory. If it is promoted while it is over that limit, it evicts all its keys.
  void set_over_maxmemory(bool is_over) { is_over_maxmemory_ = is_over; }
  void apply(WorldTime now, const core::EngineAction& action);
  // `may_feed`: Core::may_feed at this very moment (rule I22).
  void on_message(WorldTime now, NodeIndex from, const EngineMessage& message, bool may_feed);
  void on_tick(WorldTime now);  // every tick_interval
  // Nothing of this turn leaves, and this is nobody's replica until it is promoted or told to follow.
  void fence_off(WorldTime now);
  // A client's write that routing admitted; false when the engine itself is not writable.
  bool write(const std::string& key, std::optional<std::string> value);
  void ask_replicas();  // how far they are
  void disconnect_replicas();
  void begin_history();
  const std::string& previous_history() const { return previous_history_; }
  std::uint64_t previous_history_end() const { return previous_history_end_; }
  core::FeedReport feed() const;
  std::vector<Outgoing> take_outgoing() { return std::exchange(outgoing_, {}); }
  struct Exported {
    core::TransferId transfer = 0;
    std::vector<core::MovedKey> keys;
    bool over = false;  // the pass
  };
  struct Imported {
    core::TransferId transfer = 0;
  };
  using TransferAnswer = std::variant<Exported, Imported>;
  std::vector<TransferAnswer> take_transfers() { return std::exchange(transfers_, {}); }

  core::EngineReport report(WorldTime now) const;
  const core::SlotKeyCounts& counts() const { return *counts_; }
  EngineImage image() const;
  // It has what it loaded, and Core has not made that newer by serving or a sync.
  bool as_loaded() const { return loaded_.known() && !newer_; }
  // It is a primary, or has completed a sync since it last was one or since a full sync began.
  bool synced() const { return role_ == EngineRole::primary || synced_; }
  EngineRole role() const { return role_; }
  const DataSet& data() const { return data_; }
  bool exports(core::Slot slot) const;
  struct Syncs {
    std::uint64_t full = 0, partial = 0;
    std::uint64_t wiped = 0;  // full syncs that replaced keys by an empty data set
  };
  const Syncs& syncs() const { return syncs_; }

  static constexpr Duration tick_interval = milliseconds(100);

 private:
  void follow(WorldTime now, const core::Follow& action);
  void promote();
  void feed_last_write();
  void rename_history(std::string history);
  core::DataVersion version_at(std::uint64_t offset) const;
  void drop_link(WorldTime now);
  void replicate(const std::string& key, std::optional<std::string> value, std::uint32_t size);
  void take(const ReplicatedWrite& write);
  void set_key(const std::string& key, const std::optional<std::string>& value);
  void replace_data(DataSet data);
  void answer_sync(NodeIndex from, const SyncRequest& request);
  bool can_continue(const SyncRequest& request) const;
  void on_stream(WorldTime now, const StreamWrite& stream);
  void finish_full_sync(WorldTime now);
  void begin_export(const core::BeginExport& action);
  void pull_export(const core::PullExport& action);
  void drop(const std::vector<core::Slot>& slots);
  void import(const core::ImportKeys& action);

  Rng rng_;
  Persistence persistence_;
  EngineRole role_ = EngineRole::primary;
  std::string history_, previous_history_;
  std::uint64_t offset_ = 0, previous_history_end_ = 0;
  core::DataVersion loaded_;
  core::DataVersion origin_;   // The version when the history began,
  std::uint64_t start_ = 0;    // at this offset.
  std::uint64_t written_ = 0;  // the offset behind the last write, without the PINGs that followed
  // After a full sync the append-only file keeps the old data until it has been rewritten.
  std::optional<EngineImage> before_rewrite_;
  WorldTime rewritten_at_;
  bool synced_ = false;  // as a replica: has completed a sync of the shard's history, in this life
  bool gave_ = false;    // as a primary: has written or fed a replica
  bool handed_over_ = false;
  bool is_over_maxmemory_ = false;
  std::optional<ShardId> loaded_of_;
  core::KnowHistory known_;
  // A history keeps its first term, but the marks of an append-only file get the latest one.
  std::uint64_t marked_term_ = 0;
  bool newer_ = false;  // Core has said whose data this is, in this life
  DataSet data_;
  std::unique_ptr<core::SlotKeyCounts> counts_ = std::make_unique<core::SlotKeyCounts>();
  std::deque<ReplicatedWrite> backlog_;
  WorldTime loading_until_, last_ping_;

  std::optional<core::Follow> followed_;
  std::uint64_t session_ = 0;  // of the link to the followed primary
  bool link_up_ = false;
  WorldTime link_down_since_, link_heard_, asked_;
  std::optional<SyncFull> transfer_;  // a full sync under way
  WorldTime transfer_done_;
  std::deque<StreamWrite> behind_transfer_;

  struct Export {
    std::set<core::Slot> slots;
    std::set<std::string> due, changed;  // of this pass, and of the next one
  };
  std::map<core::TransferId, Export> exports_;
  std::vector<TransferAnswer> transfers_;

  struct Fed {
    std::uint64_t session = 0;
    core::ReplicaProgress progress;
  };
  std::map<NodeIndex, Fed> replicas_;
  std::vector<Outgoing> outgoing_;
  Syncs syncs_;
};

}  // namespace vswim::sim
