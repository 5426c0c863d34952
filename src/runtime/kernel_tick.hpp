// A number that changes with each tick of the kernel, 100 times a second at least. It costs a tenth of a look at the clock.
#pragma once

#include <time.h>

#include <cstdint>

namespace vswim::runtime {

inline std::int64_t kernel_tick() {
  timespec now{};
  clock_gettime(CLOCK_REALTIME_COARSE,
                &now);  // it goes on while the machine sleeps; clock.cpp has found that it exists
  return static_cast<std::int64_t>(now.tv_sec) * 1'000'000'000 + now.tv_nsec;
}

}  // namespace vswim::runtime
