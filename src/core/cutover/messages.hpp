// The messages between the server at which SWIM.FOLLOW was run and the other members.
//
// A message is "vc1 outside? ..." or "vc1 outside ...", as release 95ba3dd defined it. For later releases it is preceded by a line
// "vc1 cutover NAME=VALUE ..." with further fields.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/registers/cutover_records.hpp"
#include "core/registers/data_version.hpp"

namespace vswim::core::cutover {

// The coordinator lets no shard go beyond a stage before all shards have reached it.
enum class Stage : std::uint8_t {
  none,
  prepared,  // The shard's log has the record of the cutover.
  paused,    // Writes are paused at the source primary, and the follower has all of them.
  complete,  // The source primary no longer serves the slots, and the shard does.
};

struct Request {
  std::uint64_t id = 0;
  Stage goal = Stage::none;  // With none, the member only reports.
  bool abort = false, force = false;
  std::optional<FollowedShard>
      assignment{};  // the slots that the member is expected to take; FORCE takes them if the source does not answer
  std::vector<ServerAddress> demote_to{};  // the servers that SWIM.FOLLOW DEMOTE names
};

// What the version of a copy does not tell.
enum class CopyKind : std::uint8_t {
  ordinary,
  none,         // The server has never completed a sync, or has restarted empty.
  append_only,  // It has loaded an append-only file that was written without the module.
  withheld,     // It refuses a source that has lost its data, which other servers may have copied since.
};

struct Report {
  std::uint64_t id = 0;  // of the request
  Stage reached = Stage::none;
  bool is_linked = false;
  std::uint64_t bytes_behind = 0;
  bool may_lack_writes = false;  // It has completed a cutover without the source primary.
  std::string primary{};  // "host:port" of the source primary. It is empty unless the member is a follower.
  std::string error{};    // why the cutover cannot go on
  std::string loss{};     // what a cutover would lose or, with may_lack_writes, may have lost
  std::vector<std::string> notes{};  // what will be different after a cutover
  // Release 95ba3dd sends none of the following.
  std::optional<Duration> lag{};
  DataVersion version{};         // It is unknown unless the member could take slots over.
  SlotSet slots{}, with_keys{};  // of the followed shard, and of the copy; only in a forced cutover
  CopyKind copy = CopyKind::ordinary;
  std::uint64_t key_count = 0;
  std::optional<NodeId> follower{};  // A replica names the follower of its shard, or nil if it knows none.
  bool is_demoted = false;           // It follows the servers that the request names.
  bool is_starting = false;          // It cannot describe its copy yet.
  DataVersion version_in_shard{};    // It has a term, which only the members of one shard can compare.
};

using Message = std::variant<Request, Report>;

std::string encode_message(const Message& message, bool with_further_fields);
std::optional<Message> decode_message(
    std::string_view bytes);  // There is none if it is of another kind, or damaged.

}  // namespace vswim::core::cutover
