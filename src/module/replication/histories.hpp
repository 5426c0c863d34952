// Of which shard each replication history is that this node was in sync with, or made. A dump names its
// history and its place in it, an append-only file neither (aof_marks.hpp); the server knows nothing of shards. So this small
// file beside the node's state file tells after a restart whose data was loaded. Without it the data is
// believed to be of the shard that the node is in.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "core/registers/data_version.hpp"
#include "runtime/background_sync.hpp"

namespace vswim::module {

struct HistoryOrigin {
  core::DataVersion version;  // what the server had when a history began; it may be unknown
  std::uint64_t offset = 0;   // where that history began
};

struct FirstSeen {
  std::int64_t unix_ms = 0;  // 0 if it is unknown
  std::uint64_t offset = 0;
  // The modification time of the dump with which this server began the history, or 0.
  std::int64_t dump_ms = 0;
};

class Histories {
 public:
  void open(const std::string& path);  // a missing or damaged file is an empty one
  // False when the disk did not take it. A history keeps the term and origin with which it was first added for its shard.
  bool add(const std::string& history, const ShardId& shard, std::uint64_t term = 0,
           const HistoryOrigin& origin = {}, FirstSeen seen = {});
  // The server was emptied without leaving this history, so an empty file of it proves nothing.
  bool forget_term(std::string_view history);
  std::uint64_t term_of(std::string_view history) const;  // 0 if it is unknown
  core::DataVersion origin_of(std::string_view history) const;
  // A promotion alone makes no data newer: until something is written to a history, its copies have the version of its origin.
  core::DataVersion version_at(std::string_view history, std::uint64_t offset) const;
  // For a dump whose history is not known, by the Unix time at which it was written: the least that it has if a history began with
  // it, or if this server wrote it before its newest history began. Otherwise the version is unknown, because a user may have just
  // put the file there.
  core::DataVersion version_of_old_dump(std::int64_t written_ms) const;
  std::optional<ShardId> shard_of(std::string_view history) const;
  std::optional<ShardId> newest() const;
  bool empty() const { return known_.empty(); }
  // A dump whose history is not in the file would pass for a backup, and give way to older copies.
  void retry_save();

 private:
  static constexpr std::size_t known_max = 100;  // a promotion begins one
  struct Known {
    std::string history;
    ShardId shard;
    std::uint64_t term = 0;
    HistoryOrigin origin{};
    FirstSeen seen{};
  };
  const Known* find(std::string_view history) const;
  bool save();

  std::string path_;
  std::deque<Known> known_;  // the newest is the last
  bool unsaved_ = false;
  runtime::BackgroundSync sync_;
};

}  // namespace vswim::module
