// What a server of another cluster has beside its data, compared with this one.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "core/protocol/reply.hpp"
#include "core/source/configuration.hpp"
#include "core/source/redis_6.hpp"

using namespace vswim::core;
using namespace vswim::core::source;

namespace {

struct Setup {
  std::vector<std::string> users = {"user default on nopass sanitize-payload ~* &* +@all"};
  std::vector<std::string> settings = {"maxmemory", "0", "aclfile", ""};
  std::string keyspace = "# Keyspace\r\ndb0:keys=3,expires=0\r\n";

  std::vector<Reply> answers(bool newer_protocol = false) const {
    Reply::Array list, flat;
    Reply::Map map;
    for (const auto& user : users) list.push_back(Reply::bulk(user));
    for (const auto& word : settings) flat.push_back(Reply::bulk(word));
    for (std::size_t i = 0; i < settings.size(); i += 2)
      map.entries.emplace_back(Reply::bulk(settings[i]), Reply::bulk(settings[i + 1]));
    return {{std::move(list)},
            newer_protocol ? Reply{std::move(map)} : Reply{std::move(flat)},
            Reply::bulk(keyspace)};
  }
};

ConfigurationDifference compared(const Setup& there, const Setup& here) {
  return compare_configuration("there:1", there.answers(true), here.answers());
}

}  // namespace

TEST_CASE("servers that are set up alike have no differences") {
  Setup there, here;
  here.users = {"user default on nopass ~* &* +@all"};  // as newer releases say it
  there.settings[3] = "/etc/users.acl";
  there.settings.insert(there.settings.end(), {"of-a-newer-release", "1"});
  const auto found = compared(there, here);
  CHECK(found.user_changes.empty());
  CHECK(found.remarks.empty());
  CHECK(found.obstacle.empty());
}

TEST_CASE("users that are missing are made as they are, and others are not touched") {
  Setup there, here;
  there.users.insert(there.users.end(), {"user app on #b #a ~a* resetchannels -@all +get (~b +set)",
                                         "user same on #2 #1 +@all", "user other on #1 +get"});
  here.users.insert(here.users.end(),
                    {"user same on #1 #2 +@all", "user other on #1 +set", "user own on #1 +set"});
  auto found = compared(there, here);
  const std::vector<std::string> app = {"ACL", "SETUSER",       "app",   "reset", "#a",  "#b",   "on",
                                        "~a*", "resetchannels", "-@all", "+get",  "(~b", "+set)"};
  CHECK(found.user_changes == ServerCommands{app});
  REQUIRE(found.remarks.size() == 2);
  CHECK(found.remarks.front().starts_with("user own does not exist at there:1"));
  CHECK(found.remarks.back().starts_with("user other has other"));
  here.settings[3] = "/etc/users.acl";
  found = compared(there, here);
  CHECK(found.user_changes == ServerCommands{app, {"ACL", "SAVE"}});
}

TEST_CASE("a user who was the same on both servers follows the source") {
  Setup there, here;
  there.users = here.users = {"user default on #1", "user leaver on #1", "user rotated on #1",
                              "user changed-here on #1"};
  const auto earlier = compared(there, here).source_users;
  there.users = {"user default on #2", "user rotated on #2"};
  here.users.back() = "user changed-here on #3";
  const auto found = compare_configuration("there:1", there.answers(), here.answers(), earlier);
  CHECK(found.user_changes ==
        ServerCommands{{"ACL", "DELUSER", "leaver"}, {"ACL", "SETUSER", "rotated", "reset", "#2", "on"}});
  CHECK(found.remarks.size() == 2);
}

TEST_CASE("settings that differ are named, and databases that would be lost") {
  Setup there, here;
  there.settings[1] = "100";
  there.keyspace += "db3:keys=1,expires=0\r\ndb12:keys=1\r\n";
  const auto found = compared(there, here);
  CHECK(found.remarks == std::vector<std::string>{"maxmemory is 0, and 100 at there:1"});
  CHECK(found.obstacle.starts_with("there:1 has keys in database 3, 12, "));
}

TEST_CASE("what may not be read is named") {
  const Setup here;
  auto there = here.answers();
  there[0] = there[1] = Reply::error("NOPERM no");
  const auto found = compare_configuration("there:1", there, here.answers());
  CHECK(found.user_changes.empty());
  REQUIRE(found.remarks.size() == 2);
  for (const auto& remark : found.remarks) CHECK(remark.find("(NOPERM no)") != std::string::npos);
  CHECK(compare_configuration("there:1", {}, here.answers()).remarks.empty());
}

TEST_CASE("Redis 6.2 gets one item for each command, and its replies are combined") {
  CHECK(for_redis_6({"INFO", "server"}) == ServerCommands{{"INFO", "server"}});
  CHECK(for_redis_6({"INFO", "a", "b"}) == ServerCommands{{"INFO", "a"}, {"INFO", "b"}});
  CHECK(for_redis_6({"CONFIG", "SET", "a", "1", "b", "2"}) ==
        ServerCommands{{"CONFIG", "SET", "a", "1"}, {"CONFIG", "SET", "b", "2"}});
  CHECK(for_redis_6({"CLUSTER", "DELSLOTSRANGE", "1", "2", "7", "7"}) ==
        ServerCommands{{"CLUSTER", "DELSLOTS", "1", "2", "7"}});
  CHECK(for_redis_6({"CLUSTER", "DELSLOTSRANGE", "1", "0"}) == ServerCommands{{"CLUSTER", "DELSLOTS", "-1"}});
  CHECK(reply_text(combined({{Reply::Verbatim{"a\n"}}, {Reply::Verbatim{"b\n"}}})) == "a\nb\n");
  CHECK(reply_error(combined({Reply::ok(), Reply::error("NOPERM")})) == "NOPERM");
  const Reply setting{Reply::Map{{{Reply::bulk("name"), Reply::bulk("value")}}}};
  CHECK(entries_of(combined({setting, Reply{Reply::Map{}}, setting})).size() == 2);
}
