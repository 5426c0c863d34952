#include "module/replication/histories.hpp"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <utility>

#include "module/server_api/numbers.hpp"
#include "runtime/replace_file.hpp"

namespace vswim::module {
namespace {
// Lines such as "term 7" belong to the history above them. Older releases skip them, because they name no shard.
constexpr std::string_view term_word = "term", start_word = "start", origin_word = "origin",
                           time_word = "seen-ms", offset_word = "seen-offset", dump_word = "dump-ms";

std::string line_of(std::string_view name, const std::string& value) {
  return std::string(name) + ' ' + value + '\n';
}
}  // namespace

void Histories::open(const std::string& path) {
  path_ = path;
  known_.clear();
  std::ifstream file(path);
  for (std::string name, value; file >> name >> value;) {
    if (const auto shard = ShardId::parse(value)) known_.push_back({name, *shard});
    if (known_.empty()) continue;
    Known& last = known_.back();
    if (name == term_word) last.term = leading_number<std::uint64_t>(value);
    if (name == time_word) last.seen.unix_ms = leading_number<std::int64_t>(value);
    if (name == offset_word) last.seen.offset = leading_number<std::uint64_t>(value);
    if (name == dump_word) last.seen.dump_ms = leading_number<std::int64_t>(value);
    if (name == start_word) last.origin.offset = leading_number<std::uint64_t>(value);
    if (name == origin_word) last.origin.version = core::parse_version(value).value_or(core::DataVersion{});
    if (known_.size() > known_max) known_.pop_front();
  }
}

const Histories::Known* Histories::find(std::string_view history) const {
  const auto found = std::ranges::find(known_, history, &Known::history);
  return found == known_.end() ? nullptr : &*found;
}

bool Histories::add(const std::string& history, const ShardId& shard, std::uint64_t term,
                    const HistoryOrigin& origin, FirstSeen seen) {
  const Known* before = find(history);
  const bool keeps = before != nullptr && before->shard == shard && before->term != 0;
  Known added = keeps ? *before : Known{history, shard, term, origin, seen};
  std::erase_if(known_, [&](const Known& known) { return known.history == history; });
  known_.push_back(std::move(added));
  if (known_.size() > known_max) known_.erase(std::next(known_.begin()));  // The first one dates old dumps.
  return save();
}

bool Histories::forget_term(std::string_view history) {
  const auto found = std::ranges::find(known_, history, &Known::history);
  if (found == known_.end()) return true;
  *found = Known{found->history, found->shard};
  return save();
}

std::optional<ShardId> Histories::shard_of(std::string_view history) const {
  const Known* known = find(history);
  return known == nullptr ? std::nullopt : std::optional(known->shard);
}

std::uint64_t Histories::term_of(std::string_view history) const {
  const Known* known = find(history);
  return known == nullptr ? 0 : known->term;
}

core::DataVersion Histories::origin_of(std::string_view history) const {
  const Known* known = find(history);
  return known == nullptr ? core::DataVersion{} : known->origin.version;
}

core::DataVersion Histories::version_at(std::string_view history, std::uint64_t offset) const {
  const Known* known = find(history);
  if (known != nullptr && known->origin.version.known() && offset == known->origin.offset)
    return known->origin.version;
  return {std::string(history), term_of(history), std::max<std::uint64_t>(offset, 1)};
}

core::DataVersion Histories::version_of_old_dump(std::int64_t written_ms) const {
  const auto began = std::ranges::find_if(known_, [&](const Known& known) {
    return written_ms != 0 && known.seen.dump_ms == written_ms && known.term != 0 && known.shard == newest();
  });
  if (began != known_.end()) return {began->history, began->term, 1};
  const auto later =
      std::ranges::find_if(known_, [&](const Known& known) { return known.seen.unix_ms > written_ms; });
  if (later == known_.begin() || later == known_.end()) return {};
  const Known& then = *std::prev(later);
  if (then.seen.unix_ms == 0 || then.term == 0 || then.shard != newest()) return {};
  return {then.history, then.term, std::max<std::uint64_t>(then.seen.offset, 1)};
}

std::optional<ShardId> Histories::newest() const {
  return known_.empty() ? std::nullopt : std::optional(known_.back().shard);
}

// A failover does not wait for the disk.
bool Histories::save() {
  std::string text;
  for (const auto& [history, shard, term, origin, seen] : known_) {
    text += line_of(history, shard.hex()) + line_of(term_word, std::to_string(term));
    text +=
        line_of(time_word, std::to_string(seen.unix_ms)) + line_of(offset_word, std::to_string(seen.offset));
    if (seen.dump_ms != 0) text += line_of(dump_word, std::to_string(seen.dump_ms));
    if (!origin.version.known()) continue;
    text += line_of(start_word, std::to_string(origin.offset));
    text += line_of(origin_word, core::version_text(origin.version));
  }
  if (path_.empty()) return false;
  unsaved_ = !runtime::replace_file(path_, text, runtime::Lasts::process_death);
  if (!unsaved_) sync_.request({.file = path_, .with_folder = true});
  return !unsaved_;
}

void Histories::retry_save() {
  if (unsaved_) save();
}

}  // namespace vswim::module
