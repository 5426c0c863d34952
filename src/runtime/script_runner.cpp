#include "runtime/script_runner.hpp"

#include <dlfcn.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <utility>

#include "runtime/thread_signals.hpp"

namespace vswim::runtime {

namespace {

constexpr std::size_t scripts_max = 16;
constexpr int script_attempts_max = 10;
constexpr auto script_limit = std::chrono::seconds(60);
constexpr int script_poll_ms = 50;

// The program's own: under that name a module may find libc's, which nobody has filled (RTLD_DEEPBIND).
char** environment() {
  static auto* const found = static_cast<char***>(dlsym(dlopen(nullptr, RTLD_LAZY), "environ"));
  return found != nullptr ? *found : environ;
}

// No fork(), which would stop all threads while a large server's page tables are copied. 0, or an error.
int spawn(ScriptRunner::CommandLine& line, pid_t& process) {
  std::vector<char*> words(line.size() + 1);
  for (std::size_t i = 0; i < line.size(); ++i) words[i] = line[i].data();
  sigset_t all, none;
  sigfillset(&all);
  sigemptyset(&none);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigdefault(&attributes, &all);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID);
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  int error = posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  if (error == 0) error = posix_spawn(&process, words[0], &files, &attributes, words.data(), environment());
  posix_spawn_file_actions_destroy(&files);
  posix_spawnattr_destroy(&attributes);
  return error;
}

}  // namespace

ScriptRunner::ScriptRunner(std::function<void(Note)> say)
    : say_(std::move(say)), thread_(start_quiet_thread("swim-script", [this] { work(); })) {}

ScriptRunner::~ScriptRunner() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void ScriptRunner::run(CommandLine line) {
  const std::lock_guard lock(mutex_);
  if (pending_.size() == scripts_max) pending_.erase(pending_.begin() + 1);
  pending_.push_back(std::move(line));
  changed_.notify_one();
}

std::vector<ScriptRunner::CommandLine> ScriptRunner::pending() const {
  const std::lock_guard lock(mutex_);
  return {pending_.begin(), pending_.end()};
}

void ScriptRunner::work() {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [&] { return ending_ || !pending_.empty(); });
    if (ending_) return;
    const auto line = pending_.front();
    auto pause = std::chrono::seconds(1);
    for (int attempts = 1;; ++attempts, pause *= 2) {
      lock.unlock();
      const bool over = attempt(line) || attempts == script_attempts_max;
      lock.lock();
      if (over || changed_.wait_for(lock, pause, [&] { return ending_ || pending_.size() > 1; })) break;
    }
    pending_.pop_front();
  }
}

bool ScriptRunner::attempt(CommandLine line) {
  pid_t process = 0;
  if (const int error = spawn(line, process); error != 0) {
    say_({NoteLevel::warning, line.front() + " cannot be started: " + std::strerror(error)});
    return false;
  }
  const int status = wait_for(process).value_or(0);
  if (status == 0) return true;
  const bool exited = WIFEXITED(status);
  say_({NoteLevel::warning, line.front() + (exited ? " ended with exit code " : " was ended by signal ") +
                                std::to_string(exited ? WEXITSTATUS(status) : WTERMSIG(status))});
  return exited && WEXITSTATUS(status) != 1;
}

// A server that saves looks for any child that has ended, a few times a second. So this one is taken the moment it ends; if the
// server was first all the same, or this runner ends, nobody knows the status.
std::optional<int> ScriptRunner::wait_for(int process) {
  const auto limit = std::chrono::steady_clock::now() + script_limit;
  pollfd end{static_cast<int>(syscall(SYS_pidfd_open, process, 0)), POLLIN,
             0};  // without one poll() only sleeps
  int status = 0;
  pid_t found = 0;
  while ((found = waitpid(process, &status, WNOHANG)) == 0) {
    if (const std::lock_guard lock(mutex_); ending_) break;
    if (std::chrono::steady_clock::now() >= limit) kill(-process, SIGKILL);
    poll(&end, 1, script_poll_ms);
  }
  if (end.fd >= 0) close(end.fd);
  return found == process ? std::optional(status) : std::nullopt;
}

}  // namespace vswim::runtime
