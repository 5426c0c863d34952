// Takes the provider's events in, and gives the components their turns in a fixed order.
#pragma once

#include "core/assembly/publisher.hpp"
#include "core/assembly/router.hpp"
#include "core/status/requests.hpp"

namespace vswim::core {

struct Turns {
  Turns(const Settings& settings, const SlotKeyCounts& counts, Instant now, Rng rng);

  LocalNode node;
  Components parts;
  Router router{parts, node};
  Publisher publisher{parts};
  status::Requests status{parts};
  Instant next_tick;

  // Sets the clock, runs `input`, and lets the components draw their conclusions. Inside a client's transaction, changes of slots
  // are only queued, because the next command may take them back.
  void run(Instant now, const auto& input, bool is_in_transaction = false) {
    node.clock.advance_to(now);
    if (node.lease.until != Instant::long_ago()) node.lease.until = node.lease.deadline;
    input();
    advance(is_in_transaction);
  }
  void on_event(const contract::Event& event);
  void tick();

 private:
  void step(bool is_in_transaction);
  void advance(bool is_in_transaction = false);
  void on(const contract::Completed& done);
  void on(const contract::MembershipChanged& membership);
  void on(const contract::GossipUpdated& update);
  void on(const contract::ShardLogUpdated& update);
  void on(const contract::Settled& settled);
  void on(const contract::Reset& reset);
  void on(const contract::ProviderStatus& provider);
  void on(const contract::ReceivedFromCore& received);
  void reset_shard(const contract::Reset& reset);
};

}  // namespace vswim::core
