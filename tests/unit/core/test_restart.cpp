#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "cluster.hpp"
#include "core/assembly/components.hpp"
#include "core/failover/failover.hpp"
#include "core/failover/restart_rule.hpp"
#include "one_node.hpp"

using namespace vswim;
using namespace vswim::core;
using namespace vswim::core::testing;

namespace {

std::unique_ptr<Cluster> shard_with_data(std::size_t nodes) {
  auto cluster = make_cluster();
  create_cluster(*cluster, nodes, 1);
  for (int i = 0; i < 20; ++i) cluster->write(0, static_cast<Slot>(i));
  cluster->run_for(seconds(2));
  return cluster;
}

bool any_replica_promoted(Cluster& cluster) {
  for (std::size_t i = 1; i < cluster.size(); ++i) {
    if (is_primary(cluster, i)) return true;
  }
  return false;
}

}  // namespace

TEST_CASE("a primary that restarts empty gives way to a replica that ran on, and wipes nobody") {
  auto cluster = shard_with_data(3);
  cluster->crash(0);
  cluster->run_for(milliseconds(50));
  cluster->restart(0, {0, 0});
  REQUIRE(cluster->run_until(
      [&] {
        CHECK_FALSE(is_primary(*cluster, 0));
        return any_replica_promoted(*cluster);
      },
      seconds(4)));
  cluster->run_for(seconds(2));
  for (std::size_t i = 0; i < 3; ++i) CHECK(cluster->engine(i).report.keys == 20);
  CHECK(noted(*cluster, 0, "asking its replicas"));
}

TEST_CASE("a primary that restarts with its whole data set gives way too: the replica ran on") {
  auto cluster = shard_with_data(2);
  const auto offset = cluster->engine(0).report.offset;
  cluster->crash(0);
  cluster->run_for(milliseconds(50));
  cluster->restart(0, {20, offset});
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(4)));
  cluster->run_for(seconds(1));
  CHECK(cluster->engine(0).follows);
}

TEST_CASE("when all restarted the logged primary resumes") {
  auto cluster = shard_with_data(3);
  const auto offset = cluster->engine(0).report.offset;
  for (std::size_t i = 0; i < 3; ++i) cluster->crash(i);
  for (std::size_t i = 0; i < 3; ++i) cluster->restart(i, {20, offset});
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(4)));
  CHECK_FALSE(any_replica_promoted(*cluster));
  CHECK(cluster->write(0, 1));
}

TEST_CASE(
    "when all restarted and the primary stays away, the best of what was loaded takes over after a while") {
  auto cluster = shard_with_data(4);
  for (std::size_t i = 0; i < 4; ++i) cluster->crash(i);
  cluster->restart(1, {15, 150});
  cluster->restart(2, {19, 190});
  cluster->restart(3, {0, 0});
  cluster->run_for(seconds(3));
  CHECK_FALSE(any_replica_promoted(*cluster));
  REQUIRE(cluster->run_until([&] { return any_replica_promoted(*cluster); }, seconds(6)));
  CHECK(is_primary(*cluster, 2));
}

TEST_CASE("a backup of unknown age that was put in the place of a primary's data is served") {
  auto cluster = shard_with_data(3);
  for (std::size_t i = 0; i < 3; ++i) cluster->crash(i);
  cluster->restart(0, {10, 100});
  cluster->restart(1, {15, 150});
  cluster->restart(2, {19, 190});
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(4)));
  CHECK_FALSE(any_replica_promoted(*cluster));
}

TEST_CASE("when all restarted and the primary is empty, what a replica loaded from disk is not lost") {
  auto cluster = shard_with_data(3);
  const auto offset = cluster->engine(0).report.offset;
  for (std::size_t i = 0; i < 3; ++i) cluster->crash(i);
  cluster->restart(0, {0, 0});
  cluster->restart(1, {0, 0});
  cluster->restart(2, {20, offset});  // a server's replica has completed no sync in this life
  REQUIRE(cluster->run_until([&] { return any_replica_promoted(*cluster); }, seconds(6)));
  CHECK(is_primary(*cluster, 2));
  CHECK(cluster->engine(2).report.keys == 20);
}

TEST_CASE("an empty primary waits for a replica that is held for dead, although another one has answered") {
  auto cluster = shard_with_data(3);
  cluster->cut(1, true);
  cluster->run_for(seconds(4));
  REQUIRE(node_line(*cluster, 0, 1).at(2).find("fail") != std::string::npos);
  for (const std::size_t i : {0, 2}) cluster->crash(i);
  for (const std::size_t i : {0, 2}) cluster->restart(i, {0, 0});
  cluster->run_for(seconds(2));
  CHECK_FALSE(is_primary(*cluster, 0));
  cluster->cut(1, false);
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(4)));
  CHECK(cluster->engine(1).report.keys == 20);
}

TEST_CASE("a primary that restarts alone resumes with what it has") {
  auto cluster = shard_with_data(1);
  cluster->crash(0);
  cluster->restart(0, {0, 0});
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(3)));
  CHECK(cluster->write(0, 100));
}

TEST_CASE(
    "a replica that returns after an empty primary has resumed takes over, unless somebody has written") {
  for (const bool written : {false, true}) {
    auto cluster = shard_with_data(4);
    const auto offset = cluster->engine(0).report.offset;
    for (std::size_t i = 0; i < 4; ++i) cluster->crash(i);
    for (const std::size_t i : {0, 2, 3}) cluster->restart(i, {0, 0});
    REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(12)));
    if (written) CHECK(cluster->write(0, 100));
    cluster->run_for(seconds(2));
    cluster->restart(1, {20, offset});
    cluster->run_for(seconds(8));
    CHECK(is_primary(*cluster, written ? 0 : 1));
    for (std::size_t i = 0; i < 4; ++i) CHECK(cluster->engine(i).report.keys == (written ? 1 : 20));
  }
}

