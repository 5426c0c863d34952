// Syncs one file to disk on another thread, so that the main thread does not wait. Requests that arrive meanwhile are merged.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>

namespace vswim::runtime {

class BackgroundSync {
 public:
  struct Request {
    std::filesystem::path file;
    std::uint64_t least_size = 0;  // The sync waits up to 3 s for somebody else to write so much.
    bool with_folder = false;      // The file has just been created or renamed.
  };

  // `on_idle` is called on the other thread when no request is left.
  explicit BackgroundSync(std::function<void()> on_idle = {});

  void request(Request request);
  bool is_busy() const;

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;
};

}  // namespace vswim::runtime
