// What the servers of a source cluster say, and what the monitor and the lag meter make of it.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "core/node/lag_meter.hpp"
#include "core/protocol/reply_parser.hpp"
#include "core/protocol/writer.hpp"
#include "core/routing/routing_table.hpp"
#include "core/source/monitor.hpp"
#include "source_texts.hpp"

namespace vswim::core::source {
namespace {

using State = ParsedReply::State;

const std::string id_a(40, 'a'), id_b(40, 'b');

Reply parsed(const std::string& bytes) {
  auto reply = parse_reply(bytes);
  REQUIRE(reply.state == State::whole);
  CHECK(reply.bytes == bytes.size());
  return reply.reply;
}

using source_texts::line;
using source_texts::slots;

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
  const auto shards = parse_shards(reply, {"10.0.0.9", 7002});
  REQUIRE(shards);
  REQUIRE(shards->size() == 2);
  CHECK(shards->front().slots == (slots(0, 5) | slots(7, 7)));
  CHECK(shards->back().primary == ServerAddress{"10.0.0.9", 7002});
  for (const char* bad :
       {"+OK\r\n", "*1\r\n:1\r\n", "*1\r\n*3\r\n:5\r\n:1\r\n*0\r\n", "*1\r\n*2\r\n:0\r\n:99999\r\n"})
    CHECK_FALSE(parse_shards(parsed(bad), {"a", 1}));
}

TEST_CASE("INFO replication gives the history and the replicas") {
  Shard shard;
  add_primary_info(
      shard,
      "role:master\r\nconnected_slaves:2\r\nslave0:ip=10.0.0.4,port=7004,state=online,offset=77,lag=0\r\n"
      "slave1:ip=,port=1\r\nslave_repl_offset:5\r\nmaster_replid:x1\r\nmaster_replid2:x0\r\nmaster_repl_"
      "offset:80\r\n");
  CHECK((shard.answers && shard.offset == 80));
  CHECK(shard.replicas == std::vector<ServerAddress>{{"10.0.0.4", 7004}});
  CHECK(shard.continues("x0"));
  CHECK_FALSE(shard.continues("x"));
  CHECK_FALSE(shard.continues(""));
  add_primary_info(shard, "role:slave\r\n");
  CHECK_FALSE(shard.answers);
}

TEST_CASE("CLUSTER NODES gives the slots and the replicas, and can be shown as if a follower had sent it") {
  const std::string nodes =
      line(id_a, 1, "myself,master", " 0-5 7 [9->-bb]") + line(id_b, 2, "slave") + line("c", 3, "slave,fail");
  const auto state =
      parse_server_state(Reply::bulk("role:master\r\n"), Reply::bulk(nodes)).value_or(ServerState{});
  CHECK(state.slots == (slots(0, 5) | slots(7, 7)));
  CHECK(state.has_open_slots);
  REQUIRE(state.nodes.size() == 3);
  CHECK((state.nodes[1].is_replica && state.nodes[1].is_alive && !state.nodes[2].is_alive));
  const auto shown = nodes_as_seen_by(nodes, "me", {"10.0.0.1", 3}, id_a);
  CHECK(shown.find("myself,master") == std::string::npos);
  CHECK(shown.find("me 10.0.0.1:3@1 myself,slave " + id_a + " 0 0 1 connected\n") != std::string::npos);
  CHECK(nodes_as_seen_by(nodes, "me", {"10.0.0.1", 4}, id_a).ends_with("connected\n"));
  CHECK_FALSE(parse_server_state(Reply::bulk("role:master\r\n"), Reply::bulk("nonsense")));
}

TEST_CASE("lists of addresses are read in their ordinary spellings") {
  CHECK(parse_addresses("[::1]:2, a:1") == std::vector<ServerAddress>{{"::1", 2}, {"a", 1}});
  for (const char* bad : {"a", "a:0", ":1", "a:1;b:1", "redis://a:1", "a:65536"})
    CHECK_FALSE(parse_addresses(bad));
}

TEST_CASE("without a cluster there, a replica names the primary, which has all slots") {
  Monitor monitor;
  Instant now{seconds(100).ns};
  std::uint64_t number = 0;
  for (int i = 0; i < 20 && monitor.completed_rounds() == 0; ++i) {
    for (const auto& question : monitor.step(now, {{{"replica", 1}}, *NodeId::parse(id_b), ""}, number)) {
      ServerResponse answer{question.id, {}, "", false};
      answer.replies.assign(question.commands.size(),
                            Reply::error("ERR This instance has cluster support disabled"));
      answer.replies.front() =
          Reply::bulk(question.to.host == "replica" ? "role:slave\r\nmaster_host:first\r\nmaster_port:7\r\n"
                                                    : "role:master\r\nmaster_replid:h\r\n");
      monitor.on_response(answer);
    }
  }
  REQUIRE(monitor.topology());
  const auto& shard = monitor.topology()->shards.front();
  CHECK((shard.primary == ServerAddress{"first", 7} && shard.slots.all() && shard.continues("h")));
}

TEST_CASE("the other cluster is found through any of its servers, and companions on the way") {
  Monitor monitor;
  Instant now{seconds(100).ns};
  std::uint64_t number = 0;
  const auto self = *NodeId::parse(id_b), other = *NodeId::parse(std::string(40, 'c'));
  const std::string module = "swim_follows:there:1\r\ncluster_slots_assigned:0\r\n";
  std::vector<std::string> asked;
  for (int i = 0; i < 20 && monitor.completed_rounds() == 0; ++i) {
    for (const auto& question :
         monitor.step(now, {{{"self", 1}, {"gone", 1}, {"companion", 1}, {"there", 1}}, self, ""}, number)) {
      asked.push_back(question.to.host);
      ServerResponse answer{question.id, {}, "", false};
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
            Reply::bulk(line(id_a, 1, "myself,master"))};
      }
      CHECK(monitor.on_response(answer));
      CHECK_FALSE(monitor.on_response(answer));
    }
  }
  REQUIRE(monitor.topology());
  CHECK(monitor.topology()->shards.front().continues("h"));
  CHECK_FALSE(monitor.topology()->is_configured_alike);
  REQUIRE(monitor.peers().size() == 1);
  CHECK(monitor.peers().at(other).address == ServerAddress{"companion", 1});
  CHECK(asked == std::vector<std::string>{"self", "gone", "companion", "there", "there", "late"});
  CHECK(monitor.step(now, {}, number).empty());  // it rests
}

