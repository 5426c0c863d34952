#include <algorithm>
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <variant>

#include "cluster.hpp"
#include "core/assembly/components.hpp"
#include "core/failover/failover.hpp"

using namespace vswim;
using namespace vswim::core;
using namespace vswim::core::testing;

namespace {

// One shard: node 0 is primary of all slots, the others are its replicas.
std::unique_ptr<Cluster> one_shard(std::size_t nodes, std::uint64_t seed = 1) {
  auto cluster = make_cluster(seed);
  create_cluster(*cluster, nodes, 1);
  return cluster;
}

void write_some(Cluster& cluster, std::size_t node, int count) {
  for (int i = 0; i < count; ++i) cluster.write(node, static_cast<Slot>(i));
}

bool any_primary(Cluster& cluster, const std::vector<std::size_t>& nodes) {
  return std::any_of(nodes.begin(), nodes.end(), [&](std::size_t node) { return is_primary(cluster, node); });
}

}  // namespace

TEST_CASE("of two append-only files that of the later reign goes first, whatever its offset") {
  Rng rng(1);
  const auto one = rng.id<NodeId>(), other = rng.id<NodeId>();
  CHECK(stands_before({one, 5, false, 9}, {other, 1'000, false, 8}));
  CHECK(stands_before({one, 1'000, false, 9}, {other, 5, false, 9}));
  CHECK(stands_before({one, 1'000, false, 0}, {other, 5, false, 9}));  // a dump tells none
  CHECK(stands_before({one, 5, true, 0}, {other, 1'000, false, 9}));
  CHECK(stands_before({one, 5, false, 0, {"b", 9, 5}}, {other, 1'000, true, 0, {"a", 8, 1'000}}));
  CHECK(!stands_before({one, 1'000, true, 0, {"a", 8, 1'000}}, {other, 5, false, 0, {"b", 9, 5}}));
  NodeInfo info;
  info.loaded_reign = 9;
  CHECK(parse_node_info(node_info_text(info)) == info);
}

TEST_CASE("Core tells its provider who serves slots, and who is in which zone") {
  auto cluster = make_cluster();
  create_cluster(*cluster, 4, 2);
  const auto told = [&](std::size_t node) {  // "0:1 3:0a": the cost, and a letter for each zone
    std::string text;
    std::map<std::uint64_t, char> zones;
    for (std::size_t i = 0; i < cluster->size(); ++i) {
      for (const auto& [id, cost, zone, is_remote] : cluster->witness_costs(node)) {
        if (id.hex() != id_of(*cluster, i)) continue;
        text += std::to_string(i) + ":" + std::to_string(cost);
        if (zone != 0) text += zones.emplace(zone, static_cast<char>('a' + zones.size())).first->second;
        text += " ";
      }
    }
    return text;
  };
  cluster->run_for(seconds(2));
  for (const std::size_t node : {0U, 2U}) CHECK(told(node) == "1:1 ");
  for (const std::size_t node : {1U, 3U}) CHECK(told(node) == "0:1 ");
  cluster->crash(0);
  CHECK(cluster->run_until([&] { return told(1) == "2:1 "; }, seconds(10)));
  Settings settings;
  settings.availability_zone = "one";
  for (const std::size_t node : {1U, 2U}) cluster->configure(node, settings);
  settings.availability_zone = "two";
  const auto empty = cluster->add_node(settings);
  CHECK(is_ok(cluster->command(empty, {"MEET", "127.0.0.1", "7001"})));
  CHECK(cluster->run_until([&] { return told(1) == "1:0a 2:1a 4:0b "; }, seconds(5)));
  CHECK(told(empty) == "1:1a 2:1a 4:0b ");
}

TEST_CASE("a failed primary is replaced by its replica, which keeps the slots under a higher epoch") {
  auto cluster = make_cluster();
  create_cluster(*cluster, 6, 3);
  cluster->write(0, 7);
  cluster->run_for(seconds(1));
  // The replicas had 4 to 6 before they were replicas: the current epoch never goes back.
  for (std::size_t i = 0; i < 6; ++i) CHECK(info_field(*cluster, i, "cluster_current_epoch") == "6");
  cluster->crash(0);
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 3); }, seconds(3)));
  CHECK(cluster->write(3, 7));
  cluster->run_for(seconds(1));
  for (std::size_t i = 1; i < 6; ++i) {
    const auto line = node_line(*cluster, i, 3);
    CHECK(line[2] == std::string(i == 3 ? "myself," : "") + "master");
    CHECK(line[6] == "7");
    CHECK(line.back() == "0-5460");
    CHECK(node_line(*cluster, i, 0)[2] == "slave,fail");
    CHECK(node_line(*cluster, i, 0)[7] == "disconnected");
    CHECK(info_field(*cluster, i, "cluster_state") == "ok");
  }
  for (const auto* words : {"detected as failed", "starting an election", "elected", "promoted"}) {
    CHECK(noted(*cluster, 3, words));
  }
}

TEST_CASE("the replica with the highest offset wins, twenty times of twenty") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    auto cluster = one_shard(4, seed);
    const std::size_t best = 1 + seed % 3;
    write_some(*cluster, 0, 50);
    cluster->run_for(seconds(2));
    for (std::size_t i = 1; i < 4; ++i) cluster->engine(i).frozen = i != best;
    write_some(*cluster, 0, 10);
    cluster->run_for(milliseconds(60));
    cluster->crash(0);
    INFO("seed " << seed << ", best " << best);
    REQUIRE(cluster->run_until([&] { return any_primary(*cluster, {1, 2, 3}); }, seconds(5)));
    CHECK(is_primary(*cluster, best));
    cluster->run_for(seconds(2));
    for (std::size_t i = 1; i < 4; ++i) {
      CHECK(is_primary(*cluster, i) == (i == best));
      if (i != best) CHECK(cluster->engine(i).follows->hex() == id_of(*cluster, best));
    }
  }
}

TEST_CASE("the returning old primary follows and serves nothing as primary") {
  auto cluster = one_shard(3);
  write_some(*cluster, 0, 5);
  cluster->run_for(seconds(1));
  cluster->crash(0);
  REQUIRE(cluster->run_until([&] { return any_primary(*cluster, {1, 2}); }, seconds(3)));
  cluster->restart(0, {5, 50});
  const std::size_t heir = is_primary(*cluster, 1) ? 1 : 2;
  cluster->run_for(seconds(2));
  CHECK_FALSE(is_primary(*cluster, 0));
  CHECK_FALSE(cluster->write(0, 7));
  REQUIRE(cluster->engine(0).follows);
  CHECK(cluster->engine(0).follows->hex() == id_of(*cluster, heir));
  CHECK(cluster->engine(0).report.link_up);
}

TEST_CASE("a primary that is cut off stops serving at its deadline and blocked clients end") {
  auto cluster = one_shard(3);
  cluster->cut(0, true);
  const auto end = cluster->now() + seconds(4);
  while (cluster->now() < end) {
    cluster->run_for(milliseconds(10));
    CHECK_FALSE((cluster->write(0, 1) && (cluster->write(1, 1) || cluster->write(2, 1))));
  }
  CHECK(any_primary(*cluster, {1, 2}));
  const auto& done = cluster->engine(0).done;
  CHECK(std::any_of(done.begin(), done.end(),
                    [](const EngineAction& action) { return std::holds_alternative<CutOff>(action); }));
  CHECK(cluster->core(0).routing().lapses > 0);
  CHECK_FALSE(cluster->core(0).may_feed(cluster->now(), {}));
  cluster->cut(0, false);
  cluster->run_for(seconds(2));
  CHECK_FALSE(is_primary(*cluster, 0));
  CHECK(cluster->engine(0).follows);
}

TEST_CASE("a replica with replica-no-failover does not stand") {
  auto cluster = one_shard(3);
  forbid_failover(*cluster, 1);
  write_some(*cluster, 0, 5);
  cluster->run_for(seconds(2));
  CHECK(node_line(*cluster, 0, 1)[2] == "slave,nofailover");
  cluster->engine(2).frozen = true;  // the one that may stand has less
  write_some(*cluster, 0, 5);
  cluster->run_for(seconds(1));
  cluster->crash(0);
  REQUIRE(cluster->run_until([&] { return any_primary(*cluster, {1, 2}); }, seconds(5)));
  CHECK(is_primary(*cluster, 2));
  CHECK(noted(*cluster, 1, "cluster-replica-no-failover"));
}

TEST_CASE("replica-validity-factor bounds the age of a replica that stands") {
  Settings settings;
  settings.node_timeout = seconds(15);
  settings.repl_ping_period = seconds(10);
  settings.replica_validity_factor = 10;
  EngineReport replica;
  replica.is_replica = true;
  replica.down_since_ms = 175'000;  // 160 s after one node timeout is taken off: the limit
  CHECK(why_not_stand(replica, true, settings).empty());
  replica.down_since_ms = 175'001;
  CHECK_FALSE(why_not_stand(replica, true, settings).empty());
  settings.replica_validity_factor = 0;
  CHECK(why_not_stand(replica, true, settings).empty());
}

TEST_CASE("who stepped down is without a primary since its link was lost, not since it follows") {
  const SlotKeyCounts counts;
  LocalNode node(settings_for(0), counts, Instant{} + seconds(1));
  Components parts(node, Rng(1));
  node.engine.last_role = Follow{{}, "10.0.0.2", 6379};
  node.copy.on_serving();
  node.copy.on_new_primary(true);
  node.engine.last_role_at = node.clock.now;
  EngineReport report;
  report.is_replica = true;
  node.clock.now = node.clock.now + seconds(2);
  parts.role.on_report(report);
  CHECK(node.engine.report.down_since_ms == 2'000);  // it never had one
  report.link_up = true;
  parts.role.on_report(report);
  node.clock.now = node.clock.now + seconds(600);
  report.link_up = false;
  parts.role.on_report(report);
  CHECK(node.engine.report.down_since_ms == 0);  // the server counts whole seconds
}

TEST_CASE("a replica that never completed a sync never stands, and says so") {
  auto cluster = make_cluster();
  cluster->add_node(settings_for(0));
  cluster->add_node(settings_for(1));
  cluster->engine(1).frozen = true;
  CHECK(is_ok(cluster->command(0, {"ADDSLOTSRANGE", "0", "16383"})));
  CHECK(is_ok(cluster->command(1, {"MEET", "127.0.0.1", "7000"})));
  cluster->run_for(seconds(1));
  CHECK(is_ok(cluster->command(1, {"REPLICATE", id_of(*cluster, 0)})));
  cluster->run_for(seconds(2));
  cluster->crash(0);
  cluster->run_for(seconds(10));
  CHECK_FALSE(is_primary(*cluster, 1));
  CHECK(noted(*cluster, 1, "no sync with the shard's latest primary"));
}

TEST_CASE("who is left alone in a shard whose primary went elsewhere stands with what it has") {
  auto cluster = make_cluster();
  for (std::size_t node = 0; node < 3; ++node) cluster->add_node(partial_settings_for(node));
  CHECK(is_ok(cluster->command(2, {"ADDSLOTSRANGE", "0", "16383"})));
  for (std::size_t node = 0; node < 2; ++node)
    CHECK(is_ok(cluster->command(node, {"MEET", "127.0.0.1", "7002"})));
  cluster->run_for(seconds(1));
  CHECK(is_ok(cluster->command(1, {"REPLICATE", id_of(*cluster, 0)})));
  cluster->run_for(seconds(2));
  cluster->crash(0);
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(10)));
  cluster->restart(0, {1, 0});       // with a key, without it follows its primary elsewhere
  cluster->engine(0).frozen = true;  // never gets a sync of its successor
  cluster->run_for(seconds(2));
  CHECK_FALSE(is_primary(*cluster, 0));
  CHECK(is_ok(cluster->command(1, {"REPLICATE", id_of(*cluster, 2)})));
  CHECK(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(10)));
}

TEST_CASE("replicas advise their rank before any failure, the primary stands first") {
  CHECK(rank_of({NodeId{{1}}, 10}, {{NodeId{{2}}, 20}, {NodeId{{3}}, 10}, {NodeId{{4}}, 5}}) == 1);
  CHECK(rank_of({NodeId{{3}}, 10}, {{NodeId{{2}}, 20}, {NodeId{{1}}, 10}}) == 2);
  CHECK(rank_of({NodeId{{3}}, 10}, {}) == 0);
}

TEST_CASE("a graceful end hands primaryship to a replica that has everything, within two seconds") {
  auto cluster = one_shard(3);
  write_some(*cluster, 0, 20);
  cluster->run_for(milliseconds(1));
  const auto offset = cluster->engine(0).report.offset;
  cluster->core(0).begin_graceful_end(cluster->now());
  CHECK_FALSE(cluster->write(0, 1));
  REQUIRE(cluster->run_until([&] { return cluster->graceful_end_done(0); }, seconds(2)));
  CHECK(noted(*cluster, 0, "handed over"));
  REQUIRE(cluster->run_until([&] { return any_primary(*cluster, {1, 2}); }, milliseconds(500)));
  const std::size_t heir = is_primary(*cluster, 1) ? 1 : 2;
  CHECK(cluster->engine(heir).report.offset >= offset);
  const auto& routing = cluster->core(0).routing();
  CHECK(decide(routing, {0, true, false, false, false}, cluster->now()) == Decision::moved);
  CHECK(routing.routes[routing.owner[0]].endpoint == "127.0.0.1:" + std::to_string(settings_for(heir).port));
}

TEST_CASE("a graceful end names a replica that may not stand by itself if that is asked, after others") {
  const bool asked = GENERATE(true, false);
  auto cluster = one_shard(3);
  write_some(*cluster, 0, 20);
  forbid_failover(*cluster, 1);
  cluster->run_for(seconds(2));
  cluster->engine(2).frozen = true;
  write_some(*cluster, 0, 20);
  cluster->core(0).begin_graceful_end(cluster->now(), asked);
  REQUIRE(cluster->run_until([&] { return cluster->graceful_end_done(0); }, seconds(3)));
  CHECK(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(1)) == asked);
}

TEST_CASE("a graceful end without anybody who may be named does not wait") {
  auto cluster = one_shard(2);
  forbid_failover(*cluster, 1);
  cluster->run_for(seconds(2));
  cluster->core(0).begin_graceful_end(cluster->now());
  REQUIRE(cluster->run_until([&] { return cluster->graceful_end_done(0); }, milliseconds(500)));
  CHECK_FALSE(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(3)));
}

