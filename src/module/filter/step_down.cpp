#include "module/filter/step_down.hpp"

#include <algorithm>
#include <utility>

#include "module/filter/command_table.hpp"

namespace vswim::module {
namespace {

// It waits for the answer to what may have caused this.
bool operates(const ClientState& client) {
  const Command* awaited = client.waits_for_us ? client.replaced : nullptr;
  return awaited && (awaited->special == Special::shutdown || awaited->name.starts_with("cluster"));
}

}  // namespace

void StepDown::review(Instant now) {
  constexpr Duration until_all_know = seconds(1);
  const bool led = std::exchange(leads_, table_.served[0]);
  const bool follows = table_.replica_here || table_.outside;
  recent_until_ = follows ? std::min(recent_until_, now + until_all_know) : Instant::never();
  if (!table_.policy.routes_by_slot && led && !leads_)
    fence_.close_all([](const ClientState& client, const auto&) { return !operates(client); });
}

void StepDown::on_left_shard() {
  if (!table_.policy.routes_by_slot)
    fence_.close_all([](const auto&, const ListedClient& client) { return client.subscribed; });
}

bool StepDown::part_with_answered() {
  if (asked_.empty() && answered_.empty()) return false;
  for (const std::uint64_t client : answered_) api_.DeauthenticateAndCloseClient(ctx_, client);
  answered_ = std::exchange(asked_, {});
  return !answered_.empty();
}

}  // namespace vswim::module
