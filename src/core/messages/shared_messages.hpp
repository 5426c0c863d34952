// What nodes send each other for SWIM.ALL, and the file in which each keeps its copy of the document.
#pragma once

#include <string_view>
#include <variant>

#include "core/registers/shared_document.hpp"

namespace vswim::core::shared {

// ---- reconciliation ----
struct Probe {
  std::uint64_t round =
      0;  // The response repeats it, so that one from before a freeze is not taken for current.
};
struct Head {  // answers a Probe
  Digest digest = 0;
  Version promised;
  std::uint64_t round = 0;
};
struct Fetch {
  std::set<Version> known;
};
struct Missing {  // answers a Fetch with the entries of all other versions
  std::uint64_t origin = 0;
  Digest digest = 0;
  Entries entries;
};

// ---- a change ----
struct Prepare {
  Version version;
  bool is_forced = false;
  Entries entries;
};
struct Vote {  // answers a Prepare
  enum class Choice : std::uint8_t { yes, retry, refused, cannot_save };
  Version version;
  Choice choice = Choice::yes;
  Head head;
  std::string reason{};
};
struct Release {  // The change is given up.
  Version version;
};
struct Commit {
  Version version;
  std::uint64_t origin = 0;
  Digest digest = 0;  // of the author's document with the change
};
struct Applied {  // answers a Commit
  Version version;
  bool is_accepted = false;  // The change is on disk, and no later one was promised before it came.
  std::string problem;
};

// ---- SWIM.ALL DIFF ----
struct Describe {
  std::uint64_t salt = 0;
};
struct Description {
  std::uint64_t salt = 0;
  Digest digest = 0;
  Texts values;    // as they may be shown
  Texts problems;  // of managed entries
};

using Message =
    std::variant<Probe, Head, Fetch, Missing, Prepare, Vote, Release, Commit, Applied, Describe, Description>;

std::string encode_message(const Message& message);
std::optional<Message> decode_message(
    std::string_view bytes);  // Fields that a later release has appended are ignored.

std::string encode_file(const Document& document);
std::optional<Document> decode_file(std::string_view bytes);

}  // namespace vswim::core::shared
