#include "core/failover/restart_rule.hpp"

#include <algorithm>

#include "base/mutation.hpp"

namespace vswim::core {

bool came_back_empty(std::uint64_t keys, std::uint64_t loaded_offset) {
  return keys == 0 && loaded_offset == 0;
}

Age age_beside_primary(const RestartRival& own, DataVersion primary) {
  // A power loss may have cut off the end of the primary's file unnoticed. A copy that lost nothing gets the benefit of the doubt.
  if (own.ran_on || own.saved_confirmed) primary.final = false;
  return compare(own.version, primary);
}

bool stands_after_restart(const RestartRival& own, const RestartNotice& primary) {
  const Age age = age_beside_primary(own, primary.version);
  if (age != Age::unknown) return age == Age::newer || (age == Age::equal && own.ran_on);
  // It saw everything the primary ever gave it. Only a primary that loaded more than that outranks it.
  if (own.ran_on) return own.offset >= primary.loaded_offset && (own.keys > 0 || primary.keys == 0);
  // The logged primary resumes with a copy of unknown age, because an operator may have put it there.
  return own.keys > 0 && came_back_empty(primary.keys, primary.loaded_offset);
}

RestartVerdict judge_restart(const RestartView& view) {
  if (!VSWIM_RULE(restart)) return RestartVerdict::resume;
  const auto stands = [](const RestartAnswer& answer) { return answer.stands; };
  if (std::any_of(view.answers.begin(), view.answers.end(), stands)) return RestartVerdict::wait;
  if (view.unanswered > 0 && !view.patience_over) return RestartVerdict::wait;
  if (view.keeper_silent) return RestartVerdict::wait;
  if (view.remote_has_more && VSWIM_RULE(region_restart)) return RestartVerdict::stay_down;
  const bool somebody_has_data =
      std::any_of(view.answers.begin(), view.answers.end(),
                  [](const auto& answer) { return answer.has_copy && answer.keys > 0; });
  if (came_back_empty(view.keys, view.loaded_offset) && somebody_has_data) return RestartVerdict::stay_down;
  return RestartVerdict::resume;
}

}  // namespace vswim::core
