#include <algorithm>
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <utility>

#include "base/rng.hpp"
#include "core/placement/replica_places.hpp"
#include "core/status/lost_successor.hpp"
#include "core/status/region_advice.hpp"
#include "core/status/region_plan.hpp"
#include "core/status/region_report.hpp"
#include "core/status/waiting.hpp"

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
      facts.keys = 5;
      facts.complete_slots = shard.slots;
    }
  }
  Facts& copy(std::size_t shard) { return *status.shards[shard].nodes[0].facts; }
  RegionPlan plan() const { return plan_move(status, {"east", "west", {}, true}); }
  std::size_t owner_of_first_slot() const {
    const auto changes = plan().changes;
    REQUIRE(changes.size() == 2);
    REQUIRE((changes[0].takeover->slots ^ changes[1].takeover->slots).all());
    return changes[0].takeover->slots.test(0) ? 0 : 1;
  }
  Cluster status;
};

PlacedServer server(std::uint8_t id, const char* region) {
  return {.id = NodeId{{id}}, .shard = {}, .region = region};
}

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
  SECTION("the only copy that has its keys, if the source cannot vouch for it") {
    lost.copy(0).complete_slots.reset(0);
    lost.copy(0).arriving_slots.set(0);
    lost.copy(1).occupied_slots.set(0);
    CHECK(lost.owner_of_first_slot() == 1);
    CHECK(lost.plan().moving_slots == SlotSet(1));
    lost.copy(0).occupied_slots.set(0);
    CHECK(lost.owner_of_first_slot() == 0);
  }
  SECTION("its owner by gossip, if that cannot vouch for it and the other copy was importing it") {
    lost.copy(0).age_ms = 5'000;
    lost.copy(0).arriving_slots = lost.copy(0).occupied_slots =
        std::exchange(lost.copy(0).complete_slots, {});
    lost.copy(1).arriving_slots = lost.copy(1).occupied_slots = SlotSet(1);
    CHECK(lost.owner_of_first_slot() == 0);
  }
  SECTION("its owner by gossip, if that has restarted with keys in it") {
    lost.copy(0).age_ms = 0;
    lost.copy(0).occupied_slots = std::exchange(lost.copy(0).complete_slots, {});
    (lost.copy(1).*GENERATE(&Facts::arriving_slots, &Facts::complete_slots)).set(0);
    CHECK(lost.owner_of_first_slot() == 0);
    CHECK(lost.plan().moving_slots == SlotSet(1));
  }
  SECTION("its owner by gossip, if neither copy has it") {
    lost.copy(0).complete_slots.reset(0);
    CHECK(lost.owner_of_first_slot() == 0);
    CHECK(lost.plan().moving_slots == SlotSet(1));
  }
}

TEST_CASE("the last shard may lack the keys that it has just received") {
  LostEast lost;
  lost.status.shards[0].slots.reset();
  lost.copy(0).complete_slots.reset();
  lost.status.shards[1].slots.set();
  CHECK(lost.plan().moving_slots.count() == 100);
  CHECK(regions_text(lost.status, "west").find("The RPO is unknown") != std::string::npos);
}

TEST_CASE("a complete shard gets another replica if its home cannot confirm writes") {
  Picture picture;
  picture.shards = {
      {.shard = ShardId{{1}}, .members = {server(1, "east"), server(2, "west")}, .home = "east"}};
  picture.free = {server(3, "east"), server(4, "east")};
  CHECK(plan_replicas(picture, 1, 1).empty());
  picture.confirming_replicas = 1;
  CHECK(plan_replicas(picture, 1, 1).size() == 1);
}

TEST_CASE("a complete shard gets another replica in a region that could not confirm writes as its home") {
  Picture picture;
  picture.shards = {
      {.shard = ShardId{{1}}, .members = {server(1, "east"), server(2, "west")}, .home = "east"}};
  picture.free = {server(3, "east"), server(4, "west"), server(5, "west")};
  std::map<NodeId, ShardId> plan;
  add_remote_replicas(picture, plan);
  CHECK(plan.empty());
  picture.confirming_replicas = 1;
  add_remote_replicas(picture, plan);
  CHECK(plan == std::map<NodeId, ShardId>{{NodeId{{4}}, ShardId{{1}}}});
}

