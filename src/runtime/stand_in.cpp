#include "runtime/stand_in.hpp"

#include <poll.h>
#include <signal.h>
#include <sys/inotify.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <semaphore>
#include <set>
#include <variant>

#include "base/hash.hpp"
#include "runtime/keeper_log.hpp"
#include "runtime/state_file.hpp"
#include "runtime/thread_signals.hpp"

namespace vswim::runtime {

namespace {

[[noreturn]] void end(const std::string& why) {
  keeper_log({NoteLevel::notice, "it ends: " + why});
  _exit(0);
}

[[noreturn]] void fail(const std::string& why) {
  keeper_log({NoteLevel::warning, "it cannot vote in the server's place: " + why});
  _exit(1);
}

// A socket without a file: as the port that it is named after, it belongs to a network namespace and to a process.
class Door {
 public:
  explicit Door(const NodeSettings& settings)
      : socket_(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {
    std::string bound;
    for (const auto& ip : settings.bind) bound += ip + ' ';
    const auto name =
        "valkey-swim/" + std::to_string(settings.bus_port) + "/" + std::to_string(hash64(bound));
    address_.sun_family = AF_UNIX;
    name.copy(&address_.sun_path[1], sizeof address_.sun_path - 1);
  }
  bool open() const {
    return ::bind(file(), address(), sizeof address_) == 0 && ::listen(file(), SOMAXCONN) == 0;
  }
  bool knock() const { return ::connect(file(), address(), sizeof address_) == 0; }
  // By somebody who might as well send a signal.
  bool was_knocked_at() const {
    const FileDescriptor caller(::accept(file(), nullptr, nullptr));
    ucred who{};
    socklen_t size = sizeof who;
    return ::getsockopt(caller.get(), SOL_SOCKET, SO_PEERCRED, &who, &size) == 0 &&
           (who.uid == 0 || who.uid == geteuid());
  }
  int file() const { return socket_.get(); }

 private:
  const sockaddr* address() const { return reinterpret_cast<const sockaddr*>(&address_); }

  FileDescriptor socket_;
  sockaddr_un address_{};
};

// The folder is watched, since each rewrite makes another file.
class FileWatch {
 public:
  explicit FileWatch(const std::filesystem::path& state)
      : events_(inotify_init1(IN_CLOEXEC)), names_{state.filename(), state.filename().string() + ".lock"} {
    constexpr std::uint32_t uses = IN_OPEN | IN_MOVED_FROM | IN_DELETE;
    if (!events_.valid() || inotify_add_watch(file(), state.parent_path().c_str(), uses) < 0)
      fail("its folder cannot be watched (inotify): " + std::string(std::strerror(errno)));
  }
  // By another process: this one opens each of the two once.
  bool was_touched() {
    alignas(inotify_event) std::array<char, 4'096> bytes{};
    const auto size = ::read(file(), bytes.data(), bytes.size());
    for (ssize_t at = 0; at < size;) {
      const auto* event = reinterpret_cast<const inotify_event*>(bytes.data() + at);
      at += static_cast<ssize_t>(sizeof *event + event->len);
      if ((event->mask & (IN_Q_OVERFLOW | IN_IGNORED)) != 0) return true;
      if (event->len == 0 || !names_.contains(event->name)) continue;
      if ((event->mask & IN_OPEN) == 0 || !opened_.insert(event->name).second) return true;
    }
    return false;
  }
  int file() const { return events_.get(); }

 private:
  FileDescriptor events_;
  std::set<std::string> names_, opened_;
};

[[noreturn]] void vote(const NodeSettings& settings) {
  std::counting_semaphore<> news{1};
  std::string error;
  const auto node = Node::start(
      settings, [&news] { news.release(); }, error);
  if (!node) fail(error);
  for (;;) {
    news.acquire();
    const auto events = node->drain_events();
    for (const auto& note : node->drain_notes()) keeper_log(note);
    for (const auto& event : events) {
      if (const auto* down = std::get_if<contract::ClusterDown>(&event)) end(down->reason);
    }
  }
}

void end_at_sigterm() {
  signal(SIGTERM, SIG_DFL);
  sigset_t term;
  sigemptyset(&term);
  sigaddset(&term, SIGTERM);
  pthread_sigmask(SIG_UNBLOCK, &term, nullptr);
}

}  // namespace

// This thread waits for no disk, so that it is always there to make way.
void stand_in(NodeSettings settings, const Keeper::Will& will) {
  end_at_sigterm();
  settings.last_words = will.last_words;
  settings.keyring = will.keyring;
  settings.loopback_only = will.loopback_only;
  settings.seeds.clear();
  settings.sentinel.reset();
  settings.keeper = nullptr;
  settings.lease = nullptr;
  std::error_code gone;
  const auto state =
      std::filesystem::canonical(std::filesystem::path(settings.directory) / settings.state_file, gone);
  if (gone) end("the state file is gone");
  FileWatch watch(state);
  const Door door(settings);
  if (!door.open()) fail("no local socket can be opened: " + std::string(std::strerror(errno)));
  start_quiet_thread("swim-stand-in", [&settings] { vote(settings); }).detach();
  for (;;) {
    std::array<pollfd, 2> waits{{{watch.file(), POLLIN, 0}, {door.file(), POLLIN, 0}}};
    if (::poll(waits.data(), waits.size(), -1) < 0 && errno != EINTR) fail(std::strerror(errno));
    if (waits[0].revents != 0 && watch.was_touched()) end("another process uses the state file");
    if (waits[1].revents != 0 && door.was_knocked_at()) end("another server needs the port");
  }
}

bool dismiss_stand_in(const NodeSettings& settings) { return Door(settings).knock(); }

}  // namespace vswim::runtime