TEST_CASE("an empty primary does not resume over a replica that holds data but may not stand") {
  auto cluster = shard_with_data(2);
  forbid_failover(*cluster, 1);
  cluster->run_for(seconds(1));
  cluster->crash(0);
  cluster->run_for(milliseconds(50));
  cluster->restart(0, {0, 0});
  cluster->run_for(seconds(10));
  CHECK_FALSE(is_primary(*cluster, 0));
  CHECK(cluster->engine(1).report.keys == 20);
  CHECK(noted(*cluster, 0, "stays down"));
}

TEST_CASE("the restart rule, case by case") {
  const ShardId shard;
  const RestartRival ran_on{{}, 100, 10, true}, restarted{{}, 100, 10};
  CHECK(stands_after_restart(ran_on, {shard, 100, 10}));
  CHECK(stands_after_restart(ran_on, {shard, 0, 0}));
  CHECK_FALSE(stands_after_restart(ran_on, {shard, 101, 10}));
  CHECK_FALSE(stands_after_restart(restarted, {shard, 100, 10}));
  CHECK_FALSE(stands_after_restart(restarted, {shard, 99, 10}));
  CHECK(stands_after_restart(restarted, {shard, 0, 0}));
  CHECK_FALSE(stands_after_restart({{}, 0, 0, true}, {shard, 0, 5}));
  CHECK_FALSE(stands_after_restart({}, {shard, 0, 0}));

  const RestartNotice with_dump{shard, 100, 10, {"a", 3, 100}}, with_log{shard, 100, 10, {"a", 3, 100, true}};
  RestartRival emptied{{"a", 3, 200}, 200, 0};
  CHECK(stands_after_restart(emptied, with_dump));
  CHECK_FALSE(stands_after_restart(emptied, with_log));
  emptied.saved_confirmed = true;
  CHECK(stands_after_restart(emptied, with_log));

  RestartView view{0, 0, {{shard, false, 0, 0, false}}, 0, false};
  CHECK(judge_restart(view) == RestartVerdict::resume);
  view.answers[0] = {shard, false, 10, 5, true};
  CHECK(judge_restart(view) == RestartVerdict::stay_down);
  view.keys = 5;
  view.unanswered = 1;
  CHECK(judge_restart(view) == RestartVerdict::wait);
  view.patience_over = true;
  CHECK(judge_restart(view) == RestartVerdict::resume);
  view.answers[0].stands = true;
  CHECK(judge_restart(view) == RestartVerdict::wait);
}

TEST_CASE("a log that is replayed names others on the way: that does not excuse from asking the replicas") {
  Rng rng(3);
  const auto self = rng.id<NodeId>(), other = rng.id<NodeId>();
  const auto shard = rng.id<ShardId>();
  const Instant now = Instant{} + seconds(1);
  SlotKeyCounts counts;
  Core core(Settings{}, counts, now, Rng(4));
  const auto named = [&](std::uint64_t revision, const NodeId& primary) {
    const contract::Revision at{0, revision, {}};
    core.on_event(now, contract::ShardLogUpdated{1, at, false, {{"primaryship", primary.hex(), at}}});
  };
  EngineReport empty;
  core.on_event(now, contract::Reset{contract::Namespace::shard, 1, self, shard});
  core.on_event(now, contract::MembershipChanged{self,
                                                 shard,
                                                 {{self, shard, {}, contract::Health::ok, {}, now},
                                                  {other, shard, {}, contract::Health::ok, {}, now}}});
  core.on_engine(now, empty);
  named(1, other);
  named(2, self);
  core.on_event(now, contract::Settled{1, {0, 2, {}}});
  core.on_event(now, contract::Heartbeat{now + seconds(2)});
  CHECK_FALSE(core.routing().primary_here);
  const auto output = core.take_output();
  CHECK(std::ranges::any_of(output.operations, [](const auto& operation) {
    return std::holds_alternative<contract::SendToCore>(operation);
  }));
}

TEST_CASE(
    "a slot that was given up is never claimed again with a lower number, also when everybody restarted") {
  // Each call stands for a new process, which knows nothing but its log.
  const auto written = [](const std::string& logged, SlotJob job) {
    testing::OneNode primary;
    primary.node.primary_here = true;
    primary.commit(7, {{"slots:0", logged}});
    EventLog events(primary.services);
    DiscardedWrites discarded(primary.services, events);
    SlotJobs jobs(primary.services, discarded);
    CHECK(jobs.place_of(5).here() == job.remove[5]);
    jobs.add(std::move(job));
    jobs.step();
    const auto operations = primary.services.out.take().operations;
    REQUIRE(operations.size() == 1);
    return std::get<contract::UpdateShardLog>(operations.front()).batch.front().value.value_or("");
  };
  const auto after_delslots = written("4=ACTIVE/1,5=ACTIVE/6", {.remove = SlotSet().set(5)});
  CHECK(after_delslots == "4=ACTIVE/1,5=NONE/6");
  CHECK(written(after_delslots, {.add = SlotSet().set(5)}) == "4=ACTIVE/1,5=ACTIVE/7");
}

TEST_CASE("a server that is nobody's replica has no data of its shard for that") {
  const SlotKeyCounts counts;
  LocalNode node(Settings{}, counts, Instant{});
  Components parts(node, Rng(1));
  parts.role.on_report(EngineReport{});  // REPLICAOF failed, or was never sent
  CHECK_FALSE(parts.changes.eligibility.has_copy());
}
