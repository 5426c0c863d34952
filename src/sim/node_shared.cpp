// Connects a simulated server's side of SWIM.ALL with its Core.
#include "sim/node.hpp"

namespace vswim::sim {

void Node::tend_shared_server(Instant now) {
  constexpr std::uint64_t longest_save_us = 20'000;
  const auto before = shared_.progress();
  shared_.apply(*core_);
  if (shared_.progress() != before) core_->on_shared_progress(now, shared_.progress());
  if (!shared_.begin_save(*core_)) return;
  around_.scheduler->after(
      microseconds(static_cast<std::int64_t>(rng_.below(longest_save_us))), [this, life = life_] {
        if (!alive() || life != life_) return;
        shared_.finish_save();
        main_lane_.post({}, [this] {
          on_main_thread([&](Instant later) { core_->on_shared_progress(later, shared_.progress()); });
        });
      });
}

void Node::shared_command(std::vector<std::string> arguments, Replied replied) {
  if (!alive()) return;
  main_lane_.post({}, [this, words = std::move(arguments), then = std::move(replied)] {
    commands_[++next_command_] = then;
    on_main_thread(
        [&](Instant now) { core_->shared_command(now, next_command_, words, {}, [] { return true; }); });
  });
}

}  // namespace vswim::sim
