// How long a shard was without a primary, as the successor tells it.
#include <catch2/catch_test_macros.hpp>

#include "cluster.hpp"
#include "core/assembly/components.hpp"
#include "one_node.hpp"

using namespace vswim;
using namespace vswim::core;
using namespace vswim::core::testing;

TEST_CASE("an outage begins when the primary's link ends, or else when it was last heard") {
  const SlotKeyCounts counts;
  Rng rng(1);
  LocalNode node(settings_for(0), counts, Instant{} + seconds(10));
  Components parts(node, Rng(2));
  const Instant heard = node.clock.now;
  contract::MembershipChanged view{rng.id<NodeId>(), rng.id<ShardId>(), {}};
  view.members.resize(2);
  view.members[0].id = view.self;
  auto& primary = view.members[1];
  primary.id = rng.id<NodeId>();
  primary.heard_at = heard;
  node.view.set_membership(view);
  node.engine.report.is_replica = node.engine.report.link_up = true;
  const auto gone_since = [&](Duration unheard) {
    node.clock.now = heard + unheard;
    primary.health = contract::Health::fail;
    parts.events.on_membership(view);
    return (parts.events.failed_since(primary.id).value_or(Instant::never()) - heard).ms();
  };
  SECTION("its keeper tells first") { CHECK(gone_since(milliseconds(100)) == 100); }
  SECTION("its lease ends") { CHECK(gone_since(node.settings.lease_ttl) == 0); }
  SECTION("the shortest adaptive lease ends") { CHECK(gone_since(node.settings.lease_ttl / 4) == 0); }
  SECTION("it dies without a keeper") {
    node.clock.now = heard + milliseconds(200);
    auto unlinked = node.engine.report;
    unlinked.link_up = false;
    parts.role.on_report(unlinked);
    node.clock.now = heard + milliseconds(700);
    parts.role.on_report(unlinked);
    CHECK(gone_since(node.settings.lease_ttl) == 200);
  }
}

TEST_CASE("a failover that took less than a millisecond is not told as none") {
  OneNode replica;
  const NodeId self{{1}}, predecessor{{2}};
  replica.node.view.set_identity(self, ShardId{{1}});
  Components parts(replica.node, Rng(1));
  auto& record = parts.changes.record;
  replica.commit(1, {{"primaryship", primaryship_text(predecessor, false)}});
  record.step();
  replica.commit(2, {{"primaryship", primaryship_text(self, false)}});
  record.step();
  replica.pass(microseconds(700));
  replica.node.primary_here = true;
  record.step();
  std::map<std::string, std::string> registers;
  record.describe_shard(registers);
  const auto told =
      status::decode_event(registers[status::failover_key(ShardId{{1}})]).value_or(status::Event{});
  CHECK(told.took_ms == 1);
  CHECK(status::event_text(told).ends_with("; 0.001 s without a primary"));
}
