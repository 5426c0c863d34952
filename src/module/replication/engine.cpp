#include "module/replication/engine.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <utility>

#include "module/server_api/brief_setting.hpp"
#include "module/server_api/databases.hpp"
#include "module/server_api/info_number.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {
namespace {

// "Replica of nobody": an address on which nothing listens, so that the server is read-only and fetches
// nothing.
constexpr const char* nobody_host = "127.0.0.1";
constexpr const char* nobody_port = "1";
// What the server refuses is told to people, and reports may come much more often.
constexpr Duration refusal_interval = milliseconds(50);

std::int64_t unix_time_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

// 0 if there is no such file.
std::int64_t modified_ms(const std::string& path) {
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0) return 0;
  return status.st_mtim.tv_sec * 1'000 + status.st_mtim.tv_nsec / 1'000'000;
}

}  // namespace

ReplicationInfo parse_replication(const InfoFields& field) {
  ReplicationInfo result;
  result.is_replica = field("role") == "slave";
  result.link_up = field("master_link_status") == "up";
  result.sync_in_progress = field("master_sync_in_progress") == "1";
  result.has_backlog = field("repl_backlog_active") != "0";
  result.offset =
      leading_number<std::uint64_t>(field(result.is_replica ? "slave_repl_offset" : "master_repl_offset"));
  result.has_lost_position = result.link_up && field("slave_repl_offset") == "-1";
  const auto down_seconds = leading_number<std::int64_t>(field("master_link_down_since_seconds"));
  result.down_since_ms = down_seconds > 0 ? static_cast<std::uint64_t>(down_seconds) * 1'000 : 0;
  result.replicas = leading_number<std::uint32_t>(field("connected_slaves"));
  constexpr std::string_view online = ",state=online,";  // of slave0:ip=...,port=...,state=...,offset=...
  for (std::uint32_t i = 0; i < result.replicas; ++i)
    result.replicas_online +=
        field("slave" + std::to_string(i)).find(online) != std::string_view::npos ? 1U : 0U;
  result.history = field("master_replid");
  result.former_history = field("master_replid2");
  const auto former_end = leading_number<std::int64_t>(field("second_repl_offset"));
  // The server tells the byte behind it, and -1 without one. A history that began with a sync may end at 0.
  if (former_end > 0)
    result.former_end = std::max<std::uint64_t>(static_cast<std::uint64_t>(former_end) - 1, 1);
  result.primary_host = field("master_host");
  result.primary_port = leading_number<std::uint16_t>(field("master_port"));
  return result;
}

ReplicationInfo Engine::read_replication() const {
  ServerInfo* info = api_.GetServerInfo(ctx_, "replication");
  auto result = parse_replication([&](const std::string& name) -> std::string_view {
    const char* value = api_.ServerInfoGetFieldC(info, name.c_str());
    return value ? value : "";
  });
  api_.FreeServerInfo(ctx_, info);
  if (result.has_lost_position) {
    result.history = received_.history;
    result.offset = received_.offset;
  }
  return result;
}

std::uint64_t Engine::keys() const {
  if (!has_databases) return api_.DbSize(ctx_);
  std::uint64_t all = 0;
  each_database(api_, ctx_, [&](int, std::uint64_t some) { all += some; });
  return all;
}

bool Engine::replicate(const std::string& host, const std::string& port) {
  mark_aof();
  names_.clear();
  suspended_link_.reset();
  const Reply reply(api_, api_.Call(ctx_, "REPLICAOF", "cc", host.c_str(), port.c_str()));
  if (!reply.failed()) return true;
  log_.warning("REPLICAOF " + host + " " + port + " failed: " + std::string(reply.text()));
  return false;
}

void Engine::await_role(bool as_primary, bool belongs_elsewhere) {
  const bool configured = read_replication().is_replica;
  if (configured)
    log_.warning(
        "replicaof in the configuration is ignored: the shard log decides which server is the primary");
  if (!as_primary && (belongs_elsewhere || !histories_.empty())) {
    replica_ = replicate(nobody_host, nobody_port);
  } else if (configured) {
    promote();
  }
}

