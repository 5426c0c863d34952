// Forms and settings of Valkey 9.2, for which no server is at hand.
#include <catch2/catch_test_macros.hpp>

#include "module/commands/refused_commands.hpp"
#include "module/config/server_settings.hpp"
#include "module/filter/exec_conditions.hpp"

namespace vswim::module {
namespace {

core::Settings core_settings_with(const std::string& name, const std::string& value) {
  std::map<std::string, std::string, std::less<>> values;
  values[name] = value;
  return ServerSettings(values).core_settings(1, seconds(1), "9.2.0");
}

TEST_CASE("MOVE to another database is refused with any options") {
  constexpr int release = 0x00090200;
  CHECK_FALSE(refused_move(release, {"MOVE", "key", "1", "REPLACE"}).empty());
  CHECK(refused_move(release, {"MOVE", "key", "0", "REPLACE"}).empty());
}

TEST_CASE("a higher cluster-replica-priority ranks after the default") {
  const auto priority = [](const std::string& value) {
    return core_settings_with("cluster-replica-priority", value).priority;
  };
  CHECK(priority("0") == core::Settings{}.priority);
  CHECK(priority("0") < priority("1"));
  CHECK(priority("2147483647") == 2'147'483'647);
}

TEST_CASE("a replica with cluster-replica-no-failover if-empty may take over") {
  CHECK_FALSE(core_settings_with("cluster-replica-no-failover", "if-empty").replica_no_failover);
}

TEST_CASE("the conditions of EXEC are read as a whole") {
  const auto conditions =
      parse_exec_conditions({"EXEC", "ifeq", "nx", "xx", "NX", "key"}).value_or(std::vector<ExecCondition>{});
  REQUIRE(conditions.size() == 2);
  CHECK((conditions[0].key == "nx" && conditions[0].value == "xx" && !conditions[0].is_negated));
  CHECK((conditions[1].key == "key" && !conditions[1].value && conditions[1].is_negated));
  CHECK_FALSE(parse_exec_conditions({"EXEC", "XX", "key", "IFNE", "key"}));
  CHECK_FALSE(parse_exec_conditions({"EXEC", "XX", "key", "x"}));
}

}  // namespace
}  // namespace vswim::module
