// Claims about the few candidates that a leader is told of.
#include "provider/witness_candidates.hpp"

#include <algorithm>
#include <catch2/catch_test_macros.hpp>

using namespace vswim;
using shard_log::Contender;

TEST_CASE("of ten thousand nodes few are candidates: who costs least, and the only one in a third zone") {
  Rng rng(1);
  const std::vector<Contender> members{{rng.id<NodeId>(), {1, 1}}, {rng.id<NodeId>(), {2, 2}}};
  const Contender third{rng.id<NodeId>(), {3, 3, 1}};
  std::vector others{third};
  for (std::uint64_t host = 4; host < 10'000; ++host)
    others.push_back({rng.id<NodeId>(), {host, 1 + host % 2, static_cast<std::uint8_t>(rng.below(2))}});
  const auto shard = rng.id<ShardId>();
  const auto best = provider::best_candidates(shard, others, members);
  REQUIRE(best.size() == 8 + 8 + 1);
  CHECK(best.back() == third);
  CHECK(std::ranges::count_if(best, [](const Contender& one) { return one.standing.cost > 0; }) == 1);
  std::ranges::reverse(others);
  CHECK(provider::best_candidates(shard, others, members) == best);
  CHECK(provider::best_candidates(rng.id<ShardId>(), others, members) != best);
}
