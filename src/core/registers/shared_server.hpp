// What Core asks its own server for SWIM.ALL. Core itself does not know what settings, rules or libraries mean. None of these
// functions leaves a change behind. The host reads the document, applies and saves it, and reports that by a Progress.
#pragma once

#include <functional>
#include <vector>

#include "core/registers/shared_document.hpp"

namespace vswim::core::shared {

struct Resolution {
  Entries entries;      // without versions
  std::string error{};  // with its code
};

struct Survey {
  Texts values;    // of all settings, users and libraries, as they may be shown
  Texts problems;  // of managed entries that are not in force
};

// These are hashes of what should be alike on all servers. They are 0 where nothing is to be compared.
struct Fingerprints {
  std::uint64_t users = 0, libraries = 0, settings = 0;
};

// Returns whether the user who has asked for a change still may make it. Earlier changes may have revoked that right.
using MayChange = std::function<bool()>;

struct Server {
  // Turns a command, such as ACL SETUSER with its arguments, into the complete values that it leads to.
  std::function<Resolution(const std::vector<std::string>& command, const Document& document)> resolve;
  // Returns the reason why this server objects to these values, or an empty text.
  std::function<std::string(const Entries& entries, bool is_forced)> check;
  std::function<Survey(std::uint64_t salt)> survey;
  std::function<Fingerprints()> fingerprints;
};

struct Progress {
  std::uint64_t saved = 0;  // The revision that was last written, successfully unless there is an error.
  std::string save_error;
  std::uint64_t applied = 0;  // The revision that was last applied, except for the failures.
  Texts failures;
  friend bool operator==(const Progress&, const Progress&) = default;
};

}  // namespace vswim::core::shared
