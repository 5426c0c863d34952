// Replica migration: a primary that owns slots and has lost all of its replicas is given one by the shard
// that has most. Every replica looks at the same plan (replica_places.hpp) and knows whether it is the one
// to go; before it goes both primaries have to consent, who know their own shards best, each to one node at a
// time. So a donor never keeps less than the barrier, however far apart the views of its replicas are, an
// orphan does not get two, and nobody leaves for a shard whose primary has no live lease.
#include <algorithm>

#include "core/machine.hpp"
#include "core/placement/picture.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration orphaned_for = seconds(5);        // natively the same: who restarts is back by then
constexpr Duration free_servers_turn = seconds(10);  // one that seems to be free may have keys
constexpr Duration slotless_for = seconds(3);        // first seen without, then with slots: it gained them
constexpr Duration consent_counts = seconds(1);      // of a question, by the asker's clock
constexpr Duration consent_binds = seconds(60);      // above any move, by the clock of whoever gave it

// Replicas that a shard with slots has to have in a cluster that forms itself; elsewhere one, if it had one.
std::size_t wanted(const Machine& m) {
  return m.settings.shards == 0 ? 1
                                : static_cast<std::size_t>(std::max<std::int64_t>(m.settings.replicas, 1));
}

void mark_orphans(const Machine& m, Picture& picture) {
  const auto has_more = [&](const PlacedShard& shard) { return shard.good_replicas().size() > wanted(m); };
  const bool forms_itself = m.settings.shards != 0;
  const bool too_many = forms_itself && (std::ranges::any_of(picture.shards, has_more) ||
                                         std::ranges::any_of(picture.without, has_more));
  for (auto& shard : picture.shards) {
    if (!shard.primary) continue;
    const bool is_owed_one = shard.bereaved || m.orphans.gained_slots.contains(shard.shard);
    shard.orphaned =
        (shard.members.size() == 1 && is_owed_one) || (too_many && shard.members.size() <= wanted(m));
  }
}

bool any_replica(const Picture& picture) {
  const auto has_replica = [](const PlacedShard& shard) { return shard.primary && shard.members.size() > 1; };
  return std::ranges::any_of(picture.shards, has_replica) ||
         std::ranges::any_of(picture.without, has_replica);
}

// Natively, too, a primary that gets its first slots while others have replicas is owed one.
void note_gains(Machine& m, const Picture& picture) {
  auto& s = m.orphans;
  const bool replicas_exist = any_replica(picture);
  const auto owns = shards_with_slots(m);
  std::map<ShardId, Instant> without;
  for (const auto& [shard, members] : m.view.shards()) {
    const auto known = s.without_slots.find(shard);
    if (!owns.contains(shard)) {
      without[shard] = known == s.without_slots.end() ? m.now : known->second;
      s.gained_slots.erase(shard);
    } else if (replicas_exist && known != s.without_slots.end() && m.now >= known->second + slotless_for) {
      s.gained_slots.insert(shard);
    }
  }
  s.without_slots = std::move(without);
  std::erase_if(s.gained_slots, [&](const ShardId& shard) { return !m.view.shards().contains(shard); });
}

void note_orphans(Machine& m, const Picture& picture) {
  std::map<ShardId, Instant> orphaned;
  for (const auto& shard : picture.shards) {
    if (!shard.orphaned) continue;
    const auto known = m.orphans.orphaned.find(shard.shard);
    orphaned[shard.shard] = known == m.orphans.orphaned.end() ? m.now : known->second;
  }
  m.orphans.orphaned = std::move(orphaned);
}

bool may_migrate(const Machine& m) {
  if (!m.settings.allow_replica_migration || !m.is_replica_role() || !m.table.cluster_ok) return false;
  const auto& primary = m.log.primaryship()->node;
  return may_move(m) && m.engine.report.is_replica && !m.is_gone(primary);
}

std::size_t barrier(const Machine& m) {
  return static_cast<std::size_t>(std::max<std::int64_t>(m.settings.migration_barrier, 1));
}

