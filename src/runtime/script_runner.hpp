// Runs an operator's program, one run after the other, on a thread of its own: nobody else waits for a start or an end. As under
// Sentinel a run is killed after a minute, and tried again after a signal or exit code 1; but not once a newer one waits.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/note.hpp"

namespace vswim::runtime {

class ScriptRunner {
 public:
  using CommandLine = std::vector<std::string>;

  explicit ScriptRunner(std::function<void(Note)> say);  // called on its thread
  ~ScriptRunner();                                       // what runs goes on

  void run(CommandLine line);
  std::vector<CommandLine> pending() const;

 private:
  void work();
  bool attempt(CommandLine line);  // false: worth another one
  std::optional<int> wait_for(int process);

  const std::function<void(Note)> say_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<CommandLine> pending_;  // the first one runs
  bool ending_ = false;
  std::thread thread_;
};

}  // namespace vswim::runtime
