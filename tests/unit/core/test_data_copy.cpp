#include <catch2/catch_test_macros.hpp>

#include "base/rng.hpp"
#include "core/node/data_copy.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

struct StartedServer {
  Rng rng{5};
  ShardId here = rng.id<ShardId>(), elsewhere = rng.id<ShardId>();
  EngineReport report;
  DataCopy copy;

  CopyGrade grade() {
    copy.on_report(report);
    return copy.grade();
  }
};

}  // namespace

TEST_CASE("versions compare by history, term and offset") {
  const auto check = [](const DataVersion& newer, const DataVersion& older) {
    CHECK(compare(newer, older) == Age::newer);
    CHECK(compare(older, newer) == Age::older);
    CHECK(compare(newer, newer) == Age::equal);
  };
  check({"a", 3, 200}, {"a", 9, 100});  // One server saw this history earlier than the other.
  check({"b", 4, 100}, {"a", 3, 200, true});
  check({"renamed", 3, 200}, {"a", 3, 100});
  check({"", 4, 100}, {"", 3, 200});
  CHECK(compare({"a", 3, 200}, {"a", 3, 100, true}) == Age::equal);
  CHECK(compare({"a", 3, 100}, {}) == Age::unknown);
  CHECK(compare({"a", 3, 200}, {"b", 0, 100}) == Age::unknown);
  CHECK(compare({"a", 4, 200}, {"", 3, 100}) == Age::unknown);
}

TEST_CASE("a copy that went beyond the origin of a later history has diverged") {
  const DataVersion origin{"a", 3, 100}, later{"b", 4, 500};
  CHECK(compare({"a", 3, 101}, later, origin) == Age::diverged);
  CHECK(compare({"a", 3, 100}, later, origin) == Age::older);
  CHECK(compare({"earlier", 2, 900}, later, origin) == Age::older);
}

TEST_CASE("a version is read as it was written, and refused whole") {
  for (const DataVersion& version : {DataVersion{"a", 3, 100}, DataVersion{"", 0, 1, true}})
    CHECK(parse_version(version_text(version)) == version);
  for (const char* text : {"", "a", "a:3", "a:3:0", "a:x:1", "a:3:1:", "a:3:1:more", "a b:3:1", "a:3:-1"})
    CHECK_FALSE(parse_version(text));
}

TEST_CASE("a file counts only in the shard whose data it has") {
  StartedServer server;
  server.report.keys = 10;
  server.copy.on_shard(server.elsewhere);
  CHECK(server.grade() == CopyGrade::unverified);
  server.report.loaded = {"a", 3, 100};
  CHECK(server.grade() == CopyGrade::file);
  server.copy.on_shard(server.here);
  CHECK(server.grade() == CopyGrade::none);
  CHECK_FALSE(server.copy.version().known());
  server.report.loaded_of = server.here;  // The server had been in this shard before.
  CHECK(server.grade() == CopyGrade::file);
}

TEST_CASE("a file without keys counts if its history and term are known") {
  StartedServer server;
  CHECK(server.grade() == CopyGrade::none);
  server.report.loaded = {"a", 0, 100};
  CHECK(server.grade() == CopyGrade::unverified);
  server.report.loaded.term = 3;
  CHECK(server.grade() == CopyGrade::file);
}

TEST_CASE("a former primary keeps its version until a full sync replaces its copy") {
  StartedServer server;
  server.copy.on_shard(server.here);
  server.copy.on_serving();
  server.report.keys = 10;
  server.report.version = {"a", 3, 100};
  CHECK(server.grade() == CopyGrade::replicated);
  server.copy.on_new_primary(false);
  server.report.is_replica = true;
  server.report.version.offset = 150;
  CHECK(server.grade() == CopyGrade::contested);
  server.report.sync_in_progress = true;
  server.report.version.offset = 1;
  CHECK(server.grade() == CopyGrade::contested);
  CHECK(server.copy.version() == DataVersion{"a", 3, 150});
  server.report.keys = 0;
  CHECK(server.grade() == CopyGrade::none);
  server.report.sync_in_progress = false;
  server.report.link_up = true;
  server.report.version = {"b", 4, 120};
  server.copy.on_in_sync();
  CHECK(server.grade() == CopyGrade::replicated);
  CHECK(server.copy.previous() == DataVersion{"a", 3, 150});

  SECTION(
      "a sync that is interrupted never brings back the version of a copy that an earlier sync replaced") {
    server.report.keys = 5;
    server.report.version = {"a", 3, 120};
    server.copy.on_report(server.report);
    server.report.link_up = false;
    server.report.sync_in_progress = true;
    server.copy.on_report(server.report);
    CHECK(server.copy.version() == DataVersion{"a", 3, 120});
  }
}

TEST_CASE("a replica that loses its keys without any write has no copy") {
  StartedServer server;
  server.copy.on_shard(server.here);
  server.copy.on_in_sync();
  server.report.is_replica = true;
  server.report.keys = 10;
  server.report.offset = 100;
  CHECK(server.grade() == CopyGrade::replicated);
  server.report.keys = 0;
  SECTION("a sync has failed between two reports") { CHECK(server.grade() == CopyGrade::none); }
  SECTION("its primary has deleted them") {
    server.report.offset = 200;
    CHECK(server.grade() == CopyGrade::replicated);
  }
}

TEST_CASE("the version of a file is remembered although no report saw the sync that replaced it") {
  StartedServer server;
  server.report.keys = 10;
  server.report.loaded = {"a", 3, 100};
  server.report.loaded_of = server.here;
  server.copy.on_report(server.report);
  server.copy.on_shard(server.here);
  server.report.is_replica = server.report.link_up = true;
  server.copy.on_report(server.report);
  server.copy.on_in_sync();
  CHECK(server.copy.previous() == server.report.loaded);
}

TEST_CASE("pings do not count as writes, even across a change of the primary") {
  StartedServer server;
  const auto receive = [&](const DataVersion& version) {
    server.report.offset = version.offset;
    server.report.version = version;
    server.copy.on_report(server.report);
  };
  server.report.is_replica = server.report.link_up = true;
  server.copy.on_shard(server.here);
  receive({"a", 3, 50});
  server.copy.on_in_sync();
  receive({"a", 3, 100});
  receive({"a", 3, 114});
  CHECK(server.copy.version_at_last_write() == DataVersion{"a", 3, 100});
  receive({"b", 4, 128});
  CHECK(server.copy.has_same_writes({"a", 3, 100}));
  CHECK(server.copy.has_same_writes({"a", 3, 114}));
  CHECK_FALSE(server.copy.has_same_writes({"a", 3, 99}));
  CHECK_FALSE(server.copy.has_same_writes({"a", 3, 128}));  // That copy went on after the history had ended.
  receive({"b", 4, 146});
  CHECK_FALSE(server.copy.has_same_writes({"a", 3, 114}));
  CHECK(server.copy.version_at_last_write() == DataVersion{"b", 4, 146});
  receive({"b", 4, 160});
  receive({"b", 4, 174});
  server.copy.on_new_primary(false);
  server.report.link_up = false;
  server.report.sync_in_progress = true;
  receive({"b", 4, 174});
  CHECK(server.copy.previous() == DataVersion{"b", 4, 146});
}
