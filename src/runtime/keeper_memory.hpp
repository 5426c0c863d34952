// The memory that a server shares with its keeper (keeper.hpp). It is in no file system, and belongs to one start of the
// server. A sidecar maps it read-only. After any change of this layout, raise `format`.
#pragma once

#include <array>
#include <atomic>

#include "runtime/keeper.hpp"
#include "runtime/robust_mutex.hpp"
#include "runtime/sockaddr.hpp"

namespace vswim::runtime {

struct KeeperMemory {
  static constexpr int format = 1;

  struct Datagram {  // as the kernel takes it
    KernelAddress to, from;
    std::size_t size = 0;
    std::array<char, Keeper::word_bytes_max> bytes;
  };
  struct Words {
    std::size_t count = 0;
    std::array<Datagram, Keeper::words_max> datagrams;
    std::size_t plain_size = 0, secret_count = 0;
    std::array<char, Keeper::word_bytes_max> plain;
    std::array<seal::Secret, seal::Keyring::keys_max> secrets;
    bool loopback_only = false;

    void send() const;
    void repeat() const;  // Datagrams get lost. This takes 40 ms.
    Keeper::Will will() const;
  };

  const Words& words() const { return copies[current]; }

  RobustMutex server, node;  // held by the threads that act for this node
  RobustMutex file;          // and by the one that writes its state file
  std::array<Words, 2> copies;
  std::atomic<std::size_t> current{0};  // of the copies; the other one may be half written

  // Only for a forked keeper.
  RobustMutex keeper;  // held by the keeper
  std::atomic<pid_t> process{0};
  std::atomic<bool> watches{false};

  // Only for a sidecar: where the server listens (sidecar_hang_up.hpp). Unused entries have the size 0.
  std::array<KernelAddress, 64> listeners;
};

}  // namespace vswim::runtime
