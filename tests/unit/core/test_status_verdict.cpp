// What may fail next: the arithmetic, on clusters made by hand.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "base/rng.hpp"
#include "core/status/advice.hpp"
#include "core/status/cluster_status.hpp"
#include "core/status/lost_successor.hpp"
#include "core/status/module_warnings.hpp"
#include "core/status/readiness.hpp"
#include "core/status/verdict.hpp"

using namespace vswim;
using namespace vswim::core;
using namespace vswim::core::status;

namespace {

SlotSet slots_between(std::size_t first, std::size_t last) {
  SlotSet slots;
  for (auto slot = first; slot <= last; ++slot) slots.set(slot);
  return slots;
}

// Primaries 10.0.0.1 to .3, the replica of the first is 10.0.0.11 and so on; the witness of each shard is the
// next one's replica. Everybody is well.
Cluster healthy(std::size_t shards = 3) {
  Rng rng(7);
  Cluster cluster;
  for (std::size_t i = 0; i < shards; ++i) {
    Shard shard;
    shard.id = rng.id<ShardId>();
    shard.slots = slots_between(slot_count * i / shards, slot_count * (i + 1) / shards - 1);
    shard.has_primary = true;
    for (const bool primary : {true, false}) {
      Node node;
      node.id = rng.id<NodeId>();
      node.machine = "10.0.0." + std::to_string(i + (primary ? 1 : 11));
      node.address = node.machine + ":6379";
      node.facts = Facts{};
      node.facts->serves = node.facts->leads = primary;
      node.facts->in_sync = !primary;
      node.facts->majority = true;
      node.facts->lease_ms = 900;
      shard.nodes.push_back(std::move(node));
    }
    cluster.shards.push_back(std::move(shard));
  }
  for (std::size_t i = 0; i < shards; ++i) {
    auto& nodes = cluster.shards[i].nodes;
    const auto& witness = cluster.shards[(i + 1) % shards].nodes[1];
    for (auto& node : nodes) {
      node.facts->heirs = {nodes[1].id};
      node.facts->voters = {{nodes[0].id}, {nodes[1].id}, {witness.id, VoterRole::witness}};
    }
  }
  return cluster;
}

void fail(Cluster& cluster, std::size_t shard, std::size_t node, bool vote_given_away = false) {
  auto& gone = cluster.shards[shard].nodes[node];
  gone.health = contract::Health::fail;
  gone.facts.reset();
  for (auto& each : cluster.shards) {
    for (auto& other : each.nodes) {
      if (!other.facts) continue;
      std::erase(other.facts->heirs, gone.id);
      for (auto& voter : other.facts->voters) {
        if (voter.node != gone.id) continue;
        voter.answers = false;
        if (vote_given_away) voter.role = VoterRole::learner;
      }
    }
  }
}

std::vector<std::string> addresses(const Finding& finding) {
  std::vector<std::string> found;
  for (const auto* node : finding.nodes) found.push_back(node->address);
  std::ranges::sort(found);
  return found;
}

using Names = std::vector<std::string>;

}  // namespace

TEST_CASE("slots are not given away while a shard without a majority may have them") {
  auto cluster = healthy();
  auto& shard = cluster.shards[0];
  shard.slots.reset();
  CHECK(judge(cluster).findings.at(0).cause == Cause::unowned);
  fail(cluster, 0, 1);
  fail(cluster, 1, 1);
  Facts facts;
  facts.voters = shard.word()->voters;
  facts.stalled = true;
  shard.nodes[0].facts = facts;
  const auto verdict = judge(cluster);
  CHECK(std::ranges::count(verdict.findings, Cause::unowned, &Finding::cause) == 0);
  CHECK(remedy(cluster, verdict.findings.at(0)).ends_with("-h 10.0.0.1 -p 6379 CLUSTER FAILOVER TAKEOVER"));
}

TEST_CASE("a forced failover is not advised while most voters are down") {
  auto cluster = healthy(1);
  auto& nodes = cluster.shards[0].nodes;
  nodes[1].is_remote = true;
  nodes[1].facts->voters = {{nodes[0].id}, {nodes[1].id, VoterRole::learner}};
  nodes[1].facts->majority = false;
  fail(cluster, 0, 0);
  CHECK(judge(cluster).findings.at(0).cause == Cause::no_majority);
}

