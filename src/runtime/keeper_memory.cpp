#include "runtime/keeper_memory.hpp"

#include <sys/socket.h>
#include <unistd.h>

#include <ctime>

namespace vswim::runtime {

void KeeperMemory::Words::send() const {
  for (std::size_t i = 0; i < count; ++i) {
    const auto& [to, from, size, bytes] = datagrams[i];
    const int out = socket(to.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (from.size_bytes != 0)  // else from whatever address leads there
      static_cast<void>(bind(out, reinterpret_cast<const sockaddr*>(&from.storage), from.size_bytes));
    sendto(out, bytes.data(), size, MSG_DONTWAIT | MSG_NOSIGNAL,
           reinterpret_cast<const sockaddr*>(&to.storage), to.size_bytes);
    close(out);
  }
}

void KeeperMemory::Words::repeat() const {
  for (const long pause_ms : {2, 8, 30}) {
    const timespec pause{0, pause_ms * 1'000'000};
    nanosleep(&pause, nullptr);
    send();
  }
}

Keeper::Will KeeperMemory::Words::will() const {
  Keeper::Will made{{plain.data(), plain_size}, {}, loopback_only};
  std::string error;  // they were one ring before
  for (std::size_t i = 0; i < secret_count; ++i) made.keyring.install(secrets[i], error);
  return made;
}

}  // namespace vswim::runtime
