// The host's work on keys, in bounded steps between commands, and what it has to hear of them.
#include <utility>

#include "base/assert.hpp"
#include "module/host.hpp"

namespace vswim::module {

// To tell of a value costs the server a fifth of a SET, and no release lets a module stop listening. So it begins when it is needed:
// for confirmed writes, for slots that are copied, and for the fence where a write may come past the filter (other modules, CLIENT
// PAUSE) or its reply leave before the loop sleeps (io-threads).
void Host::hear_of_values() {
  if (std::exchange(hears_of_values_, true)) return;
  VSWIM_ASSERT(api_.SubscribeToKeyspaceEvents(ctx_, notify::values, callbacks_.notification) == api_ok,
               "the server does not tell of written keys");
}

void Host::work_on_keys(Instant now) {
  keys_.index.step(ctx_, keys_.counts(), now);
  if (!slotless_) keys_.count_by_index();
  listings_.review(now);
  scan_.review();
  if (keys_.dropper.working()) keys_.dropper.keep_what_came_back(core_.routing());
  if (keys_.dropper.working() && !situation_.native_replica && !situation_.loading) {
    keys_.dropper.step(ctx_);
    wrote_before_sleep_ = true;
  }
  if (keys_.index.working()) loop_.wake();
}

// Slots on their way, a bounded step.
void Host::move_slots(Instant now) {
  if (situation_.native_replica || situation_.loading) {
    keys_.exports.end_all();
    keys_.imports.clear();
    return imported_.clear();
  }
  for (const auto& answer : keys_.exports.step(ctx_))
    core_.on_exported(now, answer.transfer, answer.keys, answer.over, answer.error);
  if (keys_.imports.working()) {
    for (auto& answer : keys_.imports.step(ctx_, now, keys_.counts())) imported_.push_back(std::move(answer));
    wrote_before_sleep_ = true;
  }
  pump();
  if (keys_.exports.working() || keys_.imports.working() || !imported_.empty()) loop_.wake();
}

}  // namespace vswim::module
