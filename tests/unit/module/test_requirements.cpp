#include <catch2/catch_test_macros.hpp>

#include "module/requirements.hpp"

using namespace vswim::module;

namespace vswim::module {
struct String {
  int references = 1;
};
}  // namespace vswim::module

namespace {
// A server whose one command does as gives_own_words() asks.
struct Server {
  String name, word;
  String* tried = nullptr;
  bool copies = false;  // the list, for the command
};
Server* server = nullptr;

CallReply* call(Ctx*, const char*, const char*, ...) {
  String* own = &server->name;
  String* copy = own;
  std::swap(server->copies ? copy : own, server->tried);
  --own->references;
  return nullptr;
}
}  // namespace

TEST_CASE("a server that gives commands a copy of their words is found out, and nothing is released twice",
          "[module][requirements]") {
  Api api{};
  api.CallUncounted = call;
  api.CreateString = [](Ctx*, const char*, std::size_t) { return &server->word; };
  api.HoldString = [](Ctx*, String* string) { return ++string->references, string; };
  api.FreeString = [](Ctx*, String* string) { --string->references; };
  api.StringAppendBuffer = [](Ctx*, String* string, const char*, std::size_t) {
    return string->references == 1 ? api_ok : api_err;
  };
  for (const bool copies : {false, true}) {
    Server one;
    one.copies = copies;
    server = &one;
    CHECK(gives_own_words(api, nullptr, "any", one.tried) == !copies);
    CHECK(one.name.references == 0);
    CHECK(one.word.references == 0);
  }
}

TEST_CASE("fields that a replica's INFO lacks are named", "[module][requirements]") {
  const std::string all =
      "# Replication\r\nrole:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:1\r\nmaster_link_status:down\r\n"
      "master_sync_in_progress:0\r\nslave_repl_offset:0\r\n";
  CHECK(missing_replica_fields(all).empty());
  std::string renamed = all;
  renamed.replace(renamed.find("master_host"), 11, "primary_host");
  renamed.replace(renamed.find("slave_repl"), 10, "replica_repl");
  CHECK(missing_replica_fields(renamed) == "slave_repl_offset, master_host");
}
