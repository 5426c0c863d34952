// The list below is global because the kernel's callback for a forked child carries no context.
#include "runtime/close_in_children.hpp"

#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>

#include "runtime/apart.hpp"

namespace vswim::runtime {

namespace {

constexpr std::size_t sockets_max =
    64;  // two for each address that the bus is bound to; children keep the others

struct Bound {
  int socket = -1;
  int port = 0;
};
std::array<std::atomic<Bound>, sockets_max> bus_sockets;
std::atomic<std::size_t> bus_socket_count{0};
std::atomic<int> connections_port{0};

// 0: no such socket.
int port_of(int socket) {
  sockaddr_in6 local{};
  socklen_t size = sizeof local;
  if (getsockname(socket, reinterpret_cast<sockaddr*>(&local), &size) != 0) return 0;
  if (local.sin6_family != AF_INET && local.sin6_family != AF_INET6) return 0;
  return ntohs(local.sin6_port);  // at the same place for both
}

// The number may be another file's by now.
void close_all() {
  for (std::size_t i = 0; i < bus_socket_count && i < sockets_max; ++i) {
    const Bound one = bus_sockets[i];
    if (one.port != 0 && port_of(one.socket) == one.port) close(one.socket);
  }
  if (connections_port == 0) return;
  for (int file = 0, all = places_for_files(); file < all; ++file) {
    if (port_of(file) == connections_port) close(file);
  }
}

}  // namespace

void close_in_children(int socket) {
  static const int watched = pthread_atfork(nullptr, nullptr, close_all);
  fcntl(socket, F_SETFD, FD_CLOEXEC);  // system() and posix_spawn() do not call the handler.
  const std::size_t at = bus_socket_count++;
  if (watched == 0 && at < sockets_max) bus_sockets[at] = {socket, port_of(socket)};
}

void close_connections_in_children(int port) { connections_port = port; }

}  // namespace vswim::runtime