// Where the plan sends this node, if anywhere. Free servers have the first turn.
std::optional<ShardId> own_target(const Machine& m, Picture picture) {
  for (const auto patience : {orphaned_for, orphaned_for + free_servers_turn}) {
    const auto plan = plan_replicas(picture, m.settings.shards == 0 ? 0 : wanted(m), barrier(m));
    const auto own = plan.find(m.view.self());
    if (own != plan.end() && m.now >= m.orphans.orphaned.at(own->second) + patience) return own->second;
    picture.free.clear();
  }
  return std::nullopt;
}

// First whether it is wanted: a consent to leave keeps its shard's other replicas from leaving for a while.
void ask(Machine& m, const ShardId& to) {
  auto& s = m.replica_move;
  s.question = m.rng.next() >> 2;
  s.to = to;
  s.asked = m.now;
  s.wanted = false;
  m.send(*m.view.primary_of(to), MoveQuestion{to, s.question});
}

// ---- as a primary ----

// What this one says about a shard peer counts more than the peer's own word: it feeds it.
bool replicates_well(const Machine& m, const NodeId& node) {
  const auto offset = m.view.offset(node);
  const auto* info = m.view.info(node);
  return m.view.is_alive(node) && info != nullptr && info->health == "online" && offset && offset->may_stand;
}

// A consent binds until the server that got it has moved, to whichever shard.
bool binds(const Machine& m, const MoveConsents& consent, const NodeId& asker) {
  const auto* member = m.view.member(consent.node);
  return consent.node != asker && m.now < consent.until && member != nullptr &&
         member->shard == consent.origin;
}

bool may_leave(const Machine& m, const NodeId& node) {
  const bool another_leaves = binds(m, m.replica_move.leaving, node);
  std::size_t left = 0;
  for (const auto& peer : m.view.members_of(m.view.own_shard())) {
    if (peer != m.view.self() && peer != node && replicates_well(m, peer)) ++left;
  }
  return !another_leaves && left >= barrier(m);
}

bool is_wanted(const Machine& m, const NodeId& node) {
  if (!m.log.slots().owns_any()) return false;
  if (m.table.slotless) return may_keep_set(m, node);  // A set has room for every server.
  const auto& before = m.replica_move.coming;
  const bool another_comes = binds(m, before, node) && m.view.is_alive(before.node);
  return !another_comes && m.reachable_peers().size() < wanted(m);
}

}  // namespace

void check_replica_migration(Machine& m) {
  if (m.alone()) return;
  auto picture = picture_of(m);
  note_gains(m, picture);
  mark_orphans(m, picture);
  note_orphans(m, picture);
  m.replica_move.question = 0;
  if (m.orphans.orphaned.empty() || !may_migrate(m)) return;
  if (const auto to = own_target(m, std::move(picture))) ask(m, *to);
}

void on_move_question(Machine& m, const NodeId& from, const MoveQuestion& question) {
  const bool free = m.primary_here && m.leased() && m.hand_over.phase == HandOverState::Phase::open &&
                    m.end.phase == EndState::Phase::idle;
  if (question.shard != m.view.own_shard() || !free || !m.view.is_alive(from)) return;
  const bool leaves = m.is_peer(from);
  if (leaves ? !may_leave(m, from) : !is_wanted(m, from)) return;
  auto& given = leaves ? m.replica_move.leaving : m.replica_move.coming;
  given = {from, m.view.member(from)->shard, m.now + consent_binds};
  m.send(from, MoveConsent{question.shard, question.number});
}

void on_move_consent(Machine& m, const NodeId& from, const MoveConsent& consent) {
  auto& s = m.replica_move;
  if (s.question == 0 || consent.number != s.question || m.now >= s.asked + consent_counts) return;
  if (!may_migrate(m)) return;
  const auto& own_primary = m.log.primaryship()->node;
  if (consent.shard == s.to && m.speaks_for_another(from, s.to) && !s.wanted) {
    s.wanted = true;
    return m.send(own_primary, MoveQuestion{m.view.own_shard(), s.question});
  }
  if (!s.wanted || consent.shard != m.view.own_shard() || from != own_primary) return;
  s.question = 0;
  const auto orphan = m.view.primary_of(s.to);
  m.note(NoteLevel::notice, "Migrating to orphaned primary " + (orphan ? m.name_of(*orphan) : "") +
                                " of shard " + s.to.hex().substr(0, 8));
  move_by_itself(m, s.to);
}

}  // namespace vswim::core
