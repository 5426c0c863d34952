// CLUSTER: the filter sends it here under an internal name, Core decides, and the answer goes out at once or
// when Core has it. A client that waits is blocked through the server; one that cannot wait (MULTI, script)
// is answered at once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/core.hpp"
#include "module/clients/confirmations.hpp"
#include "module/clients/waiting_clients.hpp"
#include "module/filter/call.hpp"
#include "module/filter/client_table.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class Filter;
struct CommandContext;

bool before_cluster(Filter& filter, const Call& call);
void answer_cluster(const CommandContext& context, Ctx* ctx, const std::vector<String*>& words, bool asking);

void send_reply(const Api& api, Ctx* ctx, const core::Reply& reply);

class ClusterCommands {
 public:
  // `ask` hands the command to Core and passes everything Core has to say on (answered() among it).
  using Ask = std::function<void(core::CommandTicket, const std::vector<std::string>&, const core::Caller&)>;
  using Gone = std::function<void(core::CommandTicket)>;

  ClusterCommands(const Api& api, ClientTable& clients, WaitingClients& waiting_clients, Ask ask, Gone gone)
      : api_(api),
        clients_(clients),
        waiting_clients_(waiting_clients),
        ask_(std::move(ask)),
        gone_(std::move(gone)) {}

  bool tells_modules_tls_ports = false;  // It follows tls-cluster, as in a native cluster.

  // `client_id`: whose command it is; inside of a transaction ctx's client is none of the server's users.
  // If `confirm` is given, a successful reply is held until the replicas have confirmed what the command wrote.
  using Confirm = std::function<Confirmations::Word()>;
  void run(Ctx* ctx, std::uint64_t client_id, const std::vector<String*>& words, const Confirm& confirm = {});
  // The same for another question to Core, which answers by the ticket: `then` replies to the client. False: it would have
  // to wait, and cannot.
  using Question = std::function<void(core::CommandTicket, const core::Caller&)>;
  struct Then {
    std::function<void(Ctx*, core::CommandTicket, const core::Reply&)> run;
    bool writes = false;  // It has to wait for the end of a pause, during which a write would end the server.
  };
  bool ask(Ctx* ctx, std::uint64_t client_id, const Question& question, const Then& then,
           const Confirm& confirm = {});
  void answered(core::CommandReply reply);
  void review();  // A pause may have ended.
  bool somebody_waits() const { return !waiting_.empty(); }
  // Can the command that is being run wait? (for the key listing)
  bool must_answer_at_once() const { return running_ && !running_can_block_; }

 private:
  struct Waiting {
    std::uint64_t client;
    Confirm confirm;
    std::optional<core::Reply> reply{};
    Confirmations::Word confirmation{};
  };
  const Api& api_;
  ClientTable& clients_;
  WaitingClients& waiting_clients_;
  Ask ask_;
  Gone gone_;
  core::CommandTicket next_ticket_ = 1;
  bool running_ = false, running_can_block_ = true;
  core::CommandTicket running_ticket_ = 0;
  std::optional<core::Reply> immediate_;
  std::map<core::CommandTicket, Waiting> waiting_;
  std::set<std::uint64_t> paused_;  // clients
};

}  // namespace vswim::module