TEST_CASE("a successor that waits for a remote copy has its slots, even if it has not announced them") {
  auto cluster = healthy(2);
  auto& replaced = cluster.shards[0];
  auto& successor = cluster.shards[1];
  const SlotSet slots = replaced.slots;
  replaced.successor = successor.id;
  successor.slots.reset();
  successor.taken_over = slots;
  successor.nodes[0].facts->serves = false;
  fail(cluster, 0, 0);
  fail(cluster, 0, 1);
  move_slots_to_waiting_successors(cluster);
  CHECK(replaced.slots == slots);  // The takeover may still be in progress.

  successor.nodes[0].facts->awaits_remote_copy = true;
  move_slots_to_waiting_successors(cluster);
  CHECK(replaced.slots.none());
  CHECK(successor.slots == slots);
}

TEST_CASE("a replica that is cut off is not told to forget its own primary") {
  auto cluster = healthy();
  for (auto& shard : cluster.shards) {
    for (auto& node : shard.nodes) {
      if (node.machine != "10.0.0.11") node.facts.reset();
    }
  }
  const auto verdict = judge(cluster);
  REQUIRE(verdict.findings.at(0).cause == Cause::cut_off);
  CHECK(remedy(cluster, verdict.findings.at(0)).ends_with("-h 10.0.0.11 -p 6379 CLUSTER FAILOVER TAKEOVER"));
}

TEST_CASE("a whole cluster survives any one loss, and nothing needs to be done") {
  const auto cluster = healthy();
  const auto verdict = judge(cluster);
  CHECK(verdict.level == Level::fine);
  CHECK(verdict.findings.empty());
  CHECK(status_text(cluster).starts_with("OK: any one server may fail without an outage.\n"));
}

TEST_CASE("the primary of a shard without a replica must not fail, everybody else may") {
  auto cluster = healthy();
  auto& shard = cluster.shards[1];
  shard.nodes.pop_back();
  shard.nodes[0].facts->heirs.clear();
  shard.nodes[0].facts->voters.resize(1);
  cluster.shards[0].nodes[0].facts->voters[2].node = cluster.shards[2].nodes[1].id;
  cluster.shards[0].nodes[1].facts->voters[2].node = cluster.shards[2].nodes[1].id;
  const auto verdict = judge(cluster);
  CHECK(verdict.level == Level::risk);
  REQUIRE(verdict.findings.size() == 1);
  const auto& finding = verdict.findings[0];
  CHECK(finding.cause == Cause::no_replica);
  CHECK(addresses(finding) == Names{"10.0.0.2:6379"});
  CHECK(what(cluster, finding) ==
        "10.0.0.2:6379 must not fail, or shard 2 (slots 5461-10921) is down: it has no replica");
  CHECK(remedy(cluster, finding).find("add-node <host:port of an empty server> 10.0.0.2:6379") !=
        std::string::npos);
}

TEST_CASE("a replica that cannot take over does not count") {
  auto cluster = healthy(1);
  auto& nodes = cluster.shards[0].nodes;
  const auto cause = [&] {
    return outage_without(cluster.shards[0], [&](const NodeId& id) { return id == nodes[0].id; });
  };
  nodes[0].facts->voters[2].node = Rng(1).id<NodeId>();
  CHECK(cause() == Cause::none);
  SECTION("cluster-replica-no-failover") {
    nodes[1].no_failover = true;
    CHECK(cause() == Cause::no_failover);
  }
  SECTION("no recent copy") {
    nodes[0].facts->heirs.clear();
    CHECK(cause() == Cause::no_recent_copy);
  }
  SECTION("down") {
    nodes[1].health = contract::Health::fail;
    CHECK(cause() == Cause::replicas_failed);
  }
  SECTION("without a third vote") {
    nodes[0].facts->voters = {{nodes[0].id}, {nodes[1].id, VoterRole::learner}};
    CHECK(cause() == Cause::no_witness);
    CHECK(outage_without(cluster.shards[0], [&](const NodeId& id) { return id == nodes[1].id; }) ==
          Cause::none);
  }
}

