// Claims about the keeper of a process that a test makes and ends. Who listens for its last words is a socket
// of the test.
#include <arpa/inet.h>
#include <linux/futex.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch_test_macros.hpp>
#include <functional>
#include <string>
#include <thread>

#include "runtime/apart.hpp"
#include "runtime/keeper.hpp"

using namespace vswim;
using namespace vswim::runtime;

namespace {

struct Listener {
  Listener() {
    REQUIRE(bind(socket, reinterpret_cast<const sockaddr*>(&here), sizeof here) == 0);
    socklen_t size = sizeof here;
    REQUIRE(getsockname(socket, reinterpret_cast<sockaddr*>(&here), &size) == 0);
  }
  ~Listener() { close(socket); }
  Address address() const { return Address::v4(127, 0, 0, 1, ntohs(here.sin_port)); }
  bool hears(int patience_ms) const {
    pollfd wanted{socket, POLLIN, 0};
    return poll(&wanted, 1, patience_ms) == 1;
  }
  std::string next() const {
    if (!hears(10'000)) return "silence";
    char text[2'000];
    const auto size = recv(socket, text, sizeof text, 0);
    return {text, static_cast<std::size_t>(size)};
  }
  int socket = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  sockaddr_in here{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
};

// A process with a keeper that does `what` with it, tells that it has, and stays.
struct Server {
  explicit Server(const std::function<void(Keeper&)>& what) {
    int told[2];
    REQUIRE(pipe(told) == 0);
    process = fork();
    if (process == 0) {
      Keeper own;
      own.start();
      if (own.process() <= 0) _exit(1);  // nobody: a signal to it would end who runs this test
      what(own);
      const int keeper_process = own.process();
      static_cast<void>(write(told[1], &keeper_process, sizeof keeper_process));
      for (;;) pause();
    }
    close(told[1]);
    REQUIRE(read(told[0], &keeper, sizeof keeper) == sizeof keeper);
    close(told[0]);
    REQUIRE(keeper > 0);
  }
  ~Server() { end(SIGKILL); }
  void end(int signal) {
    if (process == 0) return;
    kill(process, signal);
    waitpid(process, nullptr, 0);
    process = 0;
  }
  int process = 0, keeper = 0;
};

}  // namespace

TEST_CASE("a keeper says the newest words of a killed process, and ends") {
  const Listener peer;
  prctl(PR_SET_CHILD_SUBREAPER, 1);  // orphans are this process' children
  Server server([&](Keeper& keeper) {
    for (const char* text : {"first", "second", "third"}) keeper.leave({{peer.address(), {}, text}}, {});
  });
  server.end(SIGKILL);
  CHECK(peer.next() == "third");
  CHECK(waitpid(server.keeper, nullptr, 0) == server.keeper);
}

TEST_CASE("a keeper says what fits, from the address it was given") {
  const Listener peer;
  Server server([&](Keeper& keeper) {
    const auto local = Address::v4(127, 0, 0, 1, 0);
    keeper.leave({{peer.address(), local, std::string(Keeper::word_bytes_max + 1, 'x')},
                  {peer.address(), local, std::string(Keeper::word_bytes_max, 'y')}},
                 {});
  });
  server.end(SIGKILL);
  CHECK(peer.next() == std::string(Keeper::word_bytes_max, 'y'));
}

TEST_CASE("a keeper is silent while its process lives, whatever happens to that one") {
  const Listener peer;
  Server server([&](Keeper& keeper) {
    keeper.leave({{peer.address(), {}, "died"}}, {});
    for (int i = 0; i < 50; ++i) {
      const int child = fork();
      if (child == 0 && i % 2 == 0) execl("/bin/true", "true", nullptr);
      if (child == 0) _exit(0);
      waitpid(child, nullptr, 0);
      std::thread([] {}).join();
    }
  });
  for (int i = 0; i < 50; ++i) {
    kill(server.process, SIGSTOP);
    kill(server.process, SIGCONT);
    for (const int ignored : {SIGTERM, SIGINT, SIGHUP}) kill(server.keeper, ignored);
  }
  CHECK_FALSE(peer.hears(50));
  server.end(SIGKILL);
  CHECK(peer.next() == "died");
}

TEST_CASE("a keeper waits for the node's thread as well") {
  const Listener peer;
  Server server([&](Keeper& keeper) {
    keeper.leave({{peer.address(), {}, "both"}}, {});
    std::thread([&] { keeper.hold(); }).join();  // has ended; the main thread has not
  });
  CHECK_FALSE(peer.hears(50));
  server.end(SIGKILL);
  CHECK(peer.next() == "both");
}

TEST_CASE("a keeper whom the kernel does not tell looks for itself") {
  const Listener peer;
  Server server([&](Keeper& keeper) {
    keeper.leave({{peer.address(), {}, "gone"}}, {});
    // What a crash may do to the list that the kernel goes through.
    REQUIRE(syscall(SYS_set_robust_list, nullptr, sizeof(robust_list_head)) == 0);
  });
  server.end(SIGKILL);
  CHECK(peer.next() == "gone");
}

TEST_CASE("a process knows whether its keeper lives") {
  const Listener peer;
  Server server([&](Keeper& keeper) {
    const std::string before = keeper.status();
    kill(keeper.process(), SIGKILL);
    while (keeper.status() == "yes") usleep(1'000);
    const std::string after = keeper.status();
    const int out = socket(AF_INET, SOCK_DGRAM, 0);
    const std::string text = before + ", " + after.substr(0, 3);
    sendto(out, text.data(), text.size(), 0, reinterpret_cast<const sockaddr*>(&peer.here), sizeof peer.here);
  });
  CHECK(peer.next() == "yes, no:");
}

TEST_CASE("a process of somebody else, of which one may not ask, has not ended") {
  const pid_t child = fork();
  if (child == 0) {
    constexpr uid_t nobody = 65'534;
    _exit(geteuid() == 0 && setuid(nobody) != 0 ? 2 : has_ended(1) ? 1 : 0);
  }
  int answer = -1;
  REQUIRE(waitpid(child, &answer, 0) == child);
  CHECK(answer == 0);
  CHECK(has_ended(child));
}

TEST_CASE("a keeper that is not wanted says so and takes no words") {
  Keeper keeper;
  keeper.hold();
  keeper.leave({{Address::v4(127, 0, 0, 1, 9), {}, "x"}}, {});
  CHECK(keeper.status() == "no: swim.keeper is no");
  CHECK(keeper.process() == 0);
}
