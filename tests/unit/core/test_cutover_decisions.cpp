// The formats of a cutover, and its decisions: who follows which shard, who takes which slots, and whom the fence closes.
#include <catch2/catch_test_macros.hpp>

#include "core/cutover/coordinator.hpp"
#include "core/cutover/fence.hpp"
#include "core/cutover/placement.hpp"

namespace vswim::core::cutover::decisions {
namespace {

NodeId node(char digit) { return NodeId::parse(std::string(40, digit)).value_or(NodeId{}); }
SlotSet slots(const char* list) { return parse_slot_list(list).value_or(SlotSet{}); }

Report follower(const char* primary, std::uint64_t offset, const char* listed, const char* with_keys) {
  Report report{.id = 1, .primary = primary, .version = source::stream_position("history", offset)};
  report.slots = slots(listed);
  report.with_keys = slots(with_keys);
  return report;
}

template <class Kind>
Kind passed_on(const Kind& message, bool with_further_fields) {
  return std::get<Kind>(decode_message(encode_message(message, with_further_fields)).value_or(Kind{}));
}

ServerResponse server_with(const std::string& info, const std::string& own_slots,
                           const std::string& other_nodes = "") {
  return {0,
          {Reply::bulk(info),
           Reply::bulk("a a:1@1 myself,master - 0 0 1 connected " + own_slots + "\n" + other_nodes),
           Reply::bulk("")},
          ""};
}

}  // namespace

TEST_CASE("the record and the messages of release 95ba3dd keep their form") {
  const CutoverRecord record{{{"::1", 7001}, slots("3-9,11")}, true};
  CHECK(record_text(record) == "TAKEN ::1 7001 3-9,11");
  CHECK(parse_cutover_record(record_text(record)) == record);
  for (const char* bad : {"", "TAKING a 1", "TAKING a 0 1", "TAKING a 1 9-3", "GONE a 1 3", "TAKING a b 1 3"})
    CHECK_FALSE(parse_cutover_record(bad));
  CHECK(encode_message(Request{7, Stage::paused, true, false, record.source}, false) ==
        "vc1 outside? 7 2 1 0");
  const Report report{8, Stage::complete, true, 99, true, "a:1", "why \n not", "loss", {"note"}, seconds(1)};
  CHECK(encode_message(report, false) == "vc1 outside 8 3 1 99 1 a:1 why   not\nloss\nnote");
  CHECK(encode_message(passed_on(report, false), false) == encode_message(report, false));
  CHECK(passed_on(Report{}, false).primary.empty());
  CHECK(passed_on(Report{.id = 1, .notes = std::vector(1'000, std::string(1'000, 'x'))}, true).id == 1);
  for (const char* bad : {"vc1 outside? 1 9 0 0", "vc1 outside? 1 1 0", "vc1 outside 1 1 1 1 1",
                          "vc1 cutover", "vc1 status 1", ""})
    CHECK_FALSE(decode_message(bad));
}

TEST_CASE("the source record and the further fields of messages are read as they were written") {
  const SourceRecord record{
      FollowedShard{{"::1", 7001}, slots("3-9")}, {{"a", 1}, {"b", 2}}, true, "history", {{"c", 3}}};
  CHECK(parse_source_record(record_text(record) + " later=1") == record);
  CHECK(parse_source_record(record_text(SourceRecord{})) == SourceRecord{});
  const auto request =
      passed_on(Request{7, Stage::complete, false, true, record.followed, record.servers}, true);
  CHECK((request.assignment == record.followed && request.demote_to == record.servers));
  auto sent = follower("a:1", 5, "0-9", "1,3");
  sent.lag = milliseconds(80);
  const auto report = passed_on(sent, true);
  CHECK((report.lag == sent.lag && report.version == sent.version && report.slots == sent.slots &&
         report.with_keys == sent.with_keys));
}

TEST_CASE("copies with different slots all take over, even if they hold back from the same primary") {
  Reports reports{{node('1'), follower("a:1", 5, "0-9", "1")},
                  {node('2'), follower("a:1", 6, "0-9", "7")},
                  {node('3'), follower("a:1", 4, "0-9", "1")}};
  for (auto& [id, report] : reports) report.copy = CopyKind::withheld;
  CHECK(choose_successors(reports, {}, slots("0-9")).shards ==
        std::map<NodeId, FollowedShard>{{node('1'), {{"a", 1}, slots("1")}},
                                        {node('2'), {{"a", 1}, slots("0,2-9")}}});
}

