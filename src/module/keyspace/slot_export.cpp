#include "module/keyspace/slot_export.hpp"

#include <algorithm>
#include <utility>

#include "core/migration/slot_stream.hpp"
#include "module/keyspace/plain_strings.hpp"
#include "module/keyspace/slot_dropper.hpp"

namespace vswim::module {

void SlotExport::begin(const core::BeginExport& action) {
  auto attempt = std::make_unique<Attempt>(api_);
  for (const core::Slot slot : action.slots) attempt->slots.set(slot);
  attempt->plain_strings = action.plain_strings && reads_plain_strings(api_);
  attempts_[action.transfer] = std::move(attempt);
}

void SlotExport::pull(const core::PullExport& action) {
  const auto found = attempts_.find(action.transfer);
  if (found == attempts_.end()) return;  // Core will hear nothing and the target begins a new attempt
  auto& attempt = *found->second;
  attempt.wanted_bytes = std::max<std::size_t>(action.bytes, 1);
  if (attempt.scanned && attempt.nothing_left()) attempt.due.swap(attempt.changed);
  if (!action.behind_fence) return;
  for (auto* names : {&attempt.changed, &attempt.streams}) {
    attempt.due.merge(*names);
    names->clear();
  }
}

void SlotExport::end(core::TransferId transfer) { attempts_.erase(transfer); }

void SlotExport::changed(core::Slot slot, std::string_view key) {
  for (auto& [transfer, attempt] : attempts_) {
    if (!attempt->slots[slot]) continue;
    std::string name(key);
    if (!attempt->due.contains(name)) attempt->changed.insert(std::move(name));
  }
}

void SlotExport::touched(core::Slot slot, std::string_view key) {
  for (auto& [transfer, attempt] : attempts_) {
    if (attempt->slots[slot]) attempt->streams.emplace(key);
  }
}

bool SlotExport::working() const {
  return std::any_of(attempts_.begin(), attempts_.end(),
                     [](const auto& entry) { return entry.second->wanted_bytes > 0; });
}

// True when there is a key to send. Those that the scan finds are read at once, while the processor has them.
bool SlotExport::fill(Ctx* ctx, Attempt& attempt, int& scans) {
  for (; attempt.nothing_left() && !attempt.scanned && scans > 0; --scans) {
    attempt.scanned = attempt.scan.step(ctx, keys_per_scan, [&](std::string_view name, Key* key) {
      if (attempt.slots[core::key_slot(name)]) attempt.found.push_back({std::string(name), known_of(key)});
    });
  }
  return !attempt.nothing_left();
}

std::vector<SlotExport::Answer> SlotExport::step(Ctx* ctx) {
  std::vector<Answer> answers;
  for (auto& [transfer, attempt] : attempts_) {
    if (attempt->wanted_bytes == 0) continue;
    auto answer = serialize(ctx, transfer, *attempt);
    if (answer.keys.empty() && !answer.over) continue;  // the scan goes on
    attempt->wanted_bytes = 0;
    answers.push_back(std::move(answer));
  }
  return answers;
}

SlotExport::Answer SlotExport::serialize(Ctx* ctx, core::TransferId transfer, Attempt& attempt) {
  Answer answer{transfer, {}, false, ""};
  std::size_t bytes = 0;
  int scans = scans_per_step;
  const auto wants = [&] { return bytes < attempt.wanted_bytes && answer.keys.size() < keys_per_answer; };
  while (wants() && answer.error.empty() && fill(ctx, attempt, scans)) {
    answer.keys.push_back(next(ctx, attempt, answer.error));
    bytes +=
        attempt.reading.size() + (answer.keys.back().payload ? answer.keys.back().payload->size() : 0) + 16;
  }
  if (!answer.error.empty()) answer.error.insert(0, "A key cannot be moved: ");
  answer.over = attempt.scanned && attempt.nothing_left();
  return answer;
}

// What the scan found may have changed since: then the next pass has it again.
void SlotExport::take_next(Ctx* ctx, Attempt& attempt) {
  if (attempt.found.empty()) {
    attempt.reading = std::move(attempt.due.extract(attempt.due.begin()).value());
    attempt.known = {};
  } else {
    attempt.reading = std::move(attempt.found.back().name);
    attempt.known = attempt.found.back().known;
    attempt.found.pop_back();
  }
  if (attempt.known.type == 0) attempt.known = look(ctx, attempt.reading);
}

core::MovedKey SlotExport::next(Ctx* ctx, Attempt& attempt, std::string& error) {
  const std::string& name = attempt.reading;
  if (!attempt.large) {
    take_next(ctx, attempt);
    const bool plain = attempt.plain_strings && attempt.known.type == string_type;
    if (auto text = plain ? read_string(api_, ctx, name) : std::nullopt)
      return {name, std::move(text), attempt.known.expires_at_ms};
    attempt.large =
        plain ? LargeValue::of_string(api_, name) : LargeValue::find(api_, ctx, name, attempt.known.type);
  }
  if (!attempt.large) return dump(ctx, name, attempt.known.expires_at_ms, error);
  core::MovedKey key{name, attempt.large->next(ctx, error), 0};
  const bool over = attempt.large->over();
  if (!key.payload || over) attempt.large.reset();
  if (!key.payload || over) attempt.known = look(ctx, name);  // of this moment
  if (over) key.expires_at_ms = attempt.known.expires_at_ms;
  if (key.payload) return key;
  if (attempt.changed.contains(name)) error.clear();  // it is something else now
  return error.empty() ? dump(ctx, name, attempt.known.expires_at_ms, error) : key;
}

// Only the server's word that there is no such key makes a deletion of it; any other failure is an error.
core::MovedKey SlotExport::dump(Ctx* ctx, const std::string& name, std::int64_t expires_at_ms,
                                std::string& error) {
  core::MovedKey key{name, std::nullopt, 0};
  const Reply payload(api_, api_.Call(ctx, "DUMP", "Eb", name.data(), name.size()));
  if (error = error_of(payload, "DUMP"); !error.empty()) return key;
  if (api_.CallReplyType(payload.get()) != reply_type::string) return key;
  key.payload = std::string(payload.text());
  key.expires_at_ms = expires_at_ms;
  if (key.payload->size() > core::key_bytes_max)
    error = "its dump has " + std::to_string(key.payload->size()) + " bytes, more than 512 MB";
  return key;
}

SlotExport::Known SlotExport::look(Ctx* ctx, const std::string& name) {
  Strings text(api_);
  text.add(name);
  Key* const key = api_.OpenKey(ctx, *text.data(), open_key::without_a_trace);
  const Known known = known_of(key);
  if (key) api_.CloseKey(key);
  return known;
}

SlotExport::Known SlotExport::known_of(Key* key) const {
  if (!key) return {};
  return {api_.KeyType(key), std::max<std::int64_t>(0, api_.GetAbsExpire(key))};  // -1: never
}

}  // namespace vswim::module
