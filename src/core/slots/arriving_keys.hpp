// The target's side of MIGRATE, in a shard with confirmed writes (leaving_keys.hpp). It takes each announced key once, and no
// others. When keys are recalled, it drops its copies and takes none that come late.
#pragma once

#include "core/failover/confirmer.hpp"

namespace vswim::core {

class ArrivingKeys : Component {
 public:
  ArrivingKeys(Services& services, Confirmer& confirmer) : Component(services), confirmer_(confirmer) {}

  void on_message(const NodeId& from, const KeysQuestion& request);
  void on_imported(TransferId transfer, const std::string& error);
  bool takes(std::string_view name);
  void step();
  void reset() { s_ = {}; }

 private:
  struct Announced {
    std::set<std::string, std::less<>> names;  // that have not arrived yet
  };
  struct Recalled {
    TransferId drop{};
    Instant drop_again{};                   // in case the engine has forgotten it, or the response is lost
    std::optional<std::uint64_t> offset{};  // after the drop
  };
  struct Batch {
    std::uint64_t number = 0;
    std::variant<Announced, Recalled> phase;
  };
  void respond(const ShardId& source, bool has_dropped);

  Confirmer& confirmer_;
  struct State {
    std::map<ShardId, Batch> batches;  // the last one of each source
    std::uint64_t session =
        0;  // It keeps a delayed recall, which was meant for another primary, from counting.
  } s_;
};

}  // namespace vswim::core
