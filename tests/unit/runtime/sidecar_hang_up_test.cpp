// A listener of this process stands for that of a dead server whose files the kernel has not closed yet.
#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <catch2/catch_test_macros.hpp>
#include <cerrno>

#include "runtime/sidecar_hang_up.hpp"

using namespace vswim;
using namespace vswim::runtime;

namespace {

FileDescriptor tcp_socket() {
  FileDescriptor made(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  setsockopt(made.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  return made;
}

bool is_readable(const FileDescriptor& file) {
  pollfd wait{file.get(), POLLIN, 0};
  return poll(&wait, 1, 0) == 1;
}

}  // namespace

TEST_CASE("a sidecar resets all new connections to a dead server's port, and then leaves the port") {
  KernelAddress here = to_kernel(Address::v4(127, 0, 0, 1, 0));
  auto* const address = reinterpret_cast<sockaddr*>(&here.storage);
  auto listener = tcp_socket();
  REQUIRE(bind(listener.get(), address, here.size_bytes) == 0);
  REQUIRE(listen(listener.get(), 64) == 0);
  REQUIRE(getsockname(listener.get(), address, &here.size_bytes) == 0);
  std::array<KernelAddress, 8> addresses;
  share_listening_ports(addresses);
  CHECK(bind(tcp_socket().get(), address, here.size_bytes) != 0);  // A second server still cannot have it.

  SidecarHangUp hang_up;
  hang_up.listen_at(addresses);
  std::array<FileDescriptor, 20> clients;
  for (auto& client : clients) {
    client = tcp_socket();
    REQUIRE(connect(client.get(), address, here.size_bytes) == 0);
  }
  hang_up.refuse_until([&] { return is_readable(listener) || std::ranges::all_of(clients, is_readable); });
  REQUIRE_FALSE(is_readable(listener));
  for (const auto& client : clients) {
    char byte = 0;
    const int error = recv(client.get(), &byte, 1, 0) < 0 ? errno : 0;
    CHECK(error == ECONNRESET);
  }
  listener = {};
  CHECK(bind(tcp_socket().get(), address, here.size_bytes) == 0);
}
