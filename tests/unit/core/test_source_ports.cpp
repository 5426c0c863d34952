// Where clients reach the servers of another cluster, with TLS and without.
#include <catch2/catch_test_macros.hpp>

#include "core/source/ports.hpp"

using namespace vswim::core;

TEST_CASE("clients are told the port of their kind") {
  const auto node = [](const char* id, std::int64_t plain, std::int64_t tls) {
    Reply::Map map;
    map.entries.emplace_back(Reply::bulk("id"), Reply::bulk(id));
    if (plain != 0) map.entries.emplace_back(Reply::bulk("port"), Reply::integer(plain));
    if (tls != 0) map.entries.emplace_back(Reply::bulk("tls-port"), Reply::integer(tls));
    return Reply{std::move(map)};
  };
  Reply::Map shard;
  shard.entries.emplace_back(Reply::bulk("nodes"),
                             Reply{Reply::Array{node("both", 1, 2), node("secure", 0, 3)}});
  const auto ports = outside_ports({Reply::Array{{std::move(shard)}}});
  CHECK(port_for(ports, "both", false, 9) == 1);
  CHECK(port_for(ports, "both", true, 9) == 2);
  CHECK(port_for(ports, "secure", false, 9) == 3);
  CHECK(port_for(ports, "unknown", false, 9) == 9);
  const std::string rest = ",name myself,master - 0 0 1 connected 0-5\n";
  CHECK(nodes_for_client("both ::1:2@7" + rest + "unknown h:4@7" + rest, ports, false) ==
        "both ::1:1@7" + rest + "unknown h:4@7" + rest);
  CHECK(nodes_for_client("nonsense", ports, true) == "nonsense");
  CHECK(outside_ports(Reply::error("ERR")).empty());
}
