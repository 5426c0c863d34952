// The primary's side of copy_age.hpp. Its response is based on a lease and an offset that were both read after the request arrived.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class PositionReporter : Component {
 public:
  using Component::Component;

  void on_message(const NodeId& from, const PositionRequest& request) {
    if (local_.speaks_for_own(from, request.shard)) waiting_[from] = {request, now_};
  }
  void step();

 private:
  std::map<NodeId, std::pair<PositionRequest, Instant>> waiting_;  // with the time of arrival
};

}  // namespace vswim::core
