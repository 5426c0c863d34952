#include "module/keyspace/slot_import.hpp"

#include <algorithm>
#include <span>

#include "module/keyspace/large_value.hpp"
#include "module/keyspace/module_values.hpp"
#include "module/keyspace/plain_strings.hpp"
#include "module/keyspace/slot_dropper.hpp"
#include "module/server_api/skipped_writes.hpp"

namespace vswim::module {
namespace {

// A DUMP payload ends with its RDB version, in two little-endian bytes, and a checksum of eight.
bool needs_valkey_9(const core::MovedKey& key) {
  constexpr std::size_t footer_bytes = 10;
  constexpr std::uint8_t version_of_valkey_8 = 11;
  if (!key.payload || is_plain_string(key) || is_piece(*key.payload) || key.payload->size() < footer_bytes)
    return false;
  return static_cast<std::uint8_t>((*key.payload)[key.payload->size() - footer_bytes]) > version_of_valkey_8;
}

// A value usually takes more memory than its serialized form.
std::size_t estimated_memory(std::span<const core::MovedKey> keys) {
  constexpr std::size_t bytes_per_key = 64;
  std::size_t bytes = 0;
  for (const auto& key : keys)
    bytes += key.payload ? bytes_per_key + key.name.size() + 2 * key.payload->size() : 0;
  return bytes;
}

}  // namespace

void SlotImport::clear() {
  waiting_.clear();
  scan_.stop();
}

bool SlotImport::needs_client() const {
  const auto* batch = waiting_.empty() ? nullptr : std::get_if<core::ImportKeys>(&waiting_.front());
  const auto is_of_module = [](const core::MovedKey& key) {
    return key.payload && !module_type_in(*key.payload).empty();
  };
  return batch != nullptr && std::ranges::any_of(batch->keys, is_of_module);
}

std::vector<SlotImport::Answer> SlotImport::step(Ctx* ctx, Instant now, const core::SlotKeyCounts& counts,
                                                 const Replicas& replicas) {
  std::vector<Answer> answers;
  if (waiting_.empty() || api_.writes_are_paused()) return answers;
  Answer answer;
  if (const auto* emptying = std::get_if<core::EmptySlots>(&waiting_.front())) {
    answer.transfer = emptying->transfer;
    if (!empty_further(ctx, *emptying, counts, answer.error)) return answers;
    if (answer.error.empty() && writes_skipped_at_start(api_, ctx, "default").contains("restore"))
      answer.error =
          "the target would lose the keys at its next start, because this release of Valkey loads its "
          "append-only file with the rights of the user default. Give that user ~* and +@write; it may "
          "stay off";
  } else {
    const auto& keys = std::get<core::ImportKeys>(waiting_.front());
    answer.transfer = keys.transfer;
    if (keys.may_evict && eviction_.goes_first(ctx, now, answer.error)) return answers;
    if (needs_client()) answer.error = replicas.missing_module;
    if (replicas.any_on_valkey_8 && std::ranges::any_of(keys.keys, needs_valkey_9))
      answer.error = "a replica runs Valkey 8, which cannot load keys from Valkey 9: upgrade it first";
    if (answer.error.empty()) answer.error = write(ctx, keys);
  }
  answers.push_back(std::move(answer));
  waiting_.pop_front();
  return answers;
}

// True once nothing is left, or nothing can be done about it.
bool SlotImport::empty_further(Ctx* ctx, const core::EmptySlots& action, const core::SlotKeyCounts& counts,
                               std::string& error) {
  std::bitset<core::slot_count> slots;
  bool any = false;
  for (const core::Slot slot : action.slots) {
    slots.set(slot);
    any = any || counts.keys[slot] != 0;
  }
  if (any) unlink_step(api_, ctx, scan_, slots, keys_per_step, error);
  const bool empty = std::all_of(action.slots.begin(), action.slots.end(),
                                 [&](core::Slot slot) { return counts.keys[slot] == 0; });
  if (empty || !error.empty()) scan_.stop();
  return empty || !error.empty();
}

std::string SlotImport::write(Ctx* ctx, const core::ImportKeys& batch) {
  const auto& keys = batch.keys;
  const std::uint64_t limit = batch.may_evict ? 0 : eviction_.memory_limit(ctx);
  std::string error;
  for (auto key = keys.begin(); key != keys.end() && error.empty();) {
    const auto end = std::find_if_not(key, keys.end(), is_lasting_string);
    // This is checked for each value, because a compressed one may take much more memory than its size suggests.
    if (!eviction_.has_room_for(estimated_memory({key, std::max(end, std::next(key))}), limit))
      return "the target has too little free memory, and an automatic migration evicts no keys";
    error = end == key ? write(ctx, *key) : write_strings(api_, ctx, {key, end});
    key = std::max(end, std::next(key));
  }
  return error;
}

std::string SlotImport::write(Ctx* ctx, const core::MovedKey& key) {
  if (!key.payload) return unlink(api_, ctx, {key.name});
  if (is_plain_string(key)) return write_string(api_, ctx, key);
  if (is_piece(*key.payload)) {
    auto error = add_piece(api_, ctx, key.name, *key.payload);
    if (!error.empty() || key.expires_at_ms == 0) return error;
    const Reply reply(api_, api_.CallReplicated(ctx, "PEXPIREAT", "bl", key.name.data(), key.name.size(),
                                                static_cast<long long>(key.expires_at_ms)));
    return error_of(reply, "PEXPIREAT");
  }
  const Reply reply(api_, api_.CallReplicated(ctx, "RESTORE", "blbcc", key.name.data(), key.name.size(),
                                              static_cast<long long>(key.expires_at_ms), key.payload->data(),
                                              key.payload->size(), "REPLACE", "ABSTTL"));
  // If the module is missing, RESTORE only says that the payload is bad.
  if (const auto type = reply.failed() ? module_type_in(*key.payload) : ""; !type.empty()) {
    const Reply scan(api_, api_.Call(ctx, "SCAN", "Kccccc", "0", "COUNT", "1", "TYPE", type.c_str()));
    if (error_of(scan, "SCAN").starts_with("ERR unknown type name"))
      return "the module for the data type " + type + " is not loaded";
  }
  return error_of(reply, "RESTORE");
}

}  // namespace vswim::module
