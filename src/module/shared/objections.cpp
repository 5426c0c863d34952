#include "module/shared/objections.hpp"

#include <sys/resource.h>

#include "base/joined.hpp"
#include "base/text.hpp"
#include "module/config/replication_login.hpp"
#include "module/server_api/info_number.hpp"
#include "module/server_api/skipped_writes.hpp"
#include "module/server_api/users.hpp"
#include "module/shared/setting_names.hpp"

namespace vswim::module {

namespace {

using core::shared::Entries;
using core::shared::Kind;

// The server has accepted the text.
std::uint64_t bytes_of(const std::string& text) {
  const auto unit = lower_case(text.substr(std::min(text.find_first_not_of("0123456789"), text.size())));
  const std::uint64_t step = unit.size() == 2 ? 1024 : 1000;
  const auto factor = unit.starts_with('k')   ? step
                      : unit.starts_with('m') ? step * step
                      : unit.starts_with('g') ? step * step * step
                                              : 1;
  return leading_number<std::uint64_t>(text) * factor;
}

bool is_administrator(const Api& api, const std::string& user) {
  Strings name(api);
  name.add(user);
  const auto can_log_in = [](const std::string& rule) { return rule == "nopass" || rule.starts_with('#'); };
  return std::ranges::any_of(rules_of(api, name.data()[0]), can_log_in) &&
         may_run(api, user, {"swim.all", "list"}).value_or(false) &&
         may_run(api, user, {api.names.of("acl"), "setuser", "default"}).value_or(false);
}

std::string objection_to_users(const OwnValues& values, const Entries& entries) {
  if (std::ranges::none_of(entries, [](const auto& one) { return one.first.kind == Kind::user; })) return "";
  bool removes_administrator = false, keeps_administrator = false;
  const TrialUser trial(values);
  for (const auto& [name, entry] : entries) {
    if (name.kind != Kind::user) continue;
    removes_administrator |= is_administrator(values.api, name.text);
    if (!entry.value) continue;
    if (auto error = trial.set(*entry.value); !error.empty()) return name_text(name) + ": " + error;
    keeps_administrator |= is_administrator(values.api, TrialUser::name);
  }
  if (!removes_administrator || keeps_administrator) return "";
  for (const auto& [user, rules] : values.users()) {
    if (user != TrialUser::name && !entries.contains({Kind::user, user}) &&
        is_administrator(values.api, user))
      return "";
  }
  return "no user would be left who can log in and run SWIM.ALL ACL SETUSER";
}

// The servers are configured alike, so a login that this one would refuse does not work at the others either.
bool breaks_replication(const OwnValues& values, const Settings& settings, const Entries& entries) {
  const auto setting = [&](const char* name) {
    const auto found = entries.find({Kind::setting, name});
    return found != entries.end() ? found->second.value.value_or("") : values.setting(name);
  };
  const auto fails = [&](const ReplicationLogin& login, const std::string& user) {
    return refuses_login(values.api, settings.server(), login, user, settings.module_names().size() > 1) ||
           !may_run(values.api, user, {"replconf"}).value_or(true);
  };
  const ReplicationLogin before{values.setting("primaryuser"), values.setting("primaryauth")};
  const ReplicationLogin after{setting("primaryuser"), setting("primaryauth")};
  if (fails(before, before.user())) return false;
  const auto changed = entries.find({Kind::user, after.user()});
  if (changed == entries.end()) return fails(after, after.user());
  const TrialUser trial(values);
  return !changed->second.value || !trial.set(*changed->second.value).empty() ||
         fails(after, TrialUser::name);
}

std::string objection_to_default_user(const OwnValues& values, const Entries& entries) {
  const auto found = entries.find({Kind::user, "default"});
  if (found == entries.end()) return "";
  const TrialUser trial(values);
  trial.set(found->second.value.value_or(""));
  const auto before = writes_skipped_at_start(values.api, values.ctx, "default");
  auto skipped = writes_skipped_at_start(values.api, values.ctx, TrialUser::name);
  std::erase_if(skipped, [&](const std::string& command) { return before.contains(command); });
  if (skipped.empty()) return "";
  return "when this release of Valkey loads its append-only file, it skips writes that the user default may "
         "not make (" +
         joined_briefly(skipped, 3, ", ") + "). Switch that user off, and let it keep its rights";
}

// What is no longer managed comes from each server's own files again after its next restart.
bool is_part_of_login(const OwnValues& values, const core::shared::Name& name) {
  const ReplicationLogin login{values.setting("primaryuser"), values.setting("primaryauth")};
  if (name.kind == Kind::user) return name.text == login.user() && !values.setting("primaryauth").empty();
  return name.kind == Kind::setting && name.text.starts_with("primary");
}

std::string objection_to_memory(const OwnValues& values, const Entries& entries) {
  const auto found = entries.find({Kind::setting, "maxmemory"});
  const auto limit = found == entries.end() ? 0 : bytes_of(found->second.value.value_or(""));
  if (limit == 0) return "";
  if (const auto before = bytes_of(values.setting("maxmemory")); before != 0 && limit >= before) return "";
  const auto used = info_number(values.api, values.ctx, "memory", "used_memory") -
                    info_number(values.api, values.ctx, "memory", "mem_not_counted_for_evict");
  return limit >= used ? ""
                       : "it uses " + std::to_string(used) +
                             " bytes, so with this maxmemory it would evict keys or refuse writes; SWIM.ALL "
                             "FORCE accepts that";
}

// The server would find out that a limit is too high only when it applies it.
std::string objection_to_clients(const OwnValues& values, const Entries& entries) {
  constexpr std::uint64_t reserved_descriptors = 32;
  const auto found = entries.find({Kind::setting, "maxclients"});
  rlimit limit{};
  if (found == entries.end() || ::getrlimit(RLIMIT_NOFILE, &limit) != 0) return "";
  const auto wanted = leading_number<std::uint64_t>(found->second.value.value_or(""));
  const auto connected = info_number(values.api, values.ctx, "clients", "connected_clients") +
                         info_number(values.api, values.ctx, "replication", "connected_slaves");
  if (wanted <= connected)
    return "it has " + std::to_string(connected) + " connections, so this maxclients would admit nobody else";
  if (wanted + reserved_descriptors <= limit.rlim_max) return "";
  return "maxclients is too high for its limit of " + std::to_string(limit.rlim_max) + " open files";
}

// The author may have other libraries or another release of Valkey.
std::string objection_to_libraries(const OwnValues& values, const Entries& entries) {
  if (entries.empty() || entries.rbegin()->first.kind != Kind::library) return "";
  const auto present = values.libraries();
  for (const auto& [name, entry] : entries) {
    if (name.kind != Kind::library || !entry.value) continue;
    const auto reply = values.try_library(*entry.value, present);
    if (const auto error = core::reply_error(reply); !error.empty())
      return name_text(name) + ": " + std::string(error);
  }
  return "";
}

}  // namespace

std::string objection_to(const OwnValues& values, const Settings& settings, const Entries& all_entries,
                         bool is_forced) {
  Entries entries, unset_users;
  OwnedWords pairs;
  for (const auto& [name, entry] : all_entries) {
    if (name.kind == Kind::setting && is_listed(name.text, settings.own.local_settings)) continue;
    if (name.kind == Kind::user && settings.own.ignore_managed_users) continue;
    if (!entry.is_managed && !is_forced && is_part_of_login(values, name))
      return "after a restart, the replicas' login would depend on " + name_text(name) +
             " in the configuration files. If those are up to date, use SWIM.ALL FORCE UNSET";
    // The files may lack a user who is no longer managed, except for the default user.
    if (!entry.is_managed && !is_forced && name.kind == Kind::user && name.text != "default")
      unset_users[name] = {};
    if (!entry.is_managed) continue;
    entries.emplace(name, entry);
    if (name.kind == Kind::setting) pairs.insert(pairs.end(), {name.text, entry.value.value_or("")});
  }
  if (!objection_to_users(values, unset_users).empty())
    return "after a restart, an administrator would be left only if the configuration files have one. If "
           "they do, use SWIM.ALL FORCE UNSET";
  auto reason = pairs.empty() ? "" : values.why_invalid(pairs);
  if (reason.empty()) reason = objection_to_clients(values, entries);
  if (reason.empty()) reason = objection_to_libraries(values, entries);
  if (reason.empty()) reason = objection_to_users(values, entries);
  if (!reason.empty() || is_forced) return reason;
  if (!settings.own.ignore_managed_users && breaks_replication(values, settings, entries))
    return "replicas could no longer log in with their primaryuser and primaryauth. Add the new password "
           "first, then set "
           "primaryauth, and then remove the old password; or set requirepass and primaryauth in one command";
  reason = objection_to_default_user(values, entries);
  return reason.empty() ? objection_to_memory(values, entries) : reason;
}

}  // namespace vswim::module
