// Another cluster that is followed: what its servers say, and how a shard's slots come here from one of its primaries.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "core/outside/messages.hpp"
#include "core/outside/picture.hpp"
#include "core/outside/record.hpp"
#include "core/outside/resp.hpp"
#include "core/outside/taking.hpp"
#include "core/outside/watch.hpp"
#include "core/routing/routing_table.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

using State = ParsedReply::State;
using Step = Taking::Step;
using Write = Taking::Wish::Write;

const std::string id_a(40, 'a'), id_b(40, 'b');

Reply parsed(const std::string& bytes) {
  auto reply = parse_reply(bytes);
  REQUIRE(reply.state == State::whole);
  CHECK(reply.bytes == bytes.size());
  return reply.reply;
}

std::string line(const std::string& id, int port, const std::string& flags, const std::string& rest = "") {
  return id + " 10.0.0.1:" + std::to_string(port) + "@1 " + flags + " - 0 0 1 connected" + rest + "\n";
}

SlotSet slots(std::uint32_t first, std::uint32_t last) {
  SlotSet set;
  for (auto slot = first; slot <= last; ++slot) set.set(slot);
  return set;
}

// A primary of the other cluster, as far as a takeover asks it.
struct Primary {
  SlotSet has = slots(0, 99);
  std::uint64_t offset = 500;
  bool paused = false, dead = false, open = false, forbids = false, plain = false;
  std::string beside;  // another line of its CLUSTER NODES
  std::vector<std::string> heard;

  OutsideAnswer answer(const std::vector<std::vector<std::string>>& commands) {
    if (dead) return {0, {}, "Connection refused", true};
    OutsideAnswer answer;
    for (const auto& command : commands) {
      heard.push_back(command[0] + " " + (command.size() > 1 ? command[1] : ""));
      const auto& said = heard.back();
      if (said == "CLIENT PAUSE") paused = true;
      if (said == "CLIENT UNPAUSE") paused = false;
      const bool tries = command.back() == "0";
      if (said == "CLUSTER DELSLOTSRANGE" && !tries) has.reset();
      if (plain && said == "CONFIG SET" && command[2] == "min-replicas-max-lag") has.reset();
      if (plain && command[0] == "CLUSTER") {
        answer.replies.push_back(Reply::error("ERR This instance has cluster support disabled"));
      } else if (said == "CLUSTER NODES") {
        answer.replies.push_back(Reply::bulk(
            line(id_a, 1, "myself,master", " " + slots_text(has, 9) + (open ? " [3->-b]" : "")) + beside));
      } else if (said == "INFO replication") {
        answer.replies.push_back(Reply::bulk(
            "role:master\r\nmaster_replid:h\r\nmaster_repl_offset:" + std::to_string(offset) + "\r\n"));
      } else if (tries) {
        answer.replies.push_back(Reply::error(forbids ? "NOPERM no" : "ERR 1 is greater than 0"));
      } else {
        answer.replies.push_back(Reply::ok());
      }
    }
    return answer;
  }
};

// Its follower here, with a log that takes everything.
struct Follower {
  Taking taking;
  Primary primary;
  Instant now{seconds(100).ns};
  std::uint64_t offset = 500;
  std::string history = "h";
  bool linked = true, serves = false, log_answers = true;
  std::optional<OutsideRecord> record;
  SlotSet owned;

  void run(int steps = 40) {
    for (int i = 0; i < steps; ++i) {
      now = now + milliseconds(1);
      const auto wish =
          taking.step({now, offset, history, linked, record ? &*record : nullptr, serves, owned.any()});
      if (wish.write != Write::nothing) {
        if (log_answers && wish.write == Write::record) record = taking.what();
        if (log_answers && wish.write == Write::erase) record.reset();
        if (log_answers && wish.write == Write::slots) {
          owned = taking.what().slots;
          record = taking.what();
        }
        serves = record && record->taken;
        taking.on_written(log_answers);
      }
      if (!wish.ask.empty()) taking.on_answer(now, primary.answer(wish.ask));
    }
  }
  void go(Step to, bool force = false) {
    taking.go(to, {false, {"10.0.0.1", 1}, slots(0, 99)}, force);
    run();
  }
  bool nobody_or_one() const { return (owned & primary.has).none(); }
};

}  // namespace