TEST_CASE("a graceful end without a replica that catches up releases after its limit") {
  auto cluster = one_shard(2);
  cluster->engine(1).frozen = true;
  write_some(*cluster, 0, 20);
  cluster->run_for(seconds(1));
  cluster->core(0).begin_graceful_end(cluster->now());
  const auto start = cluster->now();
  REQUIRE(cluster->run_until([&] { return cluster->graceful_end_done(0); }, seconds(3)));
  CHECK(cluster->now() - start <= seconds(2));
  CHECK(noted(*cluster, 0, "no replica caught up"));
}

TEST_CASE("a graceful end waits, still primary, for a replica that the server waits for") {
  auto cluster = one_shard(2);
  cluster->engine(0).report.replicas = 1;
  cluster->engine(1).frozen = true;
  write_some(*cluster, 0, 20);
  cluster->run_for(seconds(1));
  const auto offset = cluster->engine(0).report.offset;
  cluster->core(0).begin_graceful_end(cluster->now());
  REQUIRE(cluster->run_until([&] { return cluster->graceful_end_done(0); }, seconds(2)));
  cluster->run_for(seconds(8));
  CHECK(is_primary(*cluster, 0));
  CHECK_FALSE(cluster->write(0, 1));
  CHECK(decide(cluster->core(0).routing(), {0, false, false, false, false}, cluster->now()) ==
        Decision::serve);
  cluster->engine(1).frozen = false;
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(2)));
  CHECK(cluster->engine(1).report.offset >= offset);
}