void Engine::follow(const core::Follow& target, Instant now) {
  if (target.host.empty() || target.port == 0) return detach("the primary's address is not known yet");
  // It is still at the offset of whom it followed when it was emptied, in this life or before it saved that: a partial
  // resync would leave it empty.
  emptied_ = emptied_ || (replica_ && !attached_ && keys() == 0);
  attached_ = true;
  if (refusal_ == "MISCONF") tolerate_disk_errors(true);
  load_syncs_from_disk(target.primary.is_nil());
  if (std::exchange(emptied_, false)) replicate("NO", "ONE");
  if (replicate(target.host, std::to_string(target.port))) replica_ = true;
  target.primary.is_nil() ? link_retries.stop() : link_retries.start(now);
}

void Engine::retry_link() {
  const int flags = api_.GetContextFlags(ctx_);
  if (!attached_ || (flags & (context_flag::transferring | context_flag::online)) != 0)
    return link_retries.stop();
  if (loading_ || suspended_link_ || (flags & context_flag::connecting) == 0) return;
  // The flag is also set while a connection is being made.
  const Reply role(api_, api_.Call(ctx_, "ROLE", ""));
  if (role.failed() || api_.text(api_.CallReplyArrayElement(role.get(), 3)) != "connect") return;
  const ReplicationInfo info = read_replication();
  // The server ignores a REPLICAOF that names its current primary.
  if (replicate(nobody_host, nobody_port)) replicate(info.primary_host, std::to_string(info.primary_port));
}

// The server keeps connecting to the address of a primary that has failed. If an unrelated server answers there, a full sync from it
// would replace this replica's data.
void Engine::guard_handshake(bool primary_is_silent) {
  if (!primary_is_silent) {
    if (const auto primary = suspended_link_) replicate(primary->host, std::to_string(primary->port));
    return;
  }
  constexpr int outside_handshake =
      context_flag::connecting | context_flag::transferring | context_flag::online;
  if (!attached_ || suspended_link_ || loading_) return;
  const int flags = api_.GetContextFlags(ctx_);
  if ((flags & context_flag::replica) == 0 || (flags & outside_handshake) != 0) return;
  const ReplicationInfo info = read_replication();
  const core::ServerAddress primary{info.primary_host, info.primary_port};
  if (!replicate(nobody_host, nobody_port)) return;
  suspended_link_ = primary;
  log_.warning("not syncing with " + primary.text() +
               " until the primary responds on the cluster bus, because another server may have its address");
}

void Engine::promote() {
  attached_ = emptied_ = false;
  load_syncs_from_disk(false);
  if (replicate("NO", "ONE")) replica_ = false;
}

// A primary stays one natively: the filter refuses everything, and REPLICAOF would cost its replicas their
// partial resync after a restart. A replica is pointed at nobody.
void Engine::detach(std::string_view reason) {
  log_.write(NoteLevel::info, "serving nothing: " + std::string(reason));
  if (!replica_) return;
  attached_ = false;
  replicate(nobody_host, nobody_port);
}

// FLUSHALL is in the append-only file at once. Where it is disabled, and while writes are paused, that file is
// written anew, and until that is done a server that starts again has the old keys.
void Engine::flush_all() {
  const Reply reply(api_, api_.CallReplicated(ctx_, "FLUSHALL", "c", "ASYNC"));
  constexpr int restart_aof = 1, later = 1;
  if (reply.failed()) api_.ResetDataset(restart_aof, later);
  emptied_ = replica_;
  unknown_dump_ms_ = 0;
  histories_.forget_term(std::exchange(known_, {}).history);
}

// As the server does by itself every ten seconds. Not for the AOF ("A").
void Engine::feed_replicas() { api_.FeedReplicas(ctx_, "PING", "A"); }

void Engine::ask_replicas() { api_.FeedReplicas(ctx_, "REPLCONF", "Acc", "GETACK", "*"); }

core::FeedReport Engine::feed() const {
  core::FeedReport report;
  const ReplicationInfo info = read_replication();
  if (info.is_replica) return report;
  report.offset = std::max<std::uint64_t>(1, info.offset);
  report.replicas = followers.list();
  return report;
}

