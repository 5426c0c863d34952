#include "module/filter/untouched_keys.hpp"

#include <algorithm>
#include <cstdlib>
#include <string_view>

namespace vswim::module {

namespace {

// These commands give a key new statistics even under NO-TOUCH.
bool sets_statistics(const Command& command) {
  constexpr std::string_view names[] = {"touch", "rename", "restore", "restore-asking", "copy"};
  return std::ranges::count(names, command.name) > 0;
}

// Valkey 9.1 multiplies the argument by 1000 and takes that for seconds, which it stores modulo 2^24. Every multiple of eight seconds
// can still be reached that way.
void set_idle_time(const Api& api, Key* key, long long idle_ms) {
  constexpr long long tolerance_ms = 2'000, step_ms = 8'000, steps = 1 << 21, inverse_of_125 = 620'757;
  static_assert(125 * inverse_of_125 % steps == 1);
  long long stored_ms = 0;
  api.SetLRU(key, idle_ms);
  api.GetLRU(key, &stored_ms);
  if (std::abs(stored_ms - idle_ms) > tolerance_ms)
    api.SetLRU(key, idle_ms / step_ms * inverse_of_125 % steps);
}

}  // namespace

void UntouchedKeys::remember(const Command& command, const Arguments& arguments) {
  restore();
  const Command* part = command.container ? router_.subcommand(command, arguments) : &command;
  if (part == nullptr || sets_statistics(*part)) return;
  for (String* name : router_.keys_of(*part, arguments)) {
    Key* key = api_.OpenKey(ctx_, name, open_key::without_a_trace);
    if (key == nullptr) continue;
    Statistics& statistics = remembered_.emplace_back(Statistics{std::string(api_.text(name))});
    api_.GetLRU(key, &statistics.idle_ms);
    api_.GetLFU(key, &statistics.frequency);
    api_.CloseKey(key);
  }
}

void UntouchedKeys::restore() {
  for (const Statistics& statistics : remembered_) {
    Strings name(api_);
    name.add(statistics.key);
    Key* key = api_.OpenKey(ctx_, *name.data(), open_key::without_a_trace);
    if (key == nullptr) continue;
    if (statistics.frequency >= 0) api_.SetLFU(key, statistics.frequency);
    if (statistics.idle_ms >= 0) set_idle_time(api_, key, statistics.idle_ms);
    api_.CloseKey(key);
  }
  remembered_.clear();
}

void UntouchedKeys::end() {
  restore();
  ctx_ = nullptr;
}

}  // namespace vswim::module