TEST_CASE("the newest copy takes over, even from a server that does not know its primary") {
  Reports reports{{node('1'), follower("a:1", 5, "0-9", "1")}, {node('2'), follower("a:1", 6, "0-9", "1")}};
  CHECK(choose_successors(reports, {}, slots("0-9")).shards.begin()->first == node('2'));
  reports[node('3')] = follower("", 7, "", "1");
  CHECK(choose_successors(reports, {}, slots("0-9")).shards ==
        std::map<NodeId, FollowedShard>{{node('3'), {{"a", 1}, slots("0-9")}}});
}

TEST_CASE("copies without comparable versions are ranked by their kind") {
  const auto at_node_2 = [](const NodeId& id, const std::string&) { return id == node('2'); };
  const auto successor = [&](const Report& first, const Report& second) {
    const auto chosen =
        choose_successors({{node('1'), passed_on(first, true)}, {node('2'), passed_on(second, true)}}, {},
                          slots("0-9"), at_node_2);
    return chosen.shards.empty() ? NodeId{} : chosen.shards.begin()->first;
  };
  auto restarted = follower("a:1", 5, "0-9", "1");
  restarted.key_count = 100;
  Report old_primary{.id = 1, .with_keys = slots("1"), .copy = CopyKind::append_only, .key_count = 50};
  CHECK(successor(restarted, old_primary) == node('2'));
  --old_primary.key_count;
  CHECK(successor(restarted, old_primary) == node('1'));

  restarted.copy = CopyKind::withheld;
  CHECK(successor(restarted, follower("a:1", 6, "0-9", "1")) == node('1'));

  const Report empty{.id = 1, .primary = "a:1", .slots = slots("0-9"), .copy = CopyKind::none};
  CHECK(successor(empty, empty) == NodeId{});
}

TEST_CASE("a server that never saw the source takes over a shard only if no follower has it") {
  const std::vector<FollowedShard> source{{{"a", 1}, slots("0-4")}, {{"b", 1}, slots("5-9")}};
  const auto successor_of_b = [&](const char* with_keys) {
    Report late{.id = 1, .version = source::stream_position("other", 9), .with_keys = slots(with_keys)};
    auto chosen = choose_successors({{node('1'), follower("a:1", 5, "0-4", "1")}, {node('2'), late}}, source,
                                    slots("0-9"));
    return chosen.shards[node('2')].slots;
  };
  CHECK(successor_of_b("5,7") == slots("5-9"));
  CHECK(successor_of_b("1").none());
  CHECK(successor_of_b("1,7").none());
}

TEST_CASE("a copy of another history is not discarded, whatever its key count and offset") {
  auto stale = follower("a:1", 5, "0-9", "1");
  stale.key_count = 100;
  stale.lag = seconds(9);
  const auto is_in_doubt = [&](const DataVersion& version, std::uint64_t key_count, bool is_old_primary) {
    const Report other{.id = 1, .version = version, .with_keys = slots("1"), .key_count = key_count};
    return choose_successors({{node('1'), stale}, {node('2'), other}}, {}, slots("0-9"),
                             [&](const NodeId&, const std::string&) { return is_old_primary; })
        .doubt.has_value();
  };
  for (const std::uint64_t key_count : {1U, 100U, 101U}) {
    CAPTURE(key_count);
    CHECK(is_in_doubt(source::stream_position("promoted", 4), key_count, false));
    CHECK(is_in_doubt(source::stream_position("promoted", 6), key_count, false));
    CHECK(is_in_doubt({}, key_count, false));
    CHECK(is_in_doubt({}, key_count, true) == (key_count > stale.key_count));
    CHECK_FALSE(is_in_doubt(source::stream_position("history", 4), key_count, false));
  }
  CHECK_FALSE(is_in_doubt(source::stream_position("promoted", 6), 0, false));
}

TEST_CASE("an append-only file without a version is discarded only for the copy of its own primary") {
  const Report file{
      .id = 1, .primary = "a:1", .with_keys = slots("1"), .copy = CopyKind::append_only, .key_count = 100};
  const auto is_in_doubt = [&](const Report& other, const NodeId& old_primary) {
    return choose_successors({{node('1'), other}, {node('2'), file}}, {}, slots("0-9"),
                             [&](const NodeId& one, const std::string&) { return one == old_primary; })
        .doubt.has_value();
  };
  CHECK(is_in_doubt(follower("a:1", 5, "0-9", "1"), NodeId{}));
  CHECK(is_in_doubt(file, NodeId{}));
  CHECK_FALSE(is_in_doubt(file, node('1')));
  CHECK_FALSE(is_in_doubt(file, node('2')));
}