// "id=7 addr=10.0.0.1:6379 laddr=10.0.0.2:41234 ..."
std::string Engine::find_own_end() const {
  const Reply reply(api_, api_.Call(ctx_, "CLIENT", "ccc", "LIST", "TYPE", "MASTER"));
  constexpr std::string_view name = " laddr=";
  const std::string_view line = reply.failed() ? std::string_view{} : reply.text();
  const auto at = line.find(name);
  if (at == line.npos) return {};
  std::string end(line.substr(at + name.size(), line.find(' ', at + name.size()) - at - name.size()));
  std::erase_if(end, [](char c) { return c == '[' || c == ']'; });  // of IPv6
  return end;
}

void Engine::fence_off(const std::string& host, std::uint16_t port) {
  const bool known = !host.empty() && port != 0;
  attached_ = false;
  if (replicate(known ? host : nobody_host, known ? std::to_string(port) : nobody_port)) {
    replica_ = true;
  }
}

// `first`: Core has told of no other history since the server started.
HistoryOrigin Engine::origin_of(const core::KnowHistory& known, const ReplicationInfo& info,
                                bool first) const {
  if (info.history != known.history) return {};
  // The server keeps neither the history nor the offset of an append-only file.
  if (first && loaded_append_only_ && !info.is_replica && loaded_of_ == known.shard)
    return {loaded_version_, 0};
  const auto former = histories_.version_at(info.former_history, info.former_end);
  const bool has_term = former.term != 0 || histories_.term_of(info.former_history) != 0;
  if (histories_.shard_of(info.former_history) != known.shard || !has_term) return {};
  return {former, info.former_end};
}

void Engine::know(const core::KnowHistory& known) {
  const auto before = std::exchange(known_, known);
  mark_wanted_ = true;
  mark_aof();
  if (before.history == known.history && before.shard == known.shard) return;
  const ReplicationInfo info = read_replication();
  // A server may be the primary of several shards in turn before it has its place. A sync or a flush ends what it has loaded.
  if (info.is_replica) unknown_dump_ms_ = 0;
  const FirstSeen seen{unix_time_ms(), info.offset, unknown_dump_ms_};
  // The log may have told of a later term since.
  if (std::exchange(recorded_early_, {}) == known.history) histories_.forget_term(known.history);
  if (histories_.add(known.history, known.shard, known.reign, origin_of(known, info, before.history.empty()),
                     seen))
    return;
  log_.warning("the histories of this shard's data could not be written beside the state file");
}

// The primary's dump has just replaced this server's own, so it is what the next start finds if the server dies during the load.
void Engine::on_sync_loading(const std::filesystem::path& dump, std::optional<core::KnowHistory> source) {
  received_ = {};
  const bool loads_from_socket =
      size_of(dump) != info_number(api_, ctx_, "persistence", "loading_total_bytes");
  if (loads_from_socket) return;
  std::ifstream file(dump, std::ios::binary);
  received_ = read_dump_header(file);
  if (!received_.imports.empty()) {
    std::ofstream same(dump, std::ios::binary | std::ios::in);
    if (!hide_slot_imports(same, received_))
      log_.warning("the received dump has open slot imports, and could not be changed so that it loads");
  }
  const auto& history = received_.history;
  if (!source || history.empty() ||
      (histories_.shard_of(history) == source->shard && histories_.term_of(history) != 0))
    return;
  recorded_early_ = history;
  histories_.add(history, source->shard, source->reign, {}, {unix_time_ms(), received_.offset});
}

bool Engine::has_functions() const { return info_number(api_, ctx_, "memory", "number_of_libraries") > 0; }

// A release that makes no marks may have gone on with the file, in another shard.
void Engine::judge_loaded_aof() {
  if (const auto part = aof_marks.last_part()) {
    const auto age_ms = unix_time_ms() - modified_ms(part->string());
    if (age_ms >= 0) loaded_age_ms_ = static_cast<std::uint64_t>(age_ms);
  }
  aof_marks.note_load();
  const auto found = aof_marks.find();
  loaded_of_ = histories_.newest();
  aof_is_undated_ = !found || (found->goes_on && loaded_of_ && loaded_of_ != found->age.shard);
  if (aof_is_undated_) return log_.notice("it is not known how old the append-only file is");
  const DataAge& age = found->age;
  loaded_abandoned_file_ = found->is_abandoned;
  loaded_of_ = age.shard;
  loaded_version_ = histories_.version_at(age.history, age.offset);
  if (loaded_version_.history == age.history) {  // It has been written to since its history began.
    const bool emptied = !age.history.empty() && keys() == 0 && loaded_version_.term == 0;
    loaded_version_.term = emptied ? 0 : std::max<std::uint64_t>(age.reign, 1);
    loaded_version_.final = (age.of_primary || age.history.empty()) && !found->cut_short;
  }
  log_.notice("the append-only file has data of shard " + found->age.shard.hex() + " up to offset " +
              std::to_string(found->age.offset));
}

