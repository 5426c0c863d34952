// When a process dies, its kernel still delivers what it had written to its replicas. A successor may be chosen milliseconds after
// the death, so each replica takes these bytes in before it stands for election or reports its offset.
#pragma once

#include "base/time.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class LastWrites : Component {
 public:
  using Component::Component;
  void step();
  bool are_arriving() const { return holds<Arriving>(phase_); }
  void reset() { phase_ = {}; }

 private:
  struct None {};
  struct Arriving {
    std::uint64_t offset = 0;
    Instant since, moved_at, next_report{};
  };
  struct Arrived {};
  std::variant<None, Arriving, Arrived> phase_;
};

}  // namespace vswim::core
