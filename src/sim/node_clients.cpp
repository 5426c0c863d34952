// Clients that write at a simulated server. A write is judged when it begins; most are over at once, some
// last for longer than a lease, as a script or a SORT does: the main thread is busy, the node thread goes on.
#include <utility>

#include "base/mutation.hpp"
#include "core/registers/in_sync_list.hpp"
#include "core/registers/slots.hpp"
#include "core/routing/fence_window.hpp"
#include "sim/node.hpp"

namespace vswim::sim {

void Node::write_key(const std::string& key, const std::string& value, Routed routed, Duration lasts) {
  if (!alive()) return;
  main_lane_.post(queue_latency(), [this, key, value, routed = std::move(routed), lasts] {
    on_main_thread([&](Instant now) {
      const bool slow = traps_.slow_write_ppm > 0 && rng_.chance(traps_.slow_write_ppm);
      const auto most = static_cast<std::uint64_t>(traps_.slow_write_max.ns);
      const Duration drawn = slow ? Duration{static_cast<std::int64_t>(rng_.below(most))} : Duration{};
      if (!run_write(now, {key, value, routed, lasts + drawn})) ++around_.oracle->coverage.held_writes;
    });
  });
}

// As the module does: a write that has to wait is neither run nor refused, and decided anew later.
bool Node::run_write(Instant now, ClientWrite&& write) {
  core::RouteQuery query;
  query.slot = core::key_slot(write.key);
  query.write = true;
  const auto decision = core::decide(core_->routing(), query, now);
  if (decision == core::Decision::hold) {
    write.lasts = {};
    held_.push_back(std::move(write));
    return false;
  }
  if (decision == core::Decision::serve && write.lasts > Duration{}) {
    run_slowly(std::move(write));
  } else if (decision == core::Decision::serve) {
    finish_write(write);
  } else if (write.routed) {
    write.routed(decision);
  }
  return true;
}

void Node::finish_write(const ClientWrite& write) {
  const bool done = engine_->write(write.key, write.value);
  if (done) around_.oracle->on_acknowledged_write(config_.index, write.key, write.value);
  if (done && config_.confirms && !config_.has_stopped_confirming)
    unconfirmed_.push_back({engine_->feed().offset, write.key, write.value});
  if (write.routed) write.routed(done ? core::Decision::serve : core::Decision::clusterdown);
}

// Its effect and its answer come at the end. What the fence finds late is cut off: nobody is told, no replica
// hears of the write, and the server follows nobody until Core says whom.
void Node::run_slowly(ClientWrite&& write) {
  auto& oracle = *around_.oracle;
  ++oracle.coverage.slow_writes;
  oracle.on_slow_write(config_.index, seen_.shard);
  core::FenceWindow window;
  window.served(core_->routing());
  const Duration lasts = write.lasts;
  main_lane_.occupy(lasts, [this, window, write = std::move(write)] {
    on_main_thread([&](Instant now) {
      auto& judge = *around_.oracle;
      if (VSWIM_RULE(fence) && window.late(core_->routing(), now)) {
        ++judge.coverage.fenced_writes;
        judge.on_slow_write_over(around_.scheduler->now(), config_.index, false);
        engine_->write(write.key, write.value);
        judge.on_late_write(write.key, write.value);
        engine_->fence_off(around_.scheduler->now());
        report_wanted_ = true;
        trace("fence: a command ran past its lease");
        return;
      }
      judge.on_slow_write_over(around_.scheduler->now(), config_.index, true);
      finish_write(write);
    });
  });
}

void Node::run_script(Duration lasts) {
  pause_main(lasts);
  script_ends_ = around_.scheduler->now() + lasts;
  for (Duration delay; delay < lasts; delay = delay + Engine::tick_interval) {
    around_.scheduler->after(delay, [this] {
      if (around_.scheduler->now() < script_ends_) submit(contract::Pulse{});
    });
  }
}

bool Node::answers_from_script(Instant now, const contract::Event& event) {
  if (around_.scheduler->now() >= script_ends_ || !core::Core::asks_for_status(event)) return false;
  if (auto answer = core_->answer_while_busy(now, event)) submit(std::move(*answer));
  return true;
}

void Node::run_held_writes(Instant now) {
  for (auto waiting = std::exchange(held_, {}); auto& write : waiting) run_write(now, std::move(write));
}

core::InSyncList Node::in_sync() const {
  const auto named = shard_registers_.find(std::string(core::in_sync_key));
  if (named == shard_registers_.end() || !named->second.value) return {};
  return core::parse_in_sync(*named->second.value).value_or(core::InSyncList{});
}

// As the module does: after every turn it asks the replicas how far they are, if somebody waits, and Core how much
// of that counts. Whose server stops being primary hears that the outcome is unknown.
void Node::confirm_writes(Instant now) {
  if (!config_.confirms) return;
  const WorldTime world = around_.scheduler->now();
  auto feed = engine_->feed();
  feed.awaited = unconfirmed_.empty() ? 0 : unconfirmed_.back().offset;
  const auto patience = feed.awaited > 0 ? milliseconds(200) : seconds(1);  // as replicas say by themselves
  if (feed.awaited > asked_upto_ || world - asked_at_ > patience) {
    asked_upto_ = feed.awaited;
    asked_at_ = world;
    engine_->ask_replicas();
  }
  feed.wanted = !config_.has_stopped_confirming;
  feed.alone_counts = !config_.needs_replica;
  core_->on_feed(now, feed);
  drain_core(now);
  const auto confirmed = core_->confirmed();
  if (!confirmed) {
    unconfirmed_.clear();
    told_in_sync_.clear();
    asked_upto_ = 0;
    return;
  }
  auto holders = in_sync().nodes;
  holders.insert(id_);
  if (holders != told_in_sync_) around_.oracle->on_named_in_sync(seen_.shard, holders);
  told_in_sync_ = holders;
  for (; !unconfirmed_.empty() && unconfirmed_.front().offset <= *confirmed; unconfirmed_.pop_front()) {
    const auto& write = unconfirmed_.front();
    around_.oracle->on_confirmed_write(seen_.shard, write.key, write.value, holders);
  }
}

}  // namespace vswim::sim
