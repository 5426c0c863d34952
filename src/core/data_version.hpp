// The version of a copy of a shard's data, and how two such versions compare.
#pragma once

#include <cstdint>
#include <string>

namespace vswim::core {

struct DataVersion {
  std::string history;  // The server's replication id. An append-only file has none.
  // A revision of `primaryship` in the shard log, or 0 if it is unknown. For a dump, it is the revision at which the server first
  // saw this history. For an append-only file, it is the last revision at which the file was up to date.
  std::uint64_t term = 0;
  // The copy has at least this much of the replication stream. 0 means that the version is unknown.
  std::uint64_t offset = 0;

  bool known() const { return offset > 0; }
  std::uint64_t append_only_term() const { return history.empty() ? term : 0; }
  friend bool operator==(const DataVersion&, const DataVersion&) = default;
};

enum class Age : std::uint8_t { newer, older, equal, unknown };

// How `copy` relates to `other`. Of two histories, the one with the later term is newer, whatever the offsets are.
Age compare(const DataVersion& copy, const DataVersion& other);

// `copy` is newer beyond doubt. Two append-only files of one term leave doubt, because their offsets are only lower bounds.
bool supersedes(const DataVersion& copy, const DataVersion& other);

}  // namespace vswim::core
