#include "module/replication/aof_files.hpp"

#include <algorithm>
#include <array>
#include <fstream>
#include <iomanip>
#include <sstream>
#include <string_view>
#include <utility>

#include "base/hash.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {
namespace {

constexpr std::uint64_t line_end_bytes = 2;

// "*3", "$5": the number. `bytes` grows by the line.
std::optional<std::uint64_t> read_count(std::istream& in, char kind, std::uint64_t& bytes) {
  std::array<char, 20> line{};  // so the number has 17 digits at most
  if (!in.getline(line.data(), line.size()) || in.eof() || line[0] != kind) return std::nullopt;
  bytes += static_cast<std::uint64_t>(in.gcount());
  return leading_number<std::uint64_t>(&line[1]);
}

bool skip(std::istream& in, std::uint64_t bytes) {
  return static_cast<std::uint64_t>(in.ignore(static_cast<std::streamsize>(bytes)).gcount()) == bytes;
}

struct AppendedCommand {
  std::uint64_t bytes = 0;
  bool is_select = false;
};

std::optional<AppendedCommand> read_command(std::istream& in) {
  constexpr std::string_view select = "SELECT";
  std::uint64_t bytes = 0;
  const auto words = read_count(in, '*', bytes);
  if (!words || *words == 0) return std::nullopt;
  std::string name;
  for (std::uint64_t word = 0; word < *words; ++word) {
    const auto length = read_count(in, '$', bytes);
    if (!length) return std::nullopt;
    const std::uint64_t kept = word == 0 && *length == select.size() ? *length : 0;
    if (kept > 0) {
      name.resize(kept);
      in.read(name.data(), static_cast<std::streamsize>(kept));
    }
    if (!skip(in, *length - kept) || in.get() != '\r' || in.get() != '\n') return std::nullopt;
    bytes += *length + line_end_bytes;
  }
  return AppendedCommand{bytes, name == select};
}

}  // namespace

// "file appendonly.aof.2.incr.aof seq 2 type i". What is of type h is left over from before a rewrite.
std::optional<AofManifest> parse_manifest(std::istream& text) {
  AofManifest manifest;
  for (std::string line; std::getline(text, line);) {
    if (line.starts_with('#')) continue;
    std::istringstream words(line);
    std::map<std::string, std::string> said;
    for (std::string name, value; words >> name >> std::quoted(value);) said[name] = value;
    const auto number = leading_number<std::uint64_t>(said["seq"]);
    const std::string &file = said["file"], &type = said["type"];
    if (file.empty() || file.find('/') != std::string::npos || number == 0 || type.empty())
      return std::nullopt;
    if (type == "b") manifest.base = file;
    if (type == "i") manifest.parts[number] = file;
  }
  if (manifest.parts.empty()) return std::nullopt;
  return manifest;
}

std::uint64_t replicated_bytes(std::istream& commands) {
  // A server begins each file with a SELECT of its own. The later ones change the database, so the stream had them too.
  bool awaits_own_select = commands.tellg() == 0;
  std::uint64_t all = 0;
  while (true) {
    for (std::string remark; commands.peek() == '#';)
      std::getline(commands, remark);  // aof-timestamp-enabled
    const auto command = read_command(commands);
    if (!command) return all;
    const bool is_own = command->is_select && std::exchange(awaits_own_select, false);
    if (!is_own) all += command->bytes;
  }
}

std::optional<std::uint64_t> fingerprint(const std::filesystem::path& file, std::uint64_t length) {
  std::string sample(std::min<std::uint64_t>(length, 256), '\0');
  std::ifstream in;
  in.rdbuf()->pubsetbuf(nullptr, 0);
  in.open(file, std::ios::binary);
  std::uint64_t print = length;
  for (const std::uint64_t at : {std::uint64_t{0}, length - sample.size()}) {
    in.seekg(static_cast<std::streamoff>(at));
    if (!in.read(sample.data(), static_cast<std::streamsize>(sample.size()))) return std::nullopt;
    print = hash64(sample, print);
  }
  return print;
}

std::optional<std::uint64_t> size_of(const std::filesystem::path& file) {
  std::error_code error;
  const auto size = std::filesystem::file_size(file, error);
  return error ? std::nullopt : std::optional<std::uint64_t>(size);
}

}  // namespace vswim::module
