// LD_PRELOAD for a server whose threads keep running after exit() has run all other handlers and destructors. It then creates the
// file "exiting" in its folder, and waits until the test has removed that file.
#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>

namespace {

void wait_for_test(int, void*) {
  constexpr const char* marker = "exiting";
  if (getpid() != getsid(0))
    return;  // Only the server leads its session; its start script runs other programs.
  close(open(marker, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
  while (access(marker, F_OK) == 0) usleep(10'000);
}

// Handlers run in reverse order, and this one is registered before those of the server and its modules.
__attribute__((constructor)) void register_handler() { on_exit(wait_for_test, nullptr); }

}  // namespace
