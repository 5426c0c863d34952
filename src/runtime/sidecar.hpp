// The keeper (keeper.hpp) as a program of its own, which outlives the server's container or unit.
//
// It listens at a Unix socket. Each start of a server connects, and passes the memory that it would share with a forked
// keeper (sidecar_link.hpp). For each connection the sidecar forks one process, which does what that keeper would do.
// It cannot speak too early, for the reasons in keeper.hpp and these:
//  - It takes only two things for a death: the kernel's marks on the mutexes, and a pidfd that says that the server's
//    process has ended. Neither a closed connection nor a silence counts.
//  - It cannot write to the memory, so nothing that happens to it can make a living server look dead.
//  - The memory has no name. Nothing is left over from an earlier start or boot that could be mistaken for it.
#pragma once

#include <string>

namespace vswim::runtime {

// Returns only after an error, which it has logged. While another sidecar has the socket, it waits for that one's end.
void run_sidecar(const std::string& socket_path);

}  // namespace vswim::runtime
