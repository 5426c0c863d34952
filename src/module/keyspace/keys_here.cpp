#include "module/keyspace/keys_here.hpp"

namespace vswim::module {

bool has_key(const Api& api, Ctx* ctx, String* name, int flags) {
  if (api.key_lookup != KeyLookup::open) {
    const bool is_exact = api.key_lookup == KeyLookup::call;
    const KeyLookupScope inside_call(api, KeyLookup::open);
    const Reply reply(api, is_exact ? api.Call(ctx, "EXISTS", "Ks", name)
                                    : api.Call(ctx, "MEMORY", "cscc", "USAGE", name, "SAMPLES", "1"));
    return reply.failed() ? !is_exact : api.CallReplyInteger(reply.get()) > 0;
  }
  Key* key = api.OpenKey(ctx, name, flags);
  if (key != nullptr) api.CloseKey(key);
  return key != nullptr;
}

void signal_modified(const Api& api, Ctx* ctx, std::string_view key) {
  Strings name(api);
  name.add(key);
  api.SignalModifiedKey(ctx, *name.data());
}

void KeysHereCounter::add(String* name, bool arriving) {
  if (!first_) first_ = name;
  found_.arriving |= arriving;
  found_.several |= api_.text(first_) != api_.text(name);
  ++(has_key(api_, ctx_, name, open_key::without_a_trace) ? found_.present : found_.missing);
}

}  // namespace vswim::module
