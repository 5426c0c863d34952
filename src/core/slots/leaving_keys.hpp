// The source's side of MIGRATE, in a shard with confirmed writes. Between the write at the target and the deletion here, a key is
// on both sides, and MIGRATE does not say for whom it writes. So the shard log names the keys before they move, and the target
// (arriving_keys.hpp) takes only those. Afterwards no client is redirected to them until the replicas here know. If the MIGRATE has
// failed or the primary was replaced, the keys that are still here are recalled, and their commands wait until that is done.
#pragma once

#include <span>

#include "core/failover/confirmer.hpp"

namespace vswim::core {

class LeavingKeys : Component {
 public:
  LeavingKeys(Services& services, Confirmer& confirmer) : Component(services), confirmer_(confirmer) {}

  void request(CommandTicket client, MovingKeys keys,
               Duration timeout);  // The reply is OK when the MIGRATE may run.
  bool may_go(CommandTicket client) const {
    return holds<Going>(s_.phase) && std::get<Going>(s_.phase).client == client;
  }
  void on_client_gone(CommandTicket client);
  void on_migrated(bool have_all_gone);
  void on_report();
  void on_message(const NodeId& from, const KeysAnswer& response);
  void step();
  void reset();
  std::span<const std::string> waiting_keys() const;

 private:
  struct Request {
    CommandTicket client = 0;
    MovingKeys keys;
    Instant deadline;
  };
  struct Starting {};  // A new primary first looks at what its predecessor has left.
  struct Idle {};
  struct Logging {};
  struct Announcing {};
  struct Going {
    CommandTicket client = 0;
  };
  struct Settling {
    bool is_recalling = false;              // The replicas are awaited after the recall.
    std::optional<std::uint64_t> offset{};  // after the deletions; the engine's next report tells it
  };
  void settle(Settling phase);
  void give_up(std::string error);
  void write(std::optional<std::string> names);
  void log_next();
  void ask_target(MovingKeys keys, bool is_recall);
  void announce();
  void step_settling();

  Confirmer& confirmer_;
  struct State {
    std::variant<Starting, Idle, Logging, Announcing, Going, Settling> phase;
    std::deque<Request> requests;  // The first one is under way while it is logged and announced.
    MovingKeys keys;
    std::uint64_t number = 0;   // the revision at which the log names them
    std::uint64_t session = 0;  // of the target's primary
    Ticket write;
    Instant next_request{};
  } s_;
};

}  // namespace vswim::core
