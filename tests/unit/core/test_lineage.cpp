#include <catch2/catch_test_macros.hpp>

#include "base/rng.hpp"
#include "core/views/lineage.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

struct Family {
  Rng rng{3};
  Lineage lineage;
  ShardId first = rng.id<ShardId>();

  ShardId found(const Founding& founding) {
    const auto shard = rng.id<ShardId>();
    lineage.apply(founding_key(shard), founding_text(founding));
    return shard;
  }
};

}  // namespace

TEST_CASE("of two substitutes the one that began with more wins, and so do the substitutes of that one") {
  Family family;
  const auto replica = family.found({family.first, 100});
  const auto primary = family.found({family.first, 100, 0, true});
  const auto behind = family.found({family.first, 90, 0, true});
  const auto later = family.found({behind, 5'000});
  const auto& lineage = family.lineage;
  CHECK(lineage.kin(replica, primary) == Kin::better_rival);
  CHECK(lineage.kin(primary, replica) == Kin::worse_rival);
  CHECK(lineage.kin(behind, replica) == Kin::better_rival);
  CHECK(lineage.kin(later, replica) == Kin::better_rival);
  CHECK(lineage.kin(family.first, later) == Kin::descendant);
  CHECK(lineage.kin(later, family.first) == Kin::ancestor);
  CHECK(lineage.kin_of(later).size() == 4);
  CHECK(lineage.parting(later, primary)->offset == 90);
  CHECK(lineage.parting(behind, later)->offset == 5'000);
}

TEST_CASE("a shard that a user founded is nobody's kin, but it is known where it parted") {
  Family family;
  const Founding founding{family.first, 7, 1'700'000'000'000, true, true};
  const auto heir = family.found(founding);
  CHECK(family.lineage.kin_of(family.first).empty());
  CHECK(*family.lineage.parting(family.first, heir) == founding);
}

TEST_CASE("foundings that are damaged, deleted or go in a circle relate nobody") {
  Family family;
  auto& lineage = family.lineage;
  const auto shard = family.found({family.first, 1});
  lineage.apply(founding_key(shard), founding_text({family.first, 1}) + " later=field");
  CHECK(lineage.kin(shard, family.first) == Kin::ancestor);
  lineage.apply(founding_key(family.first), founding_text({shard, 1}));
  CHECK(lineage.kin_of(shard).empty());
  lineage.apply(founding_key(family.first), std::nullopt);
  CHECK(lineage.kin_of(shard).size() == 1);
  lineage.apply(founding_key(shard), "of=nobody offset=1 since=1");
  CHECK(lineage.founding(shard) == nullptr);
}
