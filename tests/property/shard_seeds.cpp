// Property: whatever a seed throws at a cluster, no invariant breaks, everything lives again, and the same
// seed tells the same story.
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <utility>

#include "sim/run.hpp"
#include "sim/self_forming.hpp"

using namespace vswim;
using namespace vswim::sim;

namespace {
#ifdef __SANITIZE_ADDRESS__
constexpr std::uint64_t seeds = 8;  // ten times slower
constexpr std::uint64_t forming_seeds[] = {1, 2};
#else
constexpr std::uint64_t seeds = 40;
// Those whose dealer was left behind, whose slots nobody took at once, and who missed the news of a hand-over.
constexpr std::uint64_t forming_seeds[] = {1, 2, 3, 4, 5, 6, 5'000'304, 6'000'104, 6'000'306};
#endif
}  // namespace

TEST_CASE("some seeds of faults break no invariant, and every shard lives again") {
  Coverage total;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const auto run = run_shard_seed({seed, seconds(120)});
    INFO("seed " << seed << " " << run.conditions);
    for (const auto& violation : run.violations.first()) {
      UNSCOPED_INFO(violation.invariant << " " << violation.node << " at " << violation.at.ns / 1'000'000
                                        << " ms: " << violation.reason);
    }
    CHECK(run.violations.empty());
    total.add(run.coverage);
  }
  CHECK(total.elections > seeds);
  CHECK(total.failovers > seeds);
  CHECK(total.crashes > seeds);
  CHECK(total.cas_ok > 10 * seeds);
  CHECK(total.seals > seeds);
}

// A replica without a lease for long while the next primary began, or shortly before, and that one is lost for good: it
// has to come back.
TEST_CASE("two losses in turn") {
  const auto [seed, losses] = GENERATE(std::pair{2'709'599'060ULL, 2U}, std::pair{9'718'974'116ULL, 1U});
  RunSettings settings{seed, seconds(120)};
  settings.tolerated_losses = losses;
  const auto run = run_shard_seed(settings);
  INFO(run.conditions);
  for (const auto& violation : run.violations.first()) UNSCOPED_INFO(violation.reason);
  CHECK(run.violations.empty());
}

// The replica that has joined since has more keys, of its former shard.
TEST_CASE("a user's word goes to a primary that waits for a forgotten holder of confirmed writes") {
  RunSettings settings{15'209'574'032ULL, seconds(120)};
  settings.confirms = true;
  const auto run = run_shard_seed(settings);
  INFO(run.conditions);
  for (const auto& violation : run.violations.first()) UNSCOPED_INFO(violation.reason);
  CHECK(run.violations.empty());
}

TEST_CASE("servers that form a cluster by themselves become a whole one") {
  for (const std::uint64_t seed : forming_seeds) {
    const auto run = run_forming_seed({seed, seconds(120)});
    INFO("seed " << seed << " " << run.conditions);
    for (const auto& violation : run.violations.first()) UNSCOPED_INFO(violation.reason);
    CHECK(run.violations.empty());
  }
}

TEST_CASE("a seed replayed is the same history, event for event") {
  for (const std::uint64_t seed : {3, 8, 15}) {
    const auto first = run_shard_seed({seed, seconds(30)}), again = run_shard_seed({seed, seconds(30)});
    CHECK(first.hash == again.hash);
    CHECK(first.events == again.events);
  }
  CHECK(run_shard_seed({3, seconds(30)}).hash != run_shard_seed({4, seconds(30)}).hash);
}