TEST_CASE("replies of both versions are read, and nothing that is none") {
  CHECK(reply_text(parsed("+OK\r\n")) == "OK");
  CHECK(reply_error(parsed("-ERR no\r\n")) == "ERR no");
  CHECK(reply_text(parsed("$5\r\na\r\nb!\r\n")) == "a\r\nb!");
  CHECK(reply_text(parsed("=7\r\ntxt:abc\r\n")) == "abc");
  CHECK(std::get<std::int64_t>(parsed(":-3\r\n").value) == -3);
  CHECK(std::get<Reply::Array>(parsed("*2\r\n_\r\n$-1\r\n").value).size() == 2);
  CHECK(std::get<Reply::Map>(parsed("%1\r\n+a\r\n*0\r\n").value).entries.size() == 1);
  for (const char* part : {"", "+O", "$5\r\nabc", "*2\r\n:1\r\n", "$3\r\nabc\r", "%1\r\n+a\r\n"}) {
    INFO(part);
    CHECK(parse_reply(part).state == State::partial);
  }
  for (const char* bad : {"\r\n", "OK\r\n", ":x\r\n", "$-2\r\n", "$3\r\nabcde\r\n", "*-5\r\n", "=2\r\nab\r\n",
                          ">1\r\n+a\r\n", "+a\rb\r\n", "$99999999999\r\n", "#x\r\n"}) {
    INFO(bad);
    CHECK(parse_reply(bad).state == State::bad);
  }
  std::string deep;
  for (int i = 0; i < 100; ++i) deep += "*1\r\n";
  CHECK(parse_reply(deep).state == State::bad);
  CHECK(command_bytes({"GET", "a b"}) == "*2\r\n$3\r\nGET\r\n$3\r\na b\r\n");
}

TEST_CASE("CLUSTER SLOTS tells the shards, also of servers that do not know their own address") {
  const auto reply = parsed("*3\r\n*3\r\n:0\r\n:5\r\n*4\r\n$8\r\n10.0.0.1\r\n:7001\r\n$40\r\n" + id_a +
                            "\r\n*0\r\n*3\r\n:9\r\n:9\r\n*3\r\n$0\r\n\r\n:7002\r\n$40\r\n" + id_b +
                            "\r\n*3\r\n:7\r\n:7\r\n*3\r\n$8\r\n10.0.0.1\r\n:7001\r\n$40\r\n" + id_a + "\r\n");
  const auto shards = outside_shards(reply, {"10.0.0.9", 7002});
  REQUIRE(shards);
  REQUIRE(shards->size() == 2);
  CHECK(shards->front().slots == (slots(0, 5) | slots(7, 7)));
  CHECK(shards->back().primary == ServerAddress{"10.0.0.9", 7002});
  for (const char* bad :
       {"+OK\r\n", "*1\r\n:1\r\n", "*1\r\n*3\r\n:5\r\n:1\r\n*0\r\n", "*1\r\n*2\r\n:0\r\n:99999\r\n"})
    CHECK_FALSE(outside_shards(parsed(bad), {"a", 1}));
}

TEST_CASE("INFO replication tells the history and who follows") {
  OutsideShard shard;
  CHECK(add_replication(
      shard,
      "role:master\r\nconnected_slaves:2\r\nslave0:ip=10.0.0.4,port=7004,state=online,offset=77,lag=0\r\n"
      "slave1:ip=,port=1\r\nslave_repl_offset:5\r\nmaster_replid:x1\r\nmaster_replid2:x0\r\n"
      "master_repl_offset:80\r\n"));
  CHECK(shard.offset == 80);
  REQUIRE(shard.followers.size() == 1);
  CHECK(shard.followers.front().at == ServerAddress{"10.0.0.4", 7004});
  CHECK(shard.has("x0"));
  CHECK_FALSE(shard.has("x"));
  CHECK_FALSE(shard.has(""));
  CHECK_FALSE(add_replication(shard, "role:slave\r\n"));
}

