// A free server becomes a replica where one is missing: at the beginning, when it comes later, and in place of one
// that does not come back. All free servers look at the same picture (placement/picture.hpp); the primary consents to one
// at a time (proc_replica_migration.cpp), so that a shard does not get more than it lacks.
#include <algorithm>
#include <vector>

#include "core/formation/formation.hpp"
#include "core/machine.hpp"
#include "core/placement/picture.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration may_come_back = seconds(5);  // who restarts is back by then
constexpr Duration others_turn = seconds(10);   // who seems to be free may have keys, or other settings

std::optional<ShardId> own_place(Machine& m, const Picture& picture) {
  const auto chosen = plan_replicas(picture, static_cast<std::size_t>(m.settings.replicas), 1);
  auto& since = m.formation.unplaced_since;
  const auto own = chosen.find(m.view.self());
  if (own != chosen.end() || chosen.empty()) {
    since = Instant::never();
    return own == chosen.end() ? std::nullopt : std::optional(own->second);
  }
  since = std::min(since, m.now);
  if (m.now < since + others_turn) return std::nullopt;
  return chosen.begin()->second;
}

// A member at whose address another server runs by now cannot come back.
bool may_get_a_member_back(const Machine& m, const ShardId& shard) {
  return std::ranges::any_of(m.view.members_of(shard), [&](const NodeId& node) {
    return !m.view.is_alive(node) && !successor_of(m, *m.view.member(node));
  });
}

void ask_for_place(Machine& m) {
  auto& f = m.formation;
  const auto primary = m.view.primary_of(*f.place);
  if (!primary) return;
  f.question = m.rng.next() >> 2;
  m.send(*primary, MoveQuestion{*f.place, f.question});
}

// There is a place for everybody.
void join_set(Machine& m) {
  if (m.engine.report.keys > 0 && !is_outdated_by_set(m)) return note_left_out(m);
  m.formation.place = m.owner_of(0);
  ask_for_place(m);
}

}  // namespace

void fill_vacancy(Machine& m) {
  auto& f = m.formation;
  f.question = 0;
  if (!every_slot_has_owner(m) || m.settings.arbiter) return;
  if (m.table.slotless) return join_set(m);
  const auto picture = picture_of(m);
  const auto place = own_place(m, picture);
  if (place != f.place) f.place_since = m.now;
  f.place = place;
  if (!place) return;
  if (may_get_a_member_back(m, *place) && m.now < f.place_since + may_come_back) return;
  ask_for_place(m);
}

void on_vacancy_consent(Machine& m, const NodeId& from, const MoveConsent& consent) {
  auto& f = m.formation;
  if (f.question == 0 || consent.number != f.question || consent.shard != f.place) return;
  if (!m.speaks_for_another(from, consent.shard) || !is_free(m)) return;
  f.question = 0;
  m.note(NoteLevel::notice, "becoming a replica of " + m.name_of(from) + ", whose shard lacks one");
  move_by_itself(m, consent.shard);
}

}  // namespace vswim::core
