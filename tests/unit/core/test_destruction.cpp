// When keys may be deleted in a cluster with regions. tools/mutations runs these tests without each rule of destruction.cpp.
#include <catch2/catch_test_macros.hpp>

#include "core/data/destruction.hpp"
#include "core/node/slot_batch.hpp"
#include "one_node.hpp"

namespace vswim::core {
namespace {

// The source has all slots. The target is a new shard at home in the east, and this node is its replica in the west.
struct Growth : testing::OneNode {
  Growth() {
    node.settings.region = "west";
    add(source_east, source, "east");
    add(source_west, source, "west");
    add(primary, target, "east");
    add(replica, target, "east");
    add(remote, target, "west");
    publish(ShardPrimaryKey{source}, source_east.hex());
    publish(ShardPrimaryKey{target}, primary.hex());
    node.log.reset(1);
    node.table.routes.emplace_back().shard = source;
    node.table.owner.fill(0);
    node.table.stretches = {{0, slot_count - 1}};
  }
  void publish(const Key& key, const std::string& value) {
    REQUIRE(node.view.apply(contract::Scope::global, {key_text(key), value, {}}));
  }
  void add(const NodeId& id, const ShardId& shard, const char* region) {
    members.push_back({id, shard, {}, {}, {}, {}});
    node.set_membership({remote, target, members});
    NodeInfo info;
    info.region = region;
    publish(NodeInfoKey{id}, node_info_text(info));
  }
  void fail(const NodeId& id) {
    std::ranges::find(members, id, &contract::Member::id)->health = contract::Health::fail;
    node.set_membership({remote, target, members});
  }
  void log_first_slot(const SlotEntry& entry) {
    const auto batch = slot_batch(node, SlotSet(1), [&](Slot, const SlotEntry&) { return entry; });
    commit(++revision, {{batch.at(0).key, batch.at(0).value.value_or("")}});
  }

  const ShardId source{{1}}, target{{2}};
  const NodeId source_east{{1}}, source_west{{2}}, primary{{3}}, replica{{4}}, remote{{5}};
  std::vector<contract::Member> members;
  std::uint64_t revision = 0;
};

}  // namespace

TEST_CASE_METHOD(Growth, "rebalancing does not delete the last copy in a reachable region") {
  CHECK(can_replace_source(node, source, {remote}));
  CHECK_FALSE(can_replace_source(node, source, {replica}));
  fail(source_west);
  CHECK(can_replace_source(node, source, {replica}));
  CHECK_FALSE(can_replace_source(node, source, {}));
}

TEST_CASE_METHOD(Growth, "a new shard is abandoned only when its home is lost and has no slots") {
  fail(primary);
  publish(ShardPrimaryKey{source}, source_west.hex());
  CHECK_FALSE(may_abandon_shard(node));
  fail(replica);
  CHECK(may_abandon_shard(node));
  SECTION("the source is still at home there") { publish(ShardPrimaryKey{source}, source_east.hex()); }
  SECTION("the source has failed") { fail(source_west); }
  SECTION("a slot has no owner") { node.table.owner[1] = RoutingTable::unowned; }
  CHECK_FALSE(may_abandon_shard(node));
}

TEST_CASE_METHOD(Growth, "a replica abandons only the keys of an unfinished import") {
  for (const auto& id : {source_east, primary, replica}) fail(id);
  publish(ShardPrimaryKey{source}, source_west.hex());
  node.engine.report.keys = counts.keys[0] = 1;
  CHECK_FALSE(may_abandon_shard(node));
  log_first_slot({SlotState::taking_over, 1, source});
  CHECK(may_abandon_shard(node));
  SECTION("the import has finished") { log_first_slot({SlotState::active, 2, {}}); }
  SECTION("it has other keys too") { counts.keys[1] = 1; }
  CHECK_FALSE(may_abandon_shard(node));
}

}  // namespace vswim::core
