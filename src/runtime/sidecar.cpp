#include "runtime/sidecar.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <thread>

#include "runtime/keeper_log.hpp"
#include "runtime/keeper_memory.hpp"
#include "runtime/local_socket.hpp"
#include "runtime/sidecar_hang_up.hpp"
#include "runtime/sidecar_offer.hpp"
#include "runtime/stand_in.hpp"

namespace vswim::runtime {

namespace {

constexpr int without_limit = -1;
constexpr int collect_interval_s = 1;

bool has_event(int file, short event, int patience_ms) {
  pollfd wait{file, event, 0};
  return poll(&wait, 1, patience_ms) == 1 && (wait.revents & event) != 0;
}

void log_failure(const std::string& what) {
  keeper_log({NoteLevel::warning, what + ": " + std::strerror(errno)});
}

const KeeperMemory* map_memory(int file) {
  struct stat found {};
  if (fstat(file, &found) != 0 || found.st_size != sizeof(KeeperMemory)) return nullptr;
  const void* const place = mmap(nullptr, sizeof(KeeperMemory), PROT_READ, MAP_SHARED, file, 0);
  return place == MAP_FAILED ? nullptr : static_cast<const KeeperMemory*>(place);
}

// One start of one server.
class WatchedServer {
 public:
  WatchedServer(int connection, int process, const KeeperMemory& memory)
      : connection_(connection), process_(process), memory_(memory) {}

  // Returns when the server has died, its last words are sent, and its state file and ports are free.
  void outlive() {
    outlive(memory_.server);
    outlive(memory_.node);
    memory_.words().send();
    std::thread repeating([this] { memory_.words().repeat(); });
    collect_connections();
    if (!files_are_closed())
      hang_up_.listen_at(memory_.listeners);  // Else the next server may want the ports.
    hang_up_.end_connections();
    hang_up_.refuse_until([this] { return files_are_closed(); });
    repeating.join();  // Meanwhile the last replies have left; closing a connection could discard them.
    outlive(memory_.file);
  }

 private:
  bool process_has_ended() const { return has_event(process_, POLLIN, 0); }
  bool files_are_closed() const { return has_event(connection_, POLLHUP, 0) || process_has_ended(); }

  // RobustMutex::outlive says why the process is looked at, too.
  void outlive(const RobustMutex& mutex) {
    while (!mutex.is_free_within(collect_interval_s) && !process_has_ended()) {
      hang_up_.drop_ended();
      collect_connections();
    }
  }

  void collect_connections() {
    for (auto message = receive_message(connection_); message && !message->text.empty();
         message = receive_message(connection_))
      hang_up_.keep(std::move(message->files));
  }

  int connection_, process_;
  const KeeperMemory& memory_;
  SidecarHangUp hang_up_;
};

// The connection stays open, so that the server does not try again every second.
void refuse(int connection, const std::string& reason) {
  keeper_log({NoteLevel::warning, "a server is refused: " + reason});
  send_message(connection, reason);
  has_event(connection, POLLHUP, without_limit);
}

void keep_server(int connection) {
  has_event(connection, POLLIN, without_limit);
  const auto offer = receive_message(connection);
  if (!offer || offer->text.empty()) return;
  std::string refusal;
  const auto settings = accept_offer(offer->text, refusal);
  if (!settings) return refuse(connection, refusal);
  const auto* memory = offer->files.size() == 2 ? map_memory(offer->files[0].get()) : nullptr;
  if (memory == nullptr) return refuse(connection, "the sidecar cannot map the server's memory");
  send_message(connection, offer_accepted);
  const auto server = "the server with the bus port " + std::to_string(settings->bus_port);
  keeper_log({NoteLevel::notice, "attached to " + server});
  WatchedServer(connection, offer->files[1].get(), *memory).outlive();
  keeper_log({NoteLevel::notice, server + " has ended"});
  if (memory->words().plain_size != 0) stand_in(*settings, memory->words().will());
}

// The lock shows that a socket at this path is left over from a sidecar that has ended, unless another program listens there.
FileDescriptor take_path(const std::string& path) {
  FileDescriptor lock(open((path + ".lock").c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!lock.valid()) return {};
  if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return {};
    keeper_log({NoteLevel::warning, "another sidecar has " + path + "; this one waits for it to exit"});
    if (flock(lock.get(), LOCK_EX) != 0) return {};
  }
  struct stat found {};
  const bool has_other_listener = !connect_locally(path).valid() && errno == EPROTOTYPE;
  if (!has_other_listener && lstat(path.c_str(), &found) == 0 && S_ISSOCK(found.st_mode))
    unlink(path.c_str());
  return lock;
}

}  // namespace

void run_sidecar(const std::string& socket_path) {
  const auto lock = take_path(socket_path);
  if (!lock.valid()) return log_failure("cannot lock " + socket_path + ".lock");
  const auto listener = listen_locally(socket_path);
  if (!listener.valid()) return log_failure("cannot listen at " + socket_path);
  keeper_log({NoteLevel::notice, "waiting for servers at " + socket_path});
  signal(SIGCHLD, SIG_IGN);  // Children leave no zombies.
  for (const pid_t parent = getpid();;) {
    has_event(listener.get(), POLLIN, without_limit);
    const FileDescriptor connection(accept(listener.get(), nullptr, nullptr));
    if (!connection.valid() && errno != EAGAIN) return log_failure("cannot accept a connection");
    if (!connection.valid() || !peer_is_same_user(connection.get())) continue;
    const pid_t child = fork();
    if (child < 0) log_failure("cannot start a process");
    if (child != 0) continue;
    close(listener.get());
    close(lock.get());
    prctl(PR_SET_NAME, "swim-keeper");
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() == parent) keep_server(connection.get());
    _exit(0);
  }
}

}  // namespace vswim::runtime
