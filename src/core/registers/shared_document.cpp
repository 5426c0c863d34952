#include "core/registers/shared_document.hpp"

#include <algorithm>
#include <array>

#include "base/hash.hpp"
#include "base/joined.hpp"
#include "base/text.hpp"

namespace vswim::core::shared {

namespace {

Digest digest_of(const Entries& entries) {
  std::uint64_t sum = 0;
  for (const auto& [name, entry] : entries)
    sum += hash64((entry.is_managed ? "" : "unset ") + name_text(name),
                  entry.version.number ^ entry.version.author.hash());
  return entries.empty() ? 0 : sum % largest_counter + 1;
}

std::pair<Version, bool> rank_of(const Entry& entry) { return {entry.version, entry.is_managed}; }

std::size_t size_of(const Entry& entry) { return entry.value ? entry.value->size() : 0; }

}  // namespace

const Entry* Document::managed(const Name& name) const {
  const auto found = entries_.find(name);
  return found != entries_.end() && found->second.is_managed ? &found->second : nullptr;
}

std::set<Version> Document::versions() const {
  std::set<Version> all;
  for (const auto& [name, entry] : entries_) {
    if (entry.is_managed) all.insert(entry.version);
  }
  return all;
}

bool Document::merge(const Entries& others, std::uint64_t their_origin) {
  bool has_changed = false;
  for (const auto& [name, entry] : others) {
    const auto own = entries_.find(name);
    if (own != entries_.end() && rank_of(own->second) >= rank_of(entry)) continue;
    entries_[name] = entry;
    promised = std::max(promised, entry.version);
    has_changed = true;
  }
  if (!has_changed) return false;
  origin = origin == 0 ? their_origin : std::min(origin, their_origin);
  digest_ = digest_of(entries_);
  return true;
}

// As after UNSET, a user keeps its last rules for servers that have yet to learn them.
void Document::suspend() {
  for (auto& [name, entry] : entries_) {
    entry.is_managed = false;
    if (name.kind != Kind::user) entry.value.reset();
  }
  digest_ = digest_of(entries_);
}

std::string Document::why_too_large_with(const Entries& changes) const {
  std::size_t count = changes.size(), bytes = 0;
  for (const auto& [name, entry] : changes) {
    if (name.text.size() > name_bytes_max)
      return "a name may have at most " + std::to_string(name_bytes_max) + " bytes";
    if (size_of(entry) > value_bytes_max) return name_text(name) + " is larger than 4 MiB";
    bytes += size_of(entry);
  }
  // A deletion is possible at any size, so that a limit never stands in the way of a revocation.
  const bool adds_bytes = bytes > 0;
  for (const auto& [name, entry] : entries_) {
    if (changes.contains(name)) continue;
    ++count;
    bytes += size_of(entry);
  }
  if (count > std::max(entries_max, entries_.size()))
    return "at most " + std::to_string(entries_max) + " names can be managed, including the deleted ones";
  return adds_bytes && bytes > total_bytes_max ? "all managed values together may have at most 8 MiB" : "";
}

std::string name_text(const Name& name) {
  constexpr std::array kinds = {"setting ", "user ", "library "};
  return kinds[static_cast<std::size_t>(name.kind)] + name.text;
}

bool is_secret_setting(std::string_view name) {
  constexpr std::array<std::string_view, 3> parts = {"pass", "secret", "token"};
  return name.ends_with("auth") || std::ranges::any_of(parts, [&](std::string_view part) {
           return name.find(part) != std::string_view::npos;
         });
}

std::string shown_value(const Name& name, const std::string& value) {
  if (name.kind == Kind::library) return std::to_string(value.size()) + " bytes";
  if (name.kind == Kind::setting)
    return value.empty() ? "\"\"" : is_secret_setting(name.text) ? "(hidden)" : value;
  auto rules = split_words(value, " ");
  const auto passwords = std::erase_if(rules, [](std::string_view rule) { return rule.starts_with('#'); });
  if (passwords == 0) return value;
  return joined(rules, " ") + " (" + std::to_string(passwords) +
         (passwords == 1 ? " password)" : " passwords)");
}

}  // namespace vswim::core::shared