TEST_CASE("every shard of a new cluster can confirm writes if the sizes of the regions allow that") {
  for (std::uint64_t seed = 1; seed <= 500; ++seed) {
    Rng random(seed);
    const std::size_t shards = 1 + random.below(4), replicas = 1 + random.below(4),
                      confirming = 1 + random.below(replicas);
    Picture picture;
    picture.confirming_replicas = confirming;
    for (std::size_t i = 0; i < shards * (1 + replicas); ++i)
      picture.free.push_back({.id = random.id<NodeId>(),
                              .shard = random.id<ShardId>(),
                              .region = random.below(3) == 0 ? "west" : "east"});
    const auto servers = picture.free;
    const auto east = copies_in(servers, "east"), west = copies_in(servers, "west");
    CAPTURE(seed, shards, confirming, east, west);
    for (const auto& shard : choose_primaries(servers, shards, confirming)) {
      const auto primary = std::ranges::find(picture.free, shard, &PlacedServer::shard);
      picture.shards.push_back(
          {.shard = shard, .members = {*primary}, .primary = primary->id, .home = primary->region});
      picture.free.erase(primary);
    }
    for (const auto& [id, shard] : plan_replicas(picture, replicas, 1))
      std::ranges::find(picture.shards, shard, &PlacedShard::shard)
          ->members.push_back(*std::ranges::find(servers, id, &PlacedServer::id));

    std::size_t writable = 0, spread = 0;
    for (const auto& shard : picture.shards) {
      writable += copies_in(shard.members, shard.home) > confirming ? 1 : 0;
      spread += copies_in(shard.members, shard.home) < shard.members.size() ? 1 : 0;
    }
    CHECK(writable == std::min(shards, east / (1 + confirming) + west / (1 + confirming)));
    if (std::min(east, west) >= shards &&
        (east - shards) / confirming + (west - shards) / confirming >= shards)
      CHECK(spread == shards);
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
  CHECK(lost.plan().losses.empty());
  lost.copy(0).age_ms = 5'000;
  CHECK(lost.plan().losses.size() == 1);
  CHECK(lost.plan().changes.size() == 2);
}

TEST_CASE("a promotion discards the data of a replaced shard that answers only by force") {
  LostEast lost;
  Shard replaced = lost.status.shards[0];
  replaced.successor = std::exchange(replaced.id, Rng(2).id<ShardId>());
  replaced.is_replaced = true;
  replaced.nodes[0].address = "10.0.0.9:6379";
  const bool answers = GENERATE(false, true);
  if (!answers) replaced.nodes[0].facts.reset();
  lost.status.shards.push_back(replaced);
  add_replaced_servers(lost.status);
  const auto losses = lost.plan().losses;
  REQUIRE(losses.size() == (answers ? 1 : 0));
  if (answers) CHECK(losses.front().find("has replaced the shard of 10.0.0.9:6379") != std::string::npos);
}

TEST_CASE("a copy from before a takeover loses against any copy of the shard, whatever its offset") {
  LostEast lost;
  Shard& shard = lost.status.shards[0];
  Node current = shard.nodes[0];
  current.id = Rng(2).id<NodeId>();
  current.facts->version = {"history", 1, 10};
  lost.copy(0).age_ms = 0;
  lost.copy(0).offset = 1'000;
  SECTION("in the promoted region") {
    shard.nodes.push_back(current);
    CHECK(lost.plan().changes.front().successor == current.id);
  }
  SECTION("in another region") {
    current.region = "east";
    shard.nodes.push_back(current);
    CHECK(lost.plan().losses.size() == 1);
    CHECK(best_survivor(shard, true)->id == current.id);
  }
}

TEST_CASE("a promotion waits for a server that does not answer, unless it is in the lost region") {
  LostEast lost;
  Node& silent = lost.status.shards[0].nodes.emplace_back();
  silent.region = "east";
  CHECK(lost.plan().losses.empty());
  silent.region = "west";
  CHECK(lost.plan().losses.size() == 1);
  silent.health = contract::Health::fail;
  CHECK(lost.plan().losses.size() == 1);
}

TEST_CASE("a shard without a copy in a region gets one that another shard can spare") {
  Rng random(1);
  const auto shard_with = [&](std::initializer_list<const char*> regions) {
    PlacedShard shard{random.id<ShardId>(), {}};
    for (const char* region : regions)
      shard.members.push_back({random.id<NodeId>(), shard.shard, "", "", true, true, region});
    shard.primary = shard.members.front().id;
    shard.home = "west";
    return shard;
  };
  Picture picture;
  picture.shards = {shard_with({"west", "east", "east"}), shard_with({"west", "west"}), shard_with({"west"})};
  const auto plan = share_remote_replicas(picture);
  REQUIRE(plan.size() == 1);
  CHECK(plan.at(picture.shards[0].members.back().id) == picture.shards[1].shard);
  SECTION("but not while a failed member may return") {
    picture.shards[1].bereaved = picture.shards[2].bereaved = true;
  }
  SECTION("or while that region has a free server") { picture.free = {picture.shards[0].members.back()}; }
  CHECK(share_remote_replicas(picture).empty());
}

TEST_CASE("servers without a successor are offered for reuse only if their slots belong to others") {
  LostEast lost;
  auto& shards = lost.status.shards;
  shards[0].successor = Rng(2).id<ShardId>();
  CHECK(lost_successor_warnings(lost.status).empty());
  shards[0].slots.reset();
  CHECK(lost_successor_warnings(lost.status).empty());
  shards[1].slots.set();
  CHECK(lost_successor_warnings(lost.status).size() == 1);
}

TEST_CASE(
    "servers that have returned to a takeover are told how to keep their writes while it does not serve") {
  LostEast lost;
  Shard &old = lost.status.shards[0], &successor = lost.status.shards[1];
  old.successor = successor.id;
  old.is_replaced = true;
  add_replaced_servers(lost.status);
  CHECK(replaced_data_warnings(lost.status).size() == 1);
  successor.has_primary = true;
  CHECK(replaced_data_warnings(lost.status).size() == 1);
  lost.copy(1).serves = true;
  CHECK(replaced_data_warnings(lost.status).empty());
}

TEST_CASE("a promotion is advised if new servers answer at the addresses of a shard's home") {
  LostEast lost;
  Shard &shard = lost.status.shards[0], &spare = lost.status.shards[1];
  shard.nodes[0].is_remote = true;
  shard.nodes[0].address = "10.0.0.2:6379";
  Node& old = shard.nodes.emplace_back();
  spare.slots.reset();
  old.region = spare.nodes[0].region = "east";
  old.address = spare.nodes[0].address = "10.0.0.1:6379";
  const auto advice = region_advice(lost.status, {Level::down, Cause::no_majority, {&shard}, {}, {}});
  REQUIRE(advice);
  CHECK(advice->remedy.ends_with("-h 10.0.0.2 -p 6379 SWIM.REGION PROMOTE FROM east"));
}

TEST_CASE("the advice on a shard that a promotion has left out sends no command to the lost region") {
  LostEast lost;
  lost.status.shards[0].home = "west";
  lost.status.shards[0].nodes[0].address = "10.0.0.3:6379";
  Shard& shard = lost.status.shards[1];
  shard.nodes.emplace_back().region = "east";
  Node& copy = shard.nodes[0];
  copy.address = "10.0.0.2:6379";
  copy.is_remote = true;
  const auto remedy = [&, cause = GENERATE(Cause::cut_off, Cause::no_primary)] {
    return region_advice(lost.status, {Level::down, cause, {&shard}, {}, {}}).value_or(Advice{}).remedy;
  };
  copy.facts->has_copy = false;
  CHECK(remedy().ends_with("-h 10.0.0.2 -p 6379 CLUSTER FAILOVER TAKEOVER"));
  copy.facts.reset();
  CHECK(remedy().ends_with("-h 10.0.0.2 -p 6379 SWIM.REGION PROMOTE FROM east"));
  shard.nodes.erase(shard.nodes.begin());
  CHECK(remedy().ends_with("-h 10.0.0.3 -p 6379 CLUSTER FORGET " + shard.nodes[0].id.hex()));
}

TEST_CASE("a silent remote replica is no reason to force a failover that does not wait for it") {
  LostEast lost;
  Shard& shard = lost.status.shards[0];
  shard.nodes[0].is_remote = true;
  lost.copy(0).version = {"history", 1, 100};
  lost.copy(0).majority = true;
  shard.nodes.resize(3, shard.nodes.at(0));
  shard.nodes[1].facts.reset();
  Node& home = shard.nodes[2];
  home.region = "east";
  home.is_remote = false;
  const auto advice = [&] {
    return region_advice(lost.status, {Level::down, Cause::failing_over, {&shard}, {}, {}});
  };
  CHECK_FALSE(advice());
  home.facts->awaits_remote_copy = true;
  CHECK(advice().value_or(Advice{}).remedy.ends_with("CLUSTER FAILOVER FORCE"));
}

TEST_CASE("a forgotten server does not state the cost of a takeover, because it does not advise one") {
  LostEast lost;
  const Finding no_quorum{Level::down, Cause::no_majority, {&lost.status.shards.front()}, {}, {}};
  CHECK(waiting_of(lost.status, no_quorum));
  lost.status.is_forgotten = true;
  CHECK_FALSE(waiting_of(lost.status, no_quorum));
}

TEST_CASE("a promotion names the settings that keep the new home's replicas from confirming writes") {
  LostEast lost;
  lost.copy(0).confirming_replicas = 1;
  const auto names_priority = [&] {
    return lost.plan().changes.front().description.find("replica-priority 0") != std::string::npos;
  };
  CHECK_FALSE(names_priority());
  Node barred = lost.status.shards[0].nodes[0];
  barred.no_failover = true;
  lost.status.shards[0].nodes.push_back(barred);
  CHECK(names_priority());
}

TEST_CASE(
    "the loss of a takeover is unknown if the primary was forgotten, even if only witnesses are missing") {
  LostEast lost;
  Node& witness = lost.status.shards[1].nodes[0];
  witness.facts.reset();
  lost.copy(0).voters = {{witness.id, VoterRole::witness, false}};
  const Finding no_quorum{Level::down, Cause::no_majority, {&lost.status.shards.front()}, {}, {}};
  CHECK(cost_text(*waiting_of(lost.status, no_quorum)).ends_with("The missing servers hold no data"));
  lost.copy(0).is_orphan = true;
  CHECK(cost_text(*waiting_of(lost.status, no_quorum)).find("the amount is unknown") != std::string::npos);
}

TEST_CASE("a promotion uses an empty copy of unknown age only by force") {
  LostEast lost;
  lost.copy(0).keys = 0;
  CHECK(lost.plan().losses.empty());
  lost.copy(0).age_ms = 0;
  CHECK(lost.plan().losses.size() == 1);
  CHECK(lost.plan().changes.front().description.ends_with("with a copy of unknown age that has 0 keys"));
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
