// The module's place in the server's event loop: an eventfd that the node thread writes and a timer
// descriptor. Both are file events, because the server's timers stand still while it loads a data set.
#pragma once

#include <cstdint>

#include "base/time.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class Loop {
 public:
  Loop() = default;
  ~Loop();
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  // False when the system or the server refuses. `turn` is called on the main thread.
  bool open(const Api& api, LoopFunction turn);
  void wake() const;     // any thread, signal context too
  void arm(Instant at);  // it may wake too early: the kernel's timers have a clock of their own
  void consume();        // reads both descriptors empty
  // Whether `turn` is being called from within a slow command, a script or a load, which let the server look at its sockets. The API
  // does not tell of the first, but the stack is deeper then. `frame` is that of `turn`.
  bool is_nested(const void* frame);

 private:
  std::uintptr_t outermost_frame_ = 0;
  int event_ = -1;
  int timer_ = -1;
  Instant armed_ = Instant::never();
};

}  // namespace vswim::module
