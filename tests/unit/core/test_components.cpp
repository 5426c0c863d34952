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

// The target has just asked it for the keys of its only slot.
struct ExportingPrimary : LonePrimary {
  explicit ExportingPrimary(bool is_automatic) {
    exports.begin({{take_first_slot(), target_shard, is_automatic}}, std::nullopt);
    REQUIRE(commit_write());
    exports.step(false);
    exports.on_message(target, MigrationPull{target_shard, records.all().front().job, 1});
  }
  void acknowledge(std::uint64_t received, std::uint64_t applied) {
    exports.on_message(target, MigrationAck{target_shard, records.all().front().job, 1, received, applied});
  }

  const NodeId target{{2}};
  const ShardId target_shard{{2}};
  MigrationRecords records{services};
  Exports exports{services, jobs, lingering, records};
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

TEST_CASE("only an automatic export waits for the target between bursts, and not forever") {
  for (const bool is_automatic : {false, true}) {
    ExportingPrimary source(is_automatic);
    auto& exports = source.exports;
    const auto pulls_after = [&](Duration time) {
      source.pass(time);
      exports.step(false);
      const auto actions = source.services.out.take().actions;
      if (actions.empty()) return false;
      exports.on_exported(std::get<PullExport>(actions.back()).transfer, {{"key", "value", 0}}, false, "");
      return true;
    };

    CHECK(pulls_after({}));
    CHECK(pulls_after(milliseconds(1)));
    CHECK(pulls_after(milliseconds(20)) == !is_automatic);
    const auto sent = source.records.all().front().remaining_bytes;
    source.acknowledge(sent, sent);
    CHECK(pulls_after({}));
    CHECK(pulls_after(milliseconds(20)) == !is_automatic);
    CHECK(pulls_after(milliseconds(200)));
  }
}

TEST_CASE("an export does not time out while a large value is still arriving") {
  for (const bool arrives : {false, true}) {
    ExportingPrimary source(false);
    auto& exports = source.exports;
    exports.step(false);
    const auto transfer = std::get<PullExport>(source.services.out.take().actions.back()).transfer;
    exports.on_exported(transfer, {{"key", std::string(1'000, 'x'), 0}}, false, "");
    for (std::uint64_t second = 0; second < 100; ++second) {
      exports.step(false);
      source.pass(seconds(1));
      source.acknowledge(arrives ? second : 0, 0);
    }

    const auto is_end = [](const auto& action) { return std::holds_alternative<EndExport>(action); };
    CHECK(std::ranges::none_of(source.services.out.take().actions, is_end) == arrives);
  }
}

TEST_CASE("a server sends its grant only after it has committed it, and grants no second dealer") {
  Settings settings;
  settings.shards = 3;
  MovablePrimary server{settings};
  const SlotGiver giver{server.services, server.changes.offsets, server.jobs, {}};
  Disputes disputes{server.services, server.changes.kinship,  server.jobs, server.lingering,
                    giver,           server.changes.discarded};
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
  CHECK_FALSE(may_connect());  // It has not asked its replicas yet.
  restarted.changes.restart.on_elected();
  restarted.changes.restart.step();
  CHECK(may_connect());
  restarted.pass(seconds(2));
  CHECK(may_connect());  // A follower goes on when its shard has lost its majority.
}
