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

void Watches::on_watch(const Call& call, bool is_for_reading, bool module_runs) {
  Watch& watch = watches_[call.client.id];
  if (!std::exchange(call.client.watching, true)) watch = {};
  const int database = table_.policy.has_all_databases ? database_of(api_, call.client.id) : 0;
  const bool looks_up = module_runs && api_.key_lookup != KeyLookup::approximate;
  for (int i = 1; i < call.arguments.count; ++i) {
    Name name{database, call.arguments[i]};
    const WatchedKey watched{call.asking, is_for_reading,
                             looks_up ? std::optional(exists(name)) : std::nullopt};
    watch.keys.emplace(std::move(name), watched);
  }
}

bool Watches::is_interrupted(const ClientState& client, bool write, Instant now) {
  Watch* watch = find(client);
  if (watch == nullptr || !table_.policy.routes_by_slot) return false;
  if (watch->has_failed) return true;
  for (const auto& [name, watched] : watch->keys) {
    const core::Slot slot = core::key_slot(name.second);
    if (watched.is_for_reading || core::serves_as_ever(table_, slot, now)) continue;
    const Decision decision = router_.decide_watched(client, name.second, write, watched.asking, now);
    const bool is_undecided = decision == Decision::hold && api_.key_lookup == KeyLookup::approximate &&
                              core::keys_matter(table_, slot);
    if (decision != Decision::serve && decision != Decision::clusterdown && !is_undecided)
      return fail(client, *watch, name.second);
  }
  return false;
}

bool Watches::fail(const ClientState& client) {
  Watch* watch = find(client);
  return watch != nullptr && fail(client, *watch, watch->keys.begin()->first.second);
}

// The server may have refused the WATCH, and it ignores the signal if a watched key had already expired. So its word is needed.
bool Watches::fail(const ClientState& client, Watch& watch, std::string_view key) {
  signal_modified(api_, ctx_, key);
  watch.has_failed = list_client(api_, ctx_, client.id).watch_has_failed;
  return watch.has_failed;
}

void Watches::signal(const Name& name) {
  api_.SelectDb(ctx_, name.first);
  signal_modified(api_, ctx_, name.second);
  api_.SelectDb(ctx_, 0);
}

// It leaves an expired key where it is. On 8.1 and 9.0, the notification of its deletion would select its database for the client.
bool Watches::exists(const Name& name) {
  Strings key(api_);
  key.add(name.second);
  api_.SelectDb(ctx_, name.first);
  const bool found = has_key(api_, ctx_, *key.data(), open_key::without_a_trace);
  api_.SelectDb(ctx_, 0);
  return found;
}

// The server notices that a watched key has expired only at its own EXEC, or when it deletes the key.
bool Watches::is_intact(const ClientState& client, bool write, Instant now) {
  const Watch* watch = find(client);
  if (watch == nullptr || is_interrupted(client, write, now)) return false;
  for (const auto& [name, watched] : watch->keys) {
    if (exists(name)) continue;
    if (watched.existed.value_or(false)) return false;
    // If the key is still stored, it has expired. The server heeds the signal only if that happened after WATCH.
    const KeyLookupScope stored(api_, KeyLookup::approximate);
    if (!watched.existed && exists(name)) signal(name);
  }
  return !list_client(api_, ctx_, client.id).watch_has_failed;
}

void Watches::end(ClientState& client) {
  if (client.watching) discard_transaction(client.id);
  forget(client);
}

}  // namespace vswim::module
