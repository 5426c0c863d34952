// The two registers in which a shard's log keeps what a successor, or the same server after a restart, needs to know about the
// source cluster.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/registers/server_address.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core::cutover {

struct FollowedShard {  // of the source
  ServerAddress primary;
  SlotSet slots;
  friend bool operator==(const FollowedShard&, const FollowedShard&) = default;
};

// A cutover has begun. Until it is complete this shard must not serve the slots, even if its log already has them. Afterwards the
// record stays for as long as the old primary has to be fenced.
struct CutoverRecord {
  static constexpr std::string_view key = "outside";
  FollowedShard source;
  bool is_complete = false;
  friend bool operator==(const CutoverRecord&, const CutoverRecord&) = default;
};

// What this shard follows. `followed` stays after a forced cutover, for as long as the whole source has to be fenced.
struct SourceRecord {
  static constexpr std::string_view key = "source";
  std::optional<FollowedShard> followed{};
  std::vector<ServerAddress> servers{};  // SWIM.FOLLOW DEMOTE has named these, and they replace swim.follow.
  bool has_rejected_writes = false;      // The copy lacks commands that the server could not apply.
  std::string refused_history{};         // of a source primary that has come back without its data
  std::vector<ServerAddress> retired{};  // servers of the source that no longer need the fence
  bool has_served = false;  // The shard has taken over from its source, and has not been demoted since.
  // A takeover makes this one higher than that of the source. It shows which of two clusters has replaced the other one last.
  std::uint64_t generation = 0;
  std::vector<ServerAddress> unfenced{};  // all servers of the source that were known at a forced cutover
  std::string run_id{};                   // of the process from which the follower has last replicated
  friend bool operator==(const SourceRecord&, const SourceRecord&) = default;
};

// "TAKING 10.0.0.1 7001 0-5460", or "TAKEN ..." when it is complete
std::string record_text(const CutoverRecord& record);
std::optional<CutoverRecord> parse_cutover_record(std::string_view text);
// "primary=10.0.0.1:7001 slots=0-5460 servers=10.0.0.1:7001,10.0.0.2:7001 rejected=1 refused=ID retired=10.0.0.1:7001 served=1
// generation=2 unfenced=10.0.0.2:7001 run=ID", where every field is optional
std::string record_text(const SourceRecord& record);
SourceRecord parse_source_record(std::string_view text);

// For these records and for messages. Unknown fields are ignored, so later releases may add some.
std::string followed_fields(const FollowedShard& followed);
std::optional<FollowedShard> parse_followed_fields(std::string_view fields);

}  // namespace vswim::core::cutover
