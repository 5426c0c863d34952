#include "module/shared/survey.hpp"

#include "base/hash.hpp"
#include "base/joined.hpp"
#include "base/text.hpp"
#include "module/shared/setting_names.hpp"

namespace vswim::module {

using core::shared::Kind;
using core::shared::Name;

namespace {

bool is_compared(const std::string& setting, const OwnSettings& own) {
  // The default user's rules stand for requirepass.
  return canonical_setting(setting) == setting && !is_own_to_each_server(setting) &&
         setting != "requirepass" && !is_listed(setting, own.local_settings);
}

// Returns the part of the value that is not shown, but has to be equal.
std::string hidden_part(const Name& name, const std::string& value, bool has_secret) {
  if (name.kind == Kind::library) return value;
  if (!has_secret) return "";
  if (name.kind == Kind::setting) return core::shared::is_secret_setting(name.text) ? value : "";
  auto hashes = split_words(value, " ");
  std::erase_if(hashes, [](std::string_view rule) { return !rule.starts_with('#'); });
  std::ranges::sort(hashes);
  return joined(hashes, " ");
}

std::string comparable(const Name& name, const std::string& value, const OwnSettings& own,
                       std::uint64_t salt) {
  constexpr std::uint64_t fingerprints = 1'000'000;
  auto text = shown_value(name, value);
  // This rule is the default, and the server lists it only for some of the users who have it.
  constexpr std::string_view default_rule = " sanitize-payload";
  if (const auto at = text.find(default_rule); name.kind == Kind::user && at != std::string::npos)
    text.erase(at, default_rule.size());
  const auto hidden = hidden_part(name, value, !own.secrets.empty());
  return hidden.empty() ? text
                        : text + ", fingerprint " + std::to_string(hash64(hidden, salt) % fingerprints);
}

}  // namespace

core::shared::Survey survey_of(const OwnValues& values, const OwnSettings& own, const Applier& applier,
                               std::uint64_t salt) {
  core::shared::Survey survey;
  for (const auto& [name, failure] : applier.failures())
    survey.problems[name] = "it is not applied: " + failure;
  for (const Kind kind : {Kind::setting, Kind::user, Kind::library}) {
    const auto present = values.all_of(kind);
    survey.problems.merge(applier.local_changes(kind, present));
    for (const auto& [text, value] : present) {
      if (const Name name{kind, text}; kind != Kind::setting || is_compared(text, own))
        survey.values[name] = comparable(name, value, own, salt);
    }
  }
  return survey;
}

// Of the settings, only those count whose difference surprises clients after a failover or a move of slots. A server with
// exceptions among them is not compared.
std::uint64_t fingerprint_of(const OwnValues& values, const OwnSettings& own, Kind kind) {
  constexpr const char* important[] = {"maxmemory",
                                       "maxmemory-policy",
                                       "databases",
                                       "notify-keyspace-events",
                                       "cluster-require-full-coverage",
                                       "min-replicas-to-write",
                                       "swim.min-sync-replicas"};
  Values present;
  if (kind != Kind::setting) {
    present = values.all_of(kind);
  } else {
    if (!std::ranges::all_of(important, [&](const char* name) { return is_compared(name, own); })) return 0;
    for (const char* name : important) present[name] = values.setting(name);
  }
  std::uint64_t hash = 0;
  for (const auto& [text, value] : present)
    hash = hash64(text + " " + comparable({kind, text}, value, own, 0), hash);
  return hash % largest_counter + 1;
}

}  // namespace vswim::module
