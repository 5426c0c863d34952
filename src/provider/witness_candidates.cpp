#include "provider/witness_candidates.hpp"

#include <algorithm>
#include <array>
#include <tuple>

#include "base/hash.hpp"

namespace vswim::provider {

namespace {
constexpr std::size_t depth = 8;          // three are needed at most, and some may not answer
constexpr std::size_t portion_max = 256;  // sorted at a time
}  // namespace

std::vector<shard_log::Contender> best_candidates(const ShardId& shard,
                                                  const std::vector<shard_log::Contender>& others,
                                                  const std::vector<shard_log::Contender>& members) {
  std::array<char, 20 + 20> names{};  // the shard's and the candidate's
  std::ranges::copy(shard.bytes, names.begin());
  std::vector<shard_log::Contender> best;
  std::vector<std::pair<std::uint64_t, shard_log::Contender>> scored;
  for (auto next = others.begin(); next != others.end();) {
    for (std::size_t i = 0; i < portion_max && next != others.end(); ++i) best.push_back(*next++);
    scored.clear();
    for (const auto& one : best) {
      std::ranges::copy(one.node.bytes, names.begin() + shard.bytes.size());
      scored.emplace_back(hash64({names.data(), names.size()}), one);
    }
    std::ranges::sort(scored, [](const auto& a, const auto& b) {
      return std::tie(a.second.standing.cost, b.first, a.second.node) <
             std::tie(b.second.standing.cost, a.first, b.second.node);
    });
    std::ranges::transform(scored, best.begin(), [](const auto& one) { return one.second; });
    best = shard_log::shortlist(best, members, depth);
  }
  return best;
}

}  // namespace vswim::provider
