// With swim.rebalance there are as many shards as the servers are enough for. Whole shards' worth of free servers
// get slots, a shard that is one too many gives its own away, and so does the last server of a shard before it
// ends. All look at the same picture; each primary begins the migrations that are its own, as by MIGRATESLOTS.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "core/data/destruction.hpp"
#include "core/formation/formation.hpp"
#include "core/formation/places.hpp"
#include "core/formation/shares.hpp"
#include "core/machine.hpp"
#include "core/migration/migration_steps.hpp"
#include "core/placement/picture.hpp"

namespace vswim::core {

namespace {

constexpr Duration settled_for = seconds(5);  // more servers may be on their way, and who restarts is back
constexpr Duration try_again = seconds(30);   // what did not move
constexpr Duration silence = seconds(10);     // of who takes the slots of a server that is to end
constexpr std::size_t ranges_named_max = 8;

std::size_t replicas_of(const Machine& m) { return static_cast<std::size_t>(m.settings.replicas); }

// Of the free servers that no shard lacks, as many as can have all their replicas.
std::vector<ShardId> new_shards(const Machine& m, const Picture& picture) {
  const auto needed = plan_replicas(picture, replicas_of(m), 1);
  auto spare = picture.free;
  std::erase_if(spare, [&](const PlacedServer& server) { return needed.contains(server.id); });
  return choose_primaries(spare, spare.size() / (1 + replicas_of(m)));
}

// One pass over the slots, however many shards there are: every primary looks each second.
std::vector<ShardSlots> slots_by_shard(const Machine& m, const Picture& picture) {
  std::map<ShardId, std::size_t> places;
  std::vector<ShardSlots> shards;
  for (const auto& shard : picture.shards) {
    places[shard.shard] = shards.size();
    shards.push_back({shard.shard, {}});
  }
  std::vector<std::size_t> place_of(m.table.routes.size(), shards.size());
  for (std::size_t i = 0; i < place_of.size(); ++i) {
    if (const auto found = places.find(m.table.routes[i].shard); found != places.end())
      place_of[i] = found->second;
  }
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const auto owner = m.table.owner[slot];
    if (owner < place_of.size() && place_of[owner] < shards.size()) shards[place_of[owner]].slots.set(slot);
  }
  return shards;
}

// More shards than there can be with their replicas: those with the fewest slots are too many.
std::vector<ShardSlots> take_surplus(const Machine& m, std::vector<ShardSlots>& shards) {
  const auto enough_for =
      std::max(static_cast<std::size_t>(m.settings.shards), m.view.members().size() / (1 + replicas_of(m)));
  if (shards.size() <= enough_for) return {};
  std::ranges::sort(shards, std::greater<>(), [](const ShardSlots& s) { return s.slots.count(); });
  std::vector<ShardSlots> surplus;
  for (; shards.size() > enough_for; shards.pop_back()) surplus.push_back(shards.back());
  std::ranges::sort(shards, {}, &ShardSlots::shard);
  return surplus;
}

bool all_serve(const Machine& m, const Picture& picture) {
  return m.table.cluster_ok && std::ranges::all_of(picture.shards, [&](const PlacedShard& shard) {
           const auto primary = m.view.primary_of(shard.shard);
           return primary && m.view.member(*primary)->health == contract::Health::ok;
         });
}

bool slots_are_on_their_way(const Machine& m) {
  return !m.log.exports().empty() || an_import_is_open(m) ||
         std::ranges::any_of(m.table.mode, [](SlotMode mode) { return mode != SlotMode::stable; });
}

bool give(Machine& m, const std::vector<SlotMove>& moves, const std::string& why) {
  if (!m.settings.migration_obstacle.empty()) return false;
  std::vector<SlotGift> gifts;
  for (const auto& move : moves) {
    if (move.from != m.view.own_shard()) continue;
    m.note(NoteLevel::notice,
           why + slots_text(move.slots, ranges_named_max) + " go to " + m.name_of(move.to));
    gifts.push_back({move.slots, move.to, true});
  }
  if (gifts.empty()) return false;
  m.formation.gifts = announce_exports(m, gifts, std::nullopt);
  m.formation.gave_at = m.now;
  return true;
}

bool gives(const Machine& m) {
  const auto& f = m.formation;
  if (in_flight(m, f.gifts) || an_import_is_open(m)) return true;
  return std::ranges::any_of(m.log.exports(), [&](const auto& entry) {
    const auto job = m.migrations.exports.find(entry.first);
    const auto heard_at = job == m.migrations.exports.end() ? Instant{} : job->second.heard_at;
    return m.now < std::max(heard_at, f.gave_at) + silence;
  });
}

// Not when everybody ends, one after the other.
bool others_have_replicas(const Machine& m, const Picture& picture) {
  return std::ranges::all_of(picture.shards, [&](const PlacedShard& shard) {
    return shard.shard == m.view.own_shard() || shard.members.size() > replicas_of(m);
  });
}

}  // namespace

void step_rebalance(Machine& m) {
  auto& f = m.formation;
  if (m.end.phase == EndState::Phase::idle) {
    f.given_from = 0;
    f.keeps_slots = false;
  }
  if (!m.settings.rebalance || !m.primary_here || !m.log.slots().owns_any()) return;
  const auto picture = picture_of(m);
  auto sharers = slots_by_shard(m, picture);
  const auto surplus = take_surplus(m, sharers);
  for (const auto& shard : new_shards(m, picture)) sharers.push_back({shard, {}});
  std::set<ShardId> shards;
  for (const auto& shard : sharers) shards.insert(shard.shard);
  if (shards != f.sharers || !all_serve(m, picture)) {
    f.sharers = std::move(shards);
    f.sharers_since = m.now;
  }
  const bool free = may_move(m) && !slots_are_on_their_way(m) && m.now >= f.gave_at + try_again;
  if (free && m.now >= f.sharers_since + settled_for)
    give(m, plan_slot_moves(sharers, surplus), "rebalancing: slots ");
}

bool give_slots_away(Machine& m) {
  auto& f = m.formation;
  if (!m.settings.rebalance || m.settings.shards == 0 || !m.primary_here || f.keeps_slots) return false;
  if (gives(m)) return true;
  const auto own = m.log.slots().owned();
  const auto left = own.count();
  if (left == 0 || !may_dissolve_shard(m)) return false;
  if (left == f.given_from) {
    f.keeps_slots = true;
    m.note(NoteLevel::warning, "shutdown: nobody has taken slots " + slots_text(own, ranges_named_max) +
                                   ": they are not served until this server is back");
    return false;
  }
  const auto picture = picture_of(m);
  auto others = slots_by_shard(m, picture);
  std::erase_if(others, [&](const ShardSlots& shard) { return shard.shard == m.view.own_shard(); });
  const bool gave = all_serve(m, picture) && others_have_replicas(m, picture) &&
                    give(m, plan_slot_moves(others, {{m.view.own_shard(), own}}),
                         "shutdown: nobody else has this shard's data. Before this server ends, slots ");
  if (gave) f.given_from = left;
  const bool soon = f.given_from != 0 && m.now < f.gave_at + silence;
  return gave || soon;
}

}  // namespace vswim::core