TEST_CASE("a primary knows best what its own loss would lead to") {
  auto cluster = healthy();
  cluster.shards[1].nodes[0].facts->outage = "no-recent-copy";
  const auto verdict = judge(cluster);
  REQUIRE(verdict.findings.size() == 1);
  CHECK(verdict.findings[0].cause == Cause::no_recent_copy);
  CHECK(addresses(verdict.findings[0]) == Names{"10.0.0.2:6379"});
}

TEST_CASE("a shard that refuses every write is down, with what helps") {
  auto cluster = healthy();
  cluster.shards[1].nodes[0].facts->refusal = "OOM";
  const auto verdict = judge(cluster);
  CHECK(verdict.level == Level::down);
  REQUIRE(verdict.findings.size() == 1);
  CHECK(summary(cluster, verdict) == "DOWN: writes are refused.");
  CHECK(what(cluster, verdict.findings[0])
            .ends_with("10.0.0.2:6379 has reached maxmemory and cannot evict any keys (OOM)"));
  CHECK(remedy(cluster, verdict.findings[0]).find("-h 10.0.0.2 -p 6379 CONFIG SET maxmemory") !=
        std::string::npos);
}

TEST_CASE("until a lost vote was given to another server, each of the other voters is needed") {
  auto cluster = healthy();
  fail(cluster, 1, 1);  // the replica of the second shard, and the witness of the first
  auto verdict = judge(cluster);
  CHECK(verdict.level == Level::risk);
  const auto about = [&](std::size_t shard, Cause cause) {
    const auto found = std::ranges::find_if(verdict.findings, [&](const Finding& finding) {
      return finding.shards.front() == &cluster.shards[shard] && finding.cause == cause;
    });
    return found == verdict.findings.end() ? Names{} : addresses(*found);
  };
  CHECK(about(0, Cause::too_few_voters) == Names{"10.0.0.11:6379", "10.0.0.1:6379"});
  CHECK(about(1, Cause::replicas_failed) == Names{"10.0.0.2:6379"});
  CHECK(about(1, Cause::too_few_voters) == Names{"10.0.0.13:6379"});
  CHECK(about(2, Cause::too_few_voters).empty());

  auto& voters = cluster.shards[0].nodes[0].facts->voters;  // the first shard has a new witness
  voters[2] = {cluster.shards[2].nodes[1].id, VoterRole::witness};
  verdict = judge(cluster);
  CHECK(about(0, Cause::too_few_voters).empty());
}

TEST_CASE("nobody is told to wait for the vote of a replica that is silent and has not failed") {
  auto cluster = healthy();
  auto& voters = cluster.shards[0].nodes[0].facts->voters;
  const auto advice = [&] {
    const auto verdict = judge(cluster);
    REQUIRE(verdict.findings.size() == 1);
    CHECK(verdict.findings[0].cause == Cause::too_few_voters);
    return remedy(cluster, verdict.findings[0]);
  };
  voters[2].answers = false;  // the witness
  CHECK(advice().starts_with("another server gets that vote"));
  std::swap(voters[1].answers, voters[2].answers);
  CHECK(advice().starts_with("look again in 30 s; if nothing has changed, start 10.0.0.11:6379 again"));
}