TEST_CASE("CLUSTER NODES tells own slots, live replicas, and is shown as if it had been asked there") {
  const std::string nodes =
      line(id_a, 1, "myself,master", " 0-5 7 [9->-bb]") + line(id_b, 2, "slave") + line("c", 3, "slave,fail");
  const auto own = own_slots(nodes);
  REQUIRE(own);
  CHECK(own->slots == (slots(0, 5) | slots(7, 7)));
  CHECK(own->open);
  CHECK(live_replicas(nodes) == std::vector<std::string>{"10.0.0.1:2"});
  const auto shown = nodes_seen_by(nodes, {"me", {"10.0.0.1", 3}, id_a});
  CHECK(shown.find("myself,master") == std::string::npos);
  CHECK(shown.find("me 10.0.0.1:3@1 myself,slave " + id_a + " 0 0 1 connected\n") != std::string::npos);
  CHECK(nodes_seen_by(nodes, {"me", {"10.0.0.1", 4}, id_a}).ends_with("connected\n"));
  CHECK_FALSE(own_slots("nonsense"));
}

TEST_CASE("what the log keeps and what Cores say survives the way there and back") {
  for (const bool taken : {false, true}) {
    const OutsideRecord record{taken, {"::1", 7001}, slots(3, 9)};
    CHECK(parse_outside(outside_text(record)) == record);
  }
  for (const char* bad : {"", "TAKING a 1", "TAKING a 0 1", "TAKING a 1 9-3", "GONE a 1 3", "TAKING a b 1 3"})
    CHECK_FALSE(parse_outside(bad));
  const auto order =
      std::get<OutsideOrder>(*decode_outside(encode_outside(OutsideOrder{7, Step::held, true, false})));
  CHECK((order.number == 7 && order.to == Step::held && order.stop && !order.force));
  const OutsideWord sent{8, Step::taken, true, 99, true, "a:1", "why \n not"};
  const auto word = std::get<OutsideWord>(*decode_outside(encode_outside(sent)));
  CHECK((word.number == 8 && word.behind == 99 && word.primary == "a:1" && word.trouble == "why   not" &&
         word.lacks));
  CHECK(std::get<OutsideWord>(*decode_outside(encode_outside(OutsideWord{}))).primary.empty());
  for (const char* bad :
       {"vc1 outside? 1 9 0 0", "vc1 outside? 1 1 0", "vc1 outside 1 1 1 1 1", "vc1 status 1", ""})
    CHECK_FALSE(decode_outside(bad));
}

TEST_CASE("a takeover goes as far as it is told, and no slot has two owners") {
  Follower f;
  f.go(Step::noted);
  CHECK(f.taking.reached() == Step::noted);
  CHECK(f.record);
  CHECK_FALSE(f.primary.paused);
  f.offset = 400;
  f.go(Step::held);
  CHECK(f.taking.reached() == Step::noted);  // not all of it is here
  f.offset = 500;
  f.run();
  CHECK(f.taking.reached() == Step::held);
  CHECK(f.primary.has.any());
  f.go(Step::taken);
  CHECK(f.owned == slots(0, 99));
  CHECK(f.nobody_or_one());
  CHECK(f.record->taken);
  CHECK(f.taking.idle());
  CHECK(f.primary.heard.back() == "QUIT ");
}

