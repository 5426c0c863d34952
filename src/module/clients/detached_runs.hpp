// Work for a client that runs outside of that client's command, from a timer of the server: whatever may run
// scripts has to. A slow script lets the server serve others meanwhile, and one of them may be the end of the
// very client on whose behalf it runs; where a client's command is carried out the server does not survive
// that. Here the client may go, its answer is then thrown away.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "module/clients/run_as.hpp"
#include "module/clients/waiting_clients.hpp"
#include "module/server_api/answer.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class DetachedRuns {
 public:
  using Reply =
      std::function<bool(Ctx*)>;  // replies, and runs nothing; false: what it tells has not come yet
  // Runs commands as that client's user, in its protocol. No reply: not now, a little later again.
  using Work = std::function<Reply(Ctx*)>;

  static constexpr const char* late_text =
      "ERR the command was executed, but its answer comes too late for a connection that cannot wait";

  DetachedRuns(const Api& api, Ctx* ctx, RunAs& run_as, WaitingClients& waiting, TimerFunction on_due)
      : api_(api), ctx_(ctx), run_as_(run_as), waiting_(waiting), due_(on_due) {}

  // Has the client wait, and does `work` once: this turn of the loop or, while CLIENT PAUSE forbids writes,
  // after it; never if the client goes before that. False: this client cannot wait.
  bool start(Ctx* ctx, std::uint64_t client, Work work);
  // The same for a client that waits already; what is returned answers it.
  WaitingClients::Wait adopt(std::uint64_t client, bool resp3, Work work);
  // Replies to ctx's client, now or when that is possible.
  void answer(Ctx* ctx, const Reply& reply);
  // Admits and executes one command; as it is admitted anew, it may also end with a redirect.
  Work command(const std::vector<String*>& words, std::uint64_t client, bool asking);
  // The timer.
  void due(Ctx* timer, void* run);

 private:
  static constexpr long long retry_ms = 5;
  struct Run {
    std::uint64_t client = 0;
    bool resp3 = false;
    Work work;
    Reply reply{};
    bool gone = false;
  };
  static WaitingClients::Wait wait_for(const std::shared_ptr<Run>& run);
  void arm(const std::shared_ptr<Run>& run, long long delay_ms);
  Reply perform(Ctx* timer, Run& run);

  const Api& api_;
  Ctx* ctx_;
  RunAs& run_as_;
  WaitingClients& waiting_;
  TimerFunction due_;
};

}  // namespace vswim::module
