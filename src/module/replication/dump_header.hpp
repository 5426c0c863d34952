// The records of a dump that come before its keys. The module reads them when the server is about to load the file.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>
#include <vector>

namespace vswim::module {

struct DumpHeader {
  std::string history;  // It is empty if the dump names none.
  std::uint64_t offset = 0;

  // A native cluster writes this record for each atomic migration whose slots it is importing. A server without cluster mode
  // crashes when it loads one.
  struct SlotImport {
    std::uint64_t begin = 0, ranges = 0,
                  end = 0;  // positions in the file; the job's name comes before the ranges
  };
  std::vector<SlotImport> imports;
};

// Stops at the first record that is damaged or of another type, and returns what came before it.
DumpHeader read_dump_header(std::istream& dump);

// Turns the records of slot imports into auxiliary fields of the same size, which the server skips, and disables the checksum.
// Returns false if the file could not be written.
bool hide_slot_imports(std::ostream& dump, const DumpHeader& header);

}  // namespace vswim::module
