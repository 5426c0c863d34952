#include "module/filter/watches.hpp"

#include "core/routing/open_slots.hpp"
#include "module/server_api/client_list.hpp"

namespace vswim::module {

using core::Decision;

namespace {

constexpr std::size_t most_bytes_of_keys = 1 << 20;  // for one transaction

}  // namespace

Watches::Watch* Watches::find(const ClientState& client) {
  const auto found = client.watching ? watches_.find(client.id) : watches_.end();
  return found == watches_.end() ? nullptr : &found->second;
}

void Watches::on_watch(const Call& call, core::Slot slot) {
  Watch& watch = watches_[call.client.id];
  watch.key = call.arguments[1];
  watch.slot = slot;
  watch.asking = call.asking;
}

void Watches::on_multi(const ClientState& client) {
  if (Watch* watch = find(client)) watch->transaction = {};
}

// When a key is looked up for a client with CLIENT NO-TOUCH, the server reads that client's command, which is not set yet.
bool Watches::can_look_for_keys(const ClientState& client, core::Slot slot) const {
  return !client.no_touch || !core::keys_matter(table_, slot);
}

bool Watches::is_interrupted(const Watch& watch, const Call& call, bool write, Instant now) {
  if (core::serves_as_ever(table_, watch.slot, now) || !can_look_for_keys(call.client, watch.slot))
    return false;
  auto query = router_.query_of(call, watch.slot, write);
  query.asking = watch.asking;
  const Decision decision = router_.decide(query, {watch.key}, now);
  return decision != Decision::serve && decision != Decision::clusterdown;
}

// The server may have refused the WATCH, and it ignores the signal if a watched key had already expired. So its word is needed.
bool Watches::fail(Watch& watch, const ClientState& client) {
  if (watch.transaction.has_failed) return true;
  String* key = api_.make(watch.key);
  api_.SignalModifiedKey(ctx_, key);
  api_.FreeString(nullptr, key);
  watch.transaction.has_failed = list_client(api_, ctx_, client.id).watch_has_failed;
  return watch.transaction.has_failed;
}

void Watches::keep_keys(Transaction& transaction, const Call& call, core::Slot slot) {
  if (!core::keys_matter(table_, slot)) return void(transaction.lacks_keys = true);
  for (String* key : router_.keys_of(call.command, call.arguments)) {
    transaction.bytes += api_.text(key).size() + sizeof(std::string);
    if (transaction.bytes <= most_bytes_of_keys) transaction.keys.emplace_back(api_.text(key));
  }
}

bool Watches::drops(const Call& call, core::Slot slot, Instant now) {
  Watch* watch = find(call.client);
  if (watch == nullptr) return false;
  const bool is_over = watch->transaction.has_failed || is_interrupted(*watch, call, call.command.write, now);
  if (!is_over || !fail(*watch, call.client)) {
    keep_keys(watch->transaction, call, slot);
    return false;
  }
  for (int i = call.arguments.count - 1; i > 0; --i) api_.CommandFilterArgDelete(call.arguments.filter, i);
  api_.CommandFilterArgReplace(call.arguments.filter, 0, api_.make(api_.names.of("ping")));
  return true;
}

Decision Watches::decide_queued(const Call& exec, Instant now) {
  const ClientState& client = exec.client;
  auto query =
      router_.query_of(exec, static_cast<core::Slot>(client.transaction_slot), client.transaction_writes);
  query.asking = client.transaction_asking;
  if (!core::keys_matter(table_, query.slot)) return core::decide(table_, query, now);
  const Watch* watch = find(client);
  if (watch == nullptr || !can_look_for_keys(client, query.slot) ||
      watch->transaction.bytes > most_bytes_of_keys)
    return Decision::tryagain;
  return watch->transaction.lacks_keys ? Decision::hold : router_.decide(query, watch->transaction.keys, now);
}

bool Watches::ends_with_nil(const Call& exec, Decision decision, Instant now) {
  Watch* watch = find(exec.client);
  if (watch == nullptr) return false;
  const bool may_succeed_later = decision == Decision::hold || watch->transaction.has_failed ||
                                 is_interrupted(*watch, exec, exec.client.transaction_writes, now);
  return may_succeed_later && fail(*watch, exec.client);
}

}  // namespace vswim::module
