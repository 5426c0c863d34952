// MULTI as this module runs it. That is needed when EXEC has to wait, for replicas or for a handover, and on servers whose own
// transaction the module cannot end (commands/server_transaction.hpp). The filter routes and refuses commands when they are queued,
// as a server in cluster mode does, and EXEC runs all of them or none, in one step of the event loop, replicated as one transaction.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "module/clients/client_memory.hpp"
#include "module/clients/detached_runs.hpp"
#include "module/clients/run_as.hpp"
#include "module/filter/client_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

constexpr std::string_view discarded_prefix = "EXECABORT Transaction discarded because of: ";
constexpr const char* previous_errors_text = "EXECABORT Transaction discarded because of previous errors.";

class Transactions {
 public:
  // Who goes beyond the server's limits of clients is disconnected, as by the server.
  Transactions(const Api& api, RunAs& run_as, DetachedRuns& detached, Filter& filter, Access& access,
               ClientTable& clients, const Settings& settings)
      : api_(api),
        run_as_(run_as),
        detached_(detached),
        filter_(filter),
        access_(access),
        clients_(clients),
        memory_(settings) {}

  // The commands, of ctx's client.
  void multi(Ctx* ctx, ClientState& client, bool asking);
  void queue(Ctx* ctx, ClientState& client, const Command* command, const std::vector<String*>& words);
  void add_conditions(const ClientState& client, const std::vector<String*>& exec);
  void exec(Ctx* ctx, std::uint64_t client);
  void discard(Ctx* ctx, ClientState& client);
  // EXEC runs nothing, for this reason.
  void refuse(Ctx* ctx, std::uint64_t client, std::string_view why);
  core::Decision decide(ClientState& client);  // about its EXEC, as of now
  // Whether this client's EXEC has to wait, as of now (Decision::hold).
  bool waits(std::uint64_t client);
  // Whether it has to run outside of the client's command (detached_runs.hpp), and that as work.
  bool runs_detached(std::uint64_t client);
  DetachedRuns::Work exec_later(std::uint64_t client);
  // Scripts of a client that cannot wait for them.
  void run_uninterrupted(Ctx* ctx, const std::function<void()>& work);
  bool writes(std::uint64_t client) { return filter_.queues.of(client).changes; }

 private:
  struct Outcome {
    Answer answer;
    int zeros = 0;  // instead: one, or an array of two
  };
  struct Outcomes {
    std::vector<Outcome> of;
    bool is_nil = false;     // Nothing was run, because a watch or a condition has failed.
    std::string error;       // nothing was run
    std::size_t bytes = 0;   // of the answers
    bool too_large = false;  // what came behind them was dropped: their client is ended for it
  };
  void end_largest(Ctx* ctx);  // until all that is queued is within maxmemory-clients
  CommandQueue take(ClientState& client);
  // False when nothing was run because it is held (the error says so).
  bool run_all(Ctx* ctx, CommandQueue& queue, std::uint64_t client, bool asking, Outcomes& outcomes);
  bool answer(Ctx* ctx, std::uint64_t client, const Outcomes& outcomes);  // false: some have not come yet
  bool meets_conditions(Ctx* ctx, CommandQueue& queue, Outcomes& outcomes);
  std::string standing_refusal(Ctx* ctx, CommandQueue& queue);
  Outcome run(Ctx* ctx, CommandQueue& queue, const CommandQueue::Entry& entry, std::uint64_t client,
              bool admitted);
  void limit(Outcomes& outcomes) const;  // counts the last answer, or drops it

  const Api& api_;
  RunAs& run_as_;
  DetachedRuns& detached_;
  Filter& filter_;
  Access& access_;
  ClientTable& clients_;
  ClientMemory memory_;
};

// A library would follow a redirect without the WATCH, so a client that watches gets none.
std::string error_after_watch(const Verdict& verdict);

// The server's words when a user lost a right between queueing and EXEC.
std::string changed_acl_text(std::string_view refusal);

// The server's error for a command that no transaction may hold.
std::string no_multi_text(const Api& api, const Command& command);

// Is this a command that changes or reads the connection itself, which is not the one that runs it in EXEC?
bool belongs_to_connection(std::string_view command);

}  // namespace vswim::module
