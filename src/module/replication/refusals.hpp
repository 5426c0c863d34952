// Finds out which error the server has for writes, or for new clients.
#pragma once

#include <cstdint>
#include <string>

#include "base/time.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class Refusals {
 public:
  Refusals(const Api& api, Ctx* ctx) : api_(api), ctx_(ctx) {}

  // The code of the error, such as "OOM", or an empty string. `replicas`: so many of its connections are those of replicas.
  std::string of_primary(Instant now, std::uint32_t replicas);
  std::string of_replica(Instant now);  // what it would refuse writes with as a primary
  bool replica_would_evict() const;

 private:
  std::string of_small_write() const;
  bool clients_lack_memory(Instant now);
  bool is_nearly_full() const;
  bool could_evict() const;
  bool next_save_would_fail() const;
  bool takes_clients(std::uint32_t replicas) const;

  const Api& api_;
  Ctx* ctx_;
  std::uint64_t memory_errors_ = 0;  // as the server has counted them
  Instant memory_error_at_ = Instant::long_ago();
  Instant next_disk_check_{};
  bool disk_is_full_ = false;
};

}  // namespace vswim::module