TEST_CASE("a shutdown that fails after its hand-over leaves a node that follows, and can serve again") {
  auto cluster = one_shard(2);
  write_some(*cluster, 0, 20);
  cluster->core(0).begin_graceful_end(cluster->now());
  REQUIRE(cluster->run_until([&] { return cluster->graceful_end_done(0); }, seconds(2)));
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(1)));
  cluster->core(0).cancel_graceful_end(cluster->now());
  REQUIRE(cluster->run_until(
      [&] { return cluster->engine(0).report.is_replica && cluster->engine(0).report.link_up; }, seconds(5)));
  cluster->run_for(seconds(3));
  cluster->core(1).begin_graceful_end(cluster->now());
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(5)));
  CHECK(cluster->write(0, 1));
}

TEST_CASE("a shutdown that fails while the lease is given back waits for the next lease") {
  auto cluster = one_shard(1);
  cluster->core(0).begin_graceful_end(cluster->now());
  cluster->core(0).cancel_graceful_end(cluster->now());
  CHECK_FALSE(is_primary(*cluster, 0));
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(5)));
}

TEST_CASE("a shutdown that fails during its hand-over holds writes until the log has named somebody") {
  auto cluster = one_shard(2);
  write_some(*cluster, 0, 20);
  cluster->run_for(seconds(1));
  cluster->core(0).begin_graceful_end(cluster->now());
  REQUIRE(cluster->run_until([&] { return noted(*cluster, 0, "handing primaryship"); }, seconds(1)));
  cluster->core(0).cancel_graceful_end(cluster->now());
  CHECK_FALSE(cluster->write(0, 1));
  REQUIRE(cluster->run_until([&] { return cluster->write(0, 1) || cluster->write(1, 1); }, seconds(5)));
}

