#include <catch2/catch_test_macros.hpp>

#include "base/rng.hpp"
#include "core/placement/replica_places.hpp"
#include "core/status/region_plan.hpp"

namespace vswim::core::status {
namespace {

// Two shards at home in the east, which is silent. Each has a replica in the west. Slot 0 belongs to the first by gossip.
struct LostEast {
  LostEast() {
    Rng random(1);
    for (const char* slots : {"0-99", "100-16383"}) {
      Shard& shard = status.shards.emplace_back();
      shard.id = random.id<ShardId>();
      shard.slots = *parse_slot_list(slots);
      shard.home = "east";
      Node& replica = shard.nodes.emplace_back();
      replica.id = random.id<NodeId>();
      replica.region = "west";
      Facts& facts = replica.facts.emplace();
      facts.has_copy = true;
      facts.age_ms = 100;
      facts.complete_slots = shard.slots;
    }
  }
  Facts& copy(std::size_t shard) { return *status.shards[shard].nodes[0].facts; }
  RegionPlan plan() const { return plan_move(status, {"east", "west", {}, true}); }
  std::size_t owner_of_first_slot() const {
    const auto changes = plan().changes;
    REQUIRE(changes.size() == 2);
    REQUIRE((*changes[0].slots ^ *changes[1].slots).all());
    return changes[0].slots->test(0) ? 0 : 1;
  }
  Cluster status;
};

}  // namespace

TEST_CASE("a promotion gives a slot that was moving to exactly one shard") {
  LostEast lost;
  SECTION("the newer copy, if both have it") {
    lost.copy(0).age_ms = 5'000;
    lost.copy(1).complete_slots.set(0);
    CHECK(lost.owner_of_first_slot() == 1);
    CHECK(lost.plan().moving_slots.none());
    CHECK(lost.plan().age_ms == 5'000);
  }
  SECTION("the source, if the target may lack keys") {
    lost.copy(0).complete_slots.reset(0);
    lost.copy(0).leaving_slots.set(0);
    lost.copy(1).arriving_slots.set(0);
    CHECK(lost.owner_of_first_slot() == 0);
    CHECK(lost.plan().moving_slots == SlotSet(1));
  }
  SECTION("its owner by gossip, if neither copy has it") {
    lost.copy(0).complete_slots.reset(0);
    CHECK(lost.owner_of_first_slot() == 0);
    CHECK(lost.plan().moving_slots == SlotSet(1));
  }
}

TEST_CASE("a promotion reports no time if the age of one copy is unknown") {
  LostEast lost;
  lost.copy(0).age_ms = 0;
  CHECK(!lost.plan().age_ms);
}

TEST_CASE("a promotion discards a newer copy in a third region only by force") {
  LostEast lost;
  lost.copy(0).version = {"history", 1, 10};
  Node north = lost.status.shards[0].nodes[0];
  north.region = "north";
  north.facts->version.offset = 20;
  lost.status.shards[0].nodes.push_back(north);
  CHECK(lost.plan().obstacles.empty());
  lost.copy(0).age_ms = 5'000;
  CHECK(lost.plan().obstacles.size() == 1);
  CHECK(plan_move(lost.status, {"east", "west", {}, true, true}).obstacles.empty());
}

TEST_CASE("servers of the region that starts first leave room for the other region in every shard") {
  Rng random(1);
  const auto server_in = [&](const char* region) {
    return PlacedServer{.id = random.id<NodeId>(), .shard = random.id<ShardId>(), .region = region};
  };
  Picture picture;
  for (const char* home : {"east", "west"}) {
    const auto primary = server_in(home);
    picture.shards.push_back(
        {.shard = primary.shard, .members = {primary}, .primary = primary.id, .home = home});
  }
  picture.free = {server_in("east"), server_in("east"), server_in("east")};
  std::map<ShardId, int> added;
  for (const auto& [server, shard] : plan_replicas(picture, 3, 1)) ++added[shard];
  CHECK(added[picture.shards[0].shard] == 1);
  CHECK(added[picture.shards[1].shard] == 2);
}

}  // namespace vswim::core::status
