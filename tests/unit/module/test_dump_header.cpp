#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <sstream>

#include "module/replication/dump_header.hpp"

namespace vswim::module::dump_samples {
namespace {

using namespace std::string_literals;

std::string short_string(const std::string& text) { return static_cast<char>(text.size()) + text; }
std::string field(const std::string& name, const std::string& encoded) {
  return "\xfa" + short_string(name) + encoded;
}

std::string slot_import(int ranges) {
  std::string record = "\xf3" + short_string(std::string(40, 'j')) + static_cast<char>(ranges);
  for (int i = 0; i < ranges; ++i) record += "\x01\x7f\xff";  // from slot 1 to slot 16383
  return record;
}

DumpHeader header_of(const std::string& bytes) {
  std::istringstream dump(bytes);
  return read_dump_header(dump);
}

}  // namespace

TEST_CASE("the offset of a dump is read in each of its encodings") {
  const auto offset = [](const std::string& encoded) {
    return header_of("REDIS0011" + field("repl-offset", encoded)).offset;
  };
  CHECK(offset("\xc0\x0e") == 14);
  CHECK(offset("\xc1\x94\x01") == 404);
  CHECK(offset("\xc2\x00\x00\x00\x40"s) == 1'073'741'824);
  CHECK(offset(short_string("5000000000")) == 5'000'000'000);
  CHECK(offset("\xc2\x01") == 0);
}

TEST_CASE("slot imports are found behind functions and the data of modules, and can be hidden") {
  const std::string history(40, 'h'), end =
                                          "\xff"
                                          "checksum";
  const auto module_data = "\xf7\x81module-1\x02\x01\x03real\x04longreal\x05\xc3\x02\x09zz\x00"s;
  const auto function = "\xf5\x40\x41" + std::string(65, 'f');
  const auto imports = slot_import(GENERATE(1, 21, 22, 60)) + slot_import(2);
  std::stringstream dump("VALKEY080" + module_data + function + imports +
                         field("repl-id", short_string(history)) + end);
  const auto header = read_dump_header(dump);
  CHECK(header.history == history);
  REQUIRE(header.imports.size() == 2);

  REQUIRE(hide_slot_imports(dump, header));
  CHECK(header_of(dump.str()).imports.empty());
  CHECK(header_of(dump.str()).history == history);
  CHECK(dump.str().ends_with("\xff" + std::string(8, '\0')));
}

}  // namespace vswim::module::dump_samples