TEST_CASE("a lone primary whose shutdown fails serves again") {
  auto cluster = one_shard(1);
  write_some(*cluster, 0, 20);
  cluster->core(0).begin_graceful_end(cluster->now());
  REQUIRE(cluster->run_until([&] { return cluster->graceful_end_done(0); }, seconds(2)));
  CHECK_FALSE(cluster->write(0, 1));
  cluster->core(0).cancel_graceful_end(cluster->now());
  REQUIRE(cluster->run_until([&] { return is_primary(*cluster, 0); }, seconds(5)));
  CHECK(cluster->write(0, 1));
}

TEST_CASE("a planned hand-over needs no replica to know the newest name of its primary's history") {
  const auto cluster = make_cluster();
  create_cluster(*cluster, 2, 1);
  cluster->engine(0).report.history = "one";
  cluster->run_for(seconds(2));
  cluster->engine(1).frozen = true;  // linked on, and it has everything
  cluster->engine(0).report.history = "two";
  cluster->engine(0).report.former_names = {"one"};
  cluster->run_for(seconds(2));
  REQUIRE(cluster->engine(1).report.history == "one");
  REQUIRE(is_ok(cluster->command(1, {"FAILOVER"})));
  CHECK(cluster->run_until([&] { return is_primary(*cluster, 1); }, seconds(2)));
}

