#include <catch2/catch_test_macros.hpp>
#include <filesystem>
#include <fstream>

#include "module/server_api/command_names.hpp"

using namespace vswim::module;

TEST_CASE("rename-command: what a command is called now", "[module][names]") {
  CommandNames names;
  CHECK(names.of(std::string_view("GET")) == "GET");
  names.rename("get", "fetch");
  names.rename("FLUSHALL", "");
  CHECK(names.of(std::string_view("GET")) == "fetch");
  CHECK(names.of(std::string_view("flushall")).empty());
  CHECK(names.of(std::string_view("set")) == "set");

  SECTION("a name that became free is taken by another command, and given on") {
    names.rename("set", "get");
    CHECK(names.of(std::string_view("set")) == "get");
    CHECK(names.of(std::string_view("get")) == "fetch");
    names.rename("GET", "put");
    CHECK(names.of(std::string_view("set")) == "put");
    CHECK(names.of(std::string_view("get")) == "fetch");
  }
  SECTION("another one does the same") {
    names.stand_in("flushall", "get");
    CHECK(names.of(std::string_view("FLUSHALL")) == "fetch");
  }
}

TEST_CASE("a line of the configuration is split as the server does it", "[module][names]") {
  CHECK(split_directive("  rename-command  GET\t\"\" \r\n") == Directive{"rename-command", "GET", ""});
  CHECK(split_directive(R"(a "b \"c\" \x41\n" 'd \'e\' \n' f"g")") ==
        Directive{"a", "b \"c\" A\n", "d 'e' \\n", "fg"});
  CHECK(split_directive("# rename-command GET x").empty());
  CHECK(split_directive("").empty());
  CHECK(split_directive(R"(a "open)").empty());
  CHECK(split_directive(R"(a "open\)").empty());
  CHECK(split_directive("a 'open").empty());
}

TEST_CASE("the command line's options", "[module][names]") {
  // Behind a value, two dashes begin the next option; behind a name they are its value, but for --save.
  CHECK(
      directives_of({"valkey-server", "file.conf", "--port", "--1", "--save", "--rename-command", "GET", "x",
                     "--dir", "a b", ""}) ==
      std::vector<Directive>{{"port", "--1"}, {"save"}, {"rename-command", "GET", "x"}, {"dir", "a b", ""}});
  CHECK(directives_of({"valkey-server", "--rename-command GET ''", "--port", "1"}) ==
        std::vector<Directive>{{"rename-command", "GET", ""}, {"port", "1"}});
  CHECK(directives_of({"valkey-server"}).empty());
}

TEST_CASE("names are read from the file, what it includes, and the command line", "[module][names]") {
  const auto folder = std::filesystem::temp_directory_path() / "vswim-command-names";
  std::filesystem::create_directories(folder / "data");
  const auto write = [&](const char* name, const std::string& text) { std::ofstream(folder / name) << text; };
  write("main.conf", "rename-command GET one\ninclude a.conf\ndir " + (folder / "data").string() +
                         "\ninclude b*.conf\ninclude none*.conf\n");
  write("a.conf", "rename-command SET two");
  write("data/b1.conf", "rename-command DEL three\ninclude b1.conf\n");
  std::string unread;
  const std::string file = (folder / "main.conf").string();
  const auto names = command_names(
      read_directives(file, {"valkey-server", "main.conf", "--rename-command", "one", "four"}, unread));
  CHECK(unread.empty());
  CHECK(names.of(std::string_view("get")) == "four");
  CHECK(names.of(std::string_view("set")) == "two");
  CHECK(names.of(std::string_view("del")) == "three");
  read_directives((folder / "missing.conf").string(), {}, unread);
  CHECK(unread == (folder / "missing.conf").string());
  std::filesystem::remove_all(folder);
}
