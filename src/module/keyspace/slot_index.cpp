#include "module/keyspace/slot_index.hpp"

#include <algorithm>
#include <limits>
#include <numeric>
#include <utility>

namespace vswim::module {

void SlotIndex::begin(const core::SlotKeyCounts& counts, Instant now) {
  if (scans_.size() >= scans_kept_max) drop_oldest();
  scans_[++last_scan_] = now;
  const std::uint64_t all = std::accumulate(counts.keys.begin(), counts.keys.end(), std::uint64_t{0});
  const std::uint64_t limit = std::max(keys_indexed_max, all / scans_of_all_max);
  std::uint64_t keys = 0;
  for (const core::Slot slot : wanted_) track(slot, counts.keys[slot]);
  for (std::size_t slot = wanted_.front(); slot < core::slot_count; ++slot) {
    keys += counts.keys[slot];
    if (keys > limit) break;
    track(static_cast<core::Slot>(slot), counts.keys[slot]);
  }
  wanted_.clear();
}

void SlotIndex::track(core::Slot slot, std::size_t keys) {
  if (tracked_[slot]) return;
  if (keys != 0) keys_[slot] = std::make_unique<NamesByHash>(keys);
  tracked_.set(slot);
  indexed_by_[slot] = last_scan_;
}

void SlotIndex::drop_oldest() {
  const auto oldest = std::min_element(scans_.begin(), scans_.end(),
                                       [](const auto& a, const auto& b) { return a.second < b.second; });
  for (std::size_t slot = 0; slot < core::slot_count; ++slot) {
    if (tracked_[slot] && indexed_by_[slot] == oldest->first) forget(static_cast<core::Slot>(slot));
  }
  scans_.erase(oldest);
}

void SlotIndex::forget(core::Slot slot) {
  tracked_.reset(slot);
  built_.reset(slot);
  keys_[slot].reset();
}

void SlotIndex::used(core::Slot slot, Instant now) {
  used_at_ = now;
  if (tracked_[slot]) scans_[indexed_by_[slot]] = now;
}

void SlotIndex::step(Ctx* ctx, const core::SlotKeyCounts& counts, Instant now) {
  if (!scan_.running()) {
    if (wanted_.empty()) return;
    begin(counts, now);
  }
  used_at_ = now;
  // Each slot's names lie elsewhere in memory: put there one right after the other the processor need not wait
  // for each.
  std::string names;
  std::vector<std::pair<core::Slot, std::size_t>> found;
  const bool complete = scan_.step(ctx, keys_per_step, [&](std::string_view key, Key*) {
    const core::Slot slot = core::key_slot(key);
    if (!tracked_[slot]) return;
    names += key;
    found.emplace_back(slot, key.size());
  });
  std::string_view left = names;
  for (const auto& [slot, length] : found) {
    added(slot, left.substr(0, length));
    left.remove_prefix(length);
  }
  if (complete) built_ = tracked_;
}

void SlotIndex::finish(Ctx* ctx, const core::SlotKeyCounts& counts, Instant now) {
  while (working()) step(ctx, counts, now);
}

std::vector<std::string> SlotIndex::keys(core::Slot slot, std::int64_t count, Instant now) {
  used(slot, now);
  return keys_[slot] ? keys_[slot]->some(static_cast<std::size_t>(count)) : std::vector<std::string>();
}

std::vector<std::string> SlotIndex::take(core::Slot slot, Instant now) {
  used(slot, now);
  const auto found = std::exchange(keys_[slot], nullptr);
  return found ? found->some(found->size()) : std::vector<std::string>();
}

SlotIndex::Page SlotIndex::page(core::Slot slot, std::uint64_t position, std::int64_t count, Instant now) {
  used(slot, now);
  Page page;
  if (!keys_[slot]) return page;
  std::uint64_t last = std::numeric_limits<std::uint64_t>::max();
  keys_[slot]->visit(position, [&](std::uint64_t at, std::string_view name) {
    if (static_cast<std::int64_t>(page.keys.size()) >= count && at != last) {
      page.next = at;
      return false;
    }
    last = at;
    page.keys.emplace_back(name);
    return true;
  });
  return page;
}

void SlotIndex::added(core::Slot slot, std::string_view key) {
  if (!keys_[slot]) keys_[slot] = std::make_unique<NamesByHash>();
  keys_[slot]->insert(hash64(key, seed_), key);
}

void SlotIndex::removed(core::Slot slot, std::string_view key) {
  if (keys_[slot]) keys_[slot]->erase(hash64(key, seed_), key);
}

void SlotIndex::clear() {
  for (auto& names : keys_) names.reset();
}

void SlotIndex::drop_if_idle(Instant now) {
  if (working() || tracked_.none() || now - used_at_ < kept_for) return;
  drop();
}

void SlotIndex::drop() {
  scan_.stop();
  wanted_.clear();
  tracked_.reset();
  built_.reset();
  scans_.clear();
  clear();
}

}  // namespace vswim::module
