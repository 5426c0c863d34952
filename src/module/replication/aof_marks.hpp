// A dump names its replication history and offset, an append-only file does not. So a small file beside the state file has
// marks: "up to this byte it is that shard's data, up to that offset". A mark counts only where the append-only file still has
// what it had then. After a power loss either file may be the older one, so marks of many ages are kept.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "module/replication/aof_files.hpp"
#include "runtime/background_sync.hpp"

namespace vswim::module {

struct DataAge {
  ShardId shard;
  std::uint64_t reign = 0, offset = 0;  // as in core::KnowHistory, and in its history
  std::string history{};                // It is empty in the marks of older releases.
  bool of_primary = false;              // The server was the primary of this history.
  friend bool operator==(const DataAge&, const DataAge&) = default;
};

// A hash of the kernel's boot id. Without one, each process counts as a boot of its own.
std::uint64_t this_boot();

class AofMarks {
 public:
  // `folder`, `name`: appenddirname and appendfilename. A missing file has no marks, a damaged mark is none.
  void open(const std::string& path, const std::string& folder, const std::string& name);
  // If the server has cut a torn command off the file since open(), then more may be missing, and the file is closed.
  void note_load();

  struct Found {
    DataAge age;
    bool goes_on = false;  // behind the mark; the offset includes that
    // It lacks something that a later mark says it had, or the machine has rebooted and may have lost both.
    bool cut_short = false;
    bool is_abandoned = false;  // as in abandon()
  };
  std::optional<Found> find() const;  // how old the append-only file is, as it lies there

  // Whether the append-only file has changed since the last mark. This writes a mark that waited for the server.
  bool look();
  bool has_new_base() const { return end_.base != last_.place.base; }  // as of look()
  // The server writes a file that takes the place of this one, and appends to this one no more. Or it once did, and was killed.
  bool is_being_replaced() const;
  // Since CONFIG SET dir, a rewrite may have begun a file elsewhere, while the next start loads this one.
  bool is_left_behind();
  // After look(): the file has this data, when the server has appended so many bytes more.
  void mark(const DataAge& age, std::uint64_t unwritten);
  // The server has stopped appending or fails to, so the file may lack any number of later writes.
  void abandon() { close(true); }
  std::optional<std::filesystem::path> last_part() const;  // the file to which the server appends
  std::filesystem::path base() const;  // the dump with which the file begins; it is empty if there is none
  bool failed() const { return failed_; }  // the disk did not take the last one

  bool survives_power_loss = false;  // The server syncs each write before it sends it to a replica.
  std::uint64_t boot = this_boot();

 private:
  struct Place {
    std::uint64_t base = 0;  // its fingerprint
    std::uint64_t part = 0, length = 0;
    friend bool operator==(const Place&, const Place&) = default;
  };
  struct Mark {
    std::uint64_t number = 0;
    DataAge age;
    Place place;
    std::uint64_t print = 0;  // of the part, up to that length
    std::uint64_t boot = 0;   // Later writes are in the file only until this boot ends; 0 if they are synced.
    bool is_abandoned = false;
  };
  void close(bool is_abandoned);   // The file may lack writes that this primary has sent.
  std::vector<Mark> read() const;  // the newest first
  std::optional<AofManifest> read_manifest() const;
  std::optional<std::uint64_t> print_of_base(const AofManifest& manifest) const;
  std::optional<std::uint64_t> print_at(const AofManifest& manifest, const Place& place) const;
  std::uint64_t length_of_last_part() const;
  bool find_end(bool anew);
  void write_waiting();
  bool write(const Mark& mark, bool first);
  void sync_if_due();

  std::string path_, name_;
  std::filesystem::path folder_, manifest_path_;
  std::optional<std::filesystem::path> directory_;  // of the server, until that changes
  std::optional<AofManifest> manifest_;             // as last seen, at
  std::filesystem::file_time_type manifest_time_;
  std::uint64_t length_before_load_ = 0;
  Place end_;
  Mark last_;
  std::optional<Mark> waiting_;
  bool failed_ = false;
  runtime::BackgroundSync sync_;
  std::chrono::steady_clock::time_point next_sync_;
  bool is_unsynced_ = false;
};

}  // namespace vswim::module