TEST_CASE("what is down comes first, with the reason") {
  auto cluster = healthy();
  SECTION("a shard whose servers are all gone") {
    fail(cluster, 2, 0);
    fail(cluster, 2, 1);
    const auto verdict = judge(cluster);
    CHECK(verdict.level == Level::down);
    CHECK(verdict.findings.front().cause == Cause::no_primary);
    CHECK(addresses(verdict.findings.front()) == Names{"10.0.0.13:6379", "10.0.0.3:6379"});
  }
  SECTION("a primary whose replica is about to take over") {
    fail(cluster, 0, 0);
    cluster.shards[0].nodes[1].facts->heirs = {cluster.shards[0].nodes[1].id};
    const auto verdict = judge(cluster);
    CHECK(verdict.level == Level::down);
    CHECK(verdict.findings.front().cause == Cause::failing_over);
  }
  SECTION("a primary without a majority") {
    cluster.shards[0].nodes[0].facts->majority = cluster.shards[0].nodes[0].facts->serves = false;
    const auto verdict = judge(cluster);
    CHECK(verdict.level == Level::down);
    CHECK(verdict.findings.front().cause == Cause::no_majority);
  }
  SECTION("a primary that refuses writes for want of replicas") {
    fail(cluster, 0, 1);
    cluster.shards[0].nodes[0].facts->refuses_writes = true;
    const auto verdict = judge(cluster);
    REQUIRE(verdict.level == Level::down);
    CHECK(verdict.findings[0].cause == Cause::writes_refused);
    CHECK(summary(cluster, verdict) == "DOWN: writes are refused.");
    CHECK(remedy(cluster, verdict.findings[0])
              .find(", or accept writes with fewer replicas: valkey-cli -h 10.0.0.1 ") != std::string::npos);
  }
  SECTION("slots that nobody has, to the shard that has their keys, or to the smallest") {
    cluster.shards[0].slots &= ~slots_between(7, 9);
    cluster.shards[1].nodes[0].facts->keeps.set(8);
    const auto verdict = judge(cluster);
    CHECK(verdict.level == Level::down);
    REQUIRE(verdict.findings.size() == 1);
    CHECK(what(cluster, verdict.findings[0]) == "slots 7-9 are not assigned to any shard");
    CHECK(remedy(cluster, verdict.findings[0]) ==
          "assign them to a primary: valkey-cli -h 10.0.0.2 -p 6379 CLUSTER ADDSLOTSRANGE 8 8; "
          "valkey-cli -h 10.0.0.1 -p 6379 CLUSTER ADDSLOTSRANGE 7 7 9 9");
    cluster.learning = true;
    CHECK(remedy(cluster, verdict.findings[0]).find("ADDSLOTS") == std::string::npos);
  }
}

TEST_CASE("a server that is alone in a new set is given the command with which it begins") {
  auto cluster = healthy();
  cluster.policy.has_one_shard = true;
  cluster.set_waits = "the set forms when a second server is there";
  cluster.shards.resize(1);
  cluster.shards[0].nodes.resize(1);
  cluster.shards[0].slots.reset();
  const auto verdict = judge(cluster);
  REQUIRE_FALSE(verdict.findings.empty());
  CHECK(remedy(cluster, verdict.findings[0])
            .ends_with(": valkey-cli -h 10.0.0.1 -p 6379 CLUSTER ADDSLOTSRANGE 0 16383"));
}

TEST_CASE("servers that wait for a cluster are told how they get one, and get no slots by chance") {
  auto cluster = healthy();
  for (auto& shard : cluster.shards) shard.slots.reset();
  const auto advice = [&] {
    const auto verdict = judge(cluster);
    CHECK(summary(cluster, verdict) == "DOWN: no server has slots yet.");
    REQUIRE(verdict.findings.size() == 1);
    return remedy(cluster, verdict.findings[0]);
  };
  CHECK(advice() == "assign them to a server: valkey-cli -h 10.0.0.1 -p 6379 CLUSTER ADDSLOTSRANGE 0 16383");
  cluster.forms_with = 7;
  CHECK(advice() ==
        "the slots are assigned as soon as 7 servers see each other: start those that are missing");
  cluster.forms_with = 4;  // It has enough servers, so it may have formed before.
  CHECK(advice().starts_with("if a standby has taken over"));
  cluster.forms_with = 0;
  cluster.shards.resize(1);
  cluster.shards[0].nodes.resize(1);
  CHECK(advice().find("valkey-cli --cluster create 10.0.0.1:6379 ") != std::string::npos);
  CHECK(advice().find("CLUSTER RESET") == std::string::npos);
  cluster.shards[0].nodes[0].facts->keeps.set(1);
  CHECK(advice().find("valkey-cli -h 10.0.0.1 -p 6379 CLUSTER RESET") != std::string::npos);
}