// A replica takes up the history of its dump, a primary has it for its former one.
void Engine::judge_loaded(const ReplicationInfo& info) {
  loaded_ = Loaded::judged;
  loaded_functions_ = has_functions();
  loaded_append_only_ = has_aof();
  if (loaded_append_only_) return judge_loaded_aof();
  const std::string& history = info.is_replica ? info.history : info.former_history;
  const auto known = histories_.shard_of(history);
  const std::uint64_t here = known ? std::max<std::uint64_t>(info.offset, 1) : 0;  // as in parse_replication
  const std::uint64_t end = info.is_replica ? here : info.former_end;
  loaded_of_ = end > 0 ? known : histories_.newest();
  if (end > 0 && (loaded_of_ || histories_.empty())) loaded_version_ = histories_.version_at(history, end);
  // A primary without replicas writes no history into its dump, and old histories are forgotten.
  if (known) return;
  const std::string dump = BriefSetting(api_, ctx_, "dbfilename").value();
  if (const auto label = dump_label_.read(dump);
      label && version_of(*label).term != 0 && (label->has_writes || keys() > 0)) {
    loaded_version_ = version_of(*label);
    loaded_of_ = histories_.shard_of(label->history);
    return;
  }
  if (keys() == 0) return;
  unknown_dump_ms_ = modified_ms(dump);
  const auto dated = histories_.version_of_old_dump(unknown_dump_ms_);
  if (!dated.known()) return;
  unknown_dump_ms_ = 0;
  loaded_version_ = dated;
  loaded_of_ = histories_.newest();
}

// A server that starts as a primary renames the history of its dump, and may save it again before it has served.
void Engine::record_new_name(const ReplicationInfo& info) {
  if (info.is_replica || loaded_append_only_ || loaded_version_.term == 0 || !loaded_of_ ||
      loaded_of_ != histories_.newest())
    return;
  histories_.add(info.history, *loaded_of_, 0, {loaded_version_, info.former_end},
                 {unix_time_ms(), info.offset});
}

// Writes that were not counted come before every offset that a replica can have in the same term.
core::DataVersion Engine::version_of(const UncountedData& data) const {
  if (!data.has_writes) return histories_.version_at(data.history, data.offset);
  return {data.history, histories_.term_of(data.history), 1};
}

void Engine::note_uncounted_writes() {
  if (uncounted_ && !uncounted_->has_writes)
    uncounted_->has_writes = info_number(api_, ctx_, "persistence", "rdb_changes_since_last_save") > 0;
}

void Engine::on_saving(std::uint64_t what, const std::string& dump) {
  if (!uncounted_) return;
  note_uncounted_writes();
  what == event::saving_ended ? dump_label_.on_save_ended(dump, *uncounted_)
                              : dump_label_.on_save_begins(dump);
}

void Engine::note_name(const ReplicationInfo& info) {
  constexpr std::size_t names_max = 16;
  if (info.is_replica) return names_.clear();
  if (!names_.empty() && names_.back() == info.history) return;
  if (names_.size() == names_max) names_.erase(names_.begin());
  names_.push_back(info.history);
}

