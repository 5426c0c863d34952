#include "runtime/sidecar_link.hpp"

#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "runtime/keeper_memory.hpp"
#include "runtime/local_socket.hpp"
#include "runtime/sidecar_hang_up.hpp"
#include "runtime/sidecar_offer.hpp"

namespace vswim::runtime {

namespace {

constexpr Duration retry_interval = seconds(1);

std::string with_errno(const std::string& what) { return what + " (" + std::strerror(errno) + ")"; }

// The answer goes into a line of INFO.
std::string printable(std::string text) {
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

}  // namespace

SidecarLink::SidecarLink(std::string path, const NodeSettings& settings)
    : path_(std::move(path)), offer_(make_offer(settings)) {
  process_ = FileDescriptor(static_cast<int>(syscall(SYS_pidfd_open, getpid(), 0)));
  if (!process_.valid()) {
    set_problem(with_errno("a sidecar needs pidfd_open, which requires Linux 5.3 or later"));
    return;
  }
  memory_file_ = FileDescriptor(memfd_create("swim-keeper", MFD_CLOEXEC));
  void* place = MAP_FAILED;
  if (memory_file_.valid() && ftruncate(memory_file_.get(), sizeof(KeeperMemory)) == 0)
    place = mmap(nullptr, sizeof(KeeperMemory), PROT_READ | PROT_WRITE, MAP_SHARED, memory_file_.get(), 0);
  if (place == MAP_FAILED) {
    set_problem(with_errno("no memory can be shared"));
    return;
  }
  memory_ = new (place) KeeperMemory;
  stop_sharing(memory_);
  memory_->server.lock();
  connect();
}

void SidecarLink::connect() {
  auto socket = connect_locally(path_);
  if (!socket.valid()) return set_problem(with_errno("cannot connect to " + path_));
  // The memory holds the keys of the bus.
  if (!peer_is_same_user(socket.get()))
    return set_problem("a process of another user is listening at " + path_);
  const int files[] = {memory_file_.get(), process_.get()};
  if (!send_message(socket.get(), offer_, files)) return set_problem(with_errno("cannot send to " + path_));
  socket_ = std::move(socket);
  set_problem("the sidecar has not answered yet");
}

bool SidecarLink::tend(Instant now) {
  if (memory_ != nullptr && !socket_.valid() && now >= next_try_) {
    next_try_ = now + retry_interval;
    connect();
  }
  const auto answer = socket_.valid() ? receive_message(socket_.get()) : std::nullopt;
  if (answer && answer->text.empty()) {
    socket_ = {};
    set_problem("the sidecar has ended");
  } else if (answer) {
    set_problem(answer->text == offer_accepted ? "" : printable(answer->text));
  }
  return std::exchange(changed_, false);
}

bool SidecarLink::lend(std::span<const int> connections) {
  return send_message(socket_.get(), "connections", connections);
}

void SidecarLink::publish_listeners() { share_listening_ports(memory_->listeners); }

std::string SidecarLink::problem() const {
  const std::lock_guard lock(mutex_);
  return problem_;
}

void SidecarLink::set_problem(std::string problem) {
  const std::lock_guard lock(mutex_);
  changed_ |= problem != problem_;
  problem_ = std::move(problem);
}

}  // namespace vswim::runtime
