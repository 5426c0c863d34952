#include "core/cutover/cutover.hpp"

#include "core/node/source_records.hpp"

namespace vswim::core::cutover {

void Cutover::step() {
  if (services.local.view.members().empty()) return;
  recorder.publish_copy();
  if (following.was_ended()) fencing.end();
  if (following.source_servers().empty()) {
    // A server that has joined later, without swim.follow, also keeps up the fence. But under release 95ba3dd, which wrote no
    // source record, removing that setting ended it.
    const bool is_old_fence =
        cutover_record(services.local) != nullptr && source_record(services.local) == nullptr;
    if (!following.was_ended() && !is_old_fence) fencing.step();
    return;
  }
  if (following.is_newly_demoted()) {
    following.begin_again();
    reset_all(safeguards, configuration, recorder, placing, fencing, takeover, commands);
  }
  if (!following.was_ended()) {
    following.update_progress();
    if (!following.is_complete() || following.is_follower() || safeguards.awaits_first_topology())
      placing.step(following.step_monitor());
    safeguards.step();
    following.step_lag_meter();
    configuration.step();
    recorder.record_source();
    fencing.step();
    do {
      if (const auto progress = takeover.step()) commands.send_message(progress->first, progress->second);
    } while (commands.step_coordinator());
  }
  placing.publish();
}

}  // namespace vswim::core::cutover
