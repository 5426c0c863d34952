#include "module/replication/dump_header.hpp"

#include <istream>
#include <limits>
#include <ostream>

#include "module/server_api/numbers.hpp"

namespace vswim::module {
namespace {

// The format is that of Valkey's rdb.h.
constexpr std::size_t signature_bytes = 9, checksum_bytes = 8;
constexpr int slot_import_record = 243, function_record = 245, module_record = 247, auxiliary_record = 250;
constexpr unsigned short_length_bits = 6, short_length_max = (1U << short_length_bits) - 1;
constexpr unsigned length_of_32_bits = 0x80, length_of_64_bits = 0x81, integer_of_8_bits = 0xc0,
                   compressed_string = 0xc3;
enum ModuleValue : std::uint8_t {
  end_of_values,
  signed_value,
  unsigned_value,
  float_value,
  double_value,
  string_value
};

// After an error the stream stays failed, and all results are empty.
class Reader {
 public:
  explicit Reader(std::istream& input) : input_(input) {}

  std::uint64_t length() { return length_from(byte()); }

  // A string that is compressed or longer than any that we need is skipped, and is returned as empty.
  std::string string() {
    constexpr std::uint64_t longest_needed = 40;
    const unsigned first = byte();
    if (first >= integer_of_8_bits && first < compressed_string)
      return integer(1U << (first - integer_of_8_bits));
    const std::uint64_t size = first == compressed_string ? length() : length_from(first);
    if (first == compressed_string) length();  // before compression
    if (first == compressed_string || size > longest_needed) {
      skip(size);
      return {};
    }
    std::string text(size, ' ');
    return input_.read(text.data(), static_cast<std::streamsize>(size)) ? text : "";
  }

  void skip_module_values() {
    for (auto type = length(); type != end_of_values; type = length()) {
      switch (type) {
        case signed_value:
        case unsigned_value: length(); break;
        case float_value: skip(sizeof(float)); break;
        case double_value: skip(sizeof(double)); break;
        case string_value: string(); break;
        default: fail();
      }
    }
  }

  DumpHeader::SlotImport slot_import() {
    DumpHeader::SlotImport record{position() - 1};
    string();
    record.ranges = position();
    for (auto ranges = length(); ranges > 0 && input_; --ranges) {
      length();
      length();
    }
    record.end = position();
    return record;
  }

 private:
  void fail() { input_.setstate(std::ios::failbit); }
  std::uint64_t position() { return static_cast<std::uint64_t>(input_.tellg()); }

  unsigned byte() {
    const int value = input_.get();
    return input_ ? static_cast<unsigned>(value) : 0;
  }

  void skip(std::uint64_t bytes) {
    if (bytes > std::numeric_limits<std::uint32_t>::max()) return fail();
    input_.seekg(static_cast<std::streamoff>(bytes), std::ios::cur);
  }

  std::uint64_t big_endian(std::uint64_t high_bits, unsigned bytes) {
    for (unsigned i = 0; i < bytes; ++i) high_bits = high_bits << 8U | byte();
    return high_bits;
  }

  std::uint64_t length_from(unsigned first) {
    if (first < length_of_32_bits) return big_endian(first & short_length_max, first >> short_length_bits);
    if (first > length_of_64_bits) fail();
    return big_endian(0, first == length_of_32_bits ? 4 : 8);
  }

  // No field that we need is negative.
  std::string integer(unsigned bytes) {
    std::uint32_t value = 0;
    for (unsigned i = 0; i < bytes; ++i) value |= byte() << (8U * i);
    return std::to_string(value);
  }

  std::istream& input_;
};

// The beginning of a string that takes up so many bytes in all.
std::string string_prefix(std::uint64_t bytes) {
  constexpr unsigned prefix_bytes = 5;
  if (bytes - 1 <= short_length_max) return {static_cast<char>(bytes - 1)};
  std::string prefix{static_cast<char>(length_of_32_bits)};
  for (const unsigned shift : {24U, 16U, 8U, 0U})
    prefix += static_cast<char>((bytes - prefix_bytes) >> shift);
  return prefix;
}

}  // namespace

DumpHeader read_dump_header(std::istream& dump) {
  DumpHeader header;
  std::string signature(signature_bytes, ' ');
  dump.read(signature.data(), signature_bytes);
  if (!signature.starts_with("REDIS") && !signature.starts_with("VALKEY")) return header;
  for (Reader reader(dump); dump;) {
    const int record = dump.get();
    if (record == auxiliary_record) {
      const std::string name = reader.string(), value = reader.string();
      if (dump && name == "repl-id") header.history = value;
      if (dump && name == "repl-offset") header.offset = leading_number<std::uint64_t>(value);
    } else if (record == module_record) {
      reader.length();  // the module's id
      reader.skip_module_values();
    } else if (record == function_record) {
      reader.string();
    } else if (record == slot_import_record) {
      const auto slot_import = reader.slot_import();
      if (dump) header.imports.push_back(slot_import);
    } else {
      break;
    }
  }
  return header;
}

// The name of the job becomes the name of the field, and the ranges become its value.
bool hide_slot_imports(std::ostream& dump, const DumpHeader& header) {
  dump.seekp(-static_cast<std::streamoff>(checksum_bytes), std::ios::end)
      << std::string(checksum_bytes, '\0');
  for (const auto& [begin, ranges, end] : header.imports) {
    dump.seekp(static_cast<std::streamoff>(ranges)) << string_prefix(end - ranges);
    dump.seekp(static_cast<std::streamoff>(begin)) << static_cast<char>(auxiliary_record);
  }
  return static_cast<bool>(dump.flush());
}

}  // namespace vswim::module
