// The second half of the lease: what the per-command check cannot stop, because a process may be stopped
// between check and execution. Replies and replica buffers that may carry a late write never leave: their
// connections are closed before they are flushed. Users see a closed connection: outcome unknown.
// docs/architecture.md, "The fence".
#pragma once

#include <cstdint>
#include <functional>

#include "core/routing/fence_window.hpp"
#include "module/filter/client_table.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/client_list.hpp"
#include "module/server_api/log.hpp"

namespace vswim::module {

class Fence {
 public:
  struct Counters {
    std::uint64_t fences = 0, clients_closed = 0, sockets_shut = 0, cut_offs = 0;
  };

  Fence(const Api& api, Ctx* ctx, ClientTable& clients, const Log& log)
      : api_(api), ctx_(ctx), clients_(clients), log_(log) {}

  // The time for a command that cannot let replies out while it runs. Far from the lease's end one look at the clock does for all
  // of a turn, until the kernel ticks. Should that ever be wrong, before_sleep() lets nothing of them leave.
  Instant about_now(const core::RoutingTable& table);
  void served(const core::RoutingTable& table) {
    if (table.replica_here) return;  // A replica's reads need no lease.
    window_.served(table);
    plain_ = false;
    look_behind(table);
  }
  // One command that does one thing. A read shows what there was when it was checked, however late it ends;
  // a write is seen when it is done.
  void served_plain(const core::RoutingTable& table) {
    window_.served(table);
    plain_ = true;
    if (late_) look_behind(table);
  }
  // In a set the server itself keeps what CLIENT PAUSE puts off, and runs it past the filter in the turn behind the pause.
  void pause_begins() { paused_ = true; }
  void watch_pause(const core::RoutingTable& table);  // at the end of each turn
  // With io-threads replies leave as soon as a command is over, not when the loop sleeps.
  void replies_leave_at_once(bool at_once) { at_once_ = at_once; }
  bool replies_leave_at_once() const { return at_once_; }
  // Then the deadline is read once more when what runs now is over, before the server writes its reply.
  void look_behind(const core::RoutingTable& table);
  // The filter met the first late command of this turn. It cannot tell whether an earlier command of the same
  // client ran late too, so only the others are closed here and the window stays open.
  void late_command(const core::RoutingTable& table, Instant now, std::uint64_t client);
  // A key was changed on behalf of a client (or of one that waited, past the filter).
  void write_seen(const core::RoutingTable& table, bool evicted, std::uint64_t client);
  // Right before replies are flushed. True: something may have run late; everything is closed and the caller
  // makes the server a replica in the same callback.
  bool before_sleep(const core::RoutingTable& table, Instant now);
  bool window_open() const { return window_.open(); }
  // The lease is gone: whose command waits in the server, and is not judged anew, would run past every check.
  void cut_off();
  // The same, except for clients whose command has run and whose reply is held. The server's role must not change then.
  void cut_off_pending_commands();
  // Without another word: one client, or those of the users that `which` chooses.
  void close(const ListedClient& client);
  void close_all(const std::function<bool(const ClientState&, const ListedClient&)>& which);
  const Counters& counters() const { return counters_; }

 private:
  enum class Whom { pending_and_waiting, waiting, waiting_to_run };
  void close_clients(Whom whom, std::uint64_t except);
  void shut_down(const Reply& listed);
  static void command_over(Ctx* ctx, void* fence);

  const Api& api_;
  Ctx* ctx_;
  ClientTable& clients_;
  const Log& log_;
  core::FenceWindow window_;
  const core::RoutingTable* table_ = nullptr;
  bool at_once_ = false;
  bool paused_ = false;
  Instant looked_at_{};
  std::int64_t tick_ = 0;  // at that look
  bool looks_behind_ = false;
  bool plain_ = false;  // the last that was served
  bool late_ = false;   // something was, since the loop slept
  bool others_closed_ = false;
  bool replicas_shut_ = false;
  std::uint64_t shut_client_ = 0;
  Counters counters_;
};

}  // namespace vswim::module
