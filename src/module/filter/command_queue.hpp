// The commands that each client has queued since MULTI. The module keeps them even while the server runs the transaction, so that
// it can judge them together at EXEC, and run them itself if they have to wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

#include "module/filter/call.hpp"
#include "module/filter/exec_conditions.hpp"

namespace vswim::module {

struct CommandQueue {
  struct Entry {
    const Command* command = nullptr;  // It is null if COMMAND does not list it.
    std::size_t first = 0;             // the index of its first word
    int count = 0;
  };
  Arguments arguments_of(const Api& api, const Entry& entry) {
    return {api, nullptr, entry.count, &words[entry.first]};
  }

  std::vector<Entry> commands;
  std::vector<String*> words;             // A word is null once the server has taken it over.
  std::vector<ExecCondition> conditions;  // The last commands read their keys, one for each.
  std::size_t bytes = 0;
  std::size_t verified_bytes = 0;  // The server was found to have queued this much too.
  std::int32_t slot = ClientState::no_slot;
  bool several_slots = false;
  bool needs_ownership = false;
  bool keyless_writes = false;
  bool changes = false, deny_oom = false;
  bool asks_first = false;    // The server could refuse a command after others have changed something.
  bool runs_long = false;     // It has a script, during which the server may serve other clients.
  bool is_abandoned = false;  // The server will not run it, so its commands are no longer kept.
};

class CommandQueues {
 public:
  explicit CommandQueues(const Api& api) : api_(api) {}
  ~CommandQueues();
  CommandQueues(const CommandQueues&) = delete;
  CommandQueues& operator=(const CommandQueues&) = delete;
  CommandQueues(CommandQueues&&) = delete;
  CommandQueues& operator=(CommandQueues&&) = delete;

  CommandQueue& of(std::uint64_t client) { return queues_[client]; }
  void add(CommandQueue& queue, const Command* command, const Arguments& arguments, KeySlots keys);
  // Empties a queue, which may have been moved out of this table.
  void release(CommandQueue& queue);
  void forget(std::uint64_t client);

  const std::unordered_map<std::uint64_t, CommandQueue>& all() const { return queues_; }
  std::size_t bytes() const { return bytes_; }

 private:
  const Api& api_;
  std::unordered_map<std::uint64_t, CommandQueue> queues_;
  std::size_t bytes_ = 0;
  CommandQueue spare_;  // It is empty, and saves the next transaction its allocations.
};

}  // namespace vswim::module
