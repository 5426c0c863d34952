// The version of a copy of a shard's data, and how two such versions compare.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace vswim::core {

struct DataVersion {
  std::string
      history;  // The server's replication id. It is empty for an append-only file of an older release.
  // A revision of `primaryship` in the shard log at which this history was current, or 0 if none is known.
  std::uint64_t term = 0;
  // The copy has at least this much of the replication stream. 0 means that the version is unknown.
  std::uint64_t offset = 0;
  // The copy is an intact append-only file of this history's primary, which appends each write before it sends it. No other copy
  // has more of this history, even at a higher offset: the stream also carries commands that are never appended.
  bool final = false;

  bool known() const { return offset > 0; }
  friend bool operator==(const DataVersion&, const DataVersion&) = default;
};

enum class Age : std::uint8_t { newer, older, equal, diverged, unknown };

// How `copy` relates to `other`. Of two histories, the one with the later term is newer. If `origin`, the version at which the
// history of `other` began, is known, a copy that went further than that has diverged.
Age compare(const DataVersion& copy, const DataVersion& other, const DataVersion& origin = {});

inline bool supersedes(const DataVersion& copy, const DataVersion& other) {
  return compare(copy, other) == Age::newer;
}

inline bool has_reached(const DataVersion& copy, const DataVersion& position) {
  const Age age = compare(copy, position);
  return age == Age::equal || age == Age::newer;
}

// A known version as one word, for messages, gossip and files: "history:term:offset", followed by ":final" if it is.
std::string version_text(const DataVersion& version);
std::optional<DataVersion> parse_version(std::string_view text);

}  // namespace vswim::core
