// One attempt at copying the keys of an export. Its first pass sends all keys, and each further one those that changed during the
// pass before.
#pragma once

#include "core/migration/slot_stream.hpp"

namespace vswim::core {

struct ExportCopy {
  enum class Stage : std::uint8_t {
    passes,
    pause_requested,  // DEBUG SLOTMIGRATION holds it before the fence, and the target is told that nothing is missing.
    paused,           // The target has confirmed that.
    ready,            // for the fence
    last_pass,  // behind the fence
    end_told,   // The target has been told how many bytes there are.
  };
  // A response of the engine that was requested before the fence says nothing about what has changed since.
  enum class Engine : std::uint8_t { idle, pulling, pulling_before_fence, pass_is_over };
  std::uint64_t session = 0;
  TransferId transfer = 0;
  Instant next_keepalive{}, next_pull{};
  StreamSender stream{};
  Stage stage = Stage::passes;
  Engine engine = Engine::idle;
  std::uint64_t keys = 0;
  int passes = 0;  // that are over
  Instant pass_began{}, burst_began{};
  std::uint64_t pass_offset = 0, previous_pass_bytes = 0;
};

}  // namespace vswim::core
