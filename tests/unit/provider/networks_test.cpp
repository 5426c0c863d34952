// Networks as people have them: addresses that change, ports that are open to one protocol, long ways.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "world.hpp"

using namespace vswim;
using namespace vswim::test;
using contract::Outcome;
using provider::Transport;

namespace {
constexpr auto both = {Transport::datagram, Transport::stream};

void form(World& world, int last) {
  for (int n = 1; n <= last; ++n) world.add(n);
  for (int n = 2; n <= last; ++n) REQUIRE(world.meet(n, 1).outcome == Outcome::ok);
  REQUIRE(world.run_until(seconds(5), [&] {
    return std::ranges::all_of(
        world.nodes, [&](auto& n) { return n.second.view.members.size() == static_cast<std::size_t>(last); });
  }));
}
std::optional<contract::Member> seen(World& world, int at, int of) {
  for (const auto& member : world.nodes[at].view.members) {
    if (member.id == world.nodes[of].provider->node_id()) return member;
  }
  return std::nullopt;
}
bool all_see(World& world, int node, const Address& address) {
  return std::ranges::all_of(world.nodes, [&](auto& other) {
    const auto member = seen(world, other.first, node);
    return member && member->address == address && member->health == contract::Health::ok;
  });
}
std::string id(World& world, int n) { return world.nodes[n].provider->node_id().hex(); }
}  // namespace

