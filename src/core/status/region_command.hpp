// SWIM.REGION. A move of homes is an ordinary planned failover or takeover in each shard. This server plans it from a status, and
// waits until another status shows the result. It keeps nothing on disk: after a crash, the same command does what is left.
#pragma once

#include "core/services/component.hpp"
#include "core/status/region_plan.hpp"

namespace vswim::core::status {

class RegionCommand : Component {
 public:
  using Component::Component;

  void run(const Invocation& call);
  bool wants_status() const;
  void on_status(const Cluster& cluster, Instant requested_at);
  void step();

 private:
  struct Client {
    CommandTicket ticket = 0;
    Instant since;
    bool is_plain = false, wants_json = false;
  };
  struct Attempt {
    Client client;
    RegionMove move;
    std::vector<HomeChange> open{};  // It is empty until the move has been planned.
    bool leaves_shards_out = false;
    std::string result{};
    Instant planned_at{};
    Instant next_status = Instant::long_ago(), next_request = Instant::long_ago();
  };
  void begin(const Cluster& cluster, Instant requested_at);
  void check_progress(const Cluster& cluster);
  void finish(Reply reply);

  std::vector<Client> readers_;
  std::optional<Attempt> attempt_;
};

}  // namespace vswim::core::status
