// The server as Core's engine: Core's actions become REPLICAOF and friends, the server's INFO becomes
// EngineReports. Actions run from the event loop only, never inside a command or while a data set is loading.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/time.hpp"
#include "core/engine.hpp"
#include "module/replication/aof_marks.hpp"
#include "module/replication/dump_header.hpp"
#include "module/replication/dump_label.hpp"
#include "module/replication/followers.hpp"
#include "module/replication/histories.hpp"
#include "module/replication/link_retries.hpp"
#include "module/replication/refusals.hpp"
#include "module/replication/rejected_writes.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/log.hpp"
#include "runtime/background_sync.hpp"

namespace vswim::module {

// What INFO replication says, as far as Core wants it. Pure.
struct ReplicationInfo {
  bool is_replica = false, link_up = false, sync_in_progress = false, has_backlog = true;
  // Valkey 8.0 forgets its history and offset if the primary goes away while a dual-channel sync is being loaded.
  bool has_lost_position = false;
  std::uint64_t offset = 0, down_since_ms = 0;
  std::uint32_t replicas = 0, replicas_online = 0;  // connected; of them, those whose first sync is over
  std::string history, former_history, primary_host;
  std::uint64_t former_end = 0;  // of the former history; 0: there is none
  std::uint16_t primary_port = 0;
};
using InfoFields =
    std::function<std::string_view(const std::string& name)>;  // empty: it has none of that name
ReplicationInfo parse_replication(const InfoFields& field);

class Engine {
 public:
  // `wake` is called on another thread when there is something new to report.
  Engine(const Api& api, Ctx* ctx, const Log& log, std::function<void()> wake)
      : followers(api), api_(api), ctx_(ctx), log_(log), import_sync_(std::move(wake)) {}

  LinkRetries link_retries;
  Followers followers;
  // The value from SWIM.ALL, which a setting gets when the module stops overriding it.
  std::function<std::optional<std::string>(const char* name)> managed_setting;

  // Before the data is loaded, and the shard's log says who is primary. Who loads as a replica can go on from its dump with
  // any primary of that history; the replicas of a primary can with one that loads as such.
  // `belongs_elsewhere`: the dump may be of another cluster, whose primaries have its history.
  void await_role(bool as_primary, bool belongs_elsewhere);
  void follow(const core::Follow& target, Instant now);
  void retry_link();
  // This has to run in every turn of the server's loop. A handshake takes several turns, so none completes unnoticed.
  void guard_handshake(bool primary_is_silent);
  void promote();
  void detach(std::string_view reason);
  void flush_all();
  void feed_replicas();
  void ask_replicas();  // how far they are; stock ones answer at once
  core::FeedReport feed() const;
  // Makes the server a replica at once because something may have run late (the fence, 2); `host` empty: of
  // nobody. Core promotes it again when the settled log and a live lease still name this node.
  void fence_off(const std::string& host, std::uint16_t port);

  core::EngineReport report(Instant now);
  bool native_replica() const { return replica_; }
  std::uint32_t replicas() const { return replicas_; }  // as last reported
  void link_changed() { own_end_.clear(); }
  void set_loading(bool loading) { loading_ = loading; }
  // The data set of this start is complete; the server tells its history only when it goes on.
  void loaded_from_disk() { loaded_ = Loaded::just_now; }
  void remember_histories(const std::string& state_file) {
    histories_.open(state_file + ".histories");
    dump_label_.open(state_file + ".dump");
  }
  void
  note_uncounted_writes();  // This has to run at every fork, because a background save resets the server's counter.
  void on_saving(std::uint64_t what, const std::string& dump);
  void sync_imported_keys();  // to the append-only file
  void know(const core::KnowHistory& known);
  // The server is about to load a full sync. `source` has the shard and the term of the primary, if its history is to be recorded.
  void on_sync_loading(const std::filesystem::path& dump, std::optional<core::KnowHistory> source);
  RejectedWrites rejected_writes;
  AofMarks aof_marks;
  bool has_current_aof() const { return has_aof() && unwritten_aof(); }
  void mark_aof();             // at each beat of the server's timer, and before the data may become another's
  bool has_databases = false;  // above 0
  std::uint64_t keys() const;

 private:
  bool replicate(const std::string& host, const std::string& port);
  ReplicationInfo read_replication() const;  // not by INFO, which MONITOR would show each time
  void judge_loaded(const ReplicationInfo& info);
  void record_new_name(const ReplicationInfo& info);
  void judge_loaded_aof();
  void mark_rewrite_of_loaded_data();
  HistoryOrigin origin_of(const core::KnowHistory& known, const ReplicationInfo& info, bool first) const;
  core::DataVersion version_of(const UncountedData& data) const;
  bool has_aof() const;
  bool has_functions() const;
  std::optional<std::uint64_t> unwritten_aof() const;
  std::string find_own_end() const;
  void note_name(const ReplicationInfo& info);
  void tolerate_disk_errors(bool wanted);
  void load_syncs_from_disk(bool wanted);

  const Api& api_;
  Ctx* ctx_;
  const Log& log_;
  bool replica_ = false;
  bool loading_ = false;
  std::uint32_t replicas_ = 0;
  bool attached_ = false;
  std::optional<core::ServerAddress>
      suspended_link_;    // The replica connects there again when its primary responds.
  bool emptied_ = false;  // as a replica; its history is its former primary's still
  enum class Loaded : std::uint8_t { nothing, just_now, judged } loaded_ = Loaded::nothing;
  core::DataVersion loaded_version_;
  bool loaded_functions_ = false, loaded_append_only_ = false, loaded_abandoned_file_ = false;
  std::optional<ShardId> loaded_of_;
  std::optional<std::uint64_t> loaded_age_ms_;
  // The modification time of a dump of unknown version, for as long as the data descends from it.
  std::int64_t unknown_dump_ms_ = 0;
  Refusals refusals_{api_, ctx_};
  std::string refusal_;
  bool refusal_of_replica_ = false, tolerates_disk_errors_ = false;
  Instant next_refusal_{};
  bool loads_from_disk_ = false;
  std::string users_diskless_load_;  // It is empty unless the module has changed that setting.
  std::string own_end_;              // of the link to the primary
  std::vector<std::string> names_;   // as a primary, since it is one: of its history, the present one last
  Histories histories_;
  std::optional<UncountedData> uncounted_;  // of a primary without a backlog
  DumpLabel dump_label_;
  DumpHeader received_;         // of the last full sync that was loaded from disk
  std::string recorded_early_;  // a history that was recorded before the link was up
  runtime::BackgroundSync import_sync_;
  core::KnowHistory known_;      // the last that Core told
  bool aof_is_undated_ = false;  // No mark fits the file that was loaded.
  bool mark_wanted_ = false;     // that is news
  bool warned_of_marks_ = false;
};

}  // namespace vswim::module