TEST_CASE("a member of a source with the module is no peer, even if it still follows its former source") {
  const auto peers_with_replica = [](const std::string& replica_id) {
    const std::string member_id(40, 'c');
    Monitor monitor;
    std::uint64_t number = 0;
    for (int i = 0; i < 20 && monitor.completed_rounds() == 0; ++i) {
      for (const auto& request :
           monitor.step(Instant{seconds(100).ns}, {{{"there", 1}}, *NodeId::parse(id_b), ""}, number)) {
        const bool is_primary = request.to.host == "there";
        ServerResponse response{request.id, {}, "", false};
        response.replies = {
            Reply::bulk(is_primary
                            ? "role:master\r\nswim_role:primary\r\nslave0:ip=replica,port=1,offset=1\r\n"
                            : "role:slave\r\nswim_role:none\r\n"),
            Reply::bulk(is_primary ? "cluster_slots_assigned:6\r\n" : "swim_follows:here:1\r\n"),
            {Reply::Array{}},
            Reply::bulk(is_primary ? id_a : replica_id),
            parsed("*1\r\n*3\r\n:0\r\n:5\r\n*3\r\n$5\r\nthere\r\n:1\r\n$40\r\n" + id_a + "\r\n"),
            {Reply::Array{}},
            Reply::bulk(line(id_a, 1, "myself,master", " 0-5") + line(member_id, 2, "master"))};
        response.replies.resize(request.commands.size());
        monitor.on_response(response);
      }
    }
    return monitor.peers().size();
  };
  CHECK(peers_with_replica(std::string(40, 'c')) == 0);
  CHECK(peers_with_replica(std::string(40, 'd')) == 1);
}

TEST_CASE("the lag is the age of the newest sample that the copy has reached") {
  const auto at = [](std::int64_t ms) { return Instant{} + milliseconds(ms); };
  LagMeter meter;
  meter.on_sample(at(100), stream_position("a", 10));
  meter.on_sample(at(200), stream_position("a", 20));
  meter.on_progress(stream_position("b", 99));
  CHECK_FALSE(meter.lag(at(250)));
  meter.on_progress(stream_position("a", 19));
  CHECK(meter.lag(at(250)) == milliseconds(150));
  meter.on_progress(stream_position("a", 20));
  CHECK(meter.lag(at(9'200)) == seconds(9));
  for (std::int64_t i = 1; i <= 10'000; ++i)
    meter.on_sample(at(10'000 + i), stream_position("a", 20 + static_cast<std::uint64_t>(i)));
  meter.on_progress(stream_position("a", 5'020));
  CHECK(meter.lag(at(20'000)) >= seconds(5));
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

}  // namespace vswim::core::source
