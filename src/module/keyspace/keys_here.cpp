#include "module/keyspace/keys_here.hpp"

namespace vswim::module {

void KeysHereCounter::add(String* name, bool arriving) {
  if (!first_) first_ = name;
  found_.arriving |= arriving;
  found_.several |= api_.text(first_) != api_.text(name);
  Key* key = api_.OpenKey(ctx_, name, open_key::without_a_trace);
  ++(key ? found_.present : found_.missing);
  if (key) api_.CloseKey(key);
}

}  // namespace vswim::module
