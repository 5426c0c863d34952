// Slot migration, formation, placement, shutdown and following, each with only the components that its constructor needs.
#include <catch2/catch_test_macros.hpp>

#include "core/cutover/safeguards.hpp"
#include "core/formation/dealing.hpp"
#include "core/migration/exports.hpp"
#include "core/placement/replica_migration.hpp"
#include "core/role/shutdown.hpp"
#include "one_node.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

// It is alone in its shard, as are two other servers.
struct LonePrimary : testing::OneNode {
  explicit LonePrimary(const Settings& settings = {}) : OneNode(settings) {
    std::vector<contract::Member> members;
    for (std::uint8_t i = 1; i <= 3; ++i) members.push_back({NodeId{{i}}, ShardId{{i}}, {}, {}, {}, {}});
    node.set_membership({NodeId{{1}}, ShardId{{1}}, members});
    node.log.reset(1);
    commit(revision, {{"primaryship", primaryship_text(node.self(), false)}});
    node.lease.until = Instant::never();
    node.engine.reports = 1;
    node.primary_here = true;
  }
  // Commits the one write that it has submitted, and returns false if there is none.
  bool commit_write() {
    const auto operations = services.out.take().operations;
    if (operations.empty()) return false;
    REQUIRE(operations.size() == 1);
    const auto& write = std::get<contract::UpdateShardLog>(operations.front());
    std::map<std::string, std::string> registers;
    for (const auto& one : write.batch) registers[one.key] = one.value.value_or("");
    commit(++revision, registers);
    services.operations.complete(
        {write.ticket, contract::Outcome::ok, "", contract::Revision{1, revision, {}}});
    return true;
  }
  std::vector<std::string> sent() {
    std::vector<std::string> messages;
    for (const auto& operation : services.out.take().operations)
      messages.push_back(std::get<contract::SendToCore>(operation).bytes);
    return messages;
  }
  SlotSet take_first_slot() {
    const auto slots = SlotSet().set(0);
    jobs.add({.add = slots});
    jobs.step();
    REQUIRE(commit_write());
    return slots;
  }

  std::uint64_t revision = 1;
  EventLog events{services};
  DiscardedWrites discarded{services, events};
  SlotJobs jobs{services, discarded};
  Lingering lingering{services};
};

// Formation and placement have to know whether a change of the primary is under way.
struct MovablePrimary : LonePrimary {
  using LonePrimary::LonePrimary;
  Rights rights{services, node, events};
  Relocation relocation{services, rights};
  Policy policy{services};
  PrimaryChanges changes{services, events, rights, relocation, policy, discarded};
};

}  // namespace

TEST_CASE("an export is offered once the log has it, and keeps other changes away from its slots") {
  LonePrimary source;
  MigrationRecords records{source.services};
  Exports exports{source.services, source.jobs, source.lingering, records};
  const auto slots = source.take_first_slot();

  exports.begin({{slots, ShardId{{2}}}}, std::nullopt);
  exports.step(false);
  CHECK(records.all().empty());
  REQUIRE(source.commit_write());
  exports.step(false);
  REQUIRE(records.all().size() == 1);
  const MigrationOffer offer{source.node.shard(), records.all().front().job, slots};
  CHECK(source.sent() == std::vector{encode_migration(offer)});

  source.jobs.add({.change = SlotChange{0, {SlotState::migrating, 0, ShardId{{3}}}, {SlotState::active}}});
  source.jobs.step();
  CHECK(source.jobs.is_idle());
  CHECK_FALSE(source.commit_write());
}

TEST_CASE("a server sends its grant only after it has committed it, and grants no second dealer") {
  Settings settings;
  settings.shards = 3;
  MovablePrimary server{settings};
  const SlotGiver giver{server.services, server.changes.offsets, server.jobs, {}};
  Disputes disputes{server.services, server.changes.kinship, server.jobs, server.lingering, giver};
  const Newcomer newcomer{server.services, server.changes, server.jobs, disputes};
  Dealing dealing{server.services, server.policy, newcomer, server.jobs};
  const auto request_of = [&](std::uint8_t dealer) {
    dealing.on_message(NodeId{{dealer}},
                       DealQuestion{ShardId{{dealer}}, 7, settings.shards, settings.replicas});
  };

  request_of(3);
  REQUIRE(server.commit_write());
  request_of(2);
  CHECK(server.sent().empty());
  request_of(3);
  CHECK(server.sent() == std::vector{encode(DealGrant{ShardId{{3}}, 7})});
}

TEST_CASE("a primary without a replica consents to one at a time") {
  MovablePrimary orphan;
  ReplicaMigration migration{orphan.services, orphan.policy, orphan.changes};
  orphan.take_first_slot();
  const MoveQuestion request{orphan.node.shard(), 7};
  const std::vector consent{encode(MoveConsent{orphan.node.shard(), 7})};

  migration.on_message(NodeId{{2}}, request);
  CHECK(orphan.sent() == consent);
  migration.on_message(NodeId{{3}}, request);
  CHECK(orphan.sent().empty());
  orphan.pass(seconds(60));  // The first one has not come.
  migration.on_message(NodeId{{3}}, request);
  CHECK(orphan.sent() == consent);
}

TEST_CASE("a primary that is stopped waits for a replica that syncs before it is known to be alive") {
  for (const std::uint32_t syncing : {0, 1}) {
    MovablePrimary primary;
    auto& node = primary.node;
    const ShardId shard = node.shard();
    node.set_membership(
        {node.self(),
         shard,
         {{node.self(), shard, {}, {}, {}, {}}, {NodeId{{2}}, shard, {}, contract::Health::fail, {}, {}}}});
    node.engine.report.replicas = node.engine.report.syncing_replicas = syncing;
    MigrationRecords records{primary.services};
    Exports exports{primary.services, primary.jobs, primary.lingering, records};
    Rebalance rebalance{primary.services, primary.changes, exports};
    Shutdown shutdown{primary.services, node.shutdown, primary.changes, primary.jobs, rebalance};

    shutdown.begin(false);
    CHECK(node.shutdown == (syncing == 0 ? ShutdownPhase::releasing : ShutdownPhase::choosing));
  }
}

TEST_CASE("a server that is still replaying its log does not connect to a source") {
  MovablePrimary restarted;
  restarted.node.primary_here = false;
  restarted.node.lease.until = Instant{};
  const cutover::ShardCutover machine;
  cutover::SourceClient client{restarted.services};
  cutover::Following following{restarted.services, client, restarted.changes.restart, machine};
  cutover::Safeguards safeguards{restarted.services, restarted.changes.restart, following, machine};
  const auto may_connect = [&] {
    safeguards.step();
    return safeguards.may_connect_to_source();
  };

  CHECK_FALSE(may_connect());
  restarted.node.lease.until = restarted.node.clock.now + seconds(1);
  CHECK(may_connect());
  restarted.pass(seconds(2));
  CHECK(may_connect());  // A follower goes on when its shard has lost its majority.
}
