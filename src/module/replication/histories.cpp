#include "module/replication/histories.hpp"

#include <algorithm>
#include <fstream>
#include <ranges>

#include "module/server_api/numbers.hpp"
#include "runtime/replace_file.hpp"

namespace vswim::module {
namespace {
// The line "term 7" belongs to the history above it. Older releases skip it, because it names no shard.
constexpr std::string_view term_word = "term";
}  // namespace

void Histories::open(const std::string& path) {
  path_ = path;
  known_.clear();
  std::ifstream file(path);
  for (std::string history, shard; file >> history >> shard;) {
    if (const auto id = ShardId::parse(shard)) known_.push_back({history, *id});
    if (history == term_word && !known_.empty()) known_.back().term = leading_number<std::uint64_t>(shard);
    if (known_.size() > known_max) known_.pop_front();
  }
}

bool Histories::add(const std::string& history, const ShardId& shard, std::uint64_t term) {
  if (shard_of(history) == shard) term = term_of(history);
  std::erase_if(known_, [&](const Known& known) { return known.history == history; });
  known_.push_back({history, shard, term});
  if (known_.size() > known_max) known_.pop_front();
  return save();
}

std::optional<ShardId> Histories::shard_of(std::string_view history) const {
  const auto found = std::ranges::find(known_, history, &Known::history);
  return found == known_.end() ? std::nullopt : std::optional(found->shard);
}

std::uint64_t Histories::term_of(std::string_view history) const {
  const auto found = std::ranges::find(known_, history, &Known::history);
  return found == known_.end() ? 0 : found->term;
}

std::optional<ShardId> Histories::newest() const {
  return known_.empty() ? std::nullopt : std::optional(known_.back().shard);
}

// A failover waits for no disk: what a power loss takes is believed as without a file.
bool Histories::save() const {
  std::string text;
  for (const auto& [history, shard, term] : known_) {
    text += history + ' ' + shard.hex() + '\n';
    text += std::string(term_word) + ' ' + std::to_string(term) + '\n';
  }
  return !path_.empty() && runtime::replace_file(path_, text, runtime::Lasts::process_death);
}

}  // namespace vswim::module
