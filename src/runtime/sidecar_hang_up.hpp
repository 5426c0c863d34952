// Does the work of hang_up.hpp from a sidecar, because that process is killed together with its container.
//
// The sidecar has copies of the clients' connections, and shuts them down. It has no copy of a listening socket, since a
// sidecar that hangs would then keep the server from starting again. Instead it listens beside the dead server
// (SO_REUSEPORT), has the kernel give it all new connections, and resets them.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "runtime/sockaddr.hpp"
#include "runtime/state_file.hpp"

namespace vswim::runtime {

// In the server: lets processes of the same user listen beside its TCP listeners, and notes their addresses. A second
// server still cannot, because it does not ask for that.
void share_listening_ports(std::span<KernelAddress> addresses);

class SidecarHangUp {
 public:
  void keep(std::vector<FileDescriptor> connections);
  void drop_ended();  // The server shuts a lent connection down when it closes it.

  // The following are only for the time after the server's death.
  void listen_at(std::span<const KernelAddress> addresses);
  void end_connections() const;
  void refuse_until(const std::function<bool()>& done);  // Then it stops listening.

 private:
  std::vector<FileDescriptor> connections_, listeners_;
};

}  // namespace vswim::runtime
