// A process beside the server that knows at once when the server has ended, and then sends what its node has
// left to say. Until then it runs no protocol, allocates nothing, and holds no file, port or lock of the server.
// Afterwards it may stand in for the node (stand_in.hpp).
//
// Whoever acts for this node holds a robust mutex and never lets go of it: the server's main thread, the only
// one that executes commands, and the node's thread, the only one that decides and speaks on the bus. The
// keeper waits for both. It cannot speak too early:
//  - The kernel alone marks such a mutex as its dead owner's. It does so when it goes through the list of a
//    thread that ends, or whose process becomes another program, and the mutex holds this very thread's id.
//    Who is stopped, traced or slow has not ended.
//  - A forked child (BGSAVE, another module's, another program) begins with an empty list, has another id,
//    and does not even have this memory.
//  - What is to be said names this life of the node and no other: once true, it stays true, however late it
//    arrives.
// It may stay silent: killed as well, or its machine is gone. Then the lease decides.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/note.hpp"
#include "seal/keyring.hpp"

namespace vswim::runtime {

struct KeeperMemory;
class SidecarLink;

class Keeper {
 public:
  struct Word {
    Address to, from;   // `from`: ip unset for any, port 0
    std::string bytes;  // a finished datagram
  };
  static constexpr std::size_t words_max = 48, word_bytes_max = 1'280;  // what is beyond is not said

  struct Will {              // what a stand-in has to know beside the settings of the start
    std::string last_words;  // one datagram of them, not sealed; empty: the node leaves none
    seal::Keyring keyring;
    bool loopback_only = false;
  };
  using Heir = std::function<void(const Will&)>;

  // `heir` runs in the keeper when the words are said and no thread writes the state file any more.
  // In the main thread, before it has much memory and before there are others. What is shared stays until the
  // process ends: a mutex that is held must not go.
  void start(const Heir& heir = {});
  // The keeper is a program of its own (sidecar.hpp), and none is forked. The link outlives the node.
  void start(const SidecarLink& sidecar);

  void hold_file();  // by the thread that writes the state file

  // ---- of the node's thread ----
  void hold();
  // In the place of the former ones. Never waits; the keeper finds either of them whole.
  void leave(const std::vector<Word>& words, const Will& will);
  std::string status() const;          // "yes", or "no: " or "maybe: " and why
  std::string sidecar_status() const;  // "attached", or "no: " and why; empty if none is configured

  int process() const;        // its id; 0 without one
  Note introduction() const;  // for the log, after the start

 private:
  void fail(const std::string& reason);
  static void watch(KeeperMemory& shared, pid_t server, const Heir& heir);

  KeeperMemory* shared_ = nullptr;
  const SidecarLink* sidecar_ = nullptr;
  std::string missing_ = "swim.keeper is no";
  bool failed_ = false;
};

}  // namespace vswim::runtime
