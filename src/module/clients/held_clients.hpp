// Clients whose command has to wait (Decision::hold), and is decided anew when the routing table was rebuilt.
// Then it runs, or the client is redirected, or told that the shard is down. A client that waits sends
// nothing more, so its commands stay in order. An EXEC of the module's own transactions waits the same way. So does
// whoever is answered only when no failover can lose what it reads (confirmations.hpp): its command runs, and the reply
// waits.
//
// So does the reply to MIGRATE for a key that it brings: its source keeps the key unless it hears OK, and nobody else gets
// the copy before.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/time.hpp"
#include "module/clients/confirmations.hpp"
#include "module/clients/detached_runs.hpp"
#include "module/clients/run_as.hpp"
#include "module/clients/tracked_reads.hpp"
#include "module/clients/transactions.hpp"
#include "module/clients/waiting_clients.hpp"
#include "module/filter/client_table.hpp"
#include "module/filter/filter.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class HeldClients {
 public:
  HeldClients(const Api& api, Filter& filter, RunAs& run_as, DetachedRuns& detached,
              Transactions& transactions, ClientTable& clients, WaitingClients& waiting,
              Confirmations& confirmations, core::Core& core)
      : api_(api),
        filter_(filter),
        run_as_(run_as),
        detached_(detached),
        transactions_(transactions),
        clients_(clients),
        waiting_(waiting),
        confirmations_(confirmations),
        core_(core) {}

  // The command of ctx's client; no words: its EXEC.
  void hold(Ctx* ctx, std::vector<String*> words, bool asking);
  // After every rebuild of the table: who may go is answered before the loop sleeps.
  void review(std::uint64_t table_builds);
  // Another module has delayed a reply to this client, and may have written until now.
  void confirm_again(std::uint64_t client);
  // Released clients whose write CLIENT PAUSE forbids for now are looked at again then.
  Instant deadline(Instant now) const { return paused_ ? now + pause_check : Instant::never(); }
  std::size_t size() const { return held_.size(); }
  // This key is such a copy.
  bool arrives(std::string_view key) const;
  TrackedReads& tracked_reads() { return tracked_reads_; }

 private:
  static constexpr Duration pause_check = milliseconds(20);
  struct Held {
    std::uint64_t client;
    HeldWords words;
    bool asking, resp3;
    WaitingClients::Wait detached{};  // when it runs outside of the client's command
    DetachedRuns::Reply reply{};      // when it has run inside of it, and its reply waits
    Confirmations::Word word{};       // for that; of either
    bool brought_copy = false;
  };
  bool waits(Held& held);
  bool waits_for_pause();  // of writes
  bool runs_detached(Held& held);
  // True: it has its reply.
  bool answer(Ctx* ctx, const std::shared_ptr<Held>& shared);
  bool begin(Ctx* ctx, const std::shared_ptr<Held>& shared);
  void note_reads(Held& held);
  bool confirms(Held& held) const;
  bool reads_what_lasts(Held& held) const;
  std::string why_unconfirmable(Held& held);
  bool lacks_replicas(const Held& held);
  bool takes_fewer(const Held& held) const;
  bool run(Ctx* ctx, Held& held);
  bool tell(Ctx* ctx, Held& held);
  bool brings_copy(const Held& held) const;
  bool comes_unnamed(const Held& held);
  void forget(std::uint64_t client);

  const Api& api_;
  Filter& filter_;
  RunAs& run_as_;
  DetachedRuns& detached_;
  Transactions& transactions_;
  ClientTable& clients_;
  WaitingClients& waiting_;
  Confirmations& confirmations_;
  core::Core& core_;
  TrackedReads tracked_reads_{filter_, confirmations_};
  std::vector<std::shared_ptr<Held>> held_;  // in order of arrival
  std::uint64_t reviewed_ = 0;
  bool paused_ = false;
};

}  // namespace vswim::module
