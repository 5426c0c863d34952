// The files that a server's append-only file consists of, read from outside: a manifest names a base, and the parts to which
// commands were appended since.
#pragma once

#include <cstdint>
#include <filesystem>
#include <istream>
#include <map>
#include <optional>
#include <string>

namespace vswim::module {

struct AofManifest {
  std::string base;                            // empty: there is none
  std::map<std::uint64_t, std::string> parts;  // by their numbers; the last one grows
};
// None: it is damaged, or names no part.
std::optional<AofManifest> parse_manifest(std::istream& text);

// Of the commands from here on, up to the first that is not whole: the bytes that they had in the replication stream at least.
std::uint64_t replicated_bytes(std::istream& commands);

// Tells a file's first `length` bytes from others by their number, beginning and end. None: it is shorter, or not there.
std::optional<std::uint64_t> fingerprint(const std::filesystem::path& file, std::uint64_t length);
std::optional<std::uint64_t> size_of(const std::filesystem::path& file);

}  // namespace vswim::module
