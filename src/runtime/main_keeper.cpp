// The program valkey-swim-keeper (sidecar.hpp).
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdio>
#include <string_view>

#include "runtime/sidecar.hpp"

namespace {

constexpr const char* usage = R"(usage: valkey-swim-keeper SOCKET

Reports the death of a Valkey server to its cluster at once, and votes in its place. It runs outside the server's
container or unit, as the same user, in the same network namespace, and with the server's folder at the same path.

SOCKET is the absolute path of the Unix socket that it creates, and the value of the server's setting swim.sidecar.
)";

// The state file must never get the number of a standard file.
void fill_standard_files() {
  int file = 0;
  while ((file = open("/dev/null", O_RDWR)) >= 0 && file <= STDERR_FILENO) continue;
  close(file);
}

// It has a copy of each connection of a client.
void allow_many_files() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace

int main(int count, char** arguments) {
  const std::string_view argument = count == 2 ? arguments[1] : "";
  if (!argument.starts_with('/')) {
    const bool asked = argument == "--help" || argument == "-h";
    std::fputs(usage, asked ? stdout : stderr);
    return asked ? 0 : 2;
  }
  prctl(PR_SET_DUMPABLE, 0);  // Only root may read its memory, which has the keys of the bus.
  fill_standard_files();
  allow_many_files();
  signal(SIGPIPE, SIG_IGN);
  // Process 1 of a container ignores signals for which it has no handler.
  for (const int number : {SIGTERM, SIGINT}) signal(number, [](int) { _exit(0); });
  vswim::runtime::run_sidecar(arguments[1]);
  return 1;
}
