// Notices writes of the primary that this replica could not apply. By default a server only logs such a command, and advances its
// offset as if it had the write.
#pragma once

#include <cstdint>

#include "module/server_api/api.hpp"

namespace vswim::module {

class RejectedWrites {
 public:
  bool any(const Api& api, Ctx* ctx);
  void forget(const Api& api, Ctx* ctx);  // The data is being replaced.

 private:
  std::uint64_t errors_ = 0, harmless_errors_ = 0;  // as last counted
  bool found_ = false;
};

}  // namespace vswim::module
