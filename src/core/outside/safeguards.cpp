// Three checks that keep a migration from losing data when a server restarts at a bad moment or with files from an earlier attempt.
// Each one stops this server, keeps what it has, and says what the operator can do.
#include <algorithm>

#include "core/machine.hpp"

namespace vswim::core {

namespace {

void warn_once(Machine& m, const std::string& text) {
  if (m.outside.warned != text) m.note(NoteLevel::warning, text);
  m.outside.warned = text;
}

// A source with another replication history has restarted. Its clients may already have written some new keys.
bool has_lost_its_data(const Machine& m, const OutsideShard& source) {
  const auto& own = m.engine.report;
  return source.answers && !source.has(own.history) && source.keys * 2 < own.keys;
}

bool source_is_sound(Machine& m) {
  auto& s = m.outside;
  s.watch.look_again_after(s.linked_at);
  m.wake_at(s.watch.next());
  const auto* source = shard_outside(m);
  if (source == nullptr || !source->answers || s.watch.picture()->asked_at <= s.linked_at) return false;
  const auto refusal = why_source_is_refused(m);
  if (!refusal.empty()) warn_once(m, refusal);
  return refusal.empty();
}

// The module has not seen the data of this server before, although its state file says that its shard has slots.
bool may_have_run_without_module(const Machine& m) {
  return !m.settings.follow.empty() && !m.outside.ended && m.copy.is_as_loaded() &&
         !m.engine.report.loaded_of && !m.outside.taking.has_all() && m.log.slots().owns_any() &&
         !m.log.outside();
}

}  // namespace

// ---- a source that comes back without its data ----

std::string why_source_is_refused(const Machine& m) {
  const auto* source = shard_outside(m);
  if (source == nullptr || m.engine.report.link_up || m.outside.resync || !has_lost_its_data(m, *source))
    return "";
  const auto theirs = std::to_string(source->keys), own = std::to_string(m.engine.report.keys);
  // An append-only file has no replication history that could be compared.
  if (m.engine.report.loaded_append_only && m.copy.is_as_loaded())
    return source->primary.text() + " has " + theirs + " keys, and its follower keeps the " + own +
           " of its append-only file. If that primary has the current data, run SWIM.FOLLOW RESYNC at the "
           "follower. Only if it has lost its data, stop it and run SWIM.FOLLOW TAKEOVER FORCE";
  return source->primary.text() + " has restarted with " + theirs + " keys, and its follower keeps the " +
         own +
         " that it has. To keep them, stop that server and run SWIM.FOLLOW TAKEOVER FORCE; to discard them, "
         "run SWIM.FOLLOW RESYNC at the follower";
}

// The server would reconnect by itself and accept any full sync, so it is detached until the source has been examined again.
bool may_connect_to_source(Machine& m) {
  auto& s = m.outside;
  const auto& own = m.engine.report;
  if (own.link_up) {
    s.linked_at = m.now;
    s.resync = false;
  }
  // A takeover has to catch up with a source that may already have given up its slots, and cannot be examined then.
  const bool takes_over = (!s.taking.idle() || m.log.outside()) && !s.detached;
  s.detached =
      !(own.link_up || own.sync_in_progress || own.keys == 0 || s.resync || takes_over || source_is_sound(m));
  return !s.detached;
}

// ---- a new primary that comes back with a file from before the takeover ----

bool resumed_from_file(const Machine& m) {
  const auto& own = m.engine.report;
  const bool has_all = m.outside.taking.has_all() && m.outside.lacking.empty();
  return !m.settings.follow.empty() && !has_all && own.loaded.known() &&
         own.origin.history == own.loaded.history && own.origin.offset == own.loaded.offset;
}

bool keeps_newer_copy(Machine& m, const ShardId& place) {
  const auto primary = m.view.primary_of(place);
  const auto* theirs = primary ? m.view.info(*primary) : nullptr;
  // Its version is not known yet. Before the takeover a shard publishes no primary, and there is nothing to protect.
  if (theirs == nullptr) return cluster_has_slots(m);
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

bool awaits_first_look(const Machine& m) {
  return may_have_run_without_module(m) && m.outside.watch.rounds() == 0;
}

bool has_stale_state_file(Machine& m) {
  if (awaits_first_look(m)) return true;
  const auto& picture = m.outside.watch.picture();
  if (!picture || picture->of_module || !may_have_run_without_module(m)) return false;
  const auto rival = std::ranges::find_if(picture->shards, [&](const OutsideShard& shard) {
    return shard.answers && (shard.slots & m.log.slots().owned()).any();
  });
  if (rival == picture->shards.end()) return false;
  warn_once(m, rival->primary.text() +
                   " is the primary, so this server does not serve: its state file is from an earlier "
                   "migration. Stop it, "
                   "delete the state file (nodes.conf.swim by default), and start it again");
  return true;
}

}  // namespace vswim::core
