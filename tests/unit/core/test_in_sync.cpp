// Which replicas have what was confirmed to clients, and who may take over then.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <set>
#include <utility>

#include "core/core.hpp"
#include "core/messages/core_messages.hpp"
#include "core/registers/in_sync_list.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

// One node of a shard of three, as its server and its provider see it.
struct Node {
  Rng rng{3};
  NodeId self = rng.id<NodeId>(), other = rng.id<NodeId>(), third = rng.id<NodeId>();
  ShardId shard = rng.id<ShardId>();
  Instant now = Instant{} + seconds(10);
  SlotKeyCounts counts;
  Core core{Settings{}, counts, now, Rng(4)};
  EngineReport engine;
  FeedReport feed;
  std::uint64_t revision = 0;
  std::optional<contract::UpdateShardLog> proposed;
  bool stands = false, asked_for_link = false;

  Node() {
    core.on_event(now, contract::Reset{contract::Namespace::shard, 1, self, shard});
    for (const NodeId& node : {self, other, third}) {
      NodeInfo info;
      info.port = port_of(node);
      info.ip = "10.0.0.1";
      const contract::Register known{key_text(NodeInfoKey{node}), node_info_text(info), {0, 1, {}}};
      core.on_event(now, contract::GossipUpdated{contract::Scope::global, {known}});
    }
    see(contract::Health::ok);
    core.on_event(now, contract::Heartbeat{now + seconds(60)});
  }
  void tells_link(const NodeId& node) {
    NodeInfo info;
    info.port = port_of(node);
    info.ip = "10.0.0.1";
    info.tells_link = true;
    const contract::Register known{key_text(NodeInfoKey{node}), node_info_text(info), {0, 2, {}}};
    core.on_event(now, contract::GossipUpdated{contract::Scope::global, {known}});
  }
  std::uint16_t port_of(const NodeId& node) const {
    return node == self ? 7'001 : node == other ? 7'002 : 7'003;
  }
  void see(contract::Health health_of_other) {
    const auto member = [&](const NodeId& node, contract::Health health) {
      return contract::Member{node, shard, {}, health, {}, now - seconds(9)};
    };
    core.on_event(
        now, contract::MembershipChanged{self,
                                         shard,
                                         {member(self, contract::Health::ok), member(other, health_of_other),
                                          member(third, contract::Health::ok)}});
  }
  void log_says(const std::string& key, const std::string& value) {
    const contract::Revision at{0, ++revision, {}};
    core.on_event(now, contract::ShardLogUpdated{1, at, false, {{key, value, at}}});
    core.on_event(now, contract::Settled{1, at});
    look();
  }
  void look() {
    const auto output = core.take_output();
    for (const auto& operation : output.operations) {
      if (const auto* update = std::get_if<contract::UpdateShardLog>(&operation)) proposed = *update;
      const auto* sent = std::get_if<contract::SendToCore>(&operation);
      const auto message = sent == nullptr ? std::nullopt : decode(sent->bytes);
      stands = stands || (message && std::holds_alternative<OffsetQuestion>(*message));
      asked_for_link = asked_for_link || (message && std::holds_alternative<LinkQuestion>(*message));
    }
  }
  void run_for(Duration time) {
    for (const auto end = now + time; now < end; now = now + milliseconds(10)) {
      core.on_engine(now, engine);
      if (feed.offset > 0) core.on_feed(now, feed);
      core.on_timer(now);
      look();
    }
  }
  // What the log was asked to say of who has all; it says so.
  InSyncList granted() {
    if (!proposed) return {};
    const auto update = *std::exchange(proposed, std::nullopt);
    const auto renews = [](const contract::Write& write) { return write.key == "primaryship"; };
    CHECK(std::ranges::any_of(update.batch, renews));  // red under in_sync_renews
    InSyncList named;
    for (const auto& write : update.batch) {
      if (write.key == in_sync_key) named = parse_in_sync(write.value.value_or("")).value_or(named);
      log_says(write.key, write.value.value_or(""));
    }
    const contract::Revision at{0, revision, {}};
    core.on_event(now, contract::Completed{update.ticket, contract::Outcome::ok, "", at});
    look();
    return named;
  }
  void serves() {
    engine.offset = 100;
    engine.keys = 1;
    log_says("primaryship", self.hex());
    run_for(seconds(18));  // it asks the others first, who say nothing, and has the log name it anew
    granted();
    REQUIRE(core.routing().primary_here);
  }
  void follows(const NodeId& primary) {
    engine.is_replica = engine.link_up = true;
    engine.offset = 100;
    log_says("primaryship", primary.hex());
    run_for(milliseconds(100));
    stands = false;
  }
};

}  // namespace

