// What a server of another cluster has beside its data, compared with this one.
#include <algorithm>
#include <catch2/catch_test_macros.hpp>

#include "core/outside/messages.hpp"
#include "core/outside/redis_6.hpp"
#include "core/outside/resp.hpp"
#include "core/outside/setup.hpp"

using namespace vswim::core;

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

SetupDifference compared(const Setup& there, const Setup& here) {
  return compare_setup("there:1", there.answers(true), here.answers());
}

}  // namespace

TEST_CASE("servers that are set up alike have no differences") {
  Setup there, here;
  here.users = {"user default on nopass ~* &* +@all"};  // as newer releases say it
  there.settings[3] = "/etc/users.acl";
  there.settings.insert(there.settings.end(), {"of-a-newer-release", "1"});
  const auto found = compared(there, here);
  CHECK(found.users.empty());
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
  const std::vector<std::string> app = {"ACL", "SETUSER",       "app",   "#a",   "#b",  "on",
                                        "~a*", "resetchannels", "-@all", "+get", "(~b", "+set)"};
  CHECK(found.users == OutsideCommands{app});
  REQUIRE(found.remarks.size() == 2);
  CHECK(found.remarks.front().starts_with("user own does not exist at there:1"));
  CHECK(found.remarks.back().starts_with("user other has other"));
  here.settings[3] = "/etc/users.acl";
  found = compared(there, here);
  CHECK(found.users == OutsideCommands{app, {"ACL", "SAVE"}});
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
  const auto found = compare_setup("there:1", there, here.answers());
  CHECK(found.users.empty());
  REQUIRE(found.remarks.size() == 2);
  for (const auto& remark : found.remarks) CHECK(remark.find("(NOPERM no)") != std::string::npos);
  CHECK(compare_setup("there:1", {}, here.answers()).remarks.empty());
}

TEST_CASE("notes go along with a word to other Cores") {
  OutsideWord word;
  word.primary = "a:1";
  for (const char* trouble : {"", "why"}) {
    word.trouble = trouble;
    word.obstacle = "that";
    word.notes = {"one", "two\nlines"};
    const auto heard = std::get<OutsideWord>(*decode_outside(encode_outside(word)));
    CHECK(heard.trouble == trouble);
    CHECK(heard.obstacle == "that");
    CHECK(heard.notes == std::vector<std::string>{"one", "two lines"});
  }
  word.notes.assign(1'000, std::string(1'000, 'x'));
  CHECK(decode_outside(encode_outside(word)));
}

TEST_CASE("Redis 6.2 gets one item for each command, and its replies are combined") {
  CHECK(for_redis_6({"INFO", "server"}) == OutsideCommands{{"INFO", "server"}});
  CHECK(for_redis_6({"INFO", "a", "b"}) == OutsideCommands{{"INFO", "a"}, {"INFO", "b"}});
  CHECK(for_redis_6({"CONFIG", "SET", "a", "1", "b", "2"}) ==
        OutsideCommands{{"CONFIG", "SET", "a", "1"}, {"CONFIG", "SET", "b", "2"}});
  CHECK(for_redis_6({"CLUSTER", "DELSLOTSRANGE", "1", "2", "7", "7"}) ==
        OutsideCommands{{"CLUSTER", "DELSLOTS", "1", "2", "7"}});
  CHECK(for_redis_6({"CLUSTER", "DELSLOTSRANGE", "1", "0"}) ==
        OutsideCommands{{"CLUSTER", "DELSLOTS", "-1"}});
  CHECK(reply_text(combined({{Reply::Verbatim{"a\n"}}, {Reply::Verbatim{"b\n"}}})) == "a\nb\n");
  CHECK(reply_error(combined({Reply::ok(), Reply::error("NOPERM")})) == "NOPERM");
  const Reply setting{Reply::Map{{{Reply::bulk("name"), Reply::bulk("value")}}}};
  CHECK(entries_of(combined({setting, Reply{Reply::Map{}}, setting})).size() == 2);
}
