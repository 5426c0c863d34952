#include "module/shared/shared_host.hpp"

#include <algorithm>
#include <chrono>

#include "core/messages/shared_messages.hpp"
#include "module/shared/objections.hpp"
#include "module/shared/resolver.hpp"
#include "module/shared/setting_names.hpp"
#include "module/shared/survey.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

using core::shared::Kind;

SharedHost::SharedHost(const Api& api, Ctx* ctx, const Log& log, const Settings& settings, core::Core& core,
                       Hooks hooks)
    : log_(log),
      settings_(settings),
      core_(core),
      hooks_(std::move(hooks)),
      values_(api, ctx),
      applier_(values_, settings.own, log),
      file_(hooks_.wake) {}

// The server may have run without the file for a long time, and its passwords may have been changed by other means.
bool SharedHost::suspend(core::shared::Document& document, const std::string& path,
                         std::string& error) const {
  const auto is_managed = [](const auto& entry) { return entry.second.is_managed; };
  if (std::ranges::none_of(document.entries(), is_managed)) return true;
  const auto backup = path + ".old";
  error = write_document(backup, encode_file(document));
  document.suspend();
  if (error.empty()) error = write_document(path, encode_file(document));
  if (!error.empty()) {
    error = path + " cannot be updated: " + error;
    return false;
  }
  log_.warning(
      "the settings, users and functions from SWIM.ALL may be out of date, because the state file is new "
      "or an older release has run here. This server uses its own files, and what the others still manage. "
      "The old values are in " +
      backup);
  return true;
}

// After CONFIG SET dir, the state file in the new folder is a link to the real one.
bool SharedHost::open(const std::filesystem::path& state_file, bool kept_shared_file, std::string& error) {
  std::error_code unresolved;
  const auto real = std::filesystem::canonical(state_file, unresolved);
  const auto path = (unresolved ? state_file : real).string() + ".shared";
  auto document = file_.open(path, error);
  if (!document || (!kept_shared_file && !suspend(*document, path, error))) return false;
  core::shared::Server server;
  server.resolve = [this](const OwnedWords& command, const auto& current) {
    return resolve_command(values_, command, current);
  };
  server.check = [this](const auto& entries, bool is_forced) {
    return objection_to(values_, settings_, entries, is_forced);
  };
  server.survey = [this](std::uint64_t salt) { return survey_of(values_, settings_.own, applier_, salt); };
  server.fingerprints = [this] {
    return core::shared::Fingerprints{fingerprint(Kind::user), fingerprint(Kind::library),
                                      fingerprint(Kind::setting)};
  };
  core_.share_configuration(std::move(server), std::move(*document));
  return true;
}

// Readiness probes ask for these all the time. They expire all the same, because other modules can make changes unseen.
std::uint64_t SharedHost::fingerprint(Kind kind) {
  constexpr Duration lifetime = seconds(60);
  auto& known = fingerprints_[static_cast<std::size_t>(kind)];
  const Instant now = runtime::instant_now();
  // Core is also asked for its status during a slow script, when no command can be called.
  const bool may_call =
      (values_.api.GetContextFlags(values_.ctx) & (context_flag::script | context_flag::loading)) == 0;
  if (now >= known.valid_until)
    known = {may_call ? fingerprint_of(values_, settings_.own, kind) : 0, may_call ? now + lifetime : now};
  return known.value;
}

void SharedHost::note_change(Kind kind) {
  fingerprints_[static_cast<std::size_t>(kind)] = {};
  const std::pair exceptions(settings_.own.ignore_managed_users, settings_.own.local_settings);
  is_stale_ |= std::exchange(exceptions_, exceptions) != exceptions;
  // Libraries are part of the data, so a plain command or a restore must not leave a shard with other code than its next primary.
  constexpr Duration check_delay = milliseconds(100);
  if (kind != Kind::library) return;
  applier_.repeat(kind);
  is_stale_ |= applier_.awaits_library();
  apply_again_at_ = std::min(apply_again_at_, runtime::instant_now() + check_delay);
}

std::optional<std::string> SharedHost::managed_setting(const std::string& name) const {
  const auto* entry = core_.shared_document().managed({Kind::setting, name});
  return entry == nullptr || is_listed(name, settings_.own.local_settings) ? std::nullopt : entry->value;
}

