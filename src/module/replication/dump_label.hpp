// A primary has no replication backlog until its first replica connects. Until then its offset stands still, and its dumps name
// no history. So each such dump gets a label: a small file beside the state file that says which history it belongs to.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

namespace vswim::module {

struct UncountedData {
  std::string history;
  std::uint64_t offset = 0;
  bool has_writes = false;  // since the history began
};

class DumpLabel {
 public:
  void open(const std::string& path) { path_ = path; }

  // These run in the process that saves, which may be a child of the server. It also "saves" for a replica or an append-only
  // file, so the label is written only if the dump has changed.
  void on_save_begins(const std::filesystem::path& dump);
  void on_save_ended(const std::filesystem::path& dump, const UncountedData& data) const;

  std::optional<UncountedData> read(
      const std::filesystem::path& dump) const;  // There is none for any other dump.

 private:
  std::string path_;
  std::optional<std::uint64_t> before_save_;  // the fingerprint of the dump
};

}  // namespace vswim::module
