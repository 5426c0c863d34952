#include <catch2/catch_test_macros.hpp>

#include "module/config/warnings.hpp"

using namespace vswim::module;

namespace {

std::string warnings_about(const std::string& seeds, std::string_view file = "") {
  OwnSettings own;
  own.seeds = seeds;
  std::string all;
  for (const auto& warning : configuration_warnings(own, file, 6'379, 16'379)) all += warning + "\n";
  return all;
}

bool contains(const std::string& text, std::string_view part) { return text.find(part) != std::string::npos; }

}  // namespace

TEST_CASE("seeds that name another port than the clients' are warned of", "[module]") {
  CHECK(warnings_about("a:6379,b:6379").empty());
  CHECK(warnings_about("a:6379,b:16379").empty());
  CHECK(warnings_about("a:7000@16379").empty());
  CHECK(contains(warnings_about("a:16379,b:16379"), "cluster bus"));
  CHECK(contains(warnings_about("a:26379,b:26379"), "Sentinel port"));
}

TEST_CASE("a second line of seeds is warned of if it differs", "[module]") {
  CHECK(
      warnings_about("a:6379", "swim.seeds a:6379\n# swim.seeds b:6379\nswim.seeds \"a:6379\"\r\n").empty());
  CHECK(contains(warnings_about("b:6379", "swim.seeds a:6379\r\n  SWIM.SEEDS b:6379"), "more than once"));
}

TEST_CASE("seeds may be URLs, and no error shows a password", "[module]") {
  std::vector<std::pair<std::string, std::uint16_t>> seeds;
  std::string error;
  REQUIRE(parse_seeds("redis://a:1/0;rediss://user:p@ss@b; valkey://[::1]/ a:1", seeds, error));
  CHECK(seeds == decltype(seeds){{"a", 10'001}, {"b", 16'379}, {"::1", 16'379}});
  for (const char* bad :
       {"redis://:secret@a:0", "redis://:sec,ret@a:1", "redis://:secret@", "redis://a:1@b,secret"}) {
    CHECK_FALSE(parse_seeds(bad, seeds, error));
    CHECK_FALSE(contains(error, "sec"));
  }
}
