// Checks that keep a migration from losing data when a server restarts at a bad moment or with files from an earlier attempt.
// Each one stops this server, keeps what it has, and says what the operator can do.
#include <algorithm>

#include "base/mutation.hpp"
#include "core/cutover/state.hpp"

namespace vswim::core::cutover {

namespace {

void warn_once(Machine& m, const std::string& text) {
  if (std::exchange(m.cutover->safeguards.last_warning, text) != text) m.note(NoteLevel::warning, text);
}

bool has_served(const Machine& m) { return source_record(m) != nullptr && source_record(m)->has_served; }

// An append-only file has no replication history to compare. But a source that was running at its last write has not restarted.
bool was_running_at_last_write(const Machine& m, const source::Shard& shard) {
  const auto& age_ms = m.engine.report.loaded_age_ms;
  if (!age_ms || !m.copy.is_as_loaded()) return false;
  const auto since_start_ms = static_cast<std::uint64_t>((topology(m)->read_at - m.started).ms());
  return shard.uptime_s > (*age_ms + since_start_ms) / 1'000 + 1;  // The server rounds its uptime up or down.
}

// A shard that has just been demoted may have had other slots than its new source, so it is compared with the whole cluster.
std::uint64_t keys_to_compare(const Machine& m, const source::Shard& shard) {
  const auto* record = source_record(m);
  if (record == nullptr || record->servers.empty() || record->followed) return shard.keys;
  std::uint64_t keys = 0;
  for (const auto& one : topology(m)->shards) keys += one.keys;
  return keys;
}

// The source has restarted empty or from an old dump, and the keys that its clients write afterwards do not replace the lost ones,
// even if its history gets a new id meanwhile. Or this shard has taken writes of its own.
bool would_lose_data(const Machine& m, const source::Shard& shard) {
  const auto& own = m.engine.report;
  return shard.answers && own.keys > 0 && !shard.includes(own.history, own.offset) &&
         ((keys_to_compare(m, shard) * 2 < own.keys && !was_running_at_last_write(m, shard)) ||
          (!refused_history(m).empty() && VSWIM_RULE(cutover_refusal_lasts)) || has_served(m));
}

bool source_is_sound(Machine& m) {
  auto& s = *m.cutover;
  s.monitor.read_again_after(s.safeguards.linked_at);
  m.wake_at(s.monitor.next_deadline());
  const auto* shard = followed_shard(m);
  if (shard == nullptr || !shard->answers || topology(m)->read_at <= s.safeguards.linked_at) return false;
  const auto refusal = why_source_is_refused(m);
  if (!refusal.empty() && std::exchange(s.safeguards.refused_history, shard->history) != shard->history)
    m.note(NoteLevel::warning, refusal);
  return refusal.empty();
}

// The server would lose its own copy in the attempt to load such a dump.
// The dump of a native primary describes its open slot imports, and a server without cluster mode crashes when it loads these.
bool sends_unloadable_dump(Machine& m) {
  const auto* shard = followed_shard(m);
  if (shard != nullptr && !why_source_is_unreadable(m, *shard).empty() && m.engine.report.keys > 0)
    return true;
  if (shard == nullptr || !shard->is_migrating || topology(m)->runs_module) return false;
  warn_once(m, shard->primary.text() + " is migrating slots: this server connects to it when that has ended");
  return true;
}

bool accepts_any_source(const Machine& m) {
  return m.cutover->safeguards.accepts_source || m.cutover->place.is_reassigned;
}

// Offsets are compared within a term, and a full sync may begin them anew. Without a new term, a replica that has missed that sync
// could pass for newer than its follower.
bool needs_new_term(const Machine& m) {
  const auto* shard = followed_shard(m);
  const auto& own = m.engine.report;
  return shard != nullptr && own.keys > 0 && !shard->includes(own.history, own.offset) && leads_shard(m) &&
         m.engine.told && m.engine.told->reign == m.log.primaryship()->revision.minor && !m.only_member();
}

// The module has not seen the data of this server before, although its state file says that its shard has slots.
bool may_have_run_without_module(const Machine& m) {
  return !m.settings.follow.empty() && !m.cutover->was_ended && m.copy.is_as_loaded() &&
         !m.engine.report.loaded_of && !has_final_copy(m) && m.log.slots().owns_any() &&
         cutover_record(m) == nullptr;
}

void note_rejected_writes(Machine& m) {
  const auto& own = m.engine.report;
  auto& has_copied_anew = m.cutover->safeguards.has_copied_anew;
  const bool starts_empty =
      m.engine.known && m.copy.is_as_loaded() && !own.loading && own.keys == 0 && own.offset == 0;
  has_copied_anew = !own.rejected_writes && (has_copied_anew || own.sync_in_progress || starts_empty);
}

}  // namespace

void step_safeguards(Machine& m) {
  note_rejected_writes(m);
  // A cutover that begins now must not connect this server to a source that it has not examined.
  const auto& own = m.engine.report;
  if (is_follower(m) && m.leased() && cutover_record(m) == nullptr && !own.link_up && own.keys > 0 &&
      !primary_to_follow(m))
    m.cutover->safeguards.is_detached = true;
}

// From 9.1 on, a primary writes its dump in the format of its replica.
std::string why_source_is_unreadable(const Machine& m, const source::Shard& shard) {
  if (!shard.unsupported_redis.empty())
    return shard.primary.text() + " runs Redis " + shard.unsupported_redis +
           ", whose writes and dumps Valkey cannot all read: only Redis 6.2 to 7.2 can be followed";
  if (shard.valkey_version.starts_with("9.0.") && m.settings.server_version.starts_with("8."))
    return shard.primary.text() + " runs Valkey " + shard.valkey_version + ", whose dumps Valkey " +
           m.settings.server_version + " cannot read: upgrade the servers of this cluster";
  return "";
}

// ---- a source that comes back without its data ----

std::string refused_history(const Machine& m) {
  if (m.engine.report.link_up) return "";
  const auto& own = m.cutover->safeguards.refused_history;
  return own.empty() && source_record(m) != nullptr ? source_record(m)->refused_history : own;
}

std::string why_source_is_refused(const Machine& m) {
  const auto* shard = followed_shard(m);
  if (shard == nullptr || m.engine.report.link_up || accepts_any_source(m) || !would_lose_data(m, *shard))
    return "";
  if (has_served(m))
    return "the follower of " + shard->primary.text() +
           " has been a primary, and may have writes that are missing there. Save them, and then run "
           "SWIM.FOLLOW DEMOTE, or SWIM.FOLLOW RESYNC at the follower";
  const auto theirs = std::to_string(shard->keys), own = std::to_string(m.engine.report.keys);
  if (m.engine.report.loaded_append_only && m.copy.is_as_loaded())
    return shard->primary.text() + " has " + theirs + " keys, and its follower keeps the " + own +
           " of its append-only file. If that primary has the current data, run SWIM.FOLLOW RESYNC at the "
           "follower. Only if it has lost its data, stop it and run SWIM.FOLLOW TAKEOVER FORCE";
  return shard->primary.text() + " may have restarted without its data: it has " + theirs +
         " keys, and its follower keeps the " + own +
         " that it has. To keep them, stop that server and run SWIM.FOLLOW TAKEOVER FORCE; to discard them, "
         "run SWIM.FOLLOW RESYNC at the follower";
}

// The server would reconnect by itself and accept any full sync, so it is detached until the source has been examined again.
bool may_connect_to_source(Machine& m) {
  auto& s = m.cutover->safeguards;
  const auto& own = m.engine.report;
  if (own.link_up) {
    s.linked_at = m.now;
    s.accepts_source = false;
    s.refused_history.clear();
  }
  // A cutover has to catch up with a source that may already have given up its slots, and cannot be examined then.
  const bool takes_over =
      (!m.cutover->takeover.machine.is_idle() || cutover_record(m) != nullptr) && !s.is_detached;
  if (own.link_up || own.sync_in_progress) {
    s.is_detached = false;
  } else {
    s.is_detached = !(own.keys == 0 || accepts_any_source(m) || takes_over || source_is_sound(m)) ||
                    sends_unloadable_dump(m);
    if (!s.is_detached && !takes_over && needs_new_term(m)) {
      propose_itself(m);
      s.is_detached = true;
    }
  }
  return !s.is_detached;
}

// ---- a follower that could not apply a write, and restarts with its dump ----

bool has_rejected_writes(const Machine& m) {
  const auto* record = source_record(m);
  return m.engine.report.rejected_writes ||
         (record != nullptr && record->has_rejected_writes && !m.cutover->safeguards.has_copied_anew);
}

// ---- a new primary that comes back with a file from before the cutover ----

bool resumed_from_file(const Machine& m) {
  const auto& own = m.engine.report;
  const bool has_every_write = has_final_copy(m) && m.cutover->takeover.loss.empty();
  return !m.settings.follow.empty() && !has_every_write && own.loaded.known() &&
         own.origin.history == own.loaded.history && own.origin.offset == own.loaded.offset;
}

bool keeps_newer_copy(Machine& m, const ShardId& place) {
  const auto primary = m.view.primary_of(place);
  const auto* theirs = primary ? m.view.info(*primary) : nullptr;
  // Its version is not known yet. Before the cutover a shard publishes no primary, and there is nothing to protect.
  if (theirs == nullptr) return cluster_has_slots(m) && !unserved_slots(m).all();
  const auto& own = m.engine.report;
  if (!theirs->resumed || own.history != theirs->origin.history || own.offset <= theirs->origin.offset)
    return false;
  warn_once(m, m.name_of(*primary) +
                   " has restarted with an older copy than this server has, so this server does not become "
                   "its replica. "
                   "Either restore this server's dump there, or delete the dump and restart this server");
  return true;
}

// ---- a state file from an earlier migration that was rolled back ----

bool awaits_first_topology(const Machine& m) {
  return may_have_run_without_module(m) && m.cutover->monitor.completed_rounds() == 0;
}

bool has_stale_state_file(Machine& m) {
  if (awaits_first_topology(m)) return true;
  const auto* source = topology(m);
  if (source == nullptr || source->runs_module || !may_have_run_without_module(m)) return false;
  const auto rival = std::ranges::find_if(source->shards, [&](const source::Shard& shard) {
    return shard.answers && (shard.slots & m.log.slots().owned()).any();
  });
  if (rival == source->shards.end()) return false;
  warn_once(m, rival->primary.text() +
                   " is the primary, so this server does not serve: its state file is from an earlier "
                   "migration. Stop it, "
                   "delete the state file (nodes.conf.swim by default), and start it again");
  return true;
}

}  // namespace vswim::core::cutover
