#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "core/core.hpp"
#include "core/messages/core_messages.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

// The replica of a primary that has just died, and another replica that has an offset to ask for.
struct Replica {
  Rng rng{3};
  NodeId self = rng.id<NodeId>(), primary = rng.id<NodeId>(), peer = rng.id<NodeId>();
  ShardId shard = rng.id<ShardId>();
  Instant now = Instant{} + seconds(10);
  SlotKeyCounts counts;
  Core core{Settings{}, counts, now, Rng(4)};
  EngineReport engine;
  std::uint64_t told_offset = 0;
  bool stands = false;
  std::uint32_t rank = ~0U;

  Replica() {
    engine.is_replica = engine.link_up = true;
    engine.offset = 100;
    core.on_event(now, contract::Reset{contract::Namespace::shard, 1, self, shard});
    see(contract::Health::ok, now);
    const contract::Revision at{0, 1, {}};
    NodeInfo info;
    info.port = 6379;
    info.ip = "10.0.0.1";
    const contract::Register known{key_text(NodeInfoKey{primary}), node_info_text(info), at};
    core.on_event(now, contract::GossipUpdated{contract::Scope::global, {known}});
    core.on_event(now, contract::ShardLogUpdated{1, at, false, {{"primaryship", primary.hex(), at}}});
    core.on_event(now, contract::Settled{1, at});
    core.on_event(now, contract::Heartbeat{now + seconds(5)});
    for (int i = 0; i < 2; ++i) {  // the second time as the replica that it was told to be
      core.on_engine(now, engine);
      look();
    }
  }
  void see(contract::Health health, Instant heard) {
    core.on_event(now, contract::MembershipChanged{self,
                                                   shard,
                                                   {{self, shard, {}, contract::Health::ok, {}, now},
                                                    {primary, shard, {}, health, {}, heard},
                                                    {peer, shard, {}, contract::Health::ok, {}, now}}});
  }
  // What a server does at each turn of its loop.
  void look() {
    for (bool again = true; again;) {
      const auto output = core.take_output();
      again = output.report_wanted;
      for (const auto& operation : output.operations) {
        if (const auto* first = std::get_if<contract::StandFirst>(&operation)) rank = first->rank;
        const auto* sent = std::get_if<contract::SendToCore>(&operation);
        const auto message = sent == nullptr ? std::nullopt : decode(sent->bytes);
        if (!message) continue;
        stands = stands || std::holds_alternative<OffsetQuestion>(*message);
        if (const auto* answer = std::get_if<OffsetAnswer>(&*message)) told_offset = answer->offset;
      }
      if (output.report_wanted) core.on_engine(now, engine);
    }
  }
  // `grows`: the dead one's kernel still delivers.
  void run_for(Duration time, bool grows) {
    for (const auto end = now + time; now < end; now = now + milliseconds(1)) {
      engine.offset += grows ? 10 : 0;
      if (core.next_deadline() <= now) core.on_timer(now);
      look();
    }
  }
};

}  // namespace

TEST_CASE("a replica takes in what the dead primary had sent before it stands, or tells its offset") {
  Replica replica;
  replica.see(contract::Health::fail, replica.now);
  replica.core.on_event(replica.now,
                        contract::ReceivedFromCore{replica.peer, encode(OffsetQuestion{replica.shard})});
  replica.run_for(milliseconds(20), true);
  CHECK_FALSE(replica.stands);
  CHECK(replica.told_offset == 0);
  SECTION("until nothing comes any more") {
    replica.run_for(milliseconds(8), false);
    CHECK(replica.told_offset == 300);
  }
  SECTION("until the link has closed") {
    replica.engine.link_up = false;
    replica.core.on_engine(replica.now, replica.engine);
    replica.look();
    CHECK(replica.told_offset == 300);
  }
  SECTION("and not for ever") { replica.run_for(milliseconds(40), true); }
  CHECK(replica.stands);
  CHECK(replica.told_offset >= 300);
}

TEST_CASE("a replica that is in sync stands in its turn from then on, not from the next second on") {
  CHECK(Replica().rank == 1);
}

TEST_CASE("after the end of a lease there is nothing to wait for") {
  Replica replica;
  replica.see(contract::Health::fail, replica.now - seconds(1));
  replica.look();
  CHECK(replica.stands);
}
