// Messages with descriptors over a Unix socket (SOCK_SEQPACKET), between a server and its sidecar.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/state_file.hpp"

namespace vswim::runtime {

struct LocalMessage {
  static constexpr std::size_t bytes_max = 16'384, files_max = 253;  // The latter is the kernel's SCM_MAX_FD.

  std::string text;  // empty: the connection has ended
  std::vector<FileDescriptor> files;
};

// After a failure the result is not valid, and errno says why. Only the owner may connect to the listener.
FileDescriptor listen_locally(const std::string& path);
FileDescriptor connect_locally(const std::string& path);

bool peer_is_same_user(int socket);

// Neither of them waits. `text` must not be empty.
bool send_message(int socket, std::string_view text, std::span<const int> files = {});
std::optional<LocalMessage> receive_message(int socket);  // none: nothing has arrived

}  // namespace vswim::runtime
