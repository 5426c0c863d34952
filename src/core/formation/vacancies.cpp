#include "core/formation/vacancies.hpp"

#include "core/formation/surplus.hpp"
#include "core/node/peers.hpp"
#include "core/placement/picture.hpp"

namespace vswim::core {

std::optional<ShardId> Vacancies::planned_shard() {
  constexpr Duration turn_of_others =
      seconds(10);  // A server that seems to be free may have keys, or other settings.
  constexpr Duration restart_time = seconds(5);
  auto picture = picture_of(local_);
  const auto surplus = surplus_shards(local_, picture);
  std::erase_if(picture.shards, [&](const PlacedShard& shard) { return surplus.contains(shard.shard); });
  const auto plan = plan_replicas(picture, static_cast<std::size_t>(settings_.replicas), 1);
  const auto own = plan.find(local_.self());
  s_.unplaced_since =
      own != plan.end() || plan.empty() ? Instant::never() : std::min(s_.unplaced_since, now_);
  const auto chosen = now_ >= s_.unplaced_since + turn_of_others ? plan.begin() : own;
  const auto place = chosen == plan.end() ? std::nullopt : std::optional(chosen->second);
  if (std::exchange(s_.place, place) != place) s_.place_since = now_;
  // A member at whose address another server runs by now cannot come back.
  const auto may_return = [&](const NodeId& node) {
    return !view_.is_alive(node) && !replacement_of(local_, *view_.member(node));
  };
  return place && now_ < s_.place_since + restart_time &&
                 std::ranges::any_of(view_.members_of(*place), may_return)
             ? std::nullopt
             : place;
}

void Vacancies::fill() {
  s_.request.reset();
  if (!local_.every_slot_has_owner() || settings_.arbiter || settings_.drain) return;
  const auto shard = policy_.shard_for_free_server([&] { return planned_shard(); });
  const auto primary = shard ? view_.primary_of(*shard) : std::nullopt;
  if (primary) out_.send(*primary, s_.request.emplace(MoveQuestion{*shard, rng_.next() >> 2}));
}

void Vacancies::on_message(const NodeId& from, const MoveConsent& consent) {
  if (!s_.request || consent.number != s_.request->number || consent.shard != s_.request->shard) return;
  if (!local_.speaks_for_another(from, consent.shard) || !newcomer_.is_free()) return;
  s_.request.reset();
  out_.notice("becoming a replica of " + local_.name_of(from) + ", whose shard lacks one");
  relocation_.join(consent.shard);
}

}  // namespace vswim::core
