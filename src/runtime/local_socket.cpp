#include "runtime/local_socket.hpp"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "base/assert.hpp"

namespace vswim::runtime {

namespace {

struct alignas(cmsghdr) FileList {
  std::array<char, CMSG_SPACE(sizeof(int) * LocalMessage::files_max)> bytes{};
};

template <class Use>
FileDescriptor local_socket(const std::string& path, Use use) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  errno = ENAMETOOLONG;
  if (path.size() >= sizeof address.sun_path) return {};
  path.copy(address.sun_path, path.size());
  FileDescriptor made(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!made.valid() || !use(made.get(), reinterpret_cast<const sockaddr*>(&address))) return {};
  return made;
}

}  // namespace

// Nobody can connect before listen().
FileDescriptor listen_locally(const std::string& path) {
  return local_socket(path, [&](int socket, const sockaddr* address) {
    return ::bind(socket, address, sizeof(sockaddr_un)) == 0 &&
           ::chmod(path.c_str(), S_IRUSR | S_IWUSR) == 0 && ::listen(socket, SOMAXCONN) == 0;
  });
}

FileDescriptor connect_locally(const std::string& path) {
  return local_socket(path, [](int socket, const sockaddr* address) {
    return ::connect(socket, address, sizeof(sockaddr_un)) == 0;
  });
}

bool peer_is_same_user(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == geteuid();
}

bool send_message(int socket, std::string_view text, std::span<const int> files) {
  VSWIM_ASSERT(!text.empty() && files.size() <= LocalMessage::files_max,
               "a message has a text, and few files");
  iovec data{const_cast<char*>(text.data()), text.size()};
  FileList list;
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  if (!files.empty()) {
    message.msg_control = list.bytes.data();
    message.msg_controllen = CMSG_SPACE(files.size_bytes());
    cmsghdr* const head = CMSG_FIRSTHDR(&message);
    head->cmsg_level = SOL_SOCKET;
    head->cmsg_type = SCM_RIGHTS;
    head->cmsg_len = CMSG_LEN(files.size_bytes());
    std::memcpy(CMSG_DATA(head), files.data(), files.size_bytes());
  }
  return ::sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL) >= 0;
}

std::optional<LocalMessage> receive_message(int socket) {
  std::array<char, LocalMessage::bytes_max> text;
  iovec data{text.data(), text.size()};
  FileList list;
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = list.bytes.data();
  message.msg_controllen = list.bytes.size();
  auto size = ::recvmsg(socket, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
  // A peer that ends with unread messages causes this error once, before the messages that it has sent.
  if (size < 0 && errno == ECONNRESET) size = ::recvmsg(socket, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
  if (size < 0 && errno == EAGAIN) return std::nullopt;
  LocalMessage received;
  if (size < 0) return received;
  received.text.assign(text.data(), static_cast<std::size_t>(size));
  const cmsghdr* const head = CMSG_FIRSTHDR(&message);
  if (head == nullptr || head->cmsg_level != SOL_SOCKET || head->cmsg_type != SCM_RIGHTS) return received;
  for (std::size_t at = 0; CMSG_LEN(at) < head->cmsg_len; at += sizeof(int)) {
    int file = -1;
    std::memcpy(&file, CMSG_DATA(head) + at, sizeof file);
    received.files.emplace_back(file);
  }
  return received;
}

}  // namespace vswim::runtime