TEST_CASE("a port of the cluster bus that is closed to one protocol is named, whoever noticed") {
  auto cluster = healthy();
  cluster.shards[0].nodes[0].facts->lacks_tcp = {cluster.shards[1].nodes[1].id};
  auto& deaf = cluster.shards[2].nodes[1];
  deaf.deaf = true;
  deaf.bus_port = 16'379;
  const auto verdict = judge(cluster);
  CHECK(verdict.level == Level::risk);
  REQUIRE(verdict.findings.size() == 2);
  CHECK(what(cluster, verdict.findings[0]) == "the cluster bus reaches 10.0.0.12:6379 by UDP and not by TCP");
  CHECK(remedy(cluster, verdict.findings[1]) ==
        "open this UDP port to all other servers: 16379 at 10.0.0.13");
}

TEST_CASE("who hears from few others may itself be cut off, and is told nothing that could harm them") {
  auto cluster = healthy();
  for (auto& shard : cluster.shards) {
    for (auto& node : shard.nodes) node.facts.reset();
  }
  auto& asked = cluster.shards[0].nodes[1];  // a replica that does not hear its primary
  asked.facts = Facts{};
  asked.facts->voters = {{cluster.shards[0].nodes[0].id}, {asked.id}, {cluster.shards[1].nodes[1].id}};
  auto verdict = judge(cluster);
  CHECK(verdict.level == Level::down);
  REQUIRE(verdict.findings.size() == 1);
  CHECK(verdict.findings[0].cause == Cause::cut_off);
  CHECK(remedy(cluster, verdict.findings[0]).starts_with("ask another server: valkey-cli -h 10.0.0.1 "));
  cluster.shards[0].slots.reset(7);  // which it may not have heard of
  CHECK(judge(cluster).findings.size() == 1);

  // Where its shard is all there is, its voters may be lost for good.
  cluster.shards.pop_back();
  cluster.shards[1].slots.reset();
  cluster.shards[0].slots.set();
  verdict = judge(cluster);
  REQUIRE(verdict.findings.size() == 2);
  const auto advice = remedy(cluster, verdict.findings[1]);
  CHECK(advice.starts_with("start 10.0.0.1:6379 or 10.0.0.12:6379 again"));
  CHECK(advice.ends_with("-h 10.0.0.11 -p 6379 CLUSTER FAILOVER TAKEOVER"));  // never at who does not answer
}

TEST_CASE("a shard without a majority says for whom it waits, and what going on costs") {
  auto cluster = healthy();
  cluster.at_ms = 60'000;
  fail(cluster, 0, 0);
  fail(cluster, 1, 1);
  auto& facts = *cluster.shards[0].nodes[1].facts;
  facts.offset = 700;
  facts.version = {"history", 1, 700};
  facts.keys = 5;
  facts.seen = {{cluster.shards[0].nodes[0].id, 12'000, 1'000}, {cluster.shards[1].nodes[1].id, {}, {}}};
  const auto text = status_text(cluster);
  CAPTURE(text);
  for (const auto* part :
       {"-h 10.0.0.11 -p 6379 CLUSTER FAILOVER TAKEOVER\n", "10.0.0.11:6379 continues with its 5 keys",
        "lost: 300 bytes of writes", "both sides accept writes",
        "10.0.0.1:6379, last seen 1970-01-01 00:00:48.000 (12 s ago), at offset 1000: 300 bytes more",
        "10.0.0.12:6379, not seen since the others started: it only votes"})
    CHECK(text.find(part) != std::string::npos);
  CHECK(status_json(cluster).find("\"lost_bytes\":300") != std::string::npos);
  SECTION("after loading an append-only file") { facts.offset = 0; }
  SECTION("with the data of another shard") { facts.version = {}; }
  CHECK(status_json(cluster).find("\"lost_bytes\":null") != std::string::npos);
}

