// What stands in a command's place: an order for this module (orders.hpp), or an error. What the server would
// refuse it refuses itself, in its own words: nothing is said about the cluster before.
#pragma once

#include <string_view>
#include <vector>

#include "module/filter/access.hpp"
#include "module/filter/call.hpp"
#include "module/filter/command_statistics.hpp"
#include "module/filter/orders.hpp"
#include "module/filter/router.hpp"

namespace vswim::module {

class Replacement {
 public:
  Replacement(const Api& api, Ctx* ctx, Access& access, const OrderNames& names, Router& router,
              const Situation& situation, CommandStatistics& statistics)
      : api_(api),
        ctx_(ctx),
        access_(access),
        names_(names),
        router_(router),
        situation_(situation),
        statistics_(statistics) {}

  Access::Verdict rights_to(const Call& call);
  // Enough where the server asks once more, when what the command is about runs.
  Access::Verdict rights_for_now(const Call& call);
  void order(const Call& call, Order order, unsigned checks);
  // The command is refused, and with it the transaction it is queued in. `to_all`: also to who may not run it.
  void refuse(const Call& call, std::string_view text, bool to_all = false);
  // It runs into an error whatever its keys: a transaction queues that, and it is one of EXEC's answers.
  void fail(const Call& call, std::string_view text);
  // The error alone, whatever the client's rights.
  void say(const Arguments& arguments, std::string_view text, unsigned checks = Checks::any_state);
  // This module's own names are no commands for anybody.
  void disown(const Arguments& arguments, ClientState* client);
  // Of a command that runs inside of another.
  void inner_order(const Arguments& arguments, unsigned checks);

 private:
  void remember(const Call& call) const;
  bool is_understood(const Call& call, const Command* part);
  void ask_for_info(const Arguments& arguments);
  bool reads_messages_only(ClientState& client);
  bool tell_subscriber(const Call& call, std::string_view text);
  String* name_for(const Call& call, Access::Verdict rights, unsigned checks) const;
  void put(const Arguments& arguments, std::string_view text, String* name);

  const Api& api_;
  Ctx* ctx_;
  Access& access_;
  const OrderNames& names_;
  Router& router_;
  const Situation& situation_;
  CommandStatistics& statistics_;
  std::vector<String*> words_;  // reused
};

}  // namespace vswim::module