void SharedHost::before_first_load() {
  applier_.apply_settings(core_.shared_document());
  apply_all_users();
}

void SharedHost::apply_all_users() {
  if (!manages_anything()) return;
  applier_.repeat(Kind::user);
  applier_.apply_users(core_.shared_document(), 0);
  hooks_.on_applied();
}

// A spare server of a cluster loads libraries too, so that they are there when its first slots arrive.
Applier::Libraries SharedHost::library_mode(Instant now) const {
  const int flags = values_.api.GetContextFlags(values_.ctx);
  const auto& table = core_.routing();
  if ((flags & context_flag::loading) != 0 || settings_.own.arbiter) return Applier::Libraries::ignored;
  if (table.awaits_cutover)
    return (flags & context_flag::online) != 0 ? Applier::Libraries::foreign : Applier::Libraries::ignored;
  if ((flags & context_flag::replica) != 0)
    return (flags & context_flag::online) != 0 ? Applier::Libraries::awaited : Applier::Libraries::ignored;
  if (!table.primary_here || (!table.policy.routes_by_slot && !table.served[0]))
    return Applier::Libraries::ignored;
  const bool may_write = now < table.lease_until && !table.writes_held && !values_.api.writes_are_paused();
  return may_write ? Applier::Libraries::loaded : Applier::Libraries::postponed;
}

// All changes that a server learns of while it catches up are late, and so are those that have been on their way for seconds.
std::uint64_t SharedHost::late_before_ms() const {
  constexpr auto usual_delay = std::chrono::seconds(5);
  const auto time =
      (std::chrono::system_clock::now() - usual_delay).time_since_epoch() / std::chrono::milliseconds(1);
  return core_.routing().awaits_configuration ? UINT64_MAX : static_cast<std::uint64_t>(time);
}

void SharedHost::save(Instant now, core::shared::Progress& progress) {
  constexpr Duration retry_delay = seconds(2);
  if (file_.is_busy()) return;
  auto outcome = file_.last_outcome();
  if (!outcome.error.empty() && progress.save_error.empty())
    log_.warning("the settings, users and functions from SWIM.ALL could not be saved: " + outcome.error);
  progress.saved = outcome.revision;
  progress.save_error = std::move(outcome.error);
  if (core_.shared_revision() == progress.saved && (progress.save_error.empty() || now < save_again_at_))
    return;
  save_again_at_ = now + retry_delay;
  file_.write(core_.shared_document(), core_.shared_revision());
}

bool SharedHost::apply(Instant now, core::shared::Progress& progress) {
  constexpr Duration retry_delay = seconds(10), library_timeout = seconds(2);
  const auto& document = core_.shared_document();
  const auto mode = library_mode(now);
  // A new primary may have missed a library that its predecessor had loaded.
  if (const auto before = std::exchange(library_mode_, mode); before != mode) {
    const auto is_primary = [](auto one) {
      return one == Applier::Libraries::loaded || one == Applier::Libraries::postponed;
    };
    if (!is_primary(before) || !is_primary(mode)) applier_.repeat(Kind::library);
    is_stale_ = true;
  }
  const bool is_news = std::exchange(applied_digest_, document.digest()) != document.digest();
  bool has_written = false;
  if (is_news || is_stale_ || now >= apply_again_at_) {
    applier_.apply_users(document, late_before_ms());
    applier_.apply_settings(document);
    has_written = applier_.apply_libraries(document, mode);
    fingerprints_ = {};
    hooks_.on_applied();
    is_stale_ = false;
    apply_again_at_ = applier_.failures().empty() ? Instant::never() : now + retry_delay;
    progress.failures = applier_.failures();
  }
  if (is_news) libraries_due_at_ = now + library_timeout;
  if (now >= libraries_due_at_ || !applier_.awaits_library()) progress.applied = core_.shared_revision();
  return has_written;
}

SharedHost::Turn SharedHost::before_sleep(Instant now) {
  auto progress = progress_;
  save(now, progress);
  const bool has_written = apply(now, progress);
  if (progress == progress_) return {false, has_written};
  progress_ = std::move(progress);
  core_.on_shared_progress(now, progress_);
  return {true, has_written};
}

}  // namespace vswim::module