TEST_CASE("former holders are read as they were written, and an unreadable entry does not hide the others") {
  Rng rng{5};
  const FormerHolders holders{{rng.id<NodeId>(), {rng.id<NodeId>().hex(), 3, 100}},
                              {rng.id<NodeId>(), {rng.id<NodeId>().hex(), 4, 7}}};
  CHECK(parse_former_holders(former_holders_text(holders)) == holders);
  CHECK(parse_former_holders("nobody a=b = " + former_holders_text(holders)) == holders);
  CHECK(parse_former_holders("").empty());
}

TEST_CASE("the list of nodes that have all is read as it was written, and refused whole") {
  Rng rng{5};
  const InSyncList list{{rng.id<NodeId>(), rng.id<NodeId>()}, GENERATE(true, false)};
  CHECK(parse_in_sync(in_sync_text(list)) == list);
  CHECK(parse_in_sync("") == InSyncList{});
  CHECK(parse_in_sync(in_sync_text(list) + " nobody") == std::nullopt);
}

TEST_CASE(
    "a write is confirmed when all whom the log names have it, and who falls behind is taken off first") {
  Node node;
  node.serves();
  node.feed = {100, 0, true, {{"10.0.0.1", 7'002, 100}, {"10.0.0.1", 7'003, 100}}};
  node.run_for(milliseconds(100));
  CHECK(node.granted() == InSyncList{{node.self, node.other, node.third}});
  CHECK(node.core.in_sync_replicas() == 2);

  node.feed.offset = node.feed.awaited = 200;
  node.feed.replicas[0].offset = 200;
  node.run_for(milliseconds(100));
  CHECK(node.core.confirmed() == 100);
  CHECK(node.core.awaited_replicas() == "10.0.0.1:7003");
  node.run_for(seconds(2));
  CHECK(node.core.confirmed() == 100);
  CHECK(node.granted() == InSyncList{{node.self, node.other}});
  node.run_for(milliseconds(100));
  CHECK(node.core.confirmed() == 200);
}

TEST_CASE(
    "with no replica left nothing is confirmed, and those that have everything so far stay on the list") {
  Node node;
  node.serves();
  node.feed = {100, 0, true, {{"10.0.0.1", 7'002, 100}, {"10.0.0.1", 7'003, 100}}, false};
  node.run_for(milliseconds(100));
  CHECK(node.granted() == InSyncList{{node.self, node.other, node.third}});

  node.feed.offset = node.feed.awaited = 200;
  node.run_for(seconds(2));
  CHECK(node.granted() == InSyncList{{node.self, node.other, node.third}, true});
  node.run_for(milliseconds(100));
  CHECK(node.core.in_sync_replicas() == 0);
  CHECK(node.core.confirmed() == 100);

  node.run_for(seconds(1));
  CHECK(!node.proposed);  // nobody has come back
  node.feed.offset = 300;
  node.feed.replicas[0].offset = 250;  // it follows again, and need not have the newest
  node.run_for(milliseconds(100));
  CHECK(node.granted() == InSyncList{{node.self, node.other}});
  node.run_for(milliseconds(100));
  CHECK(node.core.confirmed() == 250);
}