TEST_CASE("a replica is named if its term is later, or if the follower of its slots has much less") {
  auto own_follower = follower("a:1", 900, "0-9", "1");
  own_follower.key_count = 49;
  own_follower.version_in_shard = {"history", 2, 900};
  Report replica{
      .id = 1, .version = source::stream_position("later", 5), .with_keys = slots("1"), .key_count = 100};
  replica.follower = node('1');
  const auto is_named = [&] {
    return replica_with_newer_copy({{node('1'), own_follower}, {node('2'), passed_on(replica, true)}}) ==
           node('2');
  };
  replica.version_in_shard = {"later", 1, 5};
  CHECK_FALSE(is_named());
  replica.version_in_shard.term = 3;
  CHECK(is_named());

  for (const auto& absent : {node('3'), NodeId{}}) {
    replica.follower = absent;
    replica.with_keys = slots("1");
    own_follower.key_count = 50;
    CHECK_FALSE(is_named());
    own_follower.key_count = 49;
    CHECK(is_named());
    replica.with_keys = slots("10");
    CHECK_FALSE(is_named());
  }
}

TEST_CASE("a native replica is named unless a member has all of its writes") {
  Reports reports{{node('1'), follower("a:1", 5, "0-9", "1")}};
  const auto is_named = [&](const char* history, std::uint64_t offset, std::uint64_t keys = 1) {
    return native_server_with_newer_copy({{{"r", 1}, ServerAddress{"a", 1}, "run", history, offset, keys}},
                                         reports) != nullptr;
  };
  CHECK_FALSE(is_named("history", 5));
  CHECK(is_named("history", 6));
  CHECK(is_named("other", 1));
  CHECK_FALSE(is_named("other", 1, 0));
  reports[node('1')].copy = CopyKind::withheld;
  CHECK_FALSE(is_named("other", 1));
  CHECK(is_named("history", 6));
}

TEST_CASE("a slot goes to the follower that has its keys") {
  const Reports reports{{node('1'), follower("a:1", 5, "0-4", "0,1")},
                        {node('2'), follower("b:1", 5, "5-8", "1,2,5")}};
  const auto chosen = choose_successors(reports, {}, slots("0-9"));
  CHECK(chosen.shards.at(node('1')).slots == slots("0-1,3-4"));
  CHECK(chosen.shards.at(node('2')).slots == slots("2,5-8"));
  CHECK(chosen.divided == slots("1"));
  CHECK(chosen.without_copy == slots("9"));
}

TEST_CASE("the coordinator lets no shard go on before all have reached a stage, and aborts at an error") {
  Coordinator coordinator(1, false, Instant{});
  const Coordinator::Input input{
      Instant{}, {node('1'), node('2')}, slots("0-9"), {}, [](const Reports&) { return ""; }};
  const auto report = [&](char from, Stage reached, const char* error = "") {
    coordinator.on_report(node(from),
                          {.id = 1, .reached = reached, .primary = std::string("a:") + from, .error = error});
    return coordinator.step(input).requests;
  };
  CHECK(coordinator.step(input).requests.size() == 2);
  CHECK(report('1', Stage::none).empty());
  CHECK(report('2', Stage::none).at(1).second.goal == Stage::prepared);
  CHECK(report('1', Stage::prepared).empty());
  CHECK(report('2', Stage::prepared).at(1).second.goal == Stage::paused);
  CHECK(report('1', Stage::paused).empty());
  CHECK(report('2', Stage::none, "no").at(0).second.abort);
  REQUIRE(coordinator.outcome() != nullptr);
  CHECK(coordinator.outcome()->error == "ERR nothing has changed: no");
}

TEST_CASE("the coordinator tells each follower which slots it expects at the source") {
  Coordinator coordinator(1, false, Instant{});
  const Coordinator::Input input{
      Instant{}, {node('1')}, slots("0-9"), {{{"a", 1}, slots("0-9")}}, [](const Reports&) { return ""; }};
  coordinator.step(input);
  coordinator.on_report(node('1'), {.id = 1, .primary = "a:1"});
  const auto requests = coordinator.step(input).requests;
  CHECK(requests.at(0).second.assignment.value_or(FollowedShard{}).slots == slots("0-9"));
}

