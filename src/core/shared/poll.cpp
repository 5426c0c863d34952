#include "core/shared/poll.hpp"

namespace vswim::core::shared {

bool Poll::step(const LocalNode& local, Outbox& out) {
  // The thread that encrypts these bytes also renews leases, so a large request goes to a few nodes at a time.
  constexpr std::size_t burst_bytes = std::size_t{2} << 20, datagram_bytes = 1'000;
  constexpr Duration burst_interval = milliseconds(20);
  const Duration repeat_after = request_.size() > datagram_bytes ? seconds(1) : milliseconds(200);
  const Clock& clock = local.clock;
  std::size_t sent_bytes = 0;
  std::erase_if(waiting_, [&](const auto& entry) {
    const auto& [node, waiting] = entry;
    if (node != local.self() && !local.view.is_alive(node)) return true;
    return clock.due(waiting.deadline) && silent_.insert(node).second;
  });
  for (auto& [node, waiting] : waiting_) {
    if (!clock.due(std::max(waiting.next_request, next_burst_))) continue;
    out.operate(contract::SendToCore{node, request_});
    waiting.next_request = clock.in(repeat_after);
    waiting.deadline = std::min(waiting.deadline, clock.in(waiting.patience));
    sent_bytes += request_.size();
    if (sent_bytes >= burst_bytes) next_burst_ = clock.in(burst_interval);
  }
  return waiting_.empty();
}

}  // namespace vswim::core::shared