TEST_CASE("FORCE is advised at the replica that has most, or at a primary that waits for confirmed writes") {
  auto cluster = healthy();
  auto& nodes = cluster.shards[0].nodes;
  nodes[0].facts->serves = false;
  CHECK_FALSE(waiting_of(cluster, judge(cluster).findings.front()));
  nodes[0].facts->awaits = {nodes[1].id};
  auto waiting = waiting_of(cluster, judge(cluster).findings.front());
  REQUIRE(waiting);
  CHECK(waiting->awaited.front().node == &nodes[1]);
  CHECK(command_of(*waiting) == "valkey-cli -h 10.0.0.1 -p 6379 CLUSTER FAILOVER FORCE");

  nodes[1].facts->heirs.clear();
  nodes.push_back(nodes[1]);
  nodes[2].id = Rng(9).id<NodeId>();
  nodes[2].facts->offset = 1;
  fail(cluster, 0, 0);
  waiting = waiting_of(cluster, judge(cluster).findings.front());
  REQUIRE(waiting);
  CHECK(waiting->awaited.front().node == &nodes.front());
  CHECK(waiting->survivor == &nodes[2]);
  CHECK_FALSE(waiting->two_primaries);
}

TEST_CASE("whom a node has seen, and what was dropped, reach other nodes as they were told") {
  Rng rng(1);
  Facts facts;
  facts.keys = 3;
  facts.fitness = 2;
  facts.gives_way = true;
  facts.awaits = {rng.id<NodeId>()};
  facts.seen = {{rng.id<NodeId>(), 0, {}}, {rng.id<NodeId>(), {}, 9}};
  const auto message = decode_status(encode_status(Answer{of_a_server, facts}));
  REQUIRE(message);
  CHECK(std::get<Facts>(std::get<Answer>(*message).told) == facts);
  Event event;
  event.kind = EventKind::dropped;
  event.bytes = 42;
  event.since_ms = 5;
  CHECK(decode_event(encode_event(event)) == event);
}

TEST_CASE("who does not answer makes a shard unsure, not down") {
  auto cluster = healthy();
  for (auto& node : cluster.shards[0].nodes) node.facts.reset();
  const auto verdict = judge(cluster);
  CHECK(verdict.level == Level::risk);
  REQUIRE(verdict.findings.size() == 1);
  CHECK(verdict.findings[0].cause == Cause::silent);
  cluster.asked = false;
  CHECK(judge(cluster).findings.empty());
}

TEST_CASE("a machine that has a primary and its replica is named") {
  auto cluster = healthy();
  cluster.shards[0].nodes[1].machine = cluster.shards[0].nodes[0].machine;
  const auto verdict = judge(cluster);
  CHECK(verdict.level == Level::hint);
  REQUIRE(verdict.findings.size() == 1);
  CHECK(verdict.findings[0].place == "10.0.0.1");
  CHECK(what(cluster, verdict.findings[0]) ==
        "losing all servers at 10.0.0.1 would take down shard 1 (slots 0-5460)");
  CHECK(remedy(cluster, verdict.findings[0]) ==
        "in another location, run a replica that can take over shard 1 (slots 0-5460)");
}

TEST_CASE("a machine or a zone that has most votes of a shard is named, with what helps") {
  auto cluster = healthy();
  const auto told = [&] {
    const auto verdict = judge(cluster);
    REQUIRE(verdict.level == Level::hint);
    REQUIRE(verdict.findings.size() == 1);
    return remedy(cluster, verdict.findings[0]);
  };
  SECTION("a third one is there") {
    cluster.shards[1].nodes[1].machine = cluster.shards[0].nodes[1].machine;
    CHECK(told() ==
          "shard 1 (slots 0-5460) would keep a server with the data, but lose the quorum: "
          "votes move within seconds if servers in other locations answer, so look again shortly");
  }
  SECTION("there are two zones") {
    for (auto& shard : cluster.shards) {
      shard.nodes[0].zone = "a";
      shard.nodes[1].zone = "b";
    }
    CHECK(told().find("lose the quorum: add an empty server in a third zone") != std::string::npos);
  }
  SECTION("there is one machine") {
    for (auto& shard : cluster.shards) {
      for (auto& node : shard.nodes) node.machine = "127.0.0.1";
    }
    CHECK(judge(cluster).findings.empty());
  }
}

