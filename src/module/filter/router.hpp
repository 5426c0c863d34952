// What cluster mode says about a command at one instant: this node serves it, it has to wait, or an error.
// Reads the routing table and the clock. Where a slot is being moved key by key the answer depends on which
// of the keys are here; not so for shard channels, which stay with the owner.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "core/routing/routing_table.hpp"
#include "module/filter/call.hpp"
#include "module/filter/command_queue.hpp"
#include "module/filter/fence.hpp"
#include "module/filter/script_flags.hpp"
#include "module/filter/special_command.hpp"
#include "module/keyspace/keys_here.hpp"

namespace vswim::module {

struct Situation {              // kept up to date by the host
  bool native_replica = false;  // the server replicates from somebody
  bool loading = false, arbiter = false;
  bool beside_others =
      false;          // Another module has been loaded. What it did may outlast it, so this stays true.
  bool deaf = false;  // the server tells of no write (server_api/databases.hpp)
  bool allow_reads_when_down = false;
  bool allow_pubsubshard_when_down = true;
  bool counting_usage = false;  // of slots: somebody looks at a client before each of its commands
  bool manages_users = false;   // SWIM.ALL may have set users that ACL LOAD would replace.
  bool exporting = false;       // slots are being copied to another shard
  bool confirms = false;        // whoever has not chosen is answered when no failover can lose it
  bool server_transactions =
      false;  // The server runs MULTI, and the module can end it (server_transaction.hpp).
  // A script may keep the main thread silent for this long, which would pass for a hang. Zero if it would not.
  Duration script_silence{};
  std::map<std::string, std::string> module_of_write;  // by the name of another module's write command
  std::string debug, modules;  // enable-debug-command, enable-module-command: yes, local or no
};

struct Verdict {
  core::Decision decision = core::Decision::serve;
  std::string text;  // the error's code and sentence, when the decision is an error
};

class Router {
 public:
  // Of Decision::hold, where a command cannot wait.
  static constexpr const char* held_text = "TRYAGAIN The slot or its primary is being handed over";
  static constexpr const char* too_old_text =
      "MASTERDOWN The data of this replica may be older than swim.replica-max-age-ms allows";
  bool is_copy_too_old(const Command& command, Instant now) const;
  static constexpr const char* crossslot_text = "CROSSSLOT Keys in request don't hash to the same slot";
  struct Counters {
    std::uint64_t moved = 0, clusterdown = 0, crossslot = 0, refused = 0;
  };

  // `silently_changed` hears of keys that a command may change without a notification. `arrives`: whether a key is a copy
  // that its source still has (HeldClients).
  Router(const Api& api, Ctx* ctx, const CommandTable& commands, SpecialCommands specials,
         const core::RoutingTable& table, const Situation& situation, Fence& fence,
         std::function<void(std::string_view)> silently_changed,
         std::function<bool(std::string_view)> arrives)
      : api_(api),
        ctx_(ctx),
        commands_(commands),
        specials_(specials),
        table_(table),
        situation_(situation),
        fence_(fence),
        silently_changed_(std::move(silently_changed)),
        arrives_(std::move(arrives)),
        scripts_(api, ctx) {}

  Verdict judge(const Call& call);
  Verdict judge(const Call& call, KeySlots keys, Instant now);  // where its slots are known
  Verdict judge_keys(const Call& call, KeySlots keys, Instant now);
  Verdict judge_keyless(const Call& call, Instant now);
  // Where clients know nothing of slots. What a replica has against a command it says itself.
  core::Decision decide_in_set(bool write, Instant now) const;
  Verdict refusal_in_set(bool write);
  // Whether it has to wait, as of now (Decision::hold).
  bool holds(const Call& call);
  // Of a client that waits in the server, for keys of its waiting_slot: an error, or it may wait on.
  Verdict judge_waiting(const ClientState& client);
  // Judges the commands of a transaction at its EXEC.
  Verdict judge(CommandQueue& queue, ClientState& client, bool asking, Instant now);
  // Decides for a read or a write of a key that the client watches.
  core::Decision decide_watched(const ClientState& client, std::string_view key, bool write, bool asking,
                                Instant now);
  // What no member of a cluster may run, whatever its keys (SELECT 1, REPLICAOF): the error, or empty.
  std::string refusal_of(const Command& command, const Arguments& arguments);

  // Whether this module answers such a call instead of the server, as of now.
  bool is_answered_here(const Command& command, const Arguments& arguments);

  KeySlots slots_of(const Command& command, const Arguments& arguments);
  core::Decision decide(const core::RouteQuery& query, const Command& command, const Arguments& arguments,
                        Instant now);
  std::vector<String*> keys_of(const Command& command, const Arguments& arguments);
  bool finds_a_key(const Command& command, const Arguments& arguments);
  void note_silent(const Command& command, const Arguments& arguments, core::Slot slot);

  // Null: the server knows no such subcommand.
  const Command* subcommand(const Command& command, const Arguments& arguments);
  // What the server checks before it runs such a command, by what its script declares.
  unsigned checks_of(const Command& command, const Arguments& arguments);
  ScriptTraits traits_of(const Command& command, const Arguments& arguments);
  void functions_changed() {
    scripts_.functions_changed();
    have_functions_changed = true;
  }
  bool have_functions_changed = false;  // The host clears it.

  bool runs_without_client = false;  // A command runs from a timer (detached_runs.hpp).

  const Counters& counters() const { return counters_; }

 private:
  Verdict judge_in_set(const Call& call, Instant now);
  Verdict judge_together(CommandQueue& queue, const ClientState& client, bool asking);
  core::RouteQuery query_of(const ClientState& client, core::Slot slot, bool write, bool asking) const;
  core::RouteQuery query_on(const Call& call, core::Slot slot);
  template <class Visit>
  void visit_keys_by_server(const Arguments& arguments, Visit visit);
  void count_key(KeysHereCounter& counter, String* name);
  void count_keys(KeysHereCounter& counter, const Command& command, const Arguments& arguments);
  core::Decision decide_by_keys(const core::RouteQuery& query, const core::KeysHere& keys, Instant now);
  core::Decision decide_by_exact_keys(core::RouteQuery query, const core::KeysHere& keys, Instant now);
  // Its other key is in another database, where the server does not look while the slot is open.
  bool leaves_database(const Command& command, const Arguments& arguments);
  // The error for a decision other than serve.
  std::string text_of(const core::RouteQuery& query, core::Decision decision, Instant now,
                      std::uint64_t client);

  const Api& api_;
  Ctx* ctx_;
  const CommandTable& commands_;
  SpecialCommands specials_;
  const core::RoutingTable& table_;
  const Situation& situation_;
  Fence& fence_;
  std::function<void(std::string_view)> silently_changed_;
  std::function<bool(std::string_view)> arrives_;
  ScriptFlags scripts_;         // remembers what it read
  std::vector<String*> words_;  // reused, for commands whose keys only the server knows
  Counters counters_;
};

}  // namespace vswim::module
