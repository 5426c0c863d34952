// The settings, users and function libraries that SWIM.ALL manages. Every node has a copy of this document. Copies merge entry by
// entry, and the higher version wins. A deletion is an entry too, and stays for ever, so that an old copy cannot undo it.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/ids.hpp"

namespace vswim::core::shared {

constexpr std::size_t entries_max = 10'000, name_bytes_max = 256;
constexpr std::size_t value_bytes_max = std::size_t{4} << 20, total_bytes_max = std::size_t{8} << 20;

enum class Kind : std::uint8_t { setting, user, library };

struct Name {
  Kind kind = Kind::setting;
  std::string text;
  friend auto operator<=>(const Name&, const Name&) = default;
};

struct Version {  // All entries of one change have the same version.
  std::uint64_t number = 0;
  NodeId author;
  friend auto operator<=>(const Version&, const Version&) = default;
};

struct Entry {
  std::optional<std::string> value;  // A user or library without a value is deleted.
  bool is_managed = true;            // SWIM.ALL UNSET clears it.
  Version version{};
  std::uint64_t written_at_ms = 0;  // It is only shown.
  friend bool operator==(const Entry&, const Entry&) = default;
};

using Entries = std::map<Name, Entry>;
using Texts = std::map<Name, std::string>;
// It stands for the versions of all entries, and is 0 if there are none. It reveals nothing about their values.
using Digest = std::uint64_t;

class Document {
 public:
  std::uint64_t origin =
      0;             // It is drawn at the first change, and tells the documents of different clusters apart.
  Version promised;  // This node helps no change with a lower version to succeed.

  const Entries& entries() const { return entries_; }
  Digest digest() const { return digest_; }
  const Entry* managed(const Name& name) const;  // It is null if the entry is missing or no longer managed.
  std::set<Version> versions() const;            // of the managed entries

  bool merge(const Entries& others, std::uint64_t their_origin);  // Returns true if an entry has changed.
  // Stops managing everything, because the values may be out of date. The versions stay, so older entries of other copies still
  // lose. A copy that manages the same version wins.
  void suspend();
  std::string why_too_large_with(const Entries& changes) const;

 private:
  Entries entries_;
  Digest digest_ = 0;
};

std::string name_text(const Name& name);  // such as "user app"
bool is_secret_setting(std::string_view name);
// Passwords and their hashes are left out, and a library is shown by its size.
std::string shown_value(const Name& name, const std::string& value);

}  // namespace vswim::core::shared
