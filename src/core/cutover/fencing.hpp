// Runs the fence (fence.hpp) at a primary for as long as its log has the record of a complete cutover.
#pragma once

#include "core/cutover/fence.hpp"
#include "core/cutover/recorder.hpp"

namespace vswim::core::cutover {

class Fencing : Component {
 public:
  Fencing(Services& services, SourceClient& client, const Following& following, Recorder& recorder,
          const ShardCutover& machine)
      : Component(services), client_(client), following_(following), recorder_(recorder), machine_(machine) {}

  void step();
  void end();  // for the whole shard, if this is its primary
  void reset() { s_ = {}; }
  std::vector<std::string> warnings() const;  // one for each server that does not let the fence log in

 private:
  std::vector<ServerAddress> unfenced_servers() const;
  void adopt_with_slots();
  void on_probe(const ServerAddress& server, const ServerResponse& response);

  SourceClient& client_;
  const Following& following_;
  Recorder& recorder_;
  const ShardCutover& machine_;
  struct State {
    std::optional<Fence> fence;
    std::vector<ServerAddress> unfenced;  // as the log had them when the fence was built
    Requester fence_probe;
    std::optional<std::pair<std::uint64_t, contract::Revision>> examined;  // the state of the log
  } s_;
};

}  // namespace vswim::core::cutover
