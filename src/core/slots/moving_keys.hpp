// Keys that MIGRATE moves out of a slot that moves key by key, in a shard that keeps what was confirmed to clients
// (failover/in_sync.hpp). Between the server's write at the target and its deletion here a key is on both sides, and the
// server's MIGRATE does not say in whose name it writes. So this shard's log names the keys before they move, and the
// target's primary is told: it takes them, each once, and no others. When they are gone here, nobody is sent after them
// until the replicas know. When the MIGRATE failed, or this primary was replaced meanwhile, what is still here is called
// back: the target drops its copies and takes none that comes late. Until then the commands on these keys wait.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "contract/types.hpp"
#include "core/engine.hpp"
#include "core/registers/named_keys.hpp"
#include "core/registers/slots.hpp"

namespace vswim::core {

struct MoveRequest {  // a MIGRATE that waits for its turn
  CommandTicket client = 0;
  MovingKeys keys;
  Instant limit;
};
struct LeavingKeys {  // at the source
  enum class Phase : std::uint8_t {
    idle,
    named,     // the log is to name them
    told,      // the target is to know them
    going,     // the server may run the MIGRATE, and says how it ended
    gone,      // the replicas are to know
    recalled,  // before that, the target is to drop its copies of what is still here
  };
  Phase phase = Phase::idle;
  bool looked = false;               // at what the log names since this node is primary
  Ticket write;                      // of that
  std::deque<MoveRequest> requests;  // the first one's turn it is
  MovingKeys keys;
  CommandTicket client = 0;   // whose MIGRATE may run
  std::uint64_t number = 0;   // of the log's word: a later one is higher, whoever is primary
  std::uint64_t session = 0;  // of the target's primary, as it told
  Instant next_ask{};
  std::optional<std::uint64_t> offset;  // behind their deletion; absent: the engine's next report tells it
};
struct ComingKeys {  // at the target, of one source
  std::uint64_t number = 0;
  bool recalled = false;
  std::set<std::string, std::less<>> names{};  // not here yet
  TransferId drop{};                           // of the copies,
  Instant drop_again{};                        // unless the engine has forgotten it
  std::optional<std::uint64_t> offset{};       // behind that
};
struct MovingKeysState {
  LeavingKeys leaving;
  std::map<ShardId, ComingKeys> coming;
  // What is called back was here in this primary's time: a question that was on its way for long is about another one's.
  std::uint64_t session = 0;
};

}  // namespace vswim::core
