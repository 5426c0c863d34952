// A routing table is built over the one before, by stretches. Here it is compared with what gossip says of each single slot.
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <catch2/generators/catch_generators_range.hpp>
#include <memory>

#include "base/rng.hpp"
#include "core/routing/routing.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

constexpr std::uint8_t publishers = 3;

// Few claims and long ranges, so that neighbours are often alike.
std::vector<ClaimedRange> drawn_claims(Rng& rng, std::uint16_t bucket) {
  std::vector<ClaimedRange> claims;
  const auto [first, last] = bucket_range(bucket);
  for (Slot from = first; from <= last;) {
    const auto to = std::min<Slot>(last, from + rng.below(rng.below(2) == 0 ? 3 : 400));
    if (const auto claim = rng.below(3); claim != 0) claims.push_back({{from, to}, claim});
    from = to + 1;
  }
  return claims;
}

}  // namespace

TEST_CASE("whatever was published before, each slot goes to the highest claim on it") {
  Rng rng(GENERATE(range(1U, 6U)));
  ClusterView view;
  contract::MembershipChanged membership{NodeId{{1}}, ShardId{{1}}, {}};
  for (std::uint8_t n = 1; n <= publishers; ++n) {
    auto& member = membership.members.emplace_back();
    member.id = NodeId{{n}};
    member.shard = ShardId{{n}};
  }
  view.set_membership(membership);
  const auto table = std::make_unique<RoutingTable>();
  const auto log = std::make_unique<LogView>();
  std::vector<std::array<ClaimNumber, publishers>> said(slot_count);  // 0: no claim
  for (int step = 0; step < 100; ++step) {
    const auto who = static_cast<std::uint8_t>(rng.below(publishers));
    const auto bucket = static_cast<std::uint16_t>((bucket_count - 2 + rng.below(5)) % bucket_count);
    const auto claims = drawn_claims(rng, bucket);
    const auto [first, last] = bucket_range(bucket);
    for (Slot slot = first; slot <= last; ++slot) said[slot][who] = 0;
    for (const auto& one : claims) {
      for (Slot slot = one.range.first; slot <= one.range.last; ++slot) said[slot][who] = one.claim;
    }
    contract::Register written;
    written.key = key_text(ShardSlotsKey{membership.members[who].shard, bucket});
    if (!claims.empty()) written.value = claimed_text(claims);
    REQUIRE(view.apply(contract::Scope::global, written));
    build_routing(*table, view, *log, Settings{}, {});
    std::size_t wrong = 0;
    for (Slot slot = 0; slot < slot_count; ++slot) {
      const auto best =
          std::max_element(said[slot].rbegin(), said[slot].rend());  // of equals the highest shard
      wrong += table->owner[slot] != (*best == 0 ? RoutingTable::unowned : said[slot].rend() - best - 1);
    }
    REQUIRE(wrong == 0);
  }
}
