// What the primaries of two shards say to each other about slots that move (exports.hpp,
// imports.hpp), over Core's port: a line of text of fixed grammar, "vm1 <kind> <shard> <job> ...",
// and after it, for data, the bytes. Checked strictly; what does not parse is dropped. Best effort: whoever
// waits for an answer asks again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/ids.hpp"
#include "core/registers/migration_registers.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

struct MigrationOffer {  // source: these slots are yours if you will copy them
  ShardId shard;         // in every message: the sender's
  JobId job;
  SlotSet slots;
};
struct MigrationPull {  // target: a fresh attempt, from the beginning; `session` names it
  ShardId shard;
  JobId job;
  std::uint64_t session = 0;
};
struct MigrationData {  // source; empty bytes keep the attempt alive
  ShardId shard;
  JobId job;
  std::uint64_t session = 0;
  std::uint64_t offset = 0;
  std::optional<std::uint64_t> total;  // the fence is settled and this is all there will ever be
  std::string bytes;
};
struct MigrationAck {  // target; `applied`: by its replicas, too, unless they take too long
  ShardId shard;
  JobId job;
  std::uint64_t session = 0, received = 0, applied = 0;
};
struct MigrationGone {  // source: my settled log has no such job, and never will again; nobody answers this
  ShardId shard;
  JobId job;
};
struct MigrationRefusal {  // target: I won't, or I have given up
  ShardId shard;
  JobId job;
  std::string reason;
};
struct MigrationAbandon {  // source, fenced for too long: will you commit that you give up?
  ShardId shard;
  JobId job;
  std::uint64_t nonce = 0;  // echoed: the answer is younger than the fence
  SlotSet slots;
};
struct MigrationAbandoned {  // target: my settled log says that I have given up, and never takes it up again
  ShardId shard;
  JobId job;
  std::uint64_t nonce = 0;
};
struct MigrationDone {  // target: my settled log says that the slots are mine
  ShardId shard;
  JobId job;
};
using MigrationMessage =
    std::variant<MigrationOffer, MigrationPull, MigrationData, MigrationAck, MigrationGone, MigrationRefusal,
                 MigrationAbandon, MigrationAbandoned, MigrationDone>;

std::string encode_migration(const MigrationMessage& message);
std::optional<MigrationMessage> decode_migration(std::string_view bytes);

}  // namespace vswim::core
