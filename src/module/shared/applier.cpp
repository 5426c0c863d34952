#include "module/shared/applier.hpp"

#include "base/hash.hpp"
#include "base/text.hpp"
#include "module/shared/setting_names.hpp"

namespace vswim::module {

using core::shared::Document;
using core::shared::Kind;
using core::shared::Name;

namespace {

constexpr const char* not_received = "this replica has not received it from its primary";
constexpr const char* from_source =
    "this standby has another version from its source, which a takeover would replace";
constexpr const char* cannot_write = "this primary cannot write at present";

// Such a failure ends by itself.
bool is_temporary(const std::string& error) {
  return error == not_received || error == cannot_write || error.starts_with("LOADING");
}

std::optional<std::string> value_in(const Values& values, const std::string& name) {
  const auto found = values.find(name);
  return found == values.end() ? std::nullopt : std::optional(found->second);
}

std::optional<std::uint64_t> hash_in(const Values& values, const std::string& name) {
  const auto found = values.find(name);
  return found == values.end() ? std::nullopt : std::optional(hash64(found->second));
}

bool revokes_login(const std::string& before, const std::string& after) {
  const auto kept = split_words(after, " ");
  return std::ranges::count(kept, "on") == 0 ||
         (std::ranges::count(kept, "nopass") == 0 &&
          std::ranges::any_of(split_words(before, " "), [&](std::string_view rule) {
            return (rule == "nopass" || rule.starts_with('#')) && std::ranges::count(kept, rule) == 0;
          }));
}

}  // namespace

// A user who is no longer managed gets its last rules if this server has applied older ones, so that no revocation is skipped. A
// setting that was rejected is not tried again, because the attempt may stall the server.
Applier::Due Applier::due_entries(const Document& document, Kind kind) {
  const auto is_exempt = [&](const Name& name) {
    return kind == Kind::user ? own_.ignore_managed_users
                              : kind == Kind::setting && is_listed(name.text, own_.local_settings);
  };
  const auto is_dropped = [&](const auto& one) {
    return one.first.kind == kind && (!document.entries().contains(one.first) || is_exempt(one.first));
  };
  std::erase_if(applied_, is_dropped);
  std::erase_if(failures_,
                [&](const auto& one) { return is_dropped(one) || document.managed(one.first) == nullptr; });
  Due due;
  for (const auto& one : document.entries()) {
    const auto& [name, entry] = one;
    if (name.kind != kind || is_exempt(name)) continue;
    const auto known = applied_.find(name);
    const bool is_news = known == applied_.end() || known->second.version != entry.version ||
                         (entry.is_managed && !known->second.is_managed);
    const bool is_last_rules = kind == Kind::user && is_news && known != applied_.end() &&
                               known->second.is_managed &&
                               known->second.wanted != hash64(entry.value.value_or(""));
    const auto failure = failures_.find(name);
    const bool is_retry =
        failure != failures_.end() && (kind != Kind::setting || is_temporary(failure->second));
    const bool is_due = entry.is_managed ? is_news || known->second.is_due || is_retry : is_last_rules;
    if (is_due) due.push_back(&one);
    if (is_due || is_news)
      applied_[name] = {entry.version, hash64(entry.value.value_or("")), {}, false, entry.is_managed};
  }
  std::ranges::stable_sort(due, {}, [](const auto* one) { return one->second.version; });
  return due;
}

void Applier::repeat(Kind kind) {
  for (auto& [name, applied] : applied_) applied.is_due |= name.kind == kind;
}

void Applier::note_outcome(const Name& name, const std::string& error) {
  if (error.empty()) return void(failures_.erase(name));
  if (std::exchange(failures_[name], error) != error && !is_temporary(error))
    log_.warning("SWIM.ALL: " + name_text(name) + " could not be applied: " + error);
}

void Applier::note_results(const Due& due, Kind kind) {
  const auto present = due.empty() ? Values{} : values_.all_of(kind);
  for (const auto* one : due) applied_.at(one->first).result = hash_in(present, one->first.text);
}

// A user whose rules fail must not keep older ones, and switching it off would leave its connections working.
void Applier::apply_users(const Document& document, std::uint64_t late_before_ms) {
  const auto due = due_entries(document, Kind::user);
  const auto is_late = [&](const auto* one) { return one->second.written_at_ms < late_before_ms; };
  const auto before = std::ranges::any_of(due, is_late) ? values_.users() : Values{};
  for (const auto* one : due) {
    const auto& [name, entry] = *one;
    auto error = entry.value ? values_.set_user(name.text, *entry.value)
                             : values_.error_of({"ACL", "DELUSER", name.text});
    if (!error.empty()) {
      values_.set_user(name.text, "");
      error += "; the user is disabled on this server";
    }
    const auto former = is_late(one) && entry.value ? value_in(before, name.text) : std::nullopt;
    if (!error.empty() || (former && revokes_login(*former, *entry.value)))
      values_.run({"CLIENT", "KILL", "USER", name.text});
    note_outcome(name, error);
  }
  note_results(due, Kind::user);
}

// The settings of one change may depend on each other, so they are tried together first.
void Applier::apply_settings(const Document& document) {
  const auto due = due_entries(document, Kind::setting);
  for (auto first = due.begin(); first != due.end();) {
    const auto version = (*first)->second.version;
    const auto last =
        std::find_if(first, due.end(), [&](const auto* one) { return one->second.version != version; });
    OwnedWords command{"CONFIG", "SET"};
    for (auto one = first; one != last; ++one)
      command.insert(command.end(), {(*one)->first.text, (*one)->second.value.value_or("")});
    const bool have_succeeded = values_.error_of(std::move(command)).empty();
    for (; first != last; ++first) {
      const auto& [name, entry] = **first;
      note_outcome(name, have_succeeded
                             ? ""
                             : values_.error_of({"CONFIG", "SET", name.text, entry.value.value_or("")}));
    }
  }
  note_results(due, Kind::setting);
}

bool Applier::apply_libraries(const Document& document, Libraries mode) {
  const auto due = due_entries(document, Kind::library);
  const auto present = due.empty() || mode == Libraries::ignored ? Values{} : values_.libraries();
  bool has_written = false;
  Due clashing;
  for (const auto* one : due) {
    const auto& [name, entry] = *one;
    auto& applied = applied_.at(name);
    applied.result = entry.value ? std::optional(applied.wanted) : std::nullopt;
    applied.is_managed = mode != Libraries::ignored;
    if (mode == Libraries::ignored || value_in(present, name.text) == entry.value) {
      note_outcome(name, "");
    } else if (mode != Libraries::loaded) {
      note_outcome(name, mode == Libraries::awaited   ? not_received
                         : mode == Libraries::foreign ? from_source
                                                      : cannot_write);
    } else {
      const bool is_first_attempt = !failures_.contains(name) || is_temporary(failures_.at(name));
      const auto error = put_library(name.text, entry.value);
      if (is_first_attempt && error.ends_with("already exists")) clashing.push_back(one);
      note_outcome(name, error);
      has_written = true;
    }
  }
  replace_together(clashing, present);
  return has_written;
}

// A function may have moved from one library to another, whose old version then has to go first.
void Applier::replace_together(const Due& libraries, const Values& present) {
  for (const auto* one : libraries) put_library(one->first.text, std::nullopt);
  for (const auto* one : libraries) note_outcome(one->first, put_library(one->first.text, one->second.value));
  for (const auto* one : libraries) {
    if (failures_.contains(one->first)) put_library(one->first.text, value_in(present, one->first.text));
  }
}

std::string Applier::put_library(const std::string& name, const std::optional<std::string>& code) const {
  const Api& api = values_.api;
  Strings words(api);
  for (const auto& word : code ? OwnedWords{"LOAD", "REPLACE", *code} : OwnedWords{"DELETE", name})
    words.add(word);
  const Reply reply(api, api.CallReplicated(values_.ctx, "FUNCTION", "v", words.data(), words.size()));
  return !reply.failed() ? "" : reply.text().empty() ? cannot_write : std::string(reply.text());
}

bool Applier::awaits_library() const {
  return std::ranges::any_of(
      failures_, [](const auto& one) { return one.second == not_received || one.second == cannot_write; });
}

core::shared::Texts Applier::local_changes(Kind kind, const Values& present) const {
  core::shared::Texts changes;
  for (const auto& [name, applied] : applied_) {
    if (name.kind == kind && applied.is_managed && applied.result != hash_in(present, name.text))
      changes[name] = "it was changed here without SWIM.ALL";
  }
  return changes;
}

}  // namespace vswim::module
