#include "module/filter/command_queue.hpp"

namespace vswim::module {

namespace {

void note_command(CommandQueue& queue, const Command& command, KeySlots keys) {
  const bool may_write = command.write || command.may_write;
  queue.runs_long |= command.script || command.special == Special::debug;
  queue.asks_first |= !command.plain;  // It may have an effect without being a write.
  queue.needs_ownership |= may_write || command.has_keys();
  queue.asks_first |= command.deny_oom && queue.changes && !queue.deny_oom;
  queue.changes |= (command.checks & (Checks::write | Checks::may_replicate)) != 0;
  queue.deny_oom |= command.deny_oom;
  if (keys.slot == ClientState::no_slot) {
    queue.keyless_writes |= may_write;
    return;
  }
  queue.several_slots |= keys.cross || (queue.slot != ClientState::no_slot && queue.slot != keys.slot);
  queue.slot = keys.slot;
}

}  // namespace

CommandQueues::~CommandQueues() {
  for (auto& [client, queue] : queues_) release(queue);
}

void CommandQueues::add(CommandQueue& queue, const Command* command, const Arguments& arguments,
                        KeySlots keys) {
  if (queue.commands.capacity() == 0) {
    queue.commands.swap(spare_.commands);
    queue.words.swap(spare_.words);
  }
  queue.commands.push_back({command, queue.words.size(), arguments.count});
  std::size_t bytes = 0;
  for (int i = 0; i < arguments.count; ++i) {
    String* word = queue.words.emplace_back(api_.HoldString(nullptr, arguments.at(i)));
    bytes += api_.text(word).size() + sizeof(void*);
  }
  queue.bytes += bytes;
  bytes_ += bytes;
  if (command != nullptr) note_command(queue, *command, keys);
}

void CommandQueues::release(CommandQueue& queue) {
  constexpr std::size_t most_spare_words = 256;
  for (String* word : queue.words) {
    if (word != nullptr) api_.FreeString(nullptr, word);
  }
  bytes_ -= queue.bytes;
  if (!queue.words.empty() && queue.words.capacity() <= most_spare_words) {
    queue.commands.clear();
    queue.words.clear();
    spare_.commands.swap(queue.commands);
    spare_.words.swap(queue.words);
  }
  queue = CommandQueue{};
}

void CommandQueues::forget(std::uint64_t client) {
  const auto found = queues_.find(client);
  if (found == queues_.end()) return;
  release(found->second);
  queues_.erase(found);
}

}  // namespace vswim::module
