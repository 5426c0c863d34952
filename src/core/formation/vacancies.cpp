#include "core/formation/vacancies.hpp"

#include "core/node/peers.hpp"
#include "core/placement/shard_count.hpp"

namespace vswim::core {

std::optional<ShardId> Vacancies::planned_shard() {
  constexpr Duration turn_of_others =
      seconds(10);  // A server that seems to be free may have keys, or other settings.
  constexpr Duration restart_time = seconds(5);
  const auto plan = places_of_free_servers(local_);
  const auto own = plan.find(local_.self());
  const bool is_unplaced = own == plan.end() && !plan.empty() && !is_in_new_shard(local_);
  s_.unplaced_since = is_unplaced ? std::min(s_.unplaced_since, now_) : Instant::never();
  const auto chosen = now_ >= s_.unplaced_since + turn_of_others ? plan.begin() : own;
  const auto place = chosen == plan.end() ? std::nullopt : std::optional(chosen->second);
  if (std::exchange(s_.place, place) != place) s_.place_since = now_;
  // A member at whose address another server runs by now cannot come back.
  const auto may_return = [&](const NodeId& node) {
    return !view_.is_alive(node) && !replacement_of(local_, *view_.member(node));
  };
  if (!place || now_ >= s_.place_since + restart_time) return place;
  // A new shard may get another primary while servers are still arriving.
  const bool is_new = local_.slots_of(*place).none();
  return is_new || std::ranges::any_of(view_.members_of(*place), may_return) ? std::nullopt : place;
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
