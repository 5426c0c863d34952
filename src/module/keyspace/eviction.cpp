#include "module/keyspace/eviction.hpp"

#include <cstdlib>

#include "module/server_api/brief_setting.hpp"

namespace vswim::module {

namespace {
constexpr float over = 1.02F;  // so far keys are written while the server evicts
constexpr Duration begin_interval = milliseconds(50);
constexpr Duration patience = seconds(2);  // with a server that frees nothing
constexpr const char* out_of_memory = "Ran out of memory (OOM) during slot import";  // as natively
}  // namespace

bool Eviction::goes_first(Ctx* ctx, Instant now, std::string& error) {
  const float used = api_.GetUsedMemoryRatio();
  if (used > 1 && now >= next_begin_) {
    next_begin_ = now + begin_interval;
    if (!begin(ctx)) error = out_of_memory;
  }
  if (used <= over || !error.empty()) {
    least_ = 0;
    return false;
  }
  if (least_ == 0 || used < least_) {
    least_ = used;
    fell_at_ = now;
  }
  if (now >= fell_at_ + patience) error = out_of_memory;
  return error.empty();
}

std::uint64_t Eviction::memory_limit(Ctx* ctx) const {
  return std::strtoull(BriefSetting(api_, ctx, "maxmemory").value().c_str(), nullptr, 10);
}

bool Eviction::has_room_for(std::size_t bytes, std::uint64_t limit) const {
  constexpr double usable = 0.9;
  return limit == 0 ||
         api_.GetUsedMemoryRatio() + static_cast<double>(bytes) / static_cast<double>(limit) <= usable;
}

// A new value of maxmemory is the one thing that begins it without a client; it goes on until there is room.
bool Eviction::begin(Ctx* ctx) {
  if (BriefSetting(api_, ctx, "maxmemory-policy").value() == "noeviction") return false;
  BriefSetting limit(api_, ctx, "maxmemory");
  const auto bytes = std::strtoull(limit.value().c_str(), nullptr, 10);
  if (bytes != 0) limit.set(std::to_string(bytes + 1));
  return true;
}

}  // namespace vswim::module
