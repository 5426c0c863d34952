// A primary of one data set that is none any more ends its clients' connections: most libraries look for another server only then,
// and who only waits or listens learns of it by nothing else. What was held gets no answer, so that it is sent again elsewhere.
#pragma once

#include <cstdint>
#include <set>

#include "core/routing/routing_table.hpp"
#include "module/filter/fence.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class StepDown {
 public:
  StepDown(const Api& api, Ctx* ctx, const core::RoutingTable& table, Fence& fence)
      : api_(api), ctx_(ctx), table_(table), fence_(fence) {}

  void review(Instant now);  // Core has worked
  // The replica has left its shard. In a set, messages come only from the primary, so its subscribers would get no more.
  void on_left_shard();
  // A client may have been sent here by somebody who did not know yet. A server that starts may have been the primary, too.
  bool is_recent(Instant now) const { return now < recent_until_; }
  // Its connection ends behind the reply that it is about to get.
  void part_with(std::uint64_t client) { asked_.insert(client); }
  // Before the loop sleeps, which is before replies leave. True: some are left for the next turn.
  bool part_with_answered();

 private:
  const Api& api_;
  Ctx* ctx_;
  const core::RoutingTable& table_;
  Fence& fence_;
  bool leads_ = false;
  Instant recent_until_ = Instant::never();
  std::set<std::uint64_t> asked_, answered_;
};

}  // namespace vswim::module
