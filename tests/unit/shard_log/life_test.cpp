// Claims about whole shards in ordinary life and in the failures they are made for.
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>

#include "shard_log/log.hpp"
#include "shard_log/quorum.hpp"
#include "world.hpp"

using namespace vswim;
using namespace vswim::shard_log;
using namespace vswim::shard_log::test;

namespace {

constexpr auto no_role = Role{255};

contract::Write put(const std::string& key, const std::string& value) { return {key, value, std::nullopt}; }

bool all_in_epoch(World& world, std::size_t data, std::size_t witnesses) {
  const auto leader = world.leader();
  if (!leader) return false;
  const auto configuration = world.node(*leader).seat->status().configuration;
  std::size_t found_data = 0, found_witnesses = 0;
  for (const auto& voter : configuration.voters)
    (voter.role == Role::witness ? found_witnesses : found_data) += 1;
  return found_data == data && found_witnesses == witnesses;
}

// `data` members from node 0 on, then witness candidates.
void form(World& world, std::size_t data, std::size_t witnesses = 0) {
  world.bootstrap(0);
  std::vector<std::size_t> candidates;
  for (std::size_t i = data; i < world.size(); ++i) candidates.push_back(i);
  if (witnesses > 0) world.set_candidates(candidates);
  REQUIRE(world.run_until([&] { return world.primary() == 0; }, seconds(2)));
  for (std::size_t i = 1; i < data; ++i) {
    world.add_member(i);
    REQUIRE(
        world.run_until([&] { return world.node(i).core.on && world.leased(world.node(i)); }, seconds(5)));
  }
  REQUIRE(world.run_until([&] { return all_in_epoch(world, data, witnesses); }, seconds(5)));
  world.run_for(milliseconds(500));
  REQUIRE(world.broken() == "");
}

}  // namespace

