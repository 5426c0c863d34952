#include "runtime/hang_up.hpp"

#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>

#include "runtime/apart.hpp"
#include "runtime/robust_mutex.hpp"

namespace vswim::runtime {

namespace {

// What is on its way to a replica would be lost if a socket were closed over an unread word of that one.
constexpr timespec farewell{0, 30'000'000};

// As fork(), but the files are this process' own and no copies.
pid_t fork_with_files() { return static_cast<pid_t>(syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0)); }

int option_of(int file, int name) {
  int value = 0;
  socklen_t size = sizeof value;
  return getsockopt(file, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
}

void hang_up_after(pid_t server, RobustMutex& held) {
  held.outlive(server);  // nobody else could have the server's ports
  for (int file = STDERR_FILENO + 1, all = places_for_files(); file < all; ++file) {
    const int domain = option_of(file, SO_DOMAIN);
    if ((domain != AF_INET && domain != AF_INET6) || option_of(file, SO_TYPE) == SOCK_DGRAM) {
      close(file);  // its disk may be unmounted, its state file opened, the port of its bus bound
      continue;
    }
    shutdown(file, option_of(file, SO_ACCEPTCONN) == 1 ? SHUT_RDWR : SHUT_WR);
  }
  nanosleep(&farewell, nullptr);
}

}  // namespace

void hang_up_after_this_process() {
  auto* const held = share<RobustMutex>();
  if (held == nullptr) return;
  held->lock();
  const pid_t server = getpid();
  start_apart(
      "swim-hang-up", fork_with_files, [] {}, [&] { hang_up_after(server, *held); });
  stop_sharing(held);
}

}  // namespace vswim::runtime
