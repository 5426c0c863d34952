// The part of Engine that records what the append-only file contains while the server writes it.
#include <utility>

#include "module/replication/engine.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {

bool Engine::has_aof() const { return (api_.GetContextFlags(ctx_) & context_flag::append_only) != 0; }

// What the server has yet to append. None: the file is not of this data, as after a full sync until it has been written anew.
std::optional<std::uint64_t> Engine::unwritten_aof() const {
  ServerInfo* info = api_.GetServerInfo(ctx_, "persistence");
  const auto number = [&](const char* name) {
    const char* value = api_.ServerInfoGetFieldC(info, name);
    return value ? std::optional(leading_number<std::uint64_t>(value)) : std::nullopt;
  };
  const bool behind = number("aof_rewrite_scheduled") != 0U ||
                      (number("aof_rewrite_in_progress") != 0U && aof_marks.is_being_replaced());
  const auto unwritten = number("aof_buffer_length");
  api_.FreeServerInfo(ctx_, info);
  return behind ? std::nullopt : unwritten;
}

void Engine::mark_aof() {
  histories_.retry_save();  // This runs ten times a second, and at a shutdown.
  if (loading_) return;
  if (known_.history.empty()) return mark_rewrite_of_loaded_data();
  if (!has_aof() || refusal_ == "MISCONF" || aof_marks.is_left_behind()) return aof_marks.abandon();
  if (!aof_marks.look() && !mark_wanted_) return;
  const ReplicationInfo info = read_replication();
  if (info.history != known_.history || info.sync_in_progress || emptied_) return;
  const auto unwritten = unwritten_aof();
  if (!unwritten) {
    // A full sync has replaced what this file holds. Without any mark, it would pass for a backup that a user has put there.
    if (info.link_up && std::exchange(aof_is_undated_, false))
      aof_marks.mark({known_.shard, 0, 1, "replaced"}, 0);
    return;
  }
  mark_wanted_ = aof_is_undated_ = false;
  aof_marks.mark({known_.shard, known_.reign, info.offset, known_.history, !info.is_replica}, *unwritten);
  if (aof_marks.failed() && !std::exchange(warned_of_marks_, true))
    log_.warning("the age of the append-only file could not be written beside the state file");
}

// A user may have the file written anew while the server waits for its shard. It then has the version of what was loaded.
void Engine::mark_rewrite_of_loaded_data() {
  const auto& version = loaded_version_;
  if (!loaded_of_ || version.term == 0 || version.history.empty() || emptied_ || !has_aof()) return;
  if (aof_marks.is_left_behind() || !aof_marks.look() || !aof_marks.has_new_base()) return;
  const ReplicationInfo info = read_replication();
  if (info.link_up || info.sync_in_progress || unwritten_aof() != 0U) return;
  aof_marks.mark({*loaded_of_, version.term, version.offset, version.history, version.final}, 0);
  if (loaded_abandoned_file_) aof_marks.abandon();
}

void Engine::sync_imported_keys() {
  const auto unwritten = has_aof() ? unwritten_aof() : std::nullopt;
  if (const auto part = unwritten ? aof_marks.last_part() : std::nullopt)
    import_sync_.request({*part, size_of(*part).value_or(0) + *unwritten});
}

}  // namespace vswim::module
