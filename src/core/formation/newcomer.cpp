#include "core/formation/newcomer.hpp"

namespace vswim::core {

void Newcomer::look_at(std::vector<Address> servers) {
  if (is_looking()) return;
  join_ = operations_.submit(contract::JoinCluster{{}, std::move(servers), !local_.alone()},
                             [this](const auto& done) {
                               if (!succeeded(done)) disputes_.on_join_failed();
                             });
}

void Newcomer::invite_seeds() {
  if (!is_looking()) join_ = operations_.submit(contract::JoinCluster{{}, {}, false});
}

void Newcomer::review_join(const contract::JoinReview& review) {
  const bool has_slots =
      std::ranges::any_of(review.registers, [](const auto& reg) { return tells_of_slots(reg.key); });
  const bool is_preferred =
      !local_.cluster_has_slots() && (has_slots || (review.lower && review.members.size() > 1));
  if (join_ != review.ticket || local_.alone() || is_preferred) return disputes_.review_join(review);
  out_.operate(contract::JoinVerdict{review.ticket, false, "that cluster joins this one instead"});
}

bool Newcomer::is_free() const {
  return local_.primary_here && changes_.may_move() && local_.only_member() && !log_.slots().owns_any() &&
         jobs_.is_idle() && !local_.has_open_import() &&
         (engine_.keys == 0 || changes_.policy.may_bring_keys());
}

}  // namespace vswim::core
