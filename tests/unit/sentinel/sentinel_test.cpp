// What depends on time, in stepped time. Replies are compared with a stock Sentinel's in tests/cluster/test_sentinel.py.
#include <catch2/catch_test_macros.hpp>

#include "sentinel/session.hpp"

using namespace vswim;
using namespace vswim::sentinel;

namespace {

const std::string ask_address = "sentinel get-master-addr-by-name m\n";
std::string address(const std::string& host) { return "*2\r\n$1\r\n" + host + "\r\n$1\r\n1\r\n"; }

struct Set {
  Set() {
    picture.primary = Instance{{{1}}, {{{"a", 1}, {}}}};
    picture.replicas = {Instance{{{2}}, {{{"b", 1}, {}}}}};
    picture.heir = picture.replicas[0].id;
    picture.in_touch = picture.promoted = true;
    pass(0);
    events();
  }
  void pass(int ms) {
    port.watch.step(now, {}, picture);
    now = now + milliseconds(ms);
    if (port.watch.next_deadline() <= now) port.watch.on_timer(now);
  }
  void kill() { picture.suspected = picture.primary->down = true; }
  void replace() {
    std::swap(*picture.primary, picture.replicas[0]);
    picture.suspected = false;
  }
  std::string ask(const std::string& bytes = "") {
    pass(0);
    session.receive(bytes);
    while (session.step(now) == Session::Next::step) continue;
    return std::exchange(session.output(), "");
  }
  std::string events() {
    std::string all;
    for (; const auto* event = port.watch.event(seen); ++seen)
      all += event->channel + " " + event->text[ipv4] + ";";
    return all;
  }

  Instant now{1};
  Picture picture;
  Port port{{{}, {}, "m", "", ""}};
  Session session{port, 1, Address::v4(127, 0, 0, 1, 1)};
  std::uint64_t seen = 0;
};

}  // namespace

TEST_CASE_METHOD(Set, "who asks for a dead primary is told the next one, once that serves") {
  kill();
  CHECK(ask(ask_address + "ping\n").empty());
  replace();
  picture.promoted = false;
  CHECK(ask().empty());
  CHECK(events().empty());
  picture.promoted = true;
  CHECK(ask() == address("b") + "+PONG\r\n");
  pass(1'000);
  CHECK(events() == "+switch-master m a 1 b 1;+slave slave a:1 a 1 @ m b 1;+sdown slave a:1 a 1 @ m b 1;");
  CHECK(port.watch.next_deadline() == Instant::never());
}

TEST_CASE_METHOD(Set, "requests that came together are held for 80 ms together") {
  kill();
  CHECK(ask(ask_address + ask_address).empty());
  pass(80);
  CHECK(ask() == address("a") + address("a"));
  CHECK(ask(ask_address).empty());
}

TEST_CASE_METHOD(Set, "a primary is said to be down after 100 ms") {
  kill();
  ask("sentinel masters\n");
  pass(99);
  CHECK(ask().find("flags\r\n$6\r\nmaster") != std::string::npos);
  CHECK(events().empty());
  pass(1);
  CHECK(events() == "+sdown master m a 1;");
  pass(3'000);
  CHECK(ask("sentinel masters\n").find("s_down,o_down,master") != std::string::npos);
  picture.primary->down = false;
  pass(0);
  CHECK(events() == "-sdown master m a 1;");
}

TEST_CASE_METHOD(Set, "without a majority a dead primary is named only while an election may last") {
  kill();
  picture.in_touch = false;
  for (const auto& expected : {address("a"), std::string("*-1\r\n")}) {
    ask(ask_address);
    pass(80);
    CHECK(ask() == expected);
  }
}

TEST_CASE_METHOD(Set, "a wish is repeated until the primary hands over, and given up with a warning") {
  CHECK(ask("sentinel failover m\nsentinel failover m\n").starts_with("+OK\r\n-INPROG"));
  CHECK(ask("sentinel master m\n").find("master,failover_in_progress") != std::string::npos);
  CHECK(port.watch.take_output().wish == picture.heir);
  pass(200);
  CHECK(port.watch.take_output().wish == picture.heir);
  picture.fenced = true;
  pass(200);
  CHECK(!port.watch.take_output().wish);
  picture.fenced = false;
  pass(5'000);
  CHECK(port.watch.take_output().notes.size() == 1);
  CHECK(ask("sentinel failover m\n") == "+OK\r\n");
}

TEST_CASE_METHOD(Set, "a subscriber that would miss events is disconnected") {
  ask("subscribe +switch-master\n");
  for (std::size_t i = 0; i < events_max; ++i) {
    replace();
    pass(0);
  }
  CHECK(ask().empty());
  CHECK(session.step(now) == Session::Next::end);
}