TEST_CASE("events are kept in the order of their time, once, and what goes on is one") {
  EventRing ring;
  const auto event = [](std::int64_t at, EventKind kind, const std::string& node) {
    Event e;
    e.at_ms = at;
    e.kind = kind;
    e.nodes = {node};
    e.count = 1;
    return e;
  };
  ring.add(event(100'000, EventKind::failed, "a:1"));
  ring.add(event(50'000, EventKind::back, "b:1"));
  ring.add(event(50'000, EventKind::back, "b:1"));
  ring.add(event(101'000, EventKind::failed, "c:1"));
  REQUIRE(ring.events().size() == 2);
  CHECK(event_text(ring.events()[0]) == "b:1 is back");
  CHECK(event_text(ring.events()[1]) == "a:1, c:1 failed");

  for (int slot = 0; slot < 300; ++slot) {
    auto moved = event(200'000 + slot * 100, EventKind::slots, "a:1");
    moved.from = "b:1";
    moved.slots = std::to_string(slot);
    ring.add(moved);
  }
  REQUIRE(ring.events().size() == 3);
  CHECK(event_text(ring.events()[2]) == "slots 0-299 went to a:1 from b:1");
  for (int i = 0; i < 1'000; ++i)
    ring.add(event(1'000'000 + i, i % 2 == 0 ? EventKind::failed : EventKind::back, "a:1"));
  CHECK(ring.events().size() == EventRing::events_max);
  CHECK(ring.events().back().at_ms == 1'000'999);
}

TEST_CASE("an event and a node's facts survive the way to another node, and damage does not") {
  Event event;
  event.at_ms = 1'234;
  event.kind = EventKind::failover;
  event.nodes = {"::1:7001"};
  event.count = 1;
  event.from = "10.0.0.1:7000";
  event.cause = "it had failed";
  event.took_ms = 1'130;
  CHECK(decode_event(encode_event(event)) == event);
  CHECK(event_text(event) ==
        "::1:7001 took over from 10.0.0.1:7000: it had failed; 1.13 s without a primary");
  CHECK(decode_event(encode_event(event) + " unheard-of=1") == event);
  for (const auto* bad :
       {"", "at=1", "at=x kind=failed", "kind=exploded at=1", "kind=failed nodes=\"", "kind"}) {
    INFO(bad);
    CHECK_FALSE(decode_event(bad).has_value());
  }

  auto facts = *healthy().shards[0].nodes[0].facts;
  facts.moves = {{Rng(3).id<ShardId>(), "0-9,12", "streaming", 4'711}};
  facts.keeps = slots_between(3, 5);
  facts.lacks_tcp = {Rng(4).id<NodeId>(), Rng(5).id<NodeId>()};
  const auto message = decode_status(encode_status(Answer{17, facts}));
  REQUIRE(message.has_value());
  CHECK(std::get<Answer>(*message).number == 17);
  CHECK(std::get<Facts>(std::get<Answer>(*message).told) == facts);
  const auto told = decode_status(encode_status(Answer{18, std::vector<Event>{event, event}}));
  REQUIRE(told.has_value());
  CHECK(std::get<std::vector<Event>>(std::get<Answer>(*told).told).size() == 2);
  CHECK(std::get<Question>(*decode_status("vc1 events? 5")).events);
  for (const auto* bad :
       {"", "vc1 status? ", "vc1 status? x", "vc1 status 5", "vc1 status 5 voters=1", "vc1 status 5 lease"}) {
    INFO(bad);
    CHECK_FALSE(decode_status(bad).has_value());
  }
}

TEST_CASE("a replica whose address another server has by now is not to be started again") {
  auto cluster = healthy();
  fail(cluster, 0, 1, true);
  const auto advice = [&] {
    const auto verdict = judge(cluster);
    const auto about = std::ranges::find(verdict.findings, Cause::replicas_failed, &Finding::cause);
    return about == verdict.findings.end() ? std::string() : remedy(cluster, *about);
  };
  CHECK(advice().starts_with("start 10.0.0.11:6379 again"));
  cluster.shards[1].nodes[1].address = "10.0.0.11:6379";
  CHECK(advice().starts_with("add a replica: "));
}

TEST_CASE("modules are compared only between servers that tell of theirs and have data", "[core][status]") {
  auto cluster = healthy();
  for (auto& shard : cluster.shards) {
    for (auto& node : shard.nodes) node.modules = {"swim"};
  }
  auto& nodes = cluster.shards[0].nodes;
  nodes[0].modules.emplace_back("json");
  CHECK(module_warnings(cluster).at(0) ==
        "the module 'json' is not loaded on 10.0.0.11:6379, 10.0.0.2:6379, 10.0.0.12:6379 and 2 more; load "
        "it on every server");
  cluster.shards.resize(1);
  nodes[1].arbiter = true;
  CHECK(module_warnings(cluster).empty());
  nodes[1].arbiter = false;
  nodes[1].modules.clear();  // as from an older release
  CHECK(module_warnings(cluster).empty());
}

TEST_CASE("a replica is ready only when it could take over from a primary that serves") {
  Cluster cluster = healthy();
  Node& primary = cluster.shards[0].nodes[0];
  Node& replica = cluster.shards[0].nodes[1];
  Readiness readiness;
  const auto reason = [&] { return readiness.why_not(cluster, {replica.id}); };
  CHECK(reason().empty());
  primary.facts->heirs.clear();
  CHECK(reason().ends_with("does not count it as a successor yet"));
  replica.no_failover = true;
  CHECK(reason().empty());
  replica.facts->in_sync = false;
  CHECK(reason().starts_with("it is not in sync"));
  primary.facts.reset();
  CHECK(reason().ends_with("has not answered"));
  primary.health = contract::Health::pfail;
  CHECK(reason().starts_with("it had not caught up"));
  CHECK(Readiness()
            .why_not(cluster, {replica.id})
            .empty());  // In a cold start, the primary may come only after this server.
}

TEST_CASE("a risk elsewhere makes a server unready only while it is settling") {
  Cluster cluster = healthy();
  const NodeId server = cluster.shards[0].nodes[0].id;
  CHECK(Readiness().why_not(cluster, {server, true}).empty());
  fail(cluster, 2, 1);
  CHECK(Readiness().why_not(cluster, {server, true}).starts_with("it has just started"));
  CHECK(Readiness().why_not(cluster, {server, false}).empty());
}

TEST_CASE("an empty server is unready while a shard lacks the replica that it will become") {
  Cluster cluster = healthy();
  Node spare = cluster.shards[0].nodes[1];
  spare.id = Rng(8).id<NodeId>();
  cluster.shards.emplace_back().nodes.push_back(spare);
  CHECK(Readiness().why_not(cluster, {spare.id, false, 1}).empty());
  fail(cluster, 2, 1);
  CHECK(Readiness().why_not(cluster, {spare.id, false, 1}).starts_with("it is about to become a replica"));
  CHECK(Readiness().why_not(cluster, {spare.id, false, 0}).empty());
}

TEST_CASE("a new server waits for a replica of another shard that is catching up") {
  Cluster cluster = healthy();
  const Candidate server{cluster.shards[0].nodes[1].id};
  Readiness veteran, newcomer;
  CHECK(veteran.why_not(cluster, server).empty());
  cluster.shards[2].nodes[1].facts->in_sync = false;
  CHECK(veteran.why_not(cluster, server).empty());
  CHECK(newcomer.why_not(cluster, server).starts_with("no replica of shard 3"));
}

TEST_CASE("a strict check holds a new server back while any shard has only one copy") {
  Cluster cluster = healthy();
  const Candidate strict{.id = cluster.shards[0].nodes[1].id, .is_strict = true};
  Readiness veteran, newcomer;
  CHECK(veteran.why_not(cluster, strict).empty());
  fail(cluster, 2, 1);
  CHECK(veteran.why_not(cluster, strict).empty());
  CHECK(newcomer.why_not(cluster, strict).find("has the only copy of shard 3") != std::string::npos);
  CHECK(newcomer.why_not(cluster, {strict.id}).empty());
  CHECK_FALSE(newcomer.why_not(cluster, strict).empty());
  fail(cluster, 2, 0);
  CHECK(newcomer.why_not(cluster, strict).ends_with("is not served"));
  CHECK(newcomer.why_not(healthy(), strict).empty());
}
