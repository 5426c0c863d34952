#include "core/source/redis_6.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/protocol/reply.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

namespace {

// Repeats the first `head` words for each group of `width` words that follows.
ServerCommands one_by_one(const std::vector<std::string>& command, std::size_t head, std::size_t width) {
  ServerCommands commands;
  for (std::size_t at = head; at + width <= command.size(); at += width) {
    auto& part = commands.emplace_back();
    for (std::size_t i = 0; i < head + width; ++i) part.push_back(command[i < head ? i : at + i - head]);
  }
  return commands;
}

std::vector<std::string> slot_by_slot(const std::vector<std::string>& command) {
  std::vector<std::string> words = {"CLUSTER", "DELSLOTS"};
  for (std::size_t at = 2; at + 1 < command.size(); at += 2) {
    const auto range = parse_range(command[at] + "-" + command[at + 1]);
    if (!range) return {"CLUSTER", "DELSLOTS", "-1"};  // This is refused, just as the bad range would be.
    for (std::uint32_t slot = range->first; slot <= range->last; ++slot)
      words.push_back(std::to_string(slot));
  }
  return words;
}

}  // namespace

bool is_redis_6(const Reply& hello) {
  const auto* version = value_of(hello, "version");
  return version != nullptr && reply_text(*version).starts_with("6.");
}

ServerCommands for_redis_6(const std::vector<std::string>& command) {
  if (command.size() < 3) return {command};
  const auto name = command[0] + " " + command[1];
  if (command[0] == "INFO") return one_by_one(command, 1, 1);
  if (name == "CONFIG GET") return one_by_one(command, 2, 1);
  if (name == "CONFIG SET" && command.size() > 3) return one_by_one(command, 2, 2);
  if (name == "CLUSTER DELSLOTSRANGE") return {slot_by_slot(command)};
  return {command};
}

Reply combined(std::vector<Reply> replies) {
  const auto failed =
      std::ranges::find_if(replies, [](const Reply& one) { return !reply_error(one).empty(); });
  if (failed != replies.end()) return std::move(*failed);
  Reply all = std::move(replies.front());
  for (std::size_t i = 1; i < replies.size(); ++i) {
    auto* map = std::get_if<Reply::Map>(&all.value);
    auto* more = std::get_if<Reply::Map>(&replies[i].value);
    if (map != nullptr && more != nullptr) std::ranges::move(more->entries, std::back_inserter(map->entries));
    if (auto* text = std::get_if<Reply::Verbatim>(&all.value)) text->text += reply_text(replies[i]);
  }
  return all;
}

}  // namespace vswim::core