TEST_CASE("what cannot go on is taken back") {
  Follower f;
  SECTION("nobody says go") {
    f.go(Step::held);
    f.run(2'000);
  }
  SECTION("whoever keeps them in step says stop") {
    f.go(Step::held);
    f.taking.stop();
    f.run();
  }
  SECTION("the follower does not catch up") {
    f.offset = 1;
    f.go(Step::held);
    f.run(2'000);
  }
  SECTION("its data is of another history") {
    f.history = "other";
    f.go(Step::held);
    f.run(2'000);
  }
  SECTION("slots may not be deleted there") {
    f.primary.forbids = true;
    f.go(Step::held);
  }
  SECTION("a slot is being moved there") {
    f.primary.open = true;
    f.go(Step::held);
  }
  CHECK(f.taking.idle());
  CHECK_FALSE(f.record);
  CHECK_FALSE(f.primary.paused);
  CHECK(f.primary.has == slots(0, 99));
  CHECK(f.owned.none());
}

TEST_CASE("whoever finds a takeover in the log ends it on one side") {
  Follower f;
  f.go(Step::held);
  SECTION("the slots were deleted") {
    f.primary.has.reset();
    f.primary.offset = 520;
    f.taking = {};
    f.run();
    CHECK_FALSE(f.taking.was_held());  // nobody is told that writes are paused
    CHECK(f.owned.none());             // until all is here
    f.offset = 520;
    f.run();
    CHECK(f.owned == slots(0, 99));
  }
  SECTION("they were not") {
    f.taking = {};
    f.run(1'000);
    CHECK(f.owned.none());
    CHECK_FALSE(f.record);
    CHECK_FALSE(f.primary.paused);
  }
  SECTION("they were moved to another primary there") {
    f.primary.has.reset();
    f.primary.beside = line(id_b, 2, "master", " 0-99");
    f.taking = {};
    f.run(1'000);
    CHECK(f.owned.none());
    CHECK_FALSE(f.record);
  }
  SECTION("nobody knows, and it waits until a user does") {
    f.primary.dead = true;
    f.taking = {};
    f.run(1'000);
    CHECK(f.owned.none());
    CHECK_FALSE(f.taking.trouble().empty());
    f.go(Step::taken, true);
    f.run(1'000);
    CHECK(f.owned == slots(0, 99));
  }
}

TEST_CASE("a primary that dies while its writes are paused has nothing that is not here") {
  Follower f;
  f.go(Step::held);
  f.primary.dead = true;
  f.go(Step::taken);
  CHECK(f.owned == slots(0, 99));
  CHECK_FALSE(f.taking.may_lack_writes());
}

TEST_CASE("one that dies before needs a user's word") {
  Follower f;
  f.go(Step::noted);
  f.primary.dead = true;
  SECTION("without it nothing changes") {
    f.go(Step::taken);
    f.run(1'000);
    CHECK(f.owned.none());
  }
  SECTION("with it the rest may be missing") {
    f.go(Step::taken, true);
    CHECK(f.owned == slots(0, 99));
    CHECK(f.taking.may_lack_writes());
  }
}

TEST_CASE("a primary without a cluster writes nothing any more, and that is found again") {
  Follower f;
  f.primary.plain = true;
  f.go(Step::held);
  CHECK(f.primary.has.any());
  f.taking = {};  // another life finds that nothing has happened
  f.run();
  CHECK_FALSE(f.record);
  f.go(Step::taken);
  CHECK(f.owned == slots(0, 99));
  CHECK(f.nobody_or_one());
  Follower late;
  late.primary.plain = true;
  late.owned = slots(0, 99);
  late.record = OutsideRecord{false, {"10.0.0.1", 1}, slots(0, 99)};
  late.run();
  CHECK((late.serves && late.nobody_or_one()));
}

TEST_CASE("without a cluster there, a replica names the primary, which has all slots") {
  OutsideWatch watch;
  Instant now{seconds(100).ns};
  std::uint64_t number = 0;
  for (int i = 0; i < 20 && watch.rounds() == 0; ++i) {
    for (const auto& question : watch.step(now, {{"replica", 1}}, *NodeId::parse(id_b), number)) {
      OutsideAnswer answer{question.number, {}, "", false};
      answer.replies.assign(question.commands.size(),
                            Reply::error("ERR This instance has cluster support disabled"));
      answer.replies.front() =
          Reply::bulk(question.to.host == "replica" ? "role:slave\r\nmaster_host:first\r\nmaster_port:7\r\n"
                                                    : "role:master\r\nmaster_replid:h\r\n");
      watch.on_answer(now, answer);
    }
  }
  REQUIRE(watch.picture());
  const auto& shard = watch.picture()->shards.front();
  CHECK((shard.primary == ServerAddress{"first", 7} && shard.slots.all() && shard.has("h")));
}

TEST_CASE("the other cluster is found through any of its servers, and companions on the way") {
  OutsideWatch watch;
  Instant now{seconds(100).ns};
  std::uint64_t number = 0;
  const auto self = *NodeId::parse(id_b), other = *NodeId::parse(std::string(40, 'c'));
  const std::string module = "swim_follows:there:1\r\ncluster_slots_assigned:0\r\n";
  std::vector<std::string> asked;
  for (int i = 0; i < 20 && watch.rounds() == 0; ++i) {
    for (const auto& question :
         watch.step(now, {{"self", 1}, {"gone", 1}, {"companion", 1}, {"there", 1}}, self, number)) {
      asked.push_back(question.to.host);
      OutsideAnswer answer{question.number, {}, "", false};
      const auto& host = question.to.host;
      if (host == "gone") answer.error = "Connection refused";
      if (host == "self" || host == "companion") {
        answer.replies.assign(question.commands.size(), Reply::ok());
        answer.replies[0] = Reply::bulk("swim_role:none\r\n");
        answer.replies[3] = Reply::bulk((host == "self" ? self : other).hex());
        answer.replies[1] = Reply::bulk(module);
      }
      if (host == "there" && question.commands.size() == 1) {
        answer.replies = {
            Reply::bulk("role:master\r\nmaster_replid:h\r\nslave0:ip=late,port=1,offset=1\r\n")};
      } else if (host == "there") {
        answer.replies = {
            Reply::bulk("role:master\r\n"),
            Reply::bulk("cluster_state:ok\r\n"),
            {Reply::Array{}},
            Reply::bulk(id_a),
            parsed("*1\r\n*3\r\n:0\r\n:5\r\n*3\r\n$5\r\nthere\r\n:1\r\n$40\r\n" + id_a + "\r\n"),
            {Reply::Array{}},
            Reply::bulk("nodes")};
      }
      CHECK(watch.on_answer(now, answer));
      CHECK_FALSE(watch.on_answer(now, answer));
    }
  }
  REQUIRE(watch.picture());
  CHECK(watch.picture()->shards.front().has("h"));
  CHECK_FALSE(watch.picture()->home);
  CHECK(watch.companions() == std::map<NodeId, ServerAddress>{{other, {"companion", 1}}});
  CHECK(asked == std::vector<std::string>{"self", "gone", "companion", "there", "there", "late"});
  CHECK(watch.step(now, {}, self, number).empty());  // it rests
}

TEST_CASE("two values of swim.follow are the same whatever their order and form") {
  const std::vector<ServerAddress> named = {{"a", 1}, {"::1", 2}};
  CHECK(names_the_same("[::1]:2, a:1", named));
  for (const char* other : {"", "a:1", "a:1,[::1]:3", "a:1 [::1]:2 b:1"})
    CHECK_FALSE(names_the_same(other, named));
}

TEST_CASE("clients of slots that nobody has here are answered as a replica there would") {
  RoutingTable table;
  table.owner.fill(RoutingTable::unowned);
  const Instant now{seconds(100).ns};
  CHECK(decide(table, {}, now) == Decision::clusterdown);
  auto outside = std::make_shared<OutsideRoutes>();
  outside->owner.fill(RoutingTable::unowned);
  outside->owner[0] = 0;
  outside->owner[1] = 1;
  outside->copied = 1;
  outside->routes.resize(2);
  outside->routes[1].endpoint = "10.0.0.1:7001";
  table.outside = outside;
  table.lease_until = LeaseDeadline(now + seconds(1));
  RouteQuery read{.slot = 1, .readonly_client = true},
      write{.slot = 1, .write = true, .readonly_client = true};
  CHECK(decide(table, read, now) == Decision::serve);
  CHECK(decide(table, write, now) == Decision::moved);
  CHECK(decide(table, {.slot = 0, .readonly_client = true}, now) == Decision::moved);
  CHECK(decide(table, {.slot = 2}, now) == Decision::clusterdown);
  CHECK(moved_text(table, 1, false) == "MOVED 1 10.0.0.1:7001");
}
