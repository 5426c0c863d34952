// The primary's side of a planned failover, without the rest of Core.
#include <catch2/catch_test_macros.hpp>

#include "core/failover/hand_over.hpp"
#include "one_node.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

struct HandingPrimary : testing::OneNode {
  HandingPrimary() {
    node.set_membership({self, shard, {{self, shard, {}, {}, {}, {}}, {replica, shard, {}, {}, {}, {}}}});
    node.log.reset(1);
    commit(1, {{"primaryship", primaryship_text(self, false)}});
    node.lease.until = Instant::never();
    node.primary_here = true;
  }
  // Commits the one proposal that it has made, and returns its value.
  std::string accept_proposal(std::uint64_t revision) {
    const auto operations = services.out.take().operations;
    REQUIRE(operations.size() == 1);
    const auto& write = std::get<contract::UpdateShardLog>(operations.front());
    const auto value = write.batch.front().value.value_or("");
    commit(revision, {{"primaryship", value}});
    hand_over.step();
    services.operations.complete(
        {write.ticket, contract::Outcome::ok, "", contract::Revision{1, revision, {}}});
    return value;
  }

  const NodeId self{{1}}, replica{{2}};
  const ShardId shard{{1}};
  Proposer proposer{services};
  Initiator initiator{services};
  HandOver hand_over{services, proposer, initiator};
};

}  // namespace

TEST_CASE("a primary holds writes from its fence until it has written itself back") {
  HandingPrimary primary;
  auto& out = primary.services.out;
  primary.hand_over.on_message(primary.replica, {primary.shard, 7});
  CHECK_FALSE(primary.hand_over.holds_writes());
  CHECK(primary.accept_proposal(2) == primaryship_text(primary.self, true));
  CHECK(primary.hand_over.holds_writes());
  CHECK(out.take().operations.empty());  // The offset is not final before the engine's next report.

  primary.node.engine.report.offset = 500;
  primary.node.engine.report.history = "history";
  primary.hand_over.on_report();
  const auto sent = out.take().operations;
  REQUIRE(sent.size() == 1);
  CHECK(std::get<contract::SendToCore>(sent.front()).bytes ==
        encode(HandOverOffer{primary.shard, 7, 500, 2, "history"}));

  primary.pass(seconds(1));  // The replica has fallen silent.
  primary.hand_over.step();
  CHECK(primary.hand_over.holds_writes());
  CHECK(primary.accept_proposal(3) == primaryship_text(primary.self, false));
  CHECK_FALSE(primary.hand_over.holds_writes());
}

TEST_CASE("a primary hands over only to a member of its shard") {
  HandingPrimary primary;
  primary.hand_over.on_message(NodeId{{3}}, {primary.shard, 7});
  primary.hand_over.on_message(primary.replica, {ShardId{{2}}, 7});
  CHECK(primary.services.out.take().operations.empty());
}