TEST_CASE("a primary that comes back under another port is followed there") {
  auto cluster = one_shard(2);
  auto settings = settings_for(0);
  settings.port = 7'100;
  cluster->configure(0, settings);
  cluster->run_for(seconds(1));
  const auto& done = cluster->engine(1).done;
  const auto last = std::find_if(done.rbegin(), done.rend(), [](const EngineAction& action) {
    return std::holds_alternative<Follow>(action);
  });
  REQUIRE(last != done.rend());
  CHECK(std::get<Follow>(*last).port == 7'100);
}

TEST_CASE("a deposed primary that was not yet in sync with its successor stands behind one that was") {
  const Candidate deposed{NodeId{{1}}, 500, false}, synced{NodeId{{2}}, 100, true};
  CHECK(stands_before(synced, deposed));
  CHECK(rank_of(deposed, {synced}) == 1);
  CHECK(rank_of(synced, {deposed}) == 0);
}

TEST_CASE("who hears less than half of the members suspects the others, and is not sure") {
  auto cluster = make_cluster();
  create_cluster(*cluster, 6, 3);
  const auto flags_of = [&](std::size_t node) { return node_line(*cluster, 5, node)[2]; };
  for (const std::size_t i : {0, 1, 2}) cluster->crash(i);
  cluster->run_for(seconds(5));
  for (const std::size_t i : {0, 1, 2}) CHECK(flags_of(i) == "slave,fail");
  cluster->crash(3);
  cluster->run_for(seconds(5));
  for (const std::size_t i : {0, 1, 2}) CHECK(flags_of(i) == "slave,fail?");
  CHECK(flags_of(3) == "master,fail?");
  CHECK(info_field(*cluster, 5, "cluster_slots_fail") == "0");
  CHECK(info_field(*cluster, 5, "cluster_slots_pfail") == "5461");
}
