// Replies that leave only when no failover can lose what they tell: for connections that asked for it, and with
// swim.min-sync-replicas for all others. Core says up to which offset of the replication stream that is so
// (core/failover/confirmer.hpp). A turn of the event loop is confirmed as a whole: what ran in it is in the stream by
// the time the loop sleeps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
#include <optional>
#include <vector>

#include "core/core.hpp"
#include "module/clients/waiting_clients.hpp"
#include "module/config/arguments.hpp"
#include "module/filter/router.hpp"
#include "module/replication/engine.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class Confirmations {
 public:
  // fewer: all who are in sync have it, and more were asked for.
  enum class State : std::uint8_t { waits, confirmed, fewer, unknown };
  using Word = std::shared_ptr<const State>;  // of one turn
  static constexpr const char* unknown_text =
      "UNCONFIRMED the command was executed, but the required replicas have not confirmed it, so it may be "
      "lost";
  static constexpr const char* refused_text =
      "NOREPLICAS Not enough good replicas to write: fewer than swim.min-sync-replicas are in sync";

  Confirmations(const Api& api, Ctx* ctx, const OwnSettings& own, Engine& engine, core::Core& core,
                WaitingClients& waiting, const Situation& situation)
      : api_(api),
        ctx_(ctx),
        own_(own),
        engine_(engine),
        core_(core),
        waiting_(waiting),
        situation_(situation) {}

  // What this client's command did in this turn is to be confirmed. The client is woken when the word is there.
  Word await(std::uint64_t client);
  // This command may run in the server as ever: what it reads cannot be lost, and where it writes its reply is held by
  // the server. A release before 9.0 cannot do that: there this module runs such a command.
  bool lets_through(core::Slot slot, bool write) const;
  // Before anything runs: from here on it is known which slots were written.
  void begin();
  // Called from the notification of a write that was let through.
  void hold_reply(Ctx* ctx);
  // Whether somebody may want to know which slots were written.
  bool watches() const { return watches_; }
  void wrote(core::Slot slot);
  void emptied() { had_.reset(); }
  void answered() { answered_ = true; }  // a replica has said how far it is
  // What somebody reads there now may be lost by a failover.
  bool may_be_lost(core::Slot slot) const;
  // True when that is not possible now, so that nothing runs.
  bool refuses();
  // WAIT: answered with the number of servers that have all that was written here until now. Those that are no members
  // count, as natively, and not instead of one that no failover may do without.
  void wait(Ctx* ctx, std::int64_t replicas, Duration timeout);

  // Before the loop sleeps, and before a change of role cuts clients off. True: Core has worked.
  bool look(Instant now);
  Instant deadline() const;
  const core::ConfirmationFigures& figures() const { return figures_; }

 private:
  static constexpr Duration question_interval =
      milliseconds(200);                                  // a replica may have come since, or lost it
  static constexpr Duration quiet_interval = seconds(1);  // while nobody waits, and none is missing
  static constexpr std::uint64_t not_sent = std::numeric_limits<std::uint64_t>::max();
  struct HeldReply {
    std::uint64_t client = 0;
    BlockedClient* blocked = nullptr;
  };
  struct Turn {
    std::uint64_t offset = 0;  // of the stream behind it; 0: it is open, and nobody was asked about it
    Instant since{};
    std::shared_ptr<State> state;
    std::vector<std::uint64_t> clients;  // of this module's
    std::vector<HeldReply> replies{};
  };
  struct Waiting {  // WAIT
    std::uint64_t client = 0;
    std::size_t replicas = 0;
    Instant until{};
    std::uint64_t offset = 0;  // of the stream: up to there it has to go
    Word word;
  };
  bool answer_wait(Ctx* ctx, Waiting& waiting);
  std::size_t have(const Waiting& waiting) const;
  bool outsiders_are_enough() const;
  std::size_t wanted() const;  // replicas
  bool enough() const;
  bool is_short() const;  // and that is known
  bool keeps_looking() const;
  Duration limit() const;
  Turn& open_turn();
  // The server cannot take its reply back: the error and the end of the connection stand for it.
  void tell_unknown(std::uint64_t client);
  bool is_open() const { return !turns_.empty() && turns_.back().offset == 0; }
  bool is_quiet() const;
  void close(std::uint64_t offset);
  void review(Instant now);
  void end(Instant now, State state);
  void wake_waiting(Instant now);

  const Api& api_;
  Ctx* ctx_;
  const OwnSettings& own_;
  Engine& engine_;
  core::Core& core_;
  WaitingClients& waiting_;
  const Situation& situation_;
  std::deque<Turn> turns_;  // not confirmed yet
  std::vector<std::shared_ptr<Waiting>> waits_;
  std::uint64_t lasts_ = 0, confirmed_ = 0;  // of the stream: no failover loses it; by enough replicas
  // Up to where it has to be for a slot's keys to be safe: behind the last write there, and behind what this server had
  // when it became primary.
  std::vector<std::uint64_t> written_ = std::vector<std::uint64_t>(core::slot_count);
  std::optional<std::uint64_t> had_{};
  std::vector<core::Slot> wrote_now_;  // since the last look: `not_sent`
  bool watches_ = false, answered_ = false;
  Instant next_question_{};
  core::ConfirmationFigures figures_;
};

}  // namespace vswim::module
