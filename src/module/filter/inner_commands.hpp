// Commands that run inside of another: a script's own, and what other modules call. They are held to the
// slots that this node serves, and to the one slot that the script asked for.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "module/filter/access.hpp"
#include "module/filter/replacement.hpp"
#include "module/filter/router.hpp"

namespace vswim::module {

class InnerCommands {
 public:
  InnerCommands(const Api& api, Ctx* ctx, const CommandTable& commands, const core::RoutingTable& table,
                const Situation& situation, Access& access, Router& router, Replacement& replacement)
      : api_(api),
        ctx_(ctx),
        commands_(commands),
        table_(table),
        situation_(situation),
        access_(access),
        router_(router),
        replacement_(replacement) {}

  void on_command(const Command& command, const Arguments& arguments);
  void refuse(const Arguments& arguments, const std::string& text);

  // The outermost command: whose it is, ...
  void outermost(std::uint64_t client, bool asking, bool readonly) {
    current_.client = client;
    current_.asking = asking;
    current_.readonly = readonly;
  }
  std::uint64_t client() const { return current_.client; }
  // ... when it was let through (never: it needs nothing of this node's), ...
  void let_through(Instant at) {
    current_.let_through = at;
    if (current_.client == of_script_.client) of_script_.let_through = at;
  }
  // ... and, of a script or a transaction, the slot that it has to keep to.
  void script_begins(const Command& command, const Arguments& arguments, std::int32_t slot);
  void transaction_begins(std::int32_t slot, bool several_slots);
  // Of the last script that ran: the one slot of its commands, if it had to keep to one.
  std::int32_t script_slot() const { return single_slot_ ? slot_ : ClientState::no_slot; }
  // Whose command or script is running. It is zero unless that needs the lease.
  std::uint64_t running_client() const { return outer().let_through != Instant{} ? outer().client : 0; }
  // Else nobody's command is the primary's, or a call of another module.
  bool user_script_runs() const;
  // Keys expire even while writes are held. What a module writes in response is replicated with the deletion, or lost with it.
  void key_has_expired() { expired_at_us_ = api_.CachedMicroseconds(); }
  // What other modules do now is part of no command.
  void no_command_runs() {
    script_passed_ = false;
    current_ = {current_.client};
  }

 private:
  struct Outermost {
    std::uint64_t client = 0;
    bool asking = false, readonly = false;
    Instant let_through{};
  };
  const Outermost& outer() const { return user_script_runs() ? of_script_ : current_; }
  Instant lease_time() const;
  void in_set(const Command& command, const Arguments& arguments);
  bool is_paused(const Command& command, const Arguments& arguments) const;
  // The server keeps its cached time for all commands that it replicates as one transaction.
  bool follows_expiry() const { return api_.CachedMicroseconds() == expired_at_us_; }
  bool is_of_script() const;
  bool user_may(const Arguments& arguments);
  std::string error_text(const Command& command, core::Slot slot) const;

  const Api& api_;
  Ctx* ctx_;
  const CommandTable& commands_;
  const core::RoutingTable& table_;
  const Situation& situation_;
  Access& access_;
  Router& router_;
  Replacement& replacement_;
  Outermost current_;
  Outermost of_script_;  // Commands of other clients come by while a script is slow.
  bool script_passed_ = false, single_slot_ = false;
  std::int32_t slot_ = ClientState::no_slot;
  long long expired_at_us_ = 0;
  std::vector<String*> words_;  // reused
};

// Reads the number of replicas or the timeout of a WAIT. A huge value is reduced to one that nobody can tell apart from it.
std::optional<std::int64_t> wait_argument(std::string_view text);
// The arguments of this WAIT are well-formed, and ask for at least one replica.
bool waits_for_replicas(const Arguments& words);

}  // namespace vswim::module
