// Runs a command on behalf of a client, later than that client sent it or as part of something larger: held
// writes, transactions. With the server's own checks as of now (that user's ACL, memory, replicas, disk,
// role), in that client's protocol, replicated, and only if the slot and the lease are this node's at this
// instant. Works in a command of this module and where a client that waits is answered.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "module/clients/waiting_clients.hpp"
#include "module/filter/client_table.hpp"
#include "module/filter/command_table.hpp"
#include "module/filter/filter.hpp"
#include "module/filter/orders.hpp"
#include "module/server_api/answer.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

struct PartOfTransaction {
  bool releases_words = false;  // Nobody needs them once the server has them (Filter::call_for_client).
  bool is_admitted = false;     // The server has checked memory, role, disk and replicas.
  std::int32_t slot = KeySlots::no_slot;  // A script that names no keys has to keep to it.
};

class RunAs {
 public:
  RunAs(const Api& api, Filter& filter, const OrderNames& names, const CommandTable& commands,
        ClientTable& clients, WaitingClients& waiting, UnblockedFunction on_late_reply)
      : api_(api),
        filter_(filter),
        names_(names),
        commands_(commands),
        clients_(clients),
        waiting_(waiting),
        on_late_reply_(on_late_reply) {}

  // For contexts that are no client's (a timer's): who the commands are run for until act_for_nobody().
  void act_for(Ctx* ctx, std::uint64_t client, bool resp3);
  void act_for_nobody();

  // Who is told of every PUBLISH and SPUBLISH that was executed here.
  using Published = std::function<void(String** words, bool shard)>;
  void tell_published(Published published) { published_ = std::move(published); }

  // The client that this context serves, also inside a command that was itself run from here.
  std::uint64_t client_of(Ctx* ctx) const;
  bool is_running() const { return outer_ != nullptr; }

  // Null for a name that the server's COMMAND does not have.
  const Command* find(String* const* arguments, int count) const;
  // The same when the first word's entry is known: its subcommand's, if it has any.
  const Command* part_of(const Command* named, String* const* arguments, int count) const;

  // The server's own refusal of this command as of now, nothing executed: the user's rules, memory, role,
  // replicas, disk. Without an error when it would run.
  Answer refusal_of(Ctx* ctx, String** arguments, int count);

  // Only by the user's rules; another module's call may have no user.
  Answer denial_of(Ctx* ctx, String** arguments, int count);

  // Slot and lease as of now, for ctx's client; when it may run the fence has been told.
  Verdict admit(Ctx* ctx, String** arguments, int count, bool asking);

  // Executes what was admitted. Blocking commands answer at once; that of others may come late (answer.hpp), since
  // another module may have their client wait.
  Answer execute(Ctx* ctx, String** arguments, int count, const PartOfTransaction& part = {});

  // The same for MIGRATE, which this module has answered with a call of it; the slot and the lease are asked first.
  Answer run_in_server(Ctx* ctx, String** arguments, int count);

  // The same for a blocking command outside of everything: may answer with a promise. The user's rules are
  // not asked (the call may outlive the user).
  Answer execute_or_wait(Ctx* ctx, String** arguments, int count);

  // The server's callback: a late reply. Returns the client that waits for it.
  std::uint64_t came_late(CallReply* reply, void* late) const;

  // Admits and executes.
  Answer run(Ctx* ctx, String** arguments, int count, bool asking);

  // A command that runs from a callback has to wait for the end of that.
  bool writes_are_paused() const { return api_.writes_are_paused(); }

 private:
  CallReply* call(Ctx* ctx, const char* format, String** arguments, int count, bool let_go = false);
  Answer call_without_waiting(Ctx* ctx, const std::string& format, String** arguments, int count);
  Answer answer_of(Ctx* ctx, CallReply* reply);
  Answer late_answer(Ctx* ctx, CallReply* promise) const;
  // The server checks role, disk and replicas only in its script mode, which refuses what scripts may not run.
  static bool is_scriptable(const Command* command) { return command && !command->noscript; }
  const char* protocol() const;
  bool serves_nobody(Ctx* ctx) const;  // a call of another module that has no user

  const Api& api_;
  Filter& filter_;
  const OrderNames& names_;
  const CommandTable& commands_;
  ClientTable& clients_;
  WaitingClients& waiting_;
  UnblockedFunction on_late_reply_;
  Published published_;
  std::uint64_t acting_ = 0;
  bool acting_resp3_ = false;
  Ctx* outer_ = nullptr;  // of the command that is being executed
};

}  // namespace vswim::module
