// The copy of the data that this server has in memory: whose it is, which version it has, and how far it can be trusted.
// It is told what the server reports and which role the server is given. It knows nothing else of Core.
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/engine.hpp"
#include "core/registers/data_version.hpp"

namespace vswim::core {

// What a copy is worth to the shard that the server is in, from least to most.
enum class CopyGrade : std::uint8_t {
  none,        // The server has no data, or that of another shard.
  unverified,  // Its data has no known version.
  contested,  // It was replaced as the primary, or a full sync has begun. It counts only if it is known to be newer.
  file,        // It has loaded a file of known version.
  replicated,  // It has been the primary, or in sync with one, since it started.
};

constexpr std::uint64_t shortest_write_bytes = 18;  // A PING takes fewer bytes of the replication stream.

class DataCopy {
 public:
  void on_report(const EngineReport& report);
  // Whether the server's shard has replaced owner() by a takeover. It has to be told after each report and change of shard.
  void on_ancestry(bool of_ancestor) { of_ancestor_ = of_ancestor; }
  void on_shard(const ShardId& shard);  // The server is a member of this shard from now on.
  void on_serving();
  void on_writable() { brought_.reset(); }  // Its shard has slots or imports some.
  void on_in_sync();
  // The server is told to follow another primary. `handed_over`: that one is known to have all that this one acknowledged.
  void on_new_primary(bool handed_over);
  // The shard log names another primary, which the server may not follow yet.
  void on_primary_named(Instant now);
  // The server has the data of the primary that the shard log names. It would hear of a successor until `lease_end`.
  void on_up_to_date(Instant lease_end);

  bool is_as_loaded() const { return state_ == State::loaded; }
  bool is_primary() const { return state_ == State::primary; }
  bool is_current() const { return state_ == State::primary || state_ == State::in_sync; }
  bool is_behind() const { return state_ == State::behind; }
  bool belongs_to_shard() const;
  // The server came from that shard, and has since been only the primary of a shard without slots.
  bool is_unchanged_copy_of(const ShardId& shard) const;
  // It is such a copy, and a server of that shard with this version has all of it.
  bool is_contained_in(const ShardId& shard, const DataVersion& version) const;
  const std::optional<ShardId>& owner() const { return owner_; }
  CopyGrade grade() const;
  DataVersion version() const;
  DataVersion version_in_ancestor() const;  // It is unknown unless the copy is that of an ancestor.
  // An idle primary sends pings, which raise the version of a copy without changing its data. These three disregard them.
  DataVersion last_write() const;  // It may belong to an earlier history.
  DataVersion version_at_last_write() const;
  bool has_same_writes(const DataVersion& other) const;
  // Another primary may have served for longer than `limit` before this server heard of it.
  bool was_away(Duration limit) const;

  // The last write that the server had before it got in sync with a primary. It is unknown once forget_previous() has been called.
  const DataVersion& previous() const { return previous_; }
  void forget_previous() { previous_ = {}; }

 private:
  enum class State : std::uint8_t {
    loaded,      // The server has neither served nor completed a sync since it started.
    primary,     // It serves, or did until a moment ago.
    in_sync,     // It has completed a sync with the primary that it follows. The link may be down.
    behind,      // It has such a copy from an earlier primary, or has handed over.
    deposed,     // It was the primary and was replaced without a handover.
    incomplete,  // A full sync has begun to replace the copy, or the server has changed its shard.
  };
  struct Brought {
    ShardId owner;
    DataVersion version;
  };
  void enter(State next);
  void track_writes(const EngineReport& report);
  bool is_intact() const { return state_ != State::loaded && state_ != State::incomplete; }

  State state_ = State::loaded;
  ShardId shard_;
  ShardId first_shard_;           // A file of unknown origin is taken for this shard's.
  std::optional<ShardId> owner_;  // The shard whose data it is, as far as that is known.
  std::optional<Brought> brought_;
  DataVersion loaded_, live_, previous_;
  DataVersion last_write_;         // The copy has received only pings since this version.
  std::uint64_t quiet_until_ = 0;  // This is the last offset that it has seen in the history of that version.
  DataVersion before_sync_;        // what the server has if the sync that may be running has not removed it
  DataVersion before_move_;        // what it had in its former shard
  std::uint64_t offset_ = 0;       // of the last report
  bool has_keys_ = false, of_ancestor_ = false;
  Instant informed_until_ = Instant::long_ago();
  std::optional<Instant> primary_named_at_;
};

}  // namespace vswim::core
