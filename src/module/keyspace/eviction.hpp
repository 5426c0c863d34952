// Room for keys that arrive. A server over `maxmemory` evicts when a client sends a command, not for what a
// module writes: this asks for it, and tells when writing has to wait. Main thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/time.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class Eviction {
 public:
  explicit Eviction(const Api& api) : api_(api) {}

  // True: not now, the server evicts first. `error`: it is full, and nothing can be evicted.
  bool goes_first(Ctx* ctx, Instant now, std::string& error);
  std::uint64_t memory_limit(Ctx* ctx) const;  // `maxmemory`; 0 means none
  // Whether about `bytes` more leave a tenth of that limit free for clients, so that nothing has to be evicted.
  bool has_room_for(std::size_t bytes, std::uint64_t limit) const;

 private:
  bool begin(Ctx* ctx);

  const Api& api_;
  Instant next_begin_{}, fell_at_{};
  float least_ = 0;  // used while writing waits, of maxmemory; 0: it does not
};

}  // namespace vswim::module
