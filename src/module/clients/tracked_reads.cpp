#include "module/clients/tracked_reads.hpp"

namespace vswim::module {

void TrackedReads::before_run(std::uint64_t client, const Command* command, const Arguments& arguments) {
  if (command == nullptr || command->write) return;
  // The server tells of writes only from the first confirmation on. Where it never does, invalidating every key that was read would
  // make every WATCH on it fail.
  const bool may_change_unseen = !confirmations_.watches() && !filter_.situation.deaf;
  for (String* name : filter_.router.keys_of(*command, arguments)) {
    const std::string& key = *keys_[client].emplace(filter_.api.text(name)).first;
    has_changed_[key].try_emplace(client, may_change_unseen);
  }
}

void TrackedReads::on_write(std::string_view key) {
  const auto found = has_changed_.find(key);
  if (found == has_changed_.end()) return;
  for (auto& [client, has_changed] : found->second) has_changed = true;
}

void TrackedReads::after_reply(Ctx* ctx, std::uint64_t client) {
  const auto found = keys_.find(client);
  if (found == keys_.end()) return;
  const Api& api = filter_.api;
  for (const std::string& key : found->second) {
    const Reply tracks(api, api.Call(ctx, "EXISTS", "Kb", key.data(), key.size()));
    if (has_changed_[key][client]) due_.emplace_back(api.GetSelectedDb(ctx), key);
  }
}

void TrackedReads::forget(std::uint64_t client) {
  const auto node = keys_.extract(client);
  if (node.empty()) return;
  for (const std::string& key : node.mapped()) {
    const auto readers = has_changed_.find(key);
    readers->second.erase(client);
    if (readers->second.empty()) has_changed_.erase(readers);
  }
}

void TrackedReads::invalidate() {
  if (due_.empty()) return;
  const Api& api = filter_.api;
  for (const auto& [database, key] : std::exchange(due_, {})) {
    api.SelectDb(filter_.ctx, database);
    signal_modified(api, filter_.ctx, key);
  }
  api.SelectDb(filter_.ctx, 0);
}

}  // namespace vswim::module
