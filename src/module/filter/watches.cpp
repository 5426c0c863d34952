#include "module/filter/watches.hpp"

#include "core/routing/open_slots.hpp"
#include "module/server_api/client_list.hpp"
#include "module/server_api/databases.hpp"

namespace vswim::module {

using core::Decision;

Watches::Watch* Watches::find(const ClientState& client) {
  const auto found = client.watching ? watches_.find(client.id) : watches_.end();
  return found == watches_.end() ? nullptr : &found->second;
}

void Watches::on_watch(const Call& call, bool keeps_all_keys) {
  const auto [entry, is_new] = watches_.try_emplace(call.client.id);
  Watch& watch = entry->second;
  if (!std::exchange(call.client.watching, true)) {
    watch.keys.clear();
    watch.has_failed = watch.lacks_keys = false;
  } else if (is_new) {
    watch.lacks_keys = true;
  }
  watch.key = call.arguments[1];
  watch.slot = core::key_slot(watch.key);
  watch.asking = call.asking;
  watch.lacks_keys |= !keeps_all_keys;
  if (watch.lacks_keys) return;
  const int database = table_.policy.has_all_databases ? database_of(api_, call.client.id) : 0;
  for (int i = 1; i < call.arguments.count; ++i) watch.keys.emplace(database, call.arguments[i]);
}

bool Watches::is_interrupted(const ClientState& client, bool write, Instant now) {
  const Watch* watch = find(client);
  if (watch == nullptr) return false;
  if (watch->has_failed) return true;
  if (!table_.policy.routes_by_slot || core::serves_as_ever(table_, watch->slot, now)) return false;
  // When a key is looked up for a client with CLIENT NO-TOUCH, the server reads that client's command, which is not set yet.
  if (client.no_touch && core::keys_matter(table_, watch->slot)) return false;
  const Decision decision = router_.decide_watched(client, watch->key, write, watch->asking, now);
  return decision != Decision::serve && decision != Decision::clusterdown && fail(client);
}

// The server may have refused the WATCH, and it ignores the signal if a watched key had already expired. So its word is needed.
bool Watches::fail(const ClientState& client) {
  Watch* watch = find(client);
  if (watch == nullptr) return false;
  Strings key(api_);
  key.add(watch->key);
  api_.SignalModifiedKey(ctx_, *key.data());
  watch->has_failed = list_client(api_, ctx_, client.id).watch_has_failed;
  return watch->has_failed;
}

bool Watches::knows_all_keys(const ClientState& client) {
  const Watch* watch = find(client);
  return watch != nullptr && !watch->lacks_keys;
}

// The server notices that a watched key has expired only at its own EXEC, or when it deletes the key.
void Watches::expire_keys(const Watch& watch) {
  constexpr int quietly = open_key::read | open_key::no_touch | open_key::no_notify | open_key::no_stats;
  for (const auto& [database, text] : watch.keys) {
    Strings name(api_);
    name.add(text);
    api_.SelectDb(ctx_, database);
    if (Key* key = api_.OpenKey(ctx_, *name.data(), quietly)) api_.CloseKey(key);
  }
  api_.SelectDb(ctx_, 0);
}

bool Watches::is_intact(const ClientState& client, bool write, Instant now) {
  const Watch* watch = find(client);
  if (watch == nullptr || is_interrupted(client, write, now)) return false;
  expire_keys(*watch);
  return !list_client(api_, ctx_, client.id).watch_has_failed;
}

void Watches::end(ClientState& client) {
  if (std::exchange(client.watching, false)) discard_transaction(client.id);
}

}  // namespace vswim::module