TEST_CASE("a list begins with the first replica where a primary alone confirms nothing") {
  Node node;
  node.serves();
  node.feed = {100, 100, true, {}, false};
  node.run_for(seconds(2));
  CHECK(!node.proposed);
  CHECK(node.core.in_sync_replicas() == 0);
  node.feed.replicas = {{"10.0.0.1", 7'002, 100}};
  node.run_for(milliseconds(100));
  CHECK(node.granted() == InSyncList{{node.self, node.other}});
}

TEST_CASE("who follows counts for a member only over the connection that the member names") {
  Node node;
  node.tells_link(node.other);
  node.serves();
  const auto says = [&](std::uint64_t offset, const std::string& link) {
    const LinkAnswer answer{node.shard, offset, node.engine.history, link};
    node.core.on_event(node.now, contract::ReceivedFromCore{node.other, encode(answer)});
    node.run_for(milliseconds(100));
  };
  node.feed = {100, 100, true, {{"10.0.0.1", 7'002, 100, "10.0.0.1:40001"}}, false};
  node.run_for(seconds(2));
  CHECK(node.asked_for_link);
  CHECK(!node.proposed);  // red under in_sync_members: an address alone shows nothing
  CHECK(node.core.outside_followers(100) == 1);
  says(0, "10.0.0.1:40002");
  CHECK(!node.proposed);
  const bool translated = GENERATE(true, false);
  says(translated ? 100 : 0, translated ? "192.168.0.1:50001" : "10.0.0.1:40001");
  CHECK(node.granted() == InSyncList{{node.self, node.other}});
  CHECK(node.core.outside_followers(100) == 0);
}

TEST_CASE("what a primary took over lasts, where the one before has it and nobody else may lead") {
  Node node;
  const bool third = GENERATE(true, false);
  node.engine.history = "one";
  InSyncList list{{node.self, node.other}, true};
  if (third) list.nodes.insert(node.third);
  node.log_says(std::string(in_sync_key), in_sync_text(list));
  node.follows(node.other);
  node.see(contract::Health::fail);
  node.log_says("primaryship", node.self.hex());
  node.run_for(milliseconds(100));
  node.engine.is_replica = false;
  node.run_for(milliseconds(100));
  REQUIRE(node.core.routing().primary_here);
  node.feed = {200, 200, true, {}, false};
  node.run_for(milliseconds(100));
  CHECK(node.core.confirmed() == (third ? 0 : 100));  // red under in_sync_heritage
}

TEST_CASE("who may be on the log's list by now counts") {
  Node node;
  node.serves();
  node.log_says(std::string(in_sync_key), in_sync_text({{node.self, node.other}}));
  node.feed = {100, 0, true, {{"10.0.0.1", 7'002, 100}, {"10.0.0.1", 7'003, 100}}};
  node.run_for(milliseconds(100));
  REQUIRE(node.proposed);  // and nobody says what became of that
  node.feed = {200, 200, true, {{"10.0.0.1", 7'002, 200}, {"10.0.0.1", 7'003, 100}}};
  node.run_for(milliseconds(100));
  CHECK(node.core.confirmed() == 100);  // red under in_sync_joining
}

TEST_CASE("only who has what was confirmed takes over") {
  Node node;
  node.follows(node.other);
  const bool named = GENERATE(true, false);
  node.log_says(std::string(in_sync_key), in_sync_text({{node.other, named ? node.self : node.third}, true}));
  node.run_for(milliseconds(100));
  node.see(contract::Health::fail);
  node.run_for(seconds(5));
  CHECK(node.stands == named);
}

TEST_CASE("listed replicas that have just got in sync do not wait for each other") {
  const std::uint64_t offset_of_third = GENERATE(100, 200);
  Node node;
  node.log_says(std::string(in_sync_key), in_sync_text({{node.self, node.other, node.third}}));
  node.follows(node.other);
  REQUIRE_FALSE(node.core.keeps_confirmed());
  const auto receive = [&](const NodeId& from, const CoreMessage& message) {
    node.core.on_event(node.now, contract::ReceivedFromCore{from, encode(message)});
  };
  receive(node.other, RestartNotice{node.shard, 0, 0});
  for (int i = 0; i < 50; ++i) {
    receive(node.third, OffsetAnswer{node.shard, offset_of_third, false, true});
    node.run_for(milliseconds(20));
  }
  CHECK(node.proposed.has_value() == (offset_of_third == 100));
}
