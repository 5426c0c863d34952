#include <catch2/catch_test_macros.hpp>
#include <fstream>
#include <sstream>

#include "module/config/arguments.hpp"
#include "module/config/bind_names.hpp"

using namespace vswim::module;

namespace {

struct Parsed {
  bool ok = false;
  OwnSettings settings;
  std::string error;
};

Parsed parse(const std::vector<std::string_view>& arguments) {
  Parsed parsed;
  parsed.ok = parse_arguments(arguments, parsed.settings, parsed.error);
  return parsed;
}

}  // namespace

TEST_CASE("no arguments leave every default", "[module]") {
  const auto parsed = parse({});
  REQUIRE(parsed.ok);
  CHECK(parsed.settings.lease_ttl_ms == 1'000);
  CHECK(parsed.settings.core_stall_limit_ms == 10'000);
}

TEST_CASE("arguments are pairs of a known name and a value in range", "[module]") {
  const auto parsed = parse({"lease-ttl-ms", "500", "seeds", "10.0.0.1:17000 host:17001"});
  REQUIRE(parsed.ok);
  CHECK(parsed.settings.lease_ttl_ms == 500);
  CHECK(parsed.settings.seeds == "10.0.0.1:17000 host:17001");

  CHECK(parsed.settings.tolerated_losses == 2);
  CHECK(parse({"tolerated-losses", "1"}).settings.tolerated_losses == 1);
  CHECK_FALSE(parse({"tolerated-losses", "3"}).ok);
  CHECK_FALSE(parse({"lease-ttl-ms"}).ok);
  CHECK_FALSE(parse({"lease-ttl-ms", "99"}).ok);
  CHECK_FALSE(parse({"lease-ttl-ms", "500x"}).ok);
  CHECK_FALSE(parse({"lease-ttl-ms", ""}).ok);
}

TEST_CASE("a refused argument is named together with what would be allowed", "[module]") {
  CHECK(parse({"lease-ttl", "500"}).error.find("'lease-ttl'") != std::string::npos);
  CHECK(parse({"lease-ttl", "500"}).error.find("lease-ttl-ms") != std::string::npos);
  CHECK(parse({"lease-ttl-ms", "1"}).error.find("100 to 60000") != std::string::npos);
}

TEST_CASE("the manual and the packaged configuration know all settings and their defaults", "[module]") {
  std::stringstream packaged;
  packaged << std::ifstream(VSWIM_SOURCE_DIR "/packaging/swim.conf.in").rdbuf();
  std::string expected;
  for (const Setting& setting : own_settings) {
    std::string otherwise, allowed;
    if (const auto* text = std::get_if<TextSetting>(&setting.kind)) otherwise = text->otherwise;
    if (const auto* number = std::get_if<NumberSetting>(&setting.kind)) {
      otherwise = std::to_string(number->otherwise);
      allowed = std::to_string(number->least) + " to " + std::to_string(number->most);
    }
    if (const auto* choice = std::get_if<YesNoSetting>(&setting.kind)) {
      otherwise = choice->otherwise ? "yes" : "no";
      allowed = "yes, no";
    }
    expected += "| `swim." + std::string(setting.name) + "` | " + otherwise + " | " + allowed + " | " +
                (setting.changed == Changed::by_config_set ? "CONFIG SET" : "restart") + "\n";
    CHECK(packaged.str().find("\n# swim." + std::string(setting.name) + " " + otherwise) !=
          std::string::npos);
  }
  std::ifstream document(VSWIM_SOURCE_DIR "/docs/reference.md");
  std::string rows;
  for (std::string line; std::getline(document, line);) {
    if (line.starts_with("| `swim.")) rows += line.substr(0, line.rfind(" | ")) + "\n";
  }
  CHECK(rows == expected);  // The second is how the rows have to begin.
}

TEST_CASE("every setting but the secret can be an argument, sizes with the server's units", "[module]") {
  for (const Setting& setting : own_settings) {
    CAPTURE(setting.name);
    const auto* number = std::get_if<NumberSetting>(&setting.kind);
    const auto* choice = std::get_if<YesNoSetting>(&setting.kind);
    const std::string_view name = setting.name;
    const auto* word = name == "sidecar" ? "/socket" : name == "region" ? "east" : "host:7000";
    const auto text = number ? std::to_string(number->most) : choice ? "YES" : word;
    const auto parsed = parse({setting.name, text});
    CHECK(parsed.ok == !std::holds_alternative<SecretSetting>(setting.kind));
    if (number) CHECK(parsed.settings.*number->value == number->most);
    if (!choice) continue;
    CHECK(parsed.settings.*choice->value);
    CHECK_FALSE(parse({setting.name, "no"}).settings.*choice->value);
    CHECK(parse({setting.name, "1"}).error.find("yes or no") != std::string::npos);
  }
  const auto rate = [](std::string_view text) {
    return parse({"migration-bytes-per-second", text}).settings.migration_bytes_per_second;
  };
  CHECK(rate("10mb") == 10 << 20);
  CHECK(rate("10M") == 10'000'000);
  CHECK(rate("10m") == 10'000'000);
  for (const char* bad : {"10x", "mb", "-1mb", "999999gb", "1 mb"})
    CHECK_FALSE(parse({"migration-bytes-per-second", bad}).ok);
  CHECK_FALSE(parse({"lease-ttl-ms", "1k"}).ok);
  CHECK(parse({"LEASE-TTL-MS", "500"}).settings.lease_ttl_ms == 500);
}

TEST_CASE("bind takes names, as the server does", "[module]") {
  std::vector<std::string> addresses{"localhost", "::1", "10.0.0.1"};
  std::string error;
  REQUIRE(resolve_bind(addresses, error));
  CHECK(addresses == std::vector<std::string>{"127.0.0.1", "::1", "10.0.0.1"});
  addresses = {"no-such-host.invalid"};
  REQUIRE_FALSE(resolve_bind(addresses, error));
  CHECK(error.find("no-such-host.invalid") != std::string::npos);
}

TEST_CASE(
    "seeds are host and the server's port, the bus port where it differs; IPv6 addresses stand in brackets",
    "[module]") {
  std::vector<std::pair<std::string, std::uint16_t>> seeds;
  std::string error;
  REQUIRE(parse_seeds("a:1, [::1]:7000  10.1.2.3:60000@60001", seeds, error));
  REQUIRE(seeds.size() == 3);
  CHECK(seeds[0] == std::pair<std::string, std::uint16_t>("a", 10001));
  CHECK(seeds[1] == std::pair<std::string, std::uint16_t>("::1", 17000));
  CHECK(seeds[2].second == 60001);
  for (const char* bad : {"a", "a:", ":1", "a:0", "a:65536", "a:1x", "a:-1", "a:99999999999"}) {
    CHECK_FALSE(parse_seeds(bad, seeds, error));
  }
}

TEST_CASE("bind: a star means everywhere, optional addresses only count alone", "[module]") {
  CHECK(parse_bind("* -::*").empty());
  CHECK(parse_bind("").empty());
  CHECK(parse_bind("127.0.0.1 -::1") == std::vector<std::string>{"127.0.0.1"});
  CHECK(parse_bind("-::1") == std::vector<std::string>{"::1"});
  CHECK(parse_bind("10.0.0.1 10.0.0.2").size() == 2);
}
