#include "module/keyspace/keys_here.hpp"

namespace vswim::module {

bool has_key(const Api& api, Ctx* ctx, String* name, int flags) {
  if (!api.may_open_keys) {
    const Reply exists(api, api.Call(ctx, "EXISTS", "s", name));
    return !exists.failed() && api.CallReplyInteger(exists.get()) > 0;
  }
  Key* key = api.OpenKey(ctx, name, flags);
  if (key != nullptr) api.CloseKey(key);
  return key != nullptr;
}

void KeysHereCounter::add(String* name, bool arriving) {
  if (!first_) first_ = name;
  found_.arriving |= arriving;
  found_.several |= api_.text(first_) != api_.text(name);
  ++(has_key(api_, ctx_, name, open_key::without_a_trace) ? found_.present : found_.missing);
}

}  // namespace vswim::module
