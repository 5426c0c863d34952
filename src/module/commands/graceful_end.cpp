#include "module/commands/graceful_end.hpp"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/text.hpp"
#include "core/protocol/info.hpp"

namespace vswim::module {
namespace {

void (*install_one(int number, void (*handler)(int)))(int) {
  struct sigaction own {
  }, old{};
  sigemptyset(&own.sa_mask);
  own.sa_handler = handler;
  sigaction(number, &own, &old);
  return (old.sa_flags & SA_SIGINFO) == 0 && old.sa_handler != SIG_DFL && old.sa_handler != SIG_IGN
             ? old.sa_handler
             : nullptr;
}

}  // namespace

bool shutdown_hands_over(const std::vector<std::string>& arguments) {
  bool save = false, nosave = false, now = false, failover = false;
  for (const auto& argument : arguments) {
    now |= equal_ignoring_case(argument, "now");
    failover |= equal_ignoring_case(argument, "failover");
    save |= equal_ignoring_case(argument, "save");
    nosave |= equal_ignoring_case(argument, "nosave");
    const bool understood = equal_ignoring_case(argument, "save") ||
                            equal_ignoring_case(argument, "nosave") ||
                            equal_ignoring_case(argument, "force") ||
                            equal_ignoring_case(argument, "failover") || equal_ignoring_case(argument, "now");
    if (!understood) return false;
  }
  return !(save && nosave) && (failover || !now);
}

bool failover_asked(const std::vector<std::string>& arguments) {
  return std::ranges::any_of(arguments,
                             [](const auto& argument) { return equal_ignoring_case(argument, "failover"); });
}

bool shutdown_is_unsafe(const core::RoutingTable& table) {
  return table.primary_here && std::ranges::find(table.served, true) != table.served.end();
}

std::string shutdown_setting(const std::vector<std::string>& arguments) {
  std::string setting;
  for (const auto& argument : arguments) {
    if (equal_ignoring_case(argument, "failover")) continue;  // handing over is what happens anyway
    setting += (setting.empty() ? "" : " ") + argument;
  }
  return setting.empty() ? "default" : setting;
}

void GracefulEnd::install(void (*on_signal)(int)) {
  owner_pid_ = getpid();
  server_term_ = install_one(SIGTERM, on_signal);
  server_int_ = install_one(SIGINT, on_signal);
}

bool GracefulEnd::note_signal(int signal) {
  if (getpid() != owner_pid_ || loading_.load()) return true;
  if (signal_.exchange(signal) != 0 || chained_.load()) return true;
  return false;
}

void GracefulEnd::call_server_handler(int signal) const {
  const auto handler = signal == SIGINT ? server_int_ : server_term_;
  if (handler) {
    handler(signal);
  } else {
    _exit(128 + signal);
  }
}

void GracefulEnd::start(Instant now) {
  state_ = State::handing_over;
  deadline_ = now + core::Core::graceful_end_limit;
  log_.notice("shutting down: handing over first, for at most 2 s");
}

void GracefulEnd::begin(Instant now, const std::vector<std::string>& arguments, std::function<void()> stays) {
  stays_ = std::move(stays);
  mode_ = shutdown_setting(arguments);
  start(now);
}

void GracefulEnd::begin_by_signal(Instant now) {
  if (state_ == State::running) start(now);
}

bool GracefulEnd::tick(Instant now, bool postponed) {
  if (postponed && state_ == State::handing_over) deadline_ = now + core::Core::graceful_end_limit;
  if (now < deadline()) return false;
  if (state_ == State::handing_over) {
    log_.warning(
        "the server shuts down although it has not finished handing over its role and its votes within 2 s");
    state_ = State::ready;
  } else if (server_is_ending()) {
    deadline_ = now + patience;
  } else {
    stay();
    return true;
  }
  return false;
}

bool GracefulEnd::server_is_ending() const {
  const Reply info(api_, api_.Call(ctx_, "INFO", "c", "server"));
  return !core::info_value(info.text(), "shutdown_in_milliseconds").empty();
}

void GracefulEnd::set_mode(const std::string& value) const {
  const Reply set(api_, api_.Call(ctx_, "CONFIG", "ccc", "SET", "shutdown-on-sigterm", value.c_str()));
}

void GracefulEnd::finish(Instant now) {
  state_ = State::leaving;
  deadline_ = now + patience;
  chained_.store(true);
  if (const int signal = signal_.load(); signal != 0) return call_server_handler(signal);
  // A module's SHUTDOWN call cannot fail on every release without bringing the server down, so the client's
  // wish takes the way of a signal.
  const Reply current(api_, api_.Call(ctx_, "CONFIG", "cc", "GET", "shutdown-on-sigterm"));
  if (!current.failed() && api_.CallReplyLength(current.get()) == 2) {
    users_mode_ = api_.text(api_.CallReplyArrayElement(current.get(), 1));
  }
  set_mode(mode_);
  call_server_handler(SIGTERM);
}

bool GracefulEnd::abort() {
  if (state_ == State::running) return false;
  if (state_ == State::leaving && Reply(api_, api_.Call(ctx_, "SHUTDOWN", "c", "ABORT")).failed())
    return false;
  stay();
  return true;
}

void GracefulEnd::stay() {
  state_ = State::running;
  signal_.store(0);
  chained_.store(false);
  if (!users_mode_.empty()) set_mode(std::exchange(users_mode_, {}));
  if (!stays_) return;
  std::exchange(stays_, nullptr)();
}

}  // namespace vswim::module