TEST_CASE("a forced cutover waits for a server that is starting before it gives up its slots") {
  Coordinator coordinator(1, true, Instant{});
  Coordinator::Input input{Instant{}, {node('1')}, slots("0-9"), {}, {}};
  const Reports reports{{node('1'), follower("a:1", 5, "0-4", "1")},
                        {node('2'), follower("b:1", 5, "5-9", "6")}};
  SlotSet assigned;
  const auto run_for = [&](Duration period) {
    for (const Instant end = input.now + period; input.now < end; input.now = input.now + milliseconds(10)) {
      for (const auto& [member, request] : coordinator.step(input).requests) {
        if (request.assignment) assigned |= request.assignment->slots;
        coordinator.on_report(member, reports.at(member));
      }
    }
  };
  run_for(seconds(2));
  CHECK(assigned.none());
  SECTION("the server appears") {
    input.members.push_back(node('2'));
    run_for(milliseconds(500));
    CHECK(assigned == slots("0-9"));
  }
  SECTION("it stays away") {
    run_for(seconds(2));
    CHECK(assigned == slots("0-4"));
  }
}

TEST_CASE("a spare server goes to a shard that nobody follows, but never the only copy") {
  source::Topology topology;
  for (const char* id : {"a", "b", "c"}) {
    topology.shards.emplace_back().id = id;
    topology.shards.back().answers = true;
  }
  std::vector<Group> groups{{{}, node('1'), "a"}, {{}, node('2'), "b"}};
  CHECK(assign_spares(groups, topology).empty());
  CHECK(neediest_shards(groups, topology).at(0)->id == "c");
  groups[0].replicas = {node('3')};
  CHECK(assign_spares(groups, topology) == std::map<NodeId, std::string>{{node('3'), "c"}});
  groups[0].has_copy = false;
  CHECK(assign_spares(groups, topology).empty());
  groups[0].has_copy = true;
  topology.shards[0].answers = false;
  CHECK(assign_spares(groups, topology).empty());
}

TEST_CASE("the fence finds and closes whoever has the slots, and spares the way back") {
  const Fence::OwnShard own{slots("0-9"), "own", [](const NodeId&) { return false; }};
  const ServerAddress old{"old", 1}, other{"other", 1}, successor{"successor", 1};
  const std::string primary = "role:master\nmaster_repl_offset:1\n";
  Fence fence(old, {old, other});
  CHECK(fence.next_target() == old);
  CHECK(fence.on_probe(other, server_with(primary, "10", "b successor:1@1 master - 0 0 1 connected 0-9"), own)
            .empty());
  CHECK(fence.next_target() == successor);
  CHECK(fence.on_probe(successor, server_with(primary, "0-9"), own).back().front() == "QUIT");
  CHECK(fence.on_probe(successor, server_with(primary + "swim_role:primary\n", "0-9"), own).front().at(1) ==
        "DELSLOTSRANGE");
  for (const auto& server : {old, other, successor})
    CHECK(fence.on_probe(server, server_with(primary + "master_replid2:own\n", "0-9"), own).empty());
  CHECK_FALSE(fence.next_target());
  CHECK_FALSE(Fence(old, {old, other}, fence.retired()).next_target());
}

TEST_CASE("the fence spares only a cluster that is known to have taken over later") {
  const ServerAddress old{"old", 1};
  const auto is_closed = [&](std::uint64_t own, std::uint64_t theirs) {
    auto response = server_with("role:master\nmaster_repl_offset:1\nswim_role:primary\n", "0-9");
    response.replies.back() = Reply::bulk("swim_takeover_generation:" + std::to_string(theirs) + "\r\n");
    const Fence::OwnShard shard{slots("0-9"), "own", [](const NodeId&) { return false; }, own};
    return !Fence(old, {}).on_probe(old, response, shard).empty();
  };
  CHECK_FALSE(is_closed(1, 2));
  CHECK(is_closed(2, 1));
  CHECK(is_closed(2, 2));
  CHECK(is_closed(0, 2));
  CHECK(parse_source_record(record_text(SourceRecord{.generation = 3})).generation == 3);
}

}  // namespace vswim::core::cutover::decisions
