// Which of a command's keys this node holds, for slots that are being moved key by key. Looks without a
// trace: no expiry, no statistics, no events, no touch of LRU or LFU. Only called for slots that are not
// stable.
#pragma once

#include <string_view>

#include "core/routing/open_slots.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

// `flags` are those of OpenKey.
bool has_key(const Api& api, Ctx* ctx, String* name, int flags);
// Makes the watches on a key fail, and invalidates it for the clients that track it.
void signal_modified(const Api& api, Ctx* ctx, std::string_view key);

class KeysHereCounter {
 public:
  KeysHereCounter(const Api& api, Ctx* ctx, bool moves_keys) : api_(api), ctx_(ctx) {
    found_.moves_keys = moves_keys;
  }
  // One after the other, in the order of the arguments.
  void add(String* name, bool arriving);
  void waits() { found_.waiting = true; }  // one of them
  const core::KeysHere& found() const { return found_; }

 private:
  const Api& api_;
  Ctx* ctx_;
  String* first_ = nullptr;
  core::KeysHere found_;
};

}  // namespace vswim::module
