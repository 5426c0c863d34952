// BLPOP and its kin. Where few wait, they do so inside of this module: the server runs the command as a call
// that may block, and the client waits for that call. So who loses its slot, or the lease, is answered at
// once and honestly: the call is taken back before anything was popped for it. Such a wait costs some 50 KB,
// so all others wait in the server. They read the same, but their connection is closed then.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "module/clients/confirmations.hpp"
#include "module/clients/run_as.hpp"
#include "module/clients/waiting_clients.hpp"
#include "module/filter/access.hpp"
#include "module/filter/client_table.hpp"
#include "module/server_api/answer.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class BlockingCommands {
 public:
  BlockingCommands(const Api& api, RunAs& run_as, Filter& filter, ClientTable& clients,
                   WaitingClients& waiting, Access& access, Confirmations& confirmations,
                   UnblockedFunction on_unblocked)
      : api_(api),
        run_as_(run_as),
        filter_(filter),
        clients_(clients),
        waiting_clients_(waiting),
        access_(access),
        confirmations_(confirmations),
        unblocked_(on_unblocked) {}

  // Whether one more such command of this client may wait here.
  bool has_room(const ClientState& client);
  void run(Ctx* ctx, const std::vector<String*>& words, bool asking);
  // The server's callback: a call ended by itself, somebody pushed or its time is over.
  void unblocked(CallReply* reply, void* waiting);
  // The routing changed: who would be refused now is answered so, who was held begins.
  void recheck(Ctx* ctx);
  // Whose command the server puts off for CLIENT PAUSE, and would run without asking: who may not run it as of now is told
  // so, and disconnected. Before the server looks at its clients again.
  void review(Ctx* ctx);

 private:
  static constexpr std::size_t here_max = 32;
  struct Waiting {
    std::uint64_t client = 0;
    HeldWords words;
    bool asking = false;
    const Command* command = nullptr;
    CallReply* promise = nullptr;  // null: has not begun, its slot or the primaryship is held
    std::optional<Answer> answer{};
    Confirmations::Word word{};  // where it is answered when no failover can lose what it reads
  };

  bool answer(Ctx* ctx, const std::shared_ptr<Waiting>& waiting);
  void begin(Ctx* ctx, const std::shared_ptr<Waiting>& waiting);
  bool take_back(Waiting& waiting);
  void end_waits_in_server(Ctx* ctx);

  const Api& api_;
  RunAs& run_as_;
  Filter& filter_;
  ClientTable& clients_;
  WaitingClients& waiting_clients_;
  Access& access_;
  Confirmations& confirmations_;
  UnblockedFunction unblocked_;
  std::unordered_map<std::uint64_t, std::shared_ptr<Waiting>> waiting_;
};

}  // namespace vswim::module
