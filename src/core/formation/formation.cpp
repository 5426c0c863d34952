#include "core/formation/formation.hpp"

namespace vswim::core {

void Formation::tick() {
  constexpr std::uint32_t look_ppm =
      700'000;  // Otherwise all servers would ask each other at the same moments.
  dealing.finish();
  if (!changes.policy.forms_itself()) return;
  replacements.forget_replaced();
  if (replacements.should_invite_seeds()) newcomer.invite_seeds();
  rebalance.tick();
  // A server without a place publishes whether it has keys.
  services.gossip.invalidate(services.local.only_member() && !services.local.log.slots().owns_any());
  if (!newcomer.is_free()) return;
  if (services.local.cluster_has_slots()) {
    dealing.take_dealt_slots();
    vacancies.fill();
    return replacements.begin_anew_if_all_are_lost();
  }
  dealing.try_to_deal();
  if (!dealing.is_about_to_deal() && services.rng.chance(look_ppm)) newcomer.look_at({});
}

}  // namespace vswim::core
