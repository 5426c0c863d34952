#include "runtime/keeper_log.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <ctime>

namespace vswim::runtime {

// What is written to the first three files must never reach the state file.
void open_keeper_log(const std::string& path) {
  for (int file = STDIN_FILENO; file <= STDERR_FILENO; ++file) {
    if (file == STDERR_FILENO && ::open(path.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK) == file) break;
    if (::open("/dev/null", O_RDWR) != file) _exit(1);
  }
}

void keeper_log(const Note& note) {
  if (note.level != NoteLevel::notice && note.level != NoteLevel::warning) return;
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  tm local{};
  std::array<char, 32> time{};
  std::strftime(time.data(), time.size(), "%d %b %Y %H:%M:%S", localtime_r(&now.tv_sec, &local));
  dprintf(STDERR_FILENO, "%d:K %s.%03ld %c <swim> keeper: %s\n", getpid(), time.data(),
          now.tv_nsec / 1'000'000, note.level == NoteLevel::warning ? '#' : '*', note.text.c_str());
}

}  // namespace vswim::runtime
