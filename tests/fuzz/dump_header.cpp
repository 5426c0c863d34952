// The beginning of a dump, which may come from any server.
#include "module/replication/dump_header.hpp"

#include <sstream>

#include "fuzz/fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace vswim::module;
  constexpr std::size_t checksum_bytes = 8;
  const std::string bytes(view(data, size));
  std::stringstream dump(bytes);
  const auto header = read_dump_header(dump);
  for (const auto& record : header.imports)
    FUZZ_CHECK(record.begin < record.ranges && record.ranges < record.end && record.end <= size);
  if (header.imports.empty() || header.imports.back().end + checksum_bytes > size) return 0;
  dump.clear();
  FUZZ_CHECK(hide_slot_imports(dump, header) && dump.str().size() == size);
  std::istringstream changed(dump.str().substr(0, header.imports.back().end));
  FUZZ_CHECK(read_dump_header(changed).imports.empty() && changed.eof());
  return 0;
}
