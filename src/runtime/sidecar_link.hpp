// The server's end of the connection to its sidecar (sidecar.hpp). Nothing here waits for the sidecar, and nothing that
// the server may do depends on it. All calls but problem() are the main thread's.
#pragma once

#include <mutex>
#include <span>
#include <string>

#include "base/time.hpp"
#include "runtime/state_file.hpp"

namespace vswim::runtime {

struct KeeperMemory;
struct NodeSettings;

class SidecarLink {
 public:
  // Makes the shared memory, locks its `server` mutex for good, and offers it at once.
  SidecarLink(std::string path, const NodeSettings& settings);

  KeeperMemory* memory() const { return memory_; }  // null: no sidecar can ever attach
  std::string problem() const;                      // why none is attached; empty if one is

  // Reads the sidecar's answer, notices its end, and connects again. Returns whether problem() has changed.
  bool tend(Instant now);

  // For sidecar_hang_up.hpp. The first gives the sidecar copies of up to LocalMessage::files_max connections.
  bool lend(std::span<const int> connections);
  void publish_listeners();

 private:
  void connect();
  void set_problem(std::string problem);

  std::string path_, offer_;
  KeeperMemory* memory_ = nullptr;
  FileDescriptor memory_file_, process_, socket_;
  Instant next_try_{};
  bool changed_ = false;
  mutable std::mutex mutex_;  // guards problem_
  std::string problem_;
};

}  // namespace vswim::runtime
