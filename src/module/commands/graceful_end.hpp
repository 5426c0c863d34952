// An orderly end: before the server goes, Core hands the primaryship to the best replica and gives the lease
// back. At most two seconds, then the server goes anyway, unless Core postpones it. SHUTDOWN waits for it in its client; SIGTERM and
// SIGINT arrive through the module's own handler, which calls the server's when it is time.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "core/core.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/log.hpp"

namespace vswim::module {

// Is this a SHUTDOWN that waits for the handover? Not with ABORT, not with NOW unless FAILOVER is asked for
// as well, and nothing the server would not understand.
bool shutdown_hands_over(const std::vector<std::string>& arguments);
// FAILOVER: to a replica with cluster-replica-no-failover, too, if no other one can.
bool failover_asked(const std::vector<std::string>& arguments);
// Whether the option SAFE refuses a shutdown.
bool shutdown_is_unsafe(const core::RoutingTable& table);
// The same wish as a value of the server's shutdown-on-sigterm.
std::string shutdown_setting(const std::vector<std::string>& arguments);

class GracefulEnd {
 public:
  // A server that is still here this long after it was told to go has failed to (its save failed).
  static constexpr Duration patience = milliseconds(1'500);

  enum class State : std::uint8_t { running, handing_over, ready, leaving };

  GracefulEnd(const Api& api, Ctx* ctx, const Log& log) : api_(api), ctx_(ctx), log_(log) {}

  // Chains the handlers of SIGTERM and SIGINT; `on_signal` runs in signal context.
  void install(void (*on_signal)(int));
  // In signal context: true when the server's own handler must run now (second signal, a forked child,
  // loading).
  bool note_signal(int signal);
  void call_server_handler(int signal) const;
  void set_loading(bool loading) { loading_.store(loading); }

  int waiting_signal() const { return signal_.load(); }  // 0: none
  // A client's SHUTDOWN. `stays`: the server refused to go.
  void begin(Instant now, const std::vector<std::string>& arguments, std::function<void()> stays);
  void begin_by_signal(Instant now);
  void handed_over() {
    if (state_ == State::handing_over) state_ = State::ready;
  }
  // `postponed`: Core needs more time. True: the server refused to go, the node takes part again.
  bool tick(Instant now, bool postponed);

  State state() const { return state_; }
  Instant deadline() const {
    return state_ == State::handing_over || state_ == State::leaving ? deadline_ : Instant::never();
  }
  // Lets the server end by its own handler, as its cron does it.
  void finish(Instant now);
  void stay();   // The shutdown was refused or aborted.
  bool abort();  // It returns false if no shutdown is in progress.

 private:
  void start(Instant now);
  bool server_is_ending() const;
  void set_mode(const std::string& value) const;

  const Api& api_;
  Ctx* ctx_;
  const Log& log_;
  State state_ = State::running;
  Instant deadline_{};
  std::atomic<int> signal_{0};
  std::atomic<bool> loading_{false}, chained_{false};
  int owner_pid_ = 0;
  void (*server_term_)(int) = nullptr;
  void (*server_int_)(int) = nullptr;
  std::function<void()> stays_;
  std::string mode_;        // the client's wish as a shutdown-on-sigterm
  std::string users_mode_;  // what the user has there
};

}  // namespace vswim::module