core::EngineReport Engine::report(Instant now) {
  histories_.retry_save();
  const ReplicationInfo info = read_replication();
  replica_ = info.is_replica;
  if (loaded_ == Loaded::just_now && !loading_) {
    judge_loaded(info);
    record_new_name(info);
  }
  if (info.is_replica && info.sync_in_progress && !info.link_up)
    loaded_version_ = {};  // It is being replaced.
  core::EngineReport report;
  report.is_replica = info.is_replica;
  report.link_up = info.link_up;
  report.sync_in_progress = info.sync_in_progress;
  report.loading = loading_;
  report.offset = info.offset;
  report.history = info.history;
  note_name(info);
  if (names_.size() > 1) report.former_names.assign(names_.begin(), names_.end() - 1);
  if (info.is_replica || info.has_backlog || has_aof() ||
      loading_) {  // With an append-only file the server counts its writes.
    uncounted_.reset();
  } else if (!uncounted_ || uncounted_->history != info.history) {
    uncounted_ = {info.history, info.offset};
  }
  note_uncounted_writes();
  report.has_uncounted_writes = uncounted_ && uncounted_->has_writes;
  report.version = uncounted_ ? version_of(*uncounted_) : histories_.version_at(info.history, info.offset);
  report.has_unsynced_imports = import_sync_.is_busy();
  for (const auto& name : names_) {
    if (!report.origin.known()) report.origin = histories_.origin_of(name);
  }
  // The dump of a primary without replicas names no history from which the current one could descend.
  if (!report.origin.known() && !info.is_replica) report.origin = loaded_version_;
  report.down_since_ms = info.down_since_ms;
  report.keys = keys();
  report.loaded = loaded_version_;
  report.loaded_functions = loaded_functions_;
  report.loaded_of = loaded_of_;
  report.loaded_append_only = loaded_append_only_;
  report.loaded_abandoned_file = loaded_abandoned_file_;
  report.loaded_age_ms = loaded_age_ms_;
  report.replicas = info.replicas_online;
  report.syncing_replicas = info.replicas - info.replicas_online;
  if (info.is_replica && info.link_up && own_end_.empty()) own_end_ = find_own_end();
  if (info.is_replica && info.link_up) report.link = own_end_;
  report.would_evict = info.is_replica && !loading_ && refusals_.replica_would_evict();
  if (loading_) {
    next_refusal_ = now;
  } else if (now >= next_refusal_ || info.is_replica != refusal_of_replica_) {
    refusal_ = info.is_replica ? refusals_.of_replica(now) : refusals_.of_primary(now, info.replicas);
    refusal_of_replica_ = info.is_replica;
    next_refusal_ = now + refusal_interval;
    if (loads_from_disk_) load_syncs_from_disk(true);  // Somebody may have changed the setting.
    // The file must stop counting as complete before anybody hears of the error and restarts the server.
    if (refusal_ == "MISCONF") aof_marks.abandon();
    if (refusal_ != "MISCONF" || info.is_replica) tolerate_disk_errors(refusal_ == "MISCONF");
  }
  report.refusal = refusal_;
  replicas_ = info.replicas;
  return report;
}

// The dump of another cluster has to be examined before it is loaded, which is possible only on disk.
void Engine::load_syncs_from_disk(bool wanted) {
  constexpr const char* name = "repl-diskless-load";
  loads_from_disk_ = wanted;
  if (!wanted && users_diskless_load_.empty()) return;
  const std::string value =
      wanted ? "disabled" : managed_setting(name).value_or(std::exchange(users_diskless_load_, {}));
  const std::string before = BriefSetting(api_, ctx_, name).value();
  if (before == value) return;
  if (wanted) users_diskless_load_ = before;
  const Reply set(api_, api_.Call(ctx_, "CONFIG", "ccc", "SET", name, value.c_str()));
  log_.notice(std::string(name) + " is " + value +
              (wanted ? " while this server follows another cluster" : " again"));
}

// By default a replica that cannot save ends itself at the next write of its primary. But it is still a useful copy, and a
// vote.
void Engine::tolerate_disk_errors(bool wanted) {
  constexpr const char* name = "replica-ignore-disk-write-errors";
  if (wanted == tolerates_disk_errors_ || (wanted && BriefSetting(api_, ctx_, name).value() != "no")) return;
  tolerates_disk_errors_ = wanted;
  if (!wanted && managed_setting(name) == "yes") return;
  const char* value = wanted ? "yes" : "no";
  const Reply set(api_, api_.Call(ctx_, "CONFIG", "ccc", "SET", name, value));
  log_.notice(std::string(name) + (wanted ? " is yes until this server can save again" : " is no again"));
}

}  // namespace vswim::module
