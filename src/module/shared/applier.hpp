// Makes this server's settings, users and libraries what the shared document says. It applies each version of an entry once, so a
// plain command that changes a setting or a user lasts until the next change of that entry, or until a restart.
#pragma once

#include "module/config/settings.hpp"
#include "module/shared/own_values.hpp"

namespace vswim::module {

class Applier {
 public:
  // Only a primary that may write loads libraries. A linked replica waits for them, and a standby has those of its source.
  enum class Libraries : std::uint8_t { ignored, foreign, awaited, postponed, loaded };

  Applier(const OwnValues& values, const OwnSettings& own, const Log& log)
      : values_(values), own_(own), log_(log) {}

  // If a change that revokes a password was written before `late_before_ms`, clients may have used that password here since. They
  // are disconnected.
  void apply_users(const core::shared::Document& document, std::uint64_t late_before_ms);
  void apply_settings(const core::shared::Document& document);
  bool apply_libraries(const core::shared::Document& document,
                       Libraries mode);  // Returns true if it has written.
  void repeat(core::shared::Kind kind);  // The next call applies all entries of this kind again.

  const core::shared::Texts& failures() const { return failures_; }
  bool awaits_library() const;
  // It lists the managed entries whose value here is no longer the one that was applied.
  core::shared::Texts local_changes(core::shared::Kind kind, const Values& present) const;

 private:
  using Due = std::vector<const core::shared::Entries::value_type*>;
  struct Applied {
    core::shared::Version version;
    std::uint64_t wanted = 0;               // It is a hash of the value in the document.
    std::optional<std::uint64_t> result{};  // It is a hash of the value as the server reports it.
    bool is_due = false, is_managed = true;
  };
  Due due_entries(const core::shared::Document& document, core::shared::Kind kind);
  void note_results(const Due& due, core::shared::Kind kind);
  // It deletes the library if there is no code, and returns the error.
  std::string put_library(const std::string& name, const std::optional<std::string>& code) const;
  void replace_together(const Due& libraries, const Values& present);
  void note_outcome(const core::shared::Name& name, const std::string& error);

  const OwnValues& values_;
  const OwnSettings& own_;
  const Log& log_;
  std::map<core::shared::Name, Applied> applied_;
  core::shared::Texts failures_;
};

}  // namespace vswim::module
