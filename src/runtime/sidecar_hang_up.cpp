#include "runtime/sidecar_hang_up.hpp"

#include <linux/filter.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

#include "runtime/apart.hpp"

namespace vswim::runtime {

namespace {

constexpr int done_interval_ms = 1;
constexpr std::size_t files_reserved = 128;  // for the listeners and the last words

template <class Value>
bool set_option(int socket, int level, int name, const Value& value) {
  return setsockopt(socket, level, name, &value, sizeof value) == 0;
}

std::vector<pollfd> waits_for(const std::vector<FileDescriptor>& files, short events) {
  std::vector<pollfd> waits;
  waits.reserve(files.size());
  for (const auto& file : files) waits.push_back({file.get(), events, 0});
  return waits;
}

// The sockets of a port are numbered in the order in which they began to listen (socket(7)), so this one is number 1.
FileDescriptor listen_beside(const KernelAddress& address) {
  FileDescriptor listener(socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int file = listener.get();
  set_option(file, SOL_SOCKET, SO_REUSEADDR, 1);
  set_option(file, SOL_SOCKET, SO_REUSEPORT, 1);
  if (address.storage.ss_family == AF_INET6) set_option(file, IPPROTO_IPV6, IPV6_V6ONLY, 1);
  if (bind(file, reinterpret_cast<const sockaddr*>(&address.storage), address.size_bytes) != 0 ||
      listen(file, SOMAXCONN) != 0)
    return {};
  sock_filter choose_second{BPF_RET | BPF_K, 0, 0, 1};
  set_option(file, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, sock_fprog{1, &choose_second});
  return listener;
}

}  // namespace

void share_listening_ports(std::span<KernelAddress> addresses) {
  std::ranges::fill(addresses, KernelAddress{});
  auto next = addresses.begin();
  for (int file = 0, all = places_for_files(); file < all && next != addresses.end(); ++file) {
    int listens = 0;
    socklen_t size = sizeof listens;
    if (getsockopt(file, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) != 0 || listens == 0) continue;
    KernelAddress address{{}, sizeof(sockaddr_storage)};
    getsockname(file, reinterpret_cast<sockaddr*>(&address.storage), &address.size_bytes);
    const auto family = address.storage.ss_family;
    if ((family == AF_INET || family == AF_INET6) && set_option(file, SOL_SOCKET, SO_REUSEPORT, 1))
      *next++ = address;
  }
}

void SidecarHangUp::keep(std::vector<FileDescriptor> connections) {
  const auto files_max = static_cast<std::size_t>(sysconf(_SC_OPEN_MAX));
  for (auto& connection : connections) {
    if (connections_.size() + files_reserved < files_max) connections_.push_back(std::move(connection));
  }
}

void SidecarHangUp::drop_ended() {
  auto waits = waits_for(connections_, 0);
  if (poll(waits.data(), waits.size(), 0) <= 0) return;
  for (std::size_t i = 0; i < waits.size(); ++i) {
    if ((waits[i].revents & POLLHUP) != 0) connections_[i] = {};
  }
  std::erase_if(connections_, [](const FileDescriptor& file) { return !file.valid(); });
}

void SidecarHangUp::listen_at(std::span<const KernelAddress> addresses) {
  for (const auto& address : addresses) {
    if (address.size_bytes == 0) continue;
    if (auto listener = listen_beside(address); listener.valid()) listeners_.push_back(std::move(listener));
  }
}

// The end arrives behind everything that the server has sent.
void SidecarHangUp::end_connections() const {
  for (const auto& connection : connections_) shutdown(connection.get(), SHUT_WR);
}

void SidecarHangUp::refuse_until(const std::function<bool()>& done) {
  auto waits = waits_for(listeners_, POLLIN);
  while (!done()) {
    poll(waits.data(), waits.size(), done_interval_ms);
    for (const auto& wait : waits) {
      if (wait.revents == 0) continue;
      const FileDescriptor client(accept(wait.fd, nullptr, nullptr));
      set_option(client.get(), SOL_SOCKET, SO_LINGER, linger{1, 0});  // Closing it sends a reset.
    }
  }
  while (!listeners_.empty())
    listeners_.pop_back();  // The bus comes last: a server that starts waits for that port.
}

}  // namespace vswim::runtime
