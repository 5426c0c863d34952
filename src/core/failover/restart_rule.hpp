// A primary that comes back does not take up its right before its replicas had their turn.
// Pure decisions of both sides: a data set that is empty or older never wins over one that is
// newer.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.hpp"
#include "core/engine.hpp"
#include "core/messages/core_messages.hpp"

namespace vswim::core {

// With nothing: no keys, nor a history that had ended without any.
bool came_back_empty(std::uint64_t keys, std::uint64_t loaded_offset);

// What a replica has when its primary announces a restart.
struct RestartRival {
  DataVersion version;
  std::uint64_t offset = 0, keys = 0;  // They decide if a version is unknown.
  bool ran_on = false;                 // It was in sync with that primary, and has not restarted since.
  bool saved_confirmed =
      false;  // It has loaded a file with all writes that were confirmed, and has missed none since.
};
Age age_beside_primary(const RestartRival& own, DataVersion primary);
// Whether a replica that is eligible takes over from that primary.
bool stands_after_restart(const RestartRival& own, const RestartNotice& primary);

enum class RestartVerdict : std::uint8_t { wait, resume, stay_down };
struct RestartView {
  std::uint64_t keys = 0;  // the restarted primary's own
  std::uint64_t loaded_offset = 0;
  std::vector<RestartAnswer> answers;
  std::size_t unanswered = 0;    // reachable replicas that said nothing yet
  bool patience_over = false;    // silent ones count as unreachable from now on
  bool keeper_silent = false;    // A server that is awaited without a timeout has not responded.
  bool remote_has_more = false;  // A replica in another region has keys, and may be newer.
};
// Primary: may it resume?
RestartVerdict judge_restart(const RestartView& view);

}  // namespace vswim::core
