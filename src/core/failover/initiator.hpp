// Lets a primary ask a replica to begin a planned failover (manual_failover.hpp). It does so in two cases.
//
// - A user has run FAILOVER. The errors are those of a plain server, and after FAILOVER ABORT the primary refuses that replica.
// - It refuses writes because it cannot save. A replica that cannot save either is never asked, so when all disks are full, each
//   server becomes the primary once at most.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class Initiator : Component {
 public:
  using Component::Component;

  Reply run_command(const Arguments& arguments);
  void step();
  void reset() { s_ = {}; }
  bool is_commanded() const { return holds<Commanded>(s_.command); }
  bool refuses(const NodeId& node) const {
    return holds<Aborted>(s_.command) && std::get<Aborted>(s_.command).successor == node;
  }
  bool admits_replicas() const { return s_.disk && s_.disk->admits_replicas; }  // as in RoutingTable

 private:
  struct Commanded {
    NodeId successor;
    Instant deadline, next_request;
  };
  struct Aborted {
    NodeId successor;
    Instant until;
  };
  struct FailingDisk {
    Instant next_request;
    bool admits_replicas = false;
    NoteOnce note{};
  };
  void abort(const std::string& reason);
  void step_command();
  void step_disk();

  struct State {
    std::variant<std::monostate, Commanded, Aborted> command;
    std::optional<FailingDisk> disk;
  } s_;
};

}  // namespace vswim::core
