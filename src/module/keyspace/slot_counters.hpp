// Keys per hash slot, fed by the server's key notifications, never by scans, except once after a load that
// failed half way, and when one data set has become a cluster.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>

#include "core/engine.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class SlotCounters {
 public:
  const core::SlotKeyCounts& counts() const { return counts_; }
  std::uint64_t all() const { return all_; }
  void added(core::Slot slot) {
    ++counts_.keys[slot];
    ++all_;
  }
  void removed(core::Slot slot, std::uint64_t keys = 1) {
    ++counts_.removals[slot];
    auto& count = counts_.keys[slot];
    if (!guessed_[slot]) count -= static_cast<std::uint32_t>(std::min<std::uint64_t>(keys, count));
    all_ -= std::min(keys, all_);
  }
  void clear() {
    counts_.clear();
    all_ = 0;
    guessed_.reset();
  }
  // Nobody has counted these. No slot seems empty until it is known to be.
  void guess(std::uint64_t all) {
    counts_.clear();
    counts_.keys.fill(static_cast<std::uint32_t>(all / core::slot_count) + 1);
    all_ = all;
    guessed_.set();
  }
  const std::bitset<core::slot_count>& guessed() const { return guessed_; }
  void know(core::Slot slot, std::size_t keys) {
    counts_.keys[slot] = static_cast<std::uint32_t>(keys);
    guessed_.reset(slot);
  }
  // A full scan; the way out when a swapped-in data set was dropped again.
  void recount(const Api& api, Ctx* ctx);

 private:
  core::SlotKeyCounts counts_;
  std::uint64_t all_ = 0;
  std::bitset<core::slot_count> guessed_;
};

}  // namespace vswim::module
