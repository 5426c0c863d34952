#include "core/cutover/safeguards.hpp"

#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"

namespace vswim::core::cutover {

namespace {

// The log says so from the moment that it has the slots, which may be before the cutover is complete.
bool has_served(const LocalNode& local) {
  return source_record(local) != nullptr && source_record(local)->has_served &&
         open_cutover(local) == nullptr;
}

}  // namespace

void Safeguards::warn_once(const std::string& text) {
  if (std::exchange(s_.last_warning, text) != text) out_.warn(text);
}

// It is null unless the source primary has given up its slots, and has answered since the link was lost.
const source::Shard* Safeguards::former_owner() const {
  const auto& owner = machine_.former_owner();
  return owner && owner->asked_at > s_.linked_at ? &owner->shard : nullptr;
}

// A cutover stays with the primary at which it began.
const source::Shard* Safeguards::source_shard() const {
  const auto* cutover = open_cutover(local_);
  if (cutover == nullptr) return following_.followed_shard();
  if (former_owner() != nullptr || following_.topology() == nullptr) return former_owner();
  return following_.topology()->with_primary(cutover->source.primary);
}

// An append-only file has no replication history to compare. But a source that was running at its last write has not restarted.
bool Safeguards::was_running_at_last_write(const source::Shard& shard) const {
  const auto& age_ms = engine_.loaded_age_ms;
  if (!age_ms || !copy_.is_as_loaded()) return false;
  const auto since_start_ms =
      static_cast<std::uint64_t>((following_.topology()->read_at - local_.started).ms());
  return shard.uptime_s > (*age_ms + since_start_ms) / 1'000 + 1;  // The server rounds its uptime up or down.
}

// A shard that has just been demoted may have had other slots than its new source, so it is compared with the whole cluster.
std::uint64_t Safeguards::keys_to_compare(const source::Shard& shard) const {
  const auto* record = source_record(local_);
  if (record == nullptr || record->servers.empty() || record->followed) return shard.keys;
  std::uint64_t keys = 0;
  for (const auto& one : following_.topology()->shards) keys += one.keys;
  return keys;
}

// Whether this primary is known to have started after the follower was last connected to the source.
bool Safeguards::has_restarted(const source::Shard& shard) const {
  const auto* record = source_record(local_);
  if (!following_.has_followed_another_than(shard))
    return record != nullptr && !record->run_id.empty() && shard.run_id != record->run_id;
  const auto longest_uptime =
      seconds(static_cast<std::int64_t>(std::min<std::uint64_t>(shard.uptime_s, UINT32_MAX)) + 1);
  return s_.linked_at != Instant::long_ago() &&
         s_.linked_at + longest_uptime <= following_.topology()->read_at;
}

// A native primary that crashes during a migration comes back with its last dump, and serves even if a replica has replaced it.
// The successor in a failover is followed although it may lack some writes, because it continues this server's history.
bool Safeguards::may_be_outdated(const source::Shard& shard) const {
  if (!VSWIM_RULE(cutover_old_dump)) return false;
  // A source with the module serves its newest copy, but after a crash of all its servers that is an old dump too. Its offset
  // goes on from that of the dump.
  if (following_.topology()->runs_module)
    return !shard.is_resuming && !shard.has_append_only_file && shard.offset < engine_.offset &&
           has_restarted(shard);
  if (following_.has_followed_another_than(shard)) {
    if (engine_.loaded_append_only && copy_.is_as_loaded()) return !was_running_at_last_write(shard);
    // A cluster demotes a replaced primary. A standalone one may write past this server's offset.
    const bool is_standalone = following_.topology()->nodes.empty() && VSWIM_RULE(cutover_replaced_primary);
    return !shard.continues(engine_.history) && (is_standalone || shard.offset < engine_.offset);
  }
  if (shard.has_append_only_file) return false;
  const auto* record = source_record(local_);
  if (record != nullptr && !record->run_id.empty()) return shard.run_id != record->run_id;
  // A replica that has loaded a dump without an offset reports 1.
  return shard.continues(engine_.history) || std::max<std::uint64_t>(shard.offset, 1) < engine_.offset;
}

// This shard has refused the source, and its follower has since been replaced or has restarted empty. It now has nothing but what
// that source has sent, and would overwrite the earlier copy that another member may have.
bool Safeguards::another_member_withholds() const {
  const auto* record = source_record(local_);
  return record != nullptr && !record->refused_history.empty() && !local_.only_member() && withholds_copy() &&
         (engine_.keys == 0 || engine_.history == record->refused_history) &&
         VSWIM_RULE(cutover_refusal_binds);
}

// The source has restarted empty or from an old dump, and the keys that its clients write afterwards do not replace the lost ones,
// even if its history gets a new id meanwhile. Or this shard has taken writes of its own.
bool Safeguards::would_lose_data(const source::Shard& shard) const {
  if (shard.answers && another_member_withholds()) return true;
  if (!shard.answers || engine_.keys == 0 || shard.includes(engine_.history, engine_.offset)) return false;
  if ((!refused_history().empty() && VSWIM_RULE(cutover_refusal_lasts)) || has_served(local_)) return true;
  if (shard.slots.none()) return shard.keys * 2 < engine_.keys;
  return (keys_to_compare(shard) * 2 < engine_.keys && !was_running_at_last_write(shard)) ||
         may_be_outdated(shard);
}

bool Safeguards::source_is_sound() {
  following_.read_again_after(s_.linked_at);
  const auto* shard = source_shard();
  if (shard == nullptr || !shard->answers) return false;
  if (shard != former_owner() && following_.topology()->read_at <= s_.linked_at) return false;
  const auto refusal = why_source_is_refused();
  if (refusal.empty() && shard->is_resuming) return shard->includes(engine_.history, engine_.offset);
  if (!refusal.empty() && std::exchange(s_.refused_history, shard->history) != shard->history)
    out_.warn(refusal);
  return refusal.empty();
}

// The server would lose its own copy in the attempt to load such a dump, and each attempt makes the source fork.
// The dump of a native primary describes its open slot imports, and a server without cluster mode crashes when it loads these.
bool Safeguards::sends_unloadable_dump() {
  const auto* shard = following_.followed_shard();
  if (shard != nullptr && !why_source_is_unreadable(local_, *shard).empty()) return true;
  if (shard == nullptr || !shard->is_migrating || following_.topology()->runs_module) return false;
  warn_once(shard->primary.text() + " is migrating slots: this server connects to it when that has ended");
  return true;
}

bool Safeguards::accepts_any_source() const { return s_.accepts_source || following_.place().is_reassigned; }

// Offsets are compared within a term, and a full sync may begin them anew. Without a new term, a replica that has missed that sync
// could pass for newer than its follower.
bool Safeguards::needs_new_term() const {
  const auto* shard = source_shard();
  return shard != nullptr && engine_.keys > 0 && !shard->includes(engine_.history, engine_.offset) &&
         following_.leads_shard() && local_.engine.told &&
         local_.engine.told->reign >= log_.primaryship()->revision.minor && !local_.only_member();
}

// The module has not seen the data of this server before, although its state file says that its shard has slots. A record of a
// complete cutover does not rule that out, because it stays for as long as the source has to be fenced.
bool Safeguards::may_have_run_without_module() const {
  const auto* record = cutover_record(local_);
  return !settings_.follow.empty() && !following_.was_ended() && copy_.is_as_loaded() && !engine_.loaded_of &&
         !machine_.has_final_copy() && log_.slots().owns_any() && (record == nullptr || record->is_complete);
}

void Safeguards::note_rejected_writes() {
  auto& has_copied_anew = s_.has_copied_anew;
  const bool starts_empty = local_.engine.is_known() && copy_.is_as_loaded() && !engine_.loading &&
                            engine_.keys == 0 && engine_.offset == 0;
  has_copied_anew = !engine_.rejected_writes && (has_copied_anew || engine_.sync_in_progress || starts_empty);
}

void Safeguards::step() {
  s_.has_held_lease |= local_.leased();
  if (engine_.link_up || !following_.is_follower()) s_.accepts_source = false;
  note_rejected_writes();
}

// From 9.1 on, a primary writes its dump in the format of its replica.
std::string why_source_is_unreadable(const LocalNode& local, const source::Shard& shard) {
  if (!shard.unsupported_redis.empty())
    return shard.primary.text() + " runs Redis " + shard.unsupported_redis +
           ", whose writes and dumps Valkey cannot all read: only Redis 6.2 to 7.2 can be followed";
  if (shard.valkey_version.starts_with("9.0.") && local.settings.server_version.starts_with("8."))
    return shard.primary.text() + " runs Valkey " + shard.valkey_version + ", whose dumps Valkey " +
           local.settings.server_version + " cannot read: upgrade the servers of this cluster";
  return "";
}

// ---- a source that comes back without its data ----

std::string Safeguards::refused_history() const {
  if (engine_.link_up) return "";
  const auto& own = s_.refused_history;
  return own.empty() && source_record(local_) != nullptr ? source_record(local_)->refused_history : own;
}

std::string Safeguards::why_source_is_refused() const {
  const auto* shard = source_shard();
  if (shard == nullptr || engine_.link_up || accepts_any_source() || !would_lose_data(*shard)) return "";
  if (following_.has_to_choose_primary()) return "";  // It may not be this one that it has to follow.
  if (has_served(local_))
    return "the follower of " + shard->primary.text() +
           " has been a primary, and may have writes that are missing there. Save them, and then run "
           "SWIM.FOLLOW DEMOTE, or SWIM.FOLLOW RESYNC at the follower";
  if (another_member_withholds())
    return shard->primary.text() +
           " may have restarted without its data. Its follower has no earlier copy, but another server of "
           "that shard may have one. To use that copy, start its server, stop the source and run SWIM.FOLLOW "
           "TAKEOVER FORCE; to discard it, run SWIM.FOLLOW RESYNC at the follower";
  const auto theirs = std::to_string(shard->keys), own = std::to_string(engine_.keys);
  if (engine_.loaded_append_only && copy_.is_as_loaded())
    return shard->primary.text() + " has " + theirs + " keys, and its follower keeps the " + own +
           " of its append-only file. If that primary has the current data, run SWIM.FOLLOW RESYNC at the "
           "follower. Only if it has lost its data, stop it and run SWIM.FOLLOW TAKEOVER FORCE";
  return shard->primary.text() + " may have restarted without its data, or from an old dump: it has " +
         theirs + " keys, and its follower keeps the " + own +
         " that it has. To keep them, stop that server and run SWIM.FOLLOW TAKEOVER FORCE; to discard them, "
         "run SWIM.FOLLOW RESYNC at the follower";
}

// The server would reconnect by itself and accept any full sync, so it is detached until the source has been examined again.
// That includes the time of a cutover, during which the source may also restart.
bool Safeguards::may_connect_to_source() {
  // After a restart the log is replayed, and passes through times at which this shard had not taken over yet. Only a node that
  // has all settled entries gets a lease.
  if (!s_.has_held_lease && !local_.leased()) return false;
  if (engine_.link_up) {
    s_.linked_at = now_;
    s_.refused_history.clear();
  }
  if (engine_.link_up || engine_.sync_in_progress) return true;
  if (!machine_.is_idle() && !VSWIM_RULE(cutover_examines_source)) return true;
  // A replica may have more than this server has loaded, and would get the source's data from it before it could take over.
  if (!restart_.may_serve() && VSWIM_RULE(cutover_asks_replicas)) return false;
  const bool has_nothing_to_lose = engine_.keys == 0 && !another_member_withholds();
  if (!(has_nothing_to_lose || accepts_any_source() || source_is_sound()) || sends_unloadable_dump() ||
      following_.has_to_choose_primary())
    return false;
  if (!needs_new_term()) return true;
  restart_.propose_self();
  return false;
}

// ---- a follower that could not apply a write, and restarts with its dump ----

bool Safeguards::has_rejected_writes() const {
  const auto* record = source_record(local_);
  return engine_.rejected_writes || (record != nullptr && record->has_rejected_writes && !s_.has_copied_anew);
}

bool Safeguards::keeps_newer_copy(const ShardId& place) {
  const auto primary = view_.primary_of(place);
  const auto* theirs = primary ? view_.info(*primary) : nullptr;
  const auto is_restarting = [&] {
    return !view_.is_alive(*primary) || (theirs->resumed && !theirs->origin.known());
  };
  // Its version is not known yet. Before the cutover a shard publishes no primary, and there is nothing to protect.
  if (theirs == nullptr || (engine_.keys > 0 && is_restarting()))
    return local_.cluster_has_slots() && !unserved_slots(local_).all();
  // A server that restarts from its dump begins a new history, but continues its offset.
  const bool is_comparable =
      engine_.history == theirs->origin.history || (copy_.is_as_loaded() && !engine_.loaded_of);
  if (!theirs->resumed || !is_comparable || engine_.offset <= theirs->origin.offset) return false;
  warn_once(
      local_.name_of(*primary) +
      " has taken over or restarted with an older copy than this server has, so this server does not become "
      "its replica. Either restore this server's dump there, or delete the dump and restart this server");
  return true;
}

// ---- a state file from an earlier migration that was rolled back ----

bool Safeguards::awaits_first_topology() const {
  return may_have_run_without_module() && following_.monitor().completed_rounds() == 0;
}

bool Safeguards::has_stale_state_file() {
  if (awaits_first_topology()) return true;
  const auto* source = following_.topology();
  if (source == nullptr || source->runs_module || !may_have_run_without_module()) return false;
  const auto rival = std::ranges::find_if(source->shards, [&](const source::Shard& shard) {
    return shard.answers && (shard.slots & log_.slots().owned()).any();
  });
  if (rival == source->shards.end()) return false;
  warn_once(rival->primary.text() +
            " is the primary, so this server does not serve: its state file is from an earlier "
            "migration. Stop it, "
            "delete the state file (nodes.conf.swim by default), and start it again");
  return true;
}

}  // namespace vswim::core::cutover
