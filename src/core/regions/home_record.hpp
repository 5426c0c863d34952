// Keeps the primary's region in the shard log, so that replicas still know their home after that server has been forgotten.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class HomeRecord : Component {
 public:
  using Component::Component;

  void step() {
    const auto& region = settings_.region;
    if (!local_.primary_here || log_.home() == region || !log_.slots().owns_any() ||
        !operations_.may_follow(write_))
      return;
    write_ = operations_.write_log(
        {local_.log_write(home_key, region.empty() ? std::nullopt : std::optional(region))});
  }

 private:
  Ticket write_;
};

}  // namespace vswim::core
