#include "core/regions/home_record.hpp"

namespace vswim::core {

namespace {

bool has_remote_voter(const LocalNode& local) {
  const auto voters = status::parse_voters(local.provider_field("swim_shard_voters"));
  return voters && std::ranges::any_of(*voters, [&](const status::Voter& voter) {
           return voter.role != status::VoterRole::learner &&
                  regions_differ(local.settings.region, local.region_of(voter.node));
         });
}

}  // namespace

// The home moves last in a switchover, unless it has moved with the in-sync list. If the link fails before that, the former home
// takes over again.
void HomeRecord::step() {
  const auto& region = settings_.region;
  if (!local_.primary_here || log_.home() == region || !log_.slots().owns_any()) return;
  if (!operations_.may_follow(write_) || has_remote_voter(local_)) return;
  write_ = operations_.write_log(
      {local_.log_write(home_key, region.empty() ? std::nullopt : std::optional(region))});
}

}  // namespace vswim::core
