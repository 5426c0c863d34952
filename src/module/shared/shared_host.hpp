// The server's side of SWIM.ALL: it answers Core's questions, and saves and applies the document whenever Core has changed it.
#pragma once

#include <array>

#include "core/core.hpp"
#include "module/shared/applier.hpp"
#include "module/shared/document_file.hpp"

namespace vswim::module {

class SharedHost {
 public:
  struct Hooks {
    std::function<void()> wake;
    std::function<void()> on_applied;  // Users or functions may have changed, and the filter has not seen it.
  };
  SharedHost(const Api& api, Ctx* ctx, const Log& log, const Settings& settings, core::Core& core,
             Hooks hooks);

  bool open(const std::filesystem::path& state_file, bool kept_shared_file, std::string& error);
  // The server has read its own settings and users by then, and has accepted no client. Some settings decide how data is loaded.
  void before_first_load();
  void apply_all_users();  // ACL LOAD has replaced them.
  struct Turn {
    bool has_told_core = false, has_written = false;
  };
  Turn before_sleep(Instant now);
  void note_change(core::shared::Kind kind);  // A command may change the server's values of this kind.
  bool manages_anything() const { return !core_.shared_document().entries().empty(); }
  bool manages_user(std::string_view name) const {
    return core_.shared_document().managed({core::shared::Kind::user, std::string(name)}) != nullptr;
  }
  std::optional<std::string> managed_setting(const std::string& name) const;  // as it applies to this server
  bool is_in_use() const { return manages_anything() || core_.shared_revision() != 0; }

 private:
  struct Fingerprint {
    std::uint64_t value = 0;
    Instant valid_until = Instant::long_ago();
  };
  bool suspend(core::shared::Document& document, const std::string& path, std::string& error) const;
  std::uint64_t fingerprint(core::shared::Kind kind);
  Applier::Libraries library_mode(Instant now) const;
  std::uint64_t late_before_ms() const;
  void save(Instant now, core::shared::Progress& progress);
  bool apply(Instant now, core::shared::Progress& progress);

  const Log& log_;
  const Settings& settings_;
  core::Core& core_;
  Hooks hooks_;
  OwnValues values_;
  Applier applier_;
  DocumentFile file_;
  core::shared::Progress progress_;
  std::array<Fingerprint, 3> fingerprints_{};  // by kind
  core::shared::Digest applied_digest_ = 0;
  Applier::Libraries library_mode_ = Applier::Libraries::ignored;
  std::pair<bool, std::string> exceptions_;
  bool is_stale_ = false;  // Something else than the document calls for another pass.
  Instant save_again_at_ = Instant::long_ago(), apply_again_at_ = Instant::never(),
          libraries_due_at_ = Instant::long_ago();
};

}  // namespace vswim::module