TEST_CASE("a node whose address changes tells everybody the new one") {
  World world;
  form(world, 5);
  const auto moved = Address::v4(10, 0, 9, 9, 17'000);
  const auto before = std::exchange(world.nodes[3].address, moved);
  SECTION("that its machine has lost the old one is told") {
    world.nodes[3].provider->on_address_gone(world.now, before);
    CHECK(world.run_until(milliseconds(300), [&] { return all_see(world, 3, moved); }));
  }
  SECTION("behind an address translation nobody can tell") {
    CHECK(world.run_until(seconds(5), [&] { return all_see(world, 3, moved); }));
  }
  world.run_for(seconds(20));
  CHECK(all_see(world, 3, moved));
}

TEST_CASE("two members of a shard find each other although one moves right after the other") {
  World world;
  form(world, 2);
  const auto shard = world.nodes[1].provider->shard_id();
  REQUIRE(world.result(2, world.submit(2, contract::JoinShard{{}, shard})).outcome == Outcome::ok);
  std::uint8_t host = 0;
  for (const int node : {2, 2, 1}) {
    world.crash(node);
    const auto moved = world.nodes[node].address = Address::v4(10, 0, 9, ++host, 17'000);
    world.start(node);
    REQUIRE(world.run_until(seconds(10), [&] { return all_see(world, node, moved); }));
    world.run_for(milliseconds(100));
  }
}

TEST_CASE("an address that is announced holds, and may be changed") {
  World world;
  form(world, 3);
  const auto announced = Address::v4(10, 0, 8, 8, 17'008);
  world.nodes[2].address = announced;
  world.nodes[2].provider->set_advertised(world.now, announced);
  CHECK(world.run_until(seconds(2), [&] { return all_see(world, 2, announced); }));
  world.nodes[2].address = Address::v4(10, 0, 7, 7, 17'008);
  world.run_for(seconds(5));
  CHECK(seen(world, 2, 2)->address == announced);
  Address open;
  open.port = announced.port;
  world.nodes[2].provider->set_advertised(world.now, open);
  CHECK(world.run_until(seconds(5), [&] { return all_see(world, 2, world.nodes[2].address); }));
}

TEST_CASE("MEET fails where one of datagrams and streams does not pass, names it, and changes nothing") {
  for (const auto transport : both) {
    for (const int deaf : {1, 2}) {
      World world;
      world.add(1);
      world.add(2);
      world.lost.insert({deaf, transport});
      const auto met = world.meet(2, 1);
      CHECK(met.outcome == Outcome::failed);
      INFO(met.text);
      const auto* const expected =
          transport == Transport::datagram ? "by TCP and not by UDP" : "by UDP and not by TCP";
      CHECK(met.text.find(expected) != std::string::npos);
      CHECK(world.nodes[1].provider->membership().size() == 1);
      CHECK(world.nodes[2].provider->membership().size() == 1);
      world.lost.clear();
      CHECK(world.result(2, world.submit(2, contract::JoinCluster{{}, {world.nodes[1].address}}), seconds(5))
                .outcome == Outcome::ok);
    }
  }
}

TEST_CASE("MEET waits for who is far away, from either side") {
  World world;
  world.travels = milliseconds(300);
  for (int n = 1; n <= 3; ++n) world.add(n);
  const auto first = world.meet(2, 1);
  INFO(first.text);
  CHECK(first.outcome == Outcome::ok);
  const auto taken_in = world.meet(1, 3);
  INFO(taken_in.text);
  CHECK(taken_in.outcome == Outcome::ok);
}

TEST_CASE("who is reached by datagrams and not by streams is named, until it is reached again") {
  World world;
  form(world, 4);
  world.lost.insert({4, Transport::stream});
  const auto named = [&](int at) { return world.nodes[at].status["swim_not_reached_by_tcp"]; };
  CHECK(world.run_until(seconds(150), [&] { return named(1) == id(world, 4); }));
  CHECK(named(2).find(id(world, 3)) == std::string::npos);
  world.lost.clear();
  CHECK(world.run_until(seconds(60), [&] { return named(1).empty(); }));
}

TEST_CASE("who is heard by streams and not by datagrams is named") {
  World world;
  form(world, 3);
  world.lost.insert({3, Transport::datagram});
  for (const int other : {1, 2}) world.lost.insert({other, Transport::datagram});
  const auto named = [&] { return world.nodes[1].status["swim_not_reached_by_udp"]; };
  CHECK(world.run_until(seconds(120), [&] { return !named().empty(); }));
  world.lost.clear();
  CHECK(world.run_until(seconds(60), [&] { return named().empty(); }));
}

TEST_CASE("a node to which no datagrams come says so itself, until they come") {
  World world;
  form(world, 4);
  world.lost.insert({3, Transport::datagram});
  const auto named = [&](int at) { return world.nodes[at].status["swim_not_reached_by_udp"]; };
  CHECK(world.run_until(seconds(60), [&] { return named(3) == id(world, 3); }));
  world.lost.clear();
  CHECK(world.run_until(seconds(5), [&] { return named(3).empty(); }));
}

TEST_CASE("a node that dies is not taken for one whose port is closed") {
  World world;
  form(world, 3);
  world.crash(3);
  for (const auto transport : both) world.lost.insert({3, transport});
  world.run_for(seconds(60));
  for (const int n : {1, 2}) {
    CHECK(world.nodes[n].status["swim_not_reached_by_tcp"].empty());
    CHECK(world.nodes[n].status["swim_not_reached_by_udp"].empty());
  }
}

TEST_CASE("streams that one restart breaks name nobody") {
  World world;
  form(world, 3);
  for (int failures = 0; failures < 2; ++failures) {
    world.nodes[1].provider->on_stream_failed(world.now, world.nodes[3].address);
    world.run_for(seconds(1));
  }
  CHECK_FALSE(
      world.run_until(seconds(5), [&] { return !world.nodes[1].status["swim_not_reached_by_tcp"].empty(); }));
}

TEST_CASE("a node that restarts before it is declared dead is not reported as unreachable by TCP") {
  World world;
  form(world, 3);
  world.crash(3);
  for (int failures = 0; failures < 3; ++failures) {
    world.nodes[1].provider->on_stream_failed(world.now, world.nodes[3].address);
    world.run_for(seconds(1));
  }
  world.start(3);
  CHECK_FALSE(
      world.run_until(seconds(5), [&] { return !world.nodes[1].status["swim_not_reached_by_tcp"].empty(); }));
}

TEST_CASE("a node that dies while a connection to it is being tried is not reported as unreachable by TCP") {
  World world;
  form(world, 3);
  world.nodes[1].provider->on_stream_failed(world.now, world.nodes[3].address);
  world.run_for(seconds(5));
  world.crash(3);
  world.run_for(milliseconds(10));
  world.nodes[1].provider->on_stream_failed(world.now, world.nodes[3].address);
  CHECK_FALSE(
      world.run_until(seconds(5), [&] { return !world.nodes[1].status["swim_not_reached_by_tcp"].empty(); }));
}

TEST_CASE("a seed in another cluster is reported on both sides, but the target of a mistaken MEET is not") {
  World world;
  for (int n = 1; n <= 4; ++n) world.add(n);
  REQUIRE(world.meet(2, 1).outcome == Outcome::ok);
  REQUIRE(world.meet(4, 3).outcome == Outcome::ok);
  const auto reported = [&](int at) { return world.nodes[at].status["swim_seed_in_other_cluster"]; };
  CHECK(world.meet(1, 3).outcome == Outcome::failed);
  CHECK(reported(1).empty());
  CHECK(reported(3).empty());
  for (const int n : {1, 3}) {
    world.crash(n);
    world.start(n, {world.nodes[1].address, world.nodes[3].address});
  }
  world.run_for(seconds(5));
  CHECK(world.result(1, world.submit(1, contract::JoinCluster{}), seconds(5)).outcome == Outcome::failed);
  CHECK(reported(1) == world.nodes[3].address.text());
  CHECK(reported(3) == world.nodes[1].address.text());
  SECTION("until the two stop asking each other") {
    CHECK(world.run_until(seconds(60), [&] { return reported(1).empty() && reported(3).empty(); }));
  }
  SECTION("until the seed joins, even if it dies afterwards") {
    contract::JoinCluster join{{}, {world.nodes[1].address}, true};
    REQUIRE(world.result(3, world.submit(3, join), seconds(5)).outcome == Outcome::ok);
    world.run_for(seconds(1));
    CHECK(reported(3).empty());
    world.crash(3);
    CHECK_FALSE(world.run_until(seconds(20), [&] { return !reported(1).empty(); }));
  }
}