TEST_CASE("a lone voter leads at once, is leased by itself and commits alone") {
  World world(1, 1);
  world.bootstrap(0);
  CHECK(world.run_until([&] { return world.primary() == 0; }, milliseconds(100)));
  const auto sequence = world.propose(0, {put("a", "1")});
  CHECK(world.run_until([&] { return world.outcome(0, sequence).has_value(); }, milliseconds(100)));
  CHECK(world.outcome(0, sequence) == contract::Outcome::ok);
  CHECK(world.broken() == "");
  world.crash(0);
  world.run_for(milliseconds(10));
  world.restart(0);
  CHECK(world.run_until([&] { return world.primary() == 0; }, milliseconds(1'200)));  // silence, then at once
  CHECK(world.oracle().value("a") == "1");
  CHECK(world.broken() == "");
}

TEST_CASE("shards take the shapes the plan names") {
  for (std::size_t data = 1; data <= 6; ++data) {
    World world(data, data + 1);
    form(world, data, data == 2 ? 1 : 0);
    std::size_t voters = voter_count(world.node(*world.leader()).seat->status().configuration);
    CHECK(voters == (data <= 1 ? 1U : data <= 4 ? 3U : 5U));
    CHECK(world.primary() == 0);
  }
}

TEST_CASE("the loss of a primary is proven and failed over in little more than T") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    World world(seed, 3);
    form(world, seed % 2 == 0 ? 3 : 2, seed % 2 == 0 ? 0 : 1);
    for (std::size_t i = 1; i < 3; ++i) {
      world.node(i).seat->advise_rank(world.local(world.node(i)), static_cast<std::uint32_t>(i - 1));
    }
    world.run_for(milliseconds(static_cast<std::int64_t>(seed * 17)));
    std::optional<Instant> proven;
    world.on_event = [&](std::size_t, const Event& event) {
      const auto* peer = std::get_if<PeerLease>(&event);
      if (peer != nullptr && peer->ended && peer->node == world.node(0).id && !proven) proven = world.now();
    };
    const auto killed = world.now();
    world.crash(0);
    CHECK(world.run_until([&] { return world.primary() == 1; }, seconds(5)));
    REQUIRE(proven);
    CHECK((*proven - killed).ms() <= 1'150);
    CHECK((world.now() - killed).ms() <= 1'200);
    CHECK(world.broken() == "");
  }
}

TEST_CASE("a leader whose Core comes only now tells it of the members that are gone") {
  World world(12, 3);
  form(world, 3);
  const auto leader = *world.leader();
  const auto lost = (leader + 1) % 3;
  std::size_t told = 0;
  world.on_event = [&](std::size_t node, const Event& event) {
    const auto* peer = std::get_if<PeerLease>(&event);
    told += node == leader && peer != nullptr && peer->ended && peer->node == world.node(lost).id ? 1 : 0;
  };
  world.crash(lost);
  world.run_for(seconds(5));
  REQUIRE(told == 1);
  world.node(leader).seat->set_has_core(world.local(world.node(leader)), true);
  world.run_for(seconds(5));
  CHECK(world.leader() == leader);
  CHECK(told == 2);
  CHECK(world.broken() == "");
}

TEST_CASE("without a witness two data members wait for each other, and with one they do not") {
  World world(5, 3);
  form(world, 2, 0);
  world.crash(0);
  CHECK_FALSE(world.run_until([&] { return world.leader().has_value(); }, seconds(10)));
  world.restart(0);
  CHECK(world.run_until([&] { return world.primary().has_value(); }, seconds(5)));
  world.set_candidates({2});  // it appears later: the leader changes the configuration by itself
  CHECK(world.run_until([&] { return all_in_epoch(world, 2, 1); }, seconds(5)));
  world.run_for(seconds(1));
  world.crash(*world.primary());
  CHECK(world.run_until([&] { return world.primary().has_value(); }, seconds(3)));
  CHECK(world.broken() == "");
}

namespace {
std::vector<Role> roles_at(World& world, std::size_t at) {  // of node 0, 1, ...
  std::vector<Role> roles;
  const auto configuration = world.node(at).seat->status().configuration;
  for (std::size_t i = 0; i < world.size(); ++i) {
    const auto* voter = find_voter(configuration, world.node(i).id);
    roles.push_back(voter == nullptr ? no_role : voter->role);
  }
  return roles;
}
}  // namespace

TEST_CASE("a dead witness is replaced at once, one that is silent and alive after its time") {
  const bool dead = GENERATE(true, false);
  Settings settings;
  settings.witness_replace_after = seconds(5);
  World world(6, 4, settings);
  form(world, 2, 1);
  const auto witness = roles_at(world, 0)[2] == Role::witness ? std::size_t{2} : std::size_t{3};
  const auto replaced = [&] {
    const auto roles = roles_at(world, 0);
    return roles[witness] == no_role && roles[5 - witness] == Role::witness;
  };
  world.crash(witness);
  if (dead) world.tell_dead();
  CHECK(world.run_until(replaced, seconds(3)) == dead);
  CHECK(world.run_until(replaced, seconds(4)));
  CHECK(world.primary() == 0);
  CHECK(world.broken() == "");
}

TEST_CASE(
    "the primary goes on alone when all others have died one after the other, and shares its vote again") {
  const bool witness_first = GENERATE(true, false);
  World world(31, 3);
  form(world, 2, 1);
  world.node(0).seat->advise_rank(world.local(world.node(0)), 0);
  const std::vector<std::size_t> order =
      witness_first ? std::vector<std::size_t>{2, 1} : std::vector<std::size_t>{1, 2};
  world.crash(order[0]);
  world.tell_dead();
  REQUIRE(world.run_until(
      [&] {
        return roles_at(world, 0) == std::vector{Role::data, Role::learner, no_role};
      },
      seconds(5)));
  world.crash(order[1]);
  world.tell_dead();
  bool lost = false;
  world.on_event = [&](std::size_t, const Event& event) {
    lost = lost || std::holds_alternative<LeaseLost>(event);
  };
  world.run_for(seconds(10));
  CHECK_FALSE(lost);
  CHECK(world.primary() == 0);
  world.restart(1);
  world.restart(2);
  world.tell_dead();
  const std::vector all{Role::data, Role::data, Role::witness};
  REQUIRE(world.run_until([&] { return roles_at(world, 0) == all; }, seconds(15)));
  world.run_for(seconds(1));
  world.crash(0);
  CHECK(world.run_until([&] { return world.primary() == 1; }, seconds(5)));
  CHECK(world.broken() == "");
}

TEST_CASE("nobody but the primary goes on alone, and nobody without a member that others hear") {
  const bool primary = GENERATE(true, false);
  World world(32, 3);
  form(world, 2, 1);
  world.node(0).seat->advise_rank(world.local(world.node(0)), primary ? 0 : 1);
  world.crash(1);
  const auto now = world.local(world.node(0));
  const auto lost = world.node(1).id;
  world.node(0).seat->set_dead(now, {lost}, primary ? std::set{lost} : std::set<NodeId>{});
  world.run_for(seconds(10));
  CHECK(roles_at(world, 0) == std::vector{Role::data, Role::data, Role::witness});
  CHECK(world.broken() == "");
}

TEST_CASE("a poorer witness gives way to a better one that offers its seat, and votes until then") {
  World world(21, 5);
  form(world, 2, 1);
  const auto witness = [&] {
    const auto voters = world.node(0).seat->status().configuration.voters;
    const auto found = std::ranges::find(voters, Role::witness, &Voter::role);
    return found == voters.end() ? world.size() : world.index_of(found->node);
  };
  const auto first = witness();
  const std::size_t better = first == 3 ? 2 : 3, same = 9 - better - first;
  const auto advise = [&](const std::vector<std::size_t>& nodes, const std::vector<std::size_t>& poorer) {
    WitnessCandidates candidates;
    for (const auto index : poorer) candidates.standings[world.node(index).id].cost = 1;
    for (const auto index : nodes) candidates.nodes.push_back(world.node(index).id);
    world.node(0).seat->set_witness_candidates(world.local(world.node(0)), std::move(candidates));
  };
  advise({first, same}, {same});  // of another witness
  world.run_for(seconds(3));
  CHECK(witness() == first);
  advise({better, same, first}, {});
  world.run_for(seconds(3));
  CHECK(witness() == first);
  world.crash(better);
  advise({better, same, first}, {same, first});  // who does not answer
  world.run_for(seconds(3));
  CHECK(witness() == first);
  world.restart(better);
  CHECK(world.run_until([&] { return witness() == better && all_in_epoch(world, 2, 1); }, seconds(15)));
  world.run_for(seconds(3));  // the advice is old now
  CHECK(witness() == better);
  CHECK(world.broken() == "");
}

TEST_CASE("a dead member of three gives its vote up, and the shard survives the loss of another") {
  World world(14, 4);
  form(world, 3);
  world.set_candidates({3});
  const auto counting = [&](std::size_t at, Role role) {
    const auto voters = world.node(at).seat->status().configuration.voters;
    return std::count_if(voters.begin(), voters.end(), [&](const Voter& v) { return v.role == role; });
  };
  world.crash(1);
  world.run_for(seconds(2));
  world.tell_dead();
  const auto two_and_witness = [&] {
    return counting(0, Role::data) == 2 && counting(0, Role::witness) == 1 && counting(0, Role::learner) == 1;
  };
  REQUIRE(world.run_until(two_and_witness, seconds(3)));
  world.run_for(seconds(1));
  world.crash(0);
  CHECK(world.run_until([&] { return world.primary() == 2; }, seconds(5)));
  world.restart(1);
  world.restart(0);
  world.tell_dead();
  CHECK(world.run_until([&] { return counting(2, Role::data) == 3 && counting(2, Role::witness) == 0; },
                        seconds(10)));
  CHECK(world.broken() == "");
}

TEST_CASE("a witness that lost its memory is noticed and given a new seat") {
  Settings settings;
  settings.witness_replace_after = seconds(5);
  World world(7, 3, settings);
  form(world, 2, 1);
  const auto old = world.node(2).uuid;
  world.lose_memory(2);
  CHECK(world.run_until(
      [&] {
        const auto configuration_there = world.node(0).seat->status().configuration;
        const auto* voter = find_voter(configuration_there, world.node(2).id);
        return voter != nullptr && voter->uuid != old && voter->uuid == world.node(2).uuid;
      },
      seconds(10)));
  CHECK(world.broken() == "");
}

TEST_CASE("leadership is handed over in round trips and nobody's lease ends") {
  World world(8, 3);
  form(world, 3);
  bool lost = false;
  world.on_event = [&](std::size_t, const Event& event) {
    lost = lost || std::holds_alternative<LeaseLost>(event);
  };
  const auto from = *world.leader();
  const auto to = (from + 1) % 3;
  const auto started = world.now();
  world.node(from).seat->transfer_leadership(world.local(world.node(from)), world.node(to).id);
  world.node(from).seat->on_timer(world.local(world.node(from)));
  world.propose(from, {});  // pumps the seat
  CHECK(world.run_until([&] { return world.leader() == to; }, seconds(2)));
  CHECK((world.now() - started).ms() < 100);
  const auto sequence = world.propose(from, {put("after", "1")});
  CHECK(world.run_until([&] { return world.outcome(from, sequence).has_value(); }, seconds(2)));
  CHECK(world.outcome(from, sequence) == contract::Outcome::ok);
  world.run_for(seconds(3));
  CHECK_FALSE(lost);
  CHECK(world.broken() == "");
}

TEST_CASE("a member that leaves gives its lease back and is not waited for") {
  World world(9, 3);
  form(world, 3);
  const auto leader = *world.leader();
  auto& node = world.node(leader);
  node.core.right = false;  // Core has stopped
  node.core.lease = Instant::long_ago();
  std::optional<Instant> released;
  world.on_event = [&](std::size_t, const Event& event) {
    if (std::holds_alternative<Released>(event)) released = world.now();
  };
  const auto started = world.now();
  node.seat->release(world.local(node), Ticket{7}, true);
  world.propose(leader, {});
  CHECK(world.run_until([&] { return world.leader() && *world.leader() != leader && world.primary(); },
                        seconds(2)));
  CHECK((world.now() - started).ms() < 200);
  // It waits at most half a lease for its vote to go.
  REQUIRE(world.run_until([&] { return released.has_value(); }, milliseconds(600)));
  CHECK(world.broken() == "");
}

TEST_CASE("a late release to an earlier leader clears nothing that the next one suspects (L9)") {
  World world(9, 3);
  form(world, 3);
  const auto from = *world.leader();
  const auto to = (from + 1) % 3;
  const auto member = (from + 2) % 3;
  const auto old_ballot = world.node(from).seat->status().promised;
  world.cut(member, to);  // it goes on with the lease of the released ballot
  bool called_dead = false;
  world.on_event = [&](std::size_t node, const Event& event) {
    const auto* lease = std::get_if<PeerLease>(&event);
    if (node != to || lease == nullptr || lease->node != world.node(member).id || !lease->ended) return;
    called_dead = called_dead || world.leased(world.node(member));
  };
  world.node(from).seat->transfer_leadership(world.local(world.node(from)), world.node(to).id);
  world.propose(from, {});  // pumps the seat
  REQUIRE(world.run_until([&] { return world.leader() == to; }, seconds(2)));
  REQUIRE(world.leased(world.node(member)));
  world.node(to).seat->step(world.local(world.node(to)), world.node(member).id,
                            LeaseRelease{{world.node(member).life}, {1}, old_ballot});
  world.propose(to, {put("after", "1")});
  world.run_for(seconds(3));
  CHECK_FALSE(called_dead);
  CHECK(world.broken() == "");
}

namespace {
// As its own last words would have it.
Death death_of(const Node& node) {
  return {node.id, {node.life}, node.seat->configuration().epoch, node.seat->dying_ballot()};
}
}  // namespace

TEST_CASE("a primary whose death is told is replaced in round trips, whoever led its log (L11)") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    World world(seed, 3);
    form(world, seed % 2 == 0 ? 3 : 2, seed % 2 == 0 ? 0 : 1);
    for (std::size_t i = 1; i < 3; ++i)
      world.node(i).seat->advise_rank(world.local(world.node(i)), static_cast<std::uint32_t>(i));
    if (seed % 4 == 0) {
      world.node(0).seat->transfer_leadership(world.local(world.node(0)), world.node(2).id);
      REQUIRE(world.run_until([&] { return world.leader() == 2; }, seconds(2)));
      world.run_for(seconds(2));  // until then it suspects leases of the ballot before
    }
    world.faults.delay_max = world.faults.delay_min;  // what comes out of order is sent again after T/8
    INFO("seed " << seed);
    const auto death = death_of(world.node(0));
    const auto killed = world.now();
    world.crash(0);
    for (std::size_t i = 1; i < 3; ++i) world.hear(i, death);
    CHECK(world.run_until([&] { return world.primary() && *world.primary() != 0; }, seconds(5)));
    CHECK((world.now() - killed).ms() <= 40);
    CHECK(world.broken() == "");
  }
}

TEST_CASE("the death of a former start takes nothing from the present one (L11)") {
  World world(9, 3);
  form(world, 3);
  const auto death = death_of(world.node(0));
  world.crash(0);
  world.run_for(seconds(3));
  world.restart(0);
  REQUIRE(world.run_until([&] { return world.leader() && world.leased(world.node(0)); }, seconds(5)));
  world.node(*world.leader()).seat->transfer_leadership(world.local(world.node(*world.leader())), death.node);
  REQUIRE(world.run_until([&] { return world.leader() == 0; }, seconds(5)));
  world.run_for(milliseconds(500));
  bool changed = false;
  world.on_event = [&](std::size_t, const Event& event) {
    const auto* lease = std::get_if<PeerLease>(&event);
    changed = changed || (lease != nullptr && lease->ended) || std::holds_alternative<LeaderChanged>(event);
  };
  for (std::size_t i = 1; i < 3; ++i) world.hear(i, death);
  world.run_for(seconds(3));
  CHECK_FALSE(changed);
  CHECK(world.broken() == "");
}

TEST_CASE("who leads after a death waits for the leases that the dead one had granted (L11)") {
  World world(9, 4);
  form(world, 4);
  const auto voters = world.newest().voters;
  const auto learner = world.index_of(std::ranges::find(voters, Role::learner, &Voter::role)->node);
  const auto dead = *world.leader();
  const auto death = death_of(world.node(dead));
  for (std::size_t i = 0; i < 4; ++i) {
    world.cut(learner, i);  // it holds a lease, and tells nobody any more what it shows
    world.cut(i, learner);
  }
  world.crash(dead);
  for (std::size_t i = 0; i < 4; ++i) {
    if (i != dead && i != learner) world.hear(i, death);
  }
  REQUIRE(world.run_until([&] { return world.leader() && world.leader() != dead; }, milliseconds(300)));
  const auto leader = *world.leader();
  const auto sequence = world.propose(leader, {put("after", "1")});
  const auto answered = [&] { return world.outcome(leader, sequence).has_value(); };
  REQUIRE(world.leased(world.node(learner)));
  CHECK(world.run_until([&] { return answered() || !world.leased(world.node(learner)); }, seconds(2)));
  CHECK_FALSE(answered());
  CHECK(world.run_until(answered, seconds(1)));
  CHECK(world.broken() == "");
}

TEST_CASE("removing members ends their seats; the last one closes the shard") {
  World world(10, 3);
  form(world, 3);
  world.remove_member(2);
  CHECK(world.run_until([&] { return all_in_epoch(world, 2, 0) && !world.node(2).seat; }, seconds(5)));
  world.remove_member(0);  // leads and is primary
  CHECK(world.run_until([&] { return world.primary() == 1 && all_in_epoch(world, 1, 0); }, seconds(8)));
  world.remove_member(1);
  CHECK(world.run_until([&] { return !world.node(1).seat; }, seconds(5)));
  CHECK(world.broken() == "");
}

TEST_CASE("a dead data member stays until somebody asks for its removal") {
  Settings settings;
  settings.witness_replace_after = seconds(5);
  World world(11, 3, settings);
  form(world, 3);
  world.crash(2);
  world.tell_dead();
  world.run_for(seconds(20));
  CHECK(all_in_epoch(world, 3, 0));
  world.remove_member(2);
  CHECK(world.run_until([&] { return all_in_epoch(world, 2, 0); }, seconds(5)));
  world.restart(2);  // hears that the shard moved on
  CHECK(world.run_until([&] { return !world.node(2).seat; }, seconds(5)));
  CHECK(world.broken() == "");
}

TEST_CASE("expected revisions are a compare-and-swap, and a proposal is applied once whatever is lost") {
  World world(12, 3);
  world.faults.drop_ppm = 200'000;
  world.faults.duplicate_ppm = 200'000;
  world.bootstrap(0);
  world.run_for(seconds(1));
  for (std::size_t i = 1; i < 3; ++i) world.add_member(i);
  REQUIRE(world.run_until([&] { return all_in_epoch(world, 3, 0); }, seconds(20)));
  int ok = 0, stale = 0;
  for (int round = 0; round < 30; ++round) {
    const auto a = world.propose(0, {put("key" + std::to_string(round), "a")});
    const auto b = world.propose(1, {put("key" + std::to_string(round), "b")});
    world.run_until([&] { return world.outcome(0, a) && world.outcome(1, b); }, seconds(5));
    for (const auto outcome : {world.outcome(0, a), world.outcome(1, b)}) {
      REQUIRE(outcome);
      ok += *outcome == contract::Outcome::ok;
      stale += *outcome == contract::Outcome::stale;
    }
  }
  CHECK(ok >= 25);
  CHECK(stale >= 20);
  CHECK(ok <= 30);
  CHECK(world.broken() == "");
}

TEST_CASE("a long log is compacted, and a member far behind takes the snapshot") {
  Settings settings;
  settings.tail_entries_max = 50;
  World world(13, 3, settings);
  form(world, 3);
  world.crash(2);
  for (int i = 0; i < 400; ++i) {
    world.propose(0, {put("k" + std::to_string(i), "v")});
    world.run_for(milliseconds(5));
  }
  CHECK(world.node(0).disk.size() < 300);
  world.restart(2);
  CHECK(world.run_until([&] { return world.leased(world.node(2)); }, seconds(4)));
  CHECK(world.node(2).core.registers.size() == world.node(0).core.registers.size());
  CHECK(world.broken() == "");
}

TEST_CASE("an oversized batch is refused, and without a leader nothing waits for ever") {
  Settings settings;
  settings.batch_bytes_max = 1'000;
  World world(14, 3, settings);
  form(world, 3);
  const auto large = world.propose(0, {put("a", std::string(2'000, 'x'))});
  CHECK(world.outcome(0, large) == contract::Outcome::failed);
  world.crash(0);
  world.crash(1);
  world.run_for(seconds(2));
  const auto lost = world.propose(2, {put("b", "1")});
  CHECK(world.run_until([&] { return world.outcome(2, lost).has_value(); }, seconds(4)));
  CHECK(world.outcome(2, lost) == contract::Outcome::failed);
  CHECK(world.broken() == "");
}

TEST_CASE("a candidate learns of a promise that outranks it, though the one it was made to is gone") {
  World world(5, 3);
  form(world, 2, 1);
  world.crash(0);
  world.crash(1);
  world.run_for(seconds(2));  // the witness supports nobody any more
  auto& witness = world.node(2);
  const auto epoch = witness.seat->status().configuration.epoch;
  witness.seat->step(world.local(witness), world.node(0).id,
                     Prepare{epoch, Ballot{50, world.node(0).id, 1}, {}, 0, 0, {}});
  REQUIRE(witness.seat->status().promised.round == 50);
  world.restart(1);
  CHECK(world.run_until([&] { return world.leader() == 1; }, seconds(5)));
  CHECK(world.broken() == "");
}

TEST_CASE("a data member that has lived in another shard for longer than any move takes is let go") {
  World world(6, 3);
  form(world, 3);
  const auto tell = [&] {
    for (std::size_t i = 0; i < 2; ++i)
      world.node(i).seat->set_elsewhere(world.local(world.node(i)), {world.node(2).id});
  };
  tell();
  world.run_for(world.settings.elsewhere_remove_after / 2);
  tell();
  CHECK(world.newest().voters.size() == 3);
  const auto two = [&] { return world.newest().voters.size() == 2; };
  CHECK(world.run_until(two, world.settings.elsewhere_remove_after));
  CHECK(world.broken() == "");
}

TEST_CASE("the last data member does not close its shard unless it said so") {
  World world(7, 1);
  form(world, 1);
  auto& last = world.node(0);
  std::vector<std::pair<contract::Outcome, std::string>> answers;
  world.on_event = [&](std::size_t, const Event& event) {
    if (const auto* done = std::get_if<MembershipDone>(&event))
      answers.emplace_back(done->outcome, done->text);
  };
  last.seat->request_member(world.local(last), {1}, false, last.id, last.uuid);
  world.run_for(seconds(1));
  REQUIRE(answers.size() == 1);
  CHECK(answers[0].first == contract::Outcome::failed);
  CHECK_FALSE(last.seat->status().ended);
  CHECK(world.primary() == 0);
  last.seat->request_member(world.local(last), {2}, false, last.id, last.uuid, true);
  CHECK(world.run_until([&] { return world.newest().voters.empty(); }, seconds(1)));
}

TEST_CASE("who is told again and again that the shard moves on waits for an Install once, then stands") {
  World world(8, 3);
  form(world, 3);
  world.crash(0);
  auto next = world.node(1).seat->status().configuration;
  next.epoch = next.epoch.next();
  const auto tell = [&] {
    for (const std::size_t i : {std::size_t{1}, std::size_t{2}}) {
      auto& node = world.node(i);
      node.seat->step(world.local(node), world.node(i == 1 ? 2 : 1).id, Moved{next});
    }
  };
  bool led = false;
  for (int i = 0; i < 50 && !led; ++i) {
    tell();
    world.run_for(milliseconds(100));
    led = world.leader().has_value();
  }
  CHECK(led);
  CHECK(world.broken() == "");
}

TEST_CASE("with two more witnesses any two voters may be lost at once, and a shard of two sends no more") {
  Settings settings;
  settings.tolerated_losses = 2;
  const auto idle = [](World& world) {
    const auto before = world.sent;
    world.run_for(seconds(10));
    return world.sent - before;
  };
  World usual(31, 7);
  form(usual, 2, 1);
  const auto usual_sent = idle(usual);
  for (std::size_t data = 2; data <= 4; ++data) {
    for (std::size_t first = 1; first < 5; ++first) {
      for (std::size_t second = first + 1; second < 5; ++second) {
        World world(31 + first * 5 + second, 7, settings);
        form(world, data, 5 - data);
        if (data == 2) CHECK(idle(world) <= usual_sent + 4);  // a heartbeat at the edge
        std::vector<std::size_t> voters;
        for (const auto& voter : world.node(0).seat->status().configuration.voters)
          if (voter.node != world.node(0).id) voters.push_back(world.index_of(voter.node));
        REQUIRE(voters.size() == 4);
        world.crash(voters[first - 1]);
        world.crash(voters[second - 1]);
        for (int i = 0; i < 50; ++i) {  // nobody notices
          world.run_for(milliseconds(100));
          INFO("data " << data << " lost " << voters[first - 1] << " " << voters[second - 1] << " after "
                       << i);
          REQUIRE(world.primary() == 0);
        }
        const auto sequence = world.propose(0, {put("a", "1")});
        CHECK(
            world.run_until([&] { return world.outcome(0, sequence) == contract::Outcome::ok; }, seconds(2)));
        CHECK(world.broken() == "");
      }
    }
  }
}

TEST_CASE("a witness that waits for its turn keeps its seat, however long the lease") {
  Settings settings;
  settings.lease_ttl = seconds(10);
  settings.tolerated_losses = 2;
  const auto data = GENERATE(std::size_t{2}, std::size_t{3}, std::size_t{4});
  World world(27, 7, settings);
  form(world, data, 5 - data);
  const auto epoch = world.newest().epoch;
  world.run_for(seconds(60));
  CHECK(world.newest().epoch == epoch);
}

TEST_CASE("who comes back with another seat is added at once, however long the lease") {
  Settings settings;
  settings.lease_ttl = seconds(30);
  World world(24, 3, settings);
  form(world, 3);
  world.remove_member(2);
  REQUIRE(world.run_until([&] { return all_in_epoch(world, 2, 0); }, seconds(5)));
  world.add_member(2);
  CHECK(world.run_until([&] { return all_in_epoch(world, 3, 0); }, seconds(2)));
  CHECK(world.broken() == "");
}

// Asked for a seat as a further witness, it had offered one; nothing came of it, for the second one never
// answered.
TEST_CASE("who offered a witness's seat before is added with the seat that it has now") {
  Settings settings;
  settings.lease_ttl = seconds(30);
  settings.tolerated_losses = 2;
  World world(25, 5, settings);
  world.part({4});
  form(world, 2, 1);
  world.run_for(seconds(10));
  world.lose_memory(3);
  world.add_member(3);
  const auto is_in = [&] {
    const auto* voter = find_voter(world.newest(), world.node(3).id);
    return voter != nullptr && voter->role != Role::witness;
  };
  CHECK(world.run_until(is_in, seconds(2)));
  CHECK(world.broken() == "");
}

TEST_CASE("of three witnesses each poorer one gives way to a better one") {
  Settings settings;
  settings.tolerated_losses = 2;
  World world(23, 8, settings);
  form(world, 2, 3);
  const auto is_witness = [&](std::size_t index) {
    const auto voters = world.node(0).seat->status().configuration.voters;
    return std::ranges::any_of(voters, [&](const Voter& voter) {
      return voter.node == world.node(index).id && voter.role == Role::witness;
    });
  };
  WitnessCandidates candidates;
  for (const bool first : {false, true}) {  // the better ones before those there are
    for (std::size_t index = 2; index < 8; ++index) {
      if (is_witness(index) != first) continue;
      candidates.nodes.push_back(world.node(index).id);
      if (first) candidates.standings[world.node(index).id].cost = 1;
    }
  }
  const auto better = [&] {
    return std::count_if(candidates.nodes.begin(), candidates.nodes.begin() + 3,
                         [&](const NodeId& id) { return is_witness(world.index_of(id)); });
  };
  REQUIRE(better() == 0);
  world.node(0).seat->set_witness_candidates(world.local(world.node(0)), candidates);
  REQUIRE(world.run_until([&] { return better() == 3; }, seconds(30)));
  const auto epoch = world.node(0).seat->status().configuration.epoch;
  world.run_for(seconds(30));
  CHECK(world.node(0).seat->status().configuration.epoch == epoch);
  CHECK(world.primary() == 0);
  CHECK(world.broken() == "");
}

TEST_CASE("voters move to where no zone has most of them, and not for a server that never answers") {
  Settings settings;
  settings.tolerated_losses = 2;
  struct Case {
    std::string members, others,
        voters;  // a letter is a server in that zone; the last of the others is chosen
  };
  const auto [members, others, voters] =
      GENERATE(Case{"ab", "aabc", "aabbc"}, Case{"aab", "aac", "abc"}, Case{"aabb", "ac", "aabbc"},
               Case{"aaabb", "c", "aabbc"}, Case{"aaaabb", "ac", "aabbc"});
  const auto zones = members + others;
  INFO(zones);
  World world(26, zones.size(), settings);
  const auto last = zones.size() - 1;
  world.part({last});
  form(world, members.size());
  WitnessCandidates candidates;
  for (std::size_t index = 0; index < zones.size(); ++index) {
    candidates.standings[world.node(index).id].zone = static_cast<std::uint64_t>(zones[index]);
    if (index >= members.size()) candidates.nodes.push_back(world.node(index).id);
  }
  world.node(0).seat->set_witness_candidates(world.local(world.node(0)), candidates);
  const auto comes_to_rest = [&] {
    world.run_for(seconds(15));
    const auto epoch = world.newest().epoch;
    world.run_for(seconds(30));
    return world.newest().epoch == epoch;
  };
  CHECK(comes_to_rest());
  world.heal();
  CHECK(comes_to_rest());
  std::string voting;
  for (const auto& voter : world.newest().voters)
    if (counts(voter)) voting += zones[world.index_of(voter.node)];
  std::ranges::sort(voting);
  CHECK(voting == voters);
  CHECK(world.primary() == 0);
  CHECK(world.broken() == "");
}

TEST_CASE("with two more witnesses a replica takes over although a witness died with the primary") {
  Settings settings;
  settings.tolerated_losses = 2;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    World world(seed, 6, settings);
    form(world, 2, 3);
    world.crash(0);
    world.crash(2 + seed % 4);
    CHECK(world.run_until([&] { return world.primary() == 1; }, seconds(5)));
    CHECK(world.broken() == "");
  }
}

namespace {
// One seat of epoch 2 whose peer `behind` is still in epoch 1 and answers by hand.
struct SeatWithLaggard {
  static NodeId node(std::uint8_t first) {
    NodeId id;
    id.bytes[0] = first;
    return id;
  }
  static VoterUuid uuid(std::uint8_t first) {
    VoterUuid id;
    id.bytes[0] = first;
    return id;
  }
  static constexpr Ballot installed_by(const NodeId& installer) { return {11, installer, 3}; }

  const NodeId self = node(1), behind = node(2), installer = node(3);
  const Configuration configuration{
      {2}, {{self, uuid(1), Role::data}, {behind, uuid(2), Role::data}, {installer, uuid(3), Role::data}}};
  Instant now{seconds(1'000).ns};
  ShardLog seat = ShardLog::vacant({}, {self, {}, uuid(1), {1}, true}, now, Rng(1));

  SeatWithLaggard() {
    seat.step(now, installer, Install{configuration, installed_by(installer), now, seconds(1), {}});
  }

  // Until `answer`, which hears what the laggard is sent, is content.
  Duration run(const std::function<bool(const Message&)>& answer) {
    const auto began = now;
    while (now - began < seconds(4)) {
      const auto output = seat.take_output();
      if (!output.records.empty()) seat.on_persisted(now, output.persist_upto);
      for (const auto& send : output.sends) {
        if (send.to == behind && answer(send.message)) return now - began;
      }
      now = std::max(now + microseconds(100), std::min(seat.next_deadline(), now + milliseconds(10)));
      seat.on_timer(now);
    }
    return now - began;
  }
  void grant(const PreVote& vote) { seat.step(now, behind, PreVoted{{1}, vote.ballot, uuid(2), true, {}}); }
  void refuse(const Prepare& prepare, const Ballot& promised) {
    seat.step(now, behind, Refused{{1}, prepare.ballot, uuid(2), promised, {}});
  }
};
}  // namespace

// Its promise binds it: neither a promise nor an Install can be had with the candidate's ballot, however long
// one asks.
TEST_CASE("a candidate outranks what a voter of the epoch before has promised, without waiting for it") {
  SeatWithLaggard world;
  const Ballot promised{12, world.installer, 3};
  std::optional<Ballot> refused;
  std::optional<Ballot> higher;
  const auto took = world.run([&](const Message& message) {
    if (const auto* vote = std::get_if<PreVote>(&message)) {
      if (!refused) world.grant(*vote);
      if (refused && vote->ballot > promised) higher = vote->ballot;
    } else if (const auto* prepare = std::get_if<Prepare>(&message)) {
      refused = prepare->ballot;
      world.refuse(*prepare, promised);
    }
    return higher.has_value();
  });
  REQUIRE(refused);
  CHECK(*refused < promised);
  CHECK(higher);
  CHECK(took.ms() < 1'500);
}

// Or who is installed so leads the sealed epoch on: nothing in its log says that it is over.
TEST_CASE("a state for who missed an epoch does not contain the Seal that ends that epoch") {
  SeatWithLaggard world;
  const auto ballot = SeatWithLaggard::installed_by(world.installer);
  Append append;
  append.epoch = {2};
  append.ballot = ballot;
  append.sent = world.now;
  append.ttl = seconds(1);
  append.whole = true;
  Hash128 chain;
  for (Revision revision = 1; revision <= 2; ++revision) {
    Entry entry;
    entry.revision = revision;
    entry.ballot = ballot;
    if (revision == 2) entry.seal = Configuration{{3}, world.configuration.voters};
    chain = entry.chain = chain_after(chain, entry);
    append.entries.push_back(entry);
  }
  append.committed = 2;
  world.seat.step(world.now, world.installer, append);
  REQUIRE(world.seat.status().committed == 2);
  REQUIRE(world.seat.status().sealed);

  std::optional<Snapshot> state;
  world.run([&](const Message& message) {
    if (const auto* vote = std::get_if<PreVote>(&message)) world.grant(*vote);
    if (const auto* prepare = std::get_if<Prepare>(&message)) world.refuse(*prepare, {});
    if (const auto* install = std::get_if<Install>(&message)) state = install->snapshot;
    return state.has_value();
  });
  REQUIRE(state);
  CHECK(state->revision == 1);
  CHECK(state->chain == append.entries.front().chain);
}

TEST_CASE("a busy primary is waited for as long as its command takes, another member for T/4 (L4)") {
  const std::size_t busy = GENERATE(0, 1);
  World world(33, 3);
  form(world, 3);
  REQUIRE(world.leader() == 0);
  world.node(0).seat->advise_rank(world.local(world.node(0)), 0);
  bool lost = false, renewed = true;
  world.on_event = [&](std::size_t index, const Event& event) {
    if (index != busy) return;
    lost = lost || std::holds_alternative<LeaseLost>(event);
    if (const auto* lease = std::get_if<LeaseUntil>(&event)) renewed = renewed && lease->renewed;
  };
  world.node(busy).core_free = world.now() + seconds(2);
  const auto sequence = world.propose(2, {put("a", "1")});
  world.run_for(milliseconds(1'900));
  CHECK(lost == (busy != 0));
  CHECK(world.leased(world.node(busy)) == (busy == 0));
  CHECK(world.outcome(2, sequence).has_value() == (busy != 0));
  world.run_for(seconds(1));
  CHECK(world.outcome(2, sequence) == contract::Outcome::ok);
  CHECK(world.leased(world.node(busy)));
  CHECK(renewed == (busy == 0));
  CHECK(world.broken() == "");
}

TEST_CASE("what is renewed in time is the same lease, and nothing else is") {
  Instant now = Instant{} + seconds(100);
  auto seat = ShardLog::bootstrap({}, {{{1}}, {{2}}, {{3}}, {1}, true}, now, Rng(1));
  std::vector<bool> leases;  // whether each was a renewal
  const auto turn = [&](Duration later) {
    now = now + later;
    seat.on_timer(now);
    for (auto output = seat.take_output(); !output.records.empty() || !output.events.empty();
         output = seat.take_output()) {
      for (const auto& event : output.events) {
        if (const auto* lease = std::get_if<LeaseUntil>(&event)) leases.push_back(lease->renewed);
        if (const auto* update = std::get_if<Updated>(&event)) seat.shown(now, update->revision);
      }
      if (!output.records.empty()) seat.on_persisted(now, output.persist_upto);
    }
    return std::exchange(leases, {});
  };
  const std::vector<bool> another{false}, same{true};
  CHECK(turn({}) == another);
  CHECK(turn(milliseconds(300)) == same);
  CHECK(turn(milliseconds(300)) == same);
  CHECK(turn(seconds(2)) == another);  // a thread that did not run for longer than the lease
  CHECK(turn(milliseconds(300)) == same);
  seat.on_clock_gap(now);
  CHECK(turn({}) == another);
}

TEST_CASE("a leader that nobody answers loses its lease once, whenever its heartbeats come") {
  Settings settings;
  settings.lease_ttl = GENERATE(milliseconds(100), seconds(1), seconds(20));
  constexpr std::int64_t phases = 200;  // a heartbeat has to fall into a thousandth of T
  for (std::int64_t phase = 0; phase < phases; ++phase) {
    CAPTURE(settings.lease_ttl.ms(), phase);
    World world(7, 3, settings);
    form(world, 3);
    const auto leader = *world.leader();
    world.run_for(settings.lease_ttl / 8 / phases * phase);
    const auto last = world.propose(leader, {put("a", "1")});  // D counts from here
    REQUIRE(world.run_until([&] { return world.outcome(leader, last).has_value(); }, settings.lease_ttl));
    std::size_t begun = 0;
    world.on_event = [&](std::size_t node, const Event& event) {
      const auto* lease = std::get_if<LeaseUntil>(&event);
      begun += node == leader && lease != nullptr && !lease->renewed ? 1 : 0;
    };
    world.part({leader});
    world.run_for(settings.lease_ttl * 2);
    REQUIRE(begun == 0);
    REQUIRE_FALSE(world.leased(world.node(leader)));
  }
}

TEST_CASE("a shard refuses more members than a configuration can hold, and keeps its primary") {
  World world(1, voters_max + 1);
  form(world, 1);
  for (std::size_t node = 1; node < world.size(); ++node) {
    world.add_member(node);
    world.run_until([&] { return world.node(node).core.on; }, seconds(1));
  }
  CHECK(world.newest().voters.size() == voters_max - 3);
  CHECK(world.primary() == 0);
  CHECK(world.broken().empty());
}
