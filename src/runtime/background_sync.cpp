#include "runtime/background_sync.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "runtime/state_file.hpp"
#include "runtime/thread_signals.hpp"

namespace vswim::runtime {

namespace {

void sync_now(const BackgroundSync::Request& request) {
  using namespace std::chrono_literals;
  const FileDescriptor file(::open(request.file.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return;
  const auto deadline = std::chrono::steady_clock::now() + 3s;
  while (std::cmp_less(::lseek(file.get(), 0, SEEK_END), request.least_size) &&
         std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(200us);
  ::fdatasync(file.get());
  if (!request.with_folder) return;
  const FileDescriptor folder(
      ::open((request.file.parent_path() / ".").c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  ::fsync(folder.get());
}

}  // namespace

// The thread keeps this alive, so that nobody has to wait for a slow disk when the process ends.
struct BackgroundSync::Shared {
  std::function<void()> on_idle;
  std::mutex mutex;
  std::optional<Request> waiting;
  bool has_thread = false;

  std::optional<Request> take() {
    const std::lock_guard lock(mutex);
    has_thread = waiting.has_value();
    return std::exchange(waiting, std::nullopt);
  }
};

BackgroundSync::BackgroundSync(std::function<void()> on_idle) : shared_(std::make_shared<Shared>()) {
  shared_->on_idle = std::move(on_idle);
}

void BackgroundSync::request(Request request) {
  const std::lock_guard lock(shared_->mutex);
  request.with_folder = request.with_folder || (shared_->waiting && shared_->waiting->with_folder);
  shared_->waiting = std::move(request);
  if (std::exchange(shared_->has_thread, true)) return;
  start_quiet_thread("swim-sync", [shared = shared_] {
    while (const auto next = shared->take()) sync_now(*next);
    if (shared->on_idle) shared->on_idle();
  }).detach();
}

bool BackgroundSync::is_busy() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->has_thread;
}

}  // namespace vswim::runtime
