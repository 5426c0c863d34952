#include "module/filter/inner_commands.hpp"

#include <algorithm>
#include <limits>
#include <string>

#include "base/text.hpp"
#include "module/filter/cluster_forms.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

using core::Decision;

namespace {
constexpr int looks_for_keys_first = 0x00090100;  // 9.1, whose words are shorter, too
constexpr const char* foreign_key = "ERR Attempted to access a non local key in a cluster node";
}  // namespace

std::optional<std::int64_t> wait_argument(std::string_view text) {
  // The server refuses a timeout that overflows when it is added to the Unix time in milliseconds.
  constexpr std::uint64_t largest = std::numeric_limits<std::int64_t>::max() - (1LL << 42);
  constexpr std::uint64_t ten_years_ms = 10ULL * 365 * 86'400'000;
  const auto number = parse_number(text, largest);
  return number ? std::optional(static_cast<std::int64_t>(std::min(*number, ten_years_ms))) : std::nullopt;
}

bool waits_for_replicas(const Arguments& words) {
  return words.count == 3 && wait_argument(words[1]).value_or(0) > 0 && wait_argument(words[2]);
}

void InnerCommands::script_begins(const Command& command, const Arguments& arguments, std::int32_t slot) {
  transaction_begins(slot, router_.traits_of(command, arguments).several_slots);
}

// One that comes while another runs will be refused by the server, and changes nothing for that one.
void InnerCommands::transaction_begins(std::int32_t slot, bool several_slots) {
  if (user_script_runs()) return;
  of_script_ = current_;
  script_passed_ = true;
  single_slot_ = !several_slots;
  slot_ = slot;
}

bool InnerCommands::user_script_runs() const {
  return script_passed_ && (api_.GetContextFlags(ctx_) & context_flag::script) != 0;
}

bool InnerCommands::user_may(const Arguments& arguments) {
  if (!user_script_runs()) return true;
  arguments.copy_to(words_);
  return access_.user_may(of_script_.client, words_.data(), arguments.count);
}

bool InnerCommands::is_of_script() const { return (api_.GetContextFlags(ctx_) & context_flag::script) != 0; }

// The server ends if another module replicates a call during CLIENT PAUSE. A transaction that has begun the pause may still write.
bool InnerCommands::is_paused(const Command& command, const Arguments& arguments) const {
  if (!api_.writes_are_paused()) return false;
  if (command.special == Special::publish && table_.policy.routes_by_slot)
    return false;  // The bus carries it.
  return (router_.checks_of(command, arguments) & (Checks::write | Checks::may_replicate)) != 0 &&
         (api_.GetContextFlags(ctx_) & (context_flag::script | context_flag::multi)) == 0;
}

// A native cluster makes a module's call return null, and many modules check for nothing else. So does an unknown command.
void InnerCommands::refuse(const Arguments& arguments, const std::string& text) {
  if (!is_of_script()) return arguments.replace_with(text);
  if (user_may(arguments)) replacement_.say(arguments, text);
}

std::string InnerCommands::error_text(const Command& command, core::Slot slot) const {
  const bool shortened = api_.GetServerVersion() >= looks_for_keys_first || !user_script_runs();
  if (table_.owner[slot] == core::RoutingTable::unowned && !shortened)
    return "ERR Script attempted to access a slot not served";
  if (table_.owner[slot] != core::RoutingTable::unowned && !table_.cluster_ok) {
    return shortened ? "ERR Can not execute a command '" + command.name + "' while the cluster is down"
                     : "ERR Script attempted to execute a command while the cluster is down";
  }
  return shortened ? foreign_key : "ERR Script attempted to access a non local key in a cluster node";
}

// The lease is judged as of the outermost command's start: refusing the second half would leave it half done, and what runs late is
// fenced before it leaves this process.
Instant InnerCommands::lease_time() const {
  return outer().let_through == Instant{} ? runtime::instant_now() : outer().let_through;
}

// Nobody writes where this server is no primary. A replica's scripts hear that from the server.
void InnerCommands::in_set(const Command& command, const Arguments& arguments) {
  std::string error;
  if (command.special != Special::none && !(command.noscript && user_script_runs()))
    error = router_.refusal_of(command, arguments);
  if (command.write &&
      (situation_.native_replica
           ? !user_script_runs() || (api_.GetContextFlags(ctx_) & context_flag::read_only) == 0
           : (table_.writes_held && !follows_expiry()) || !core::leads_set(table_, lease_time())))
    error = router_.refusal_in_set(true).text;
  if (!error.empty()) refuse(arguments, error);
}

// The server lets another module call what its user may not.
void InnerCommands::on_command(const Command& command, const Arguments& arguments) {
  const Command* actual = &command;
  if (command.container && arguments.count > 1) actual = commands_.find(arguments[0], arguments[1]);
  if (is_paused(command, arguments)) return refuse(arguments, "TRYAGAIN Writes are paused");
  if (command.special == Special::wait && table_.has_remote_replicas && waits_for_replicas(arguments) &&
      user_script_runs() && user_may(arguments))
    return replacement_.inner_order(arguments, command.checks);
  const bool is_cluster_call = command.special == Special::cluster && arguments.count > 1;
  if (is_cluster_call && is_recovery_command(arguments[1]) && user_script_runs())
    return replacement_.say(arguments,
                            "ERR this subcommand has to wait for other servers, which a script cannot");
  if (!table_.policy.routes_by_slot && !(is_cluster_call && is_status_question(arguments[1])))
    return in_set(actual ? *actual : command, arguments);
  const bool ours = router_.is_answered_here(command, arguments);
  if (!actual && !ours) return;
  // What scripts may not do, or not this user's, the server refuses.
  if (actual && (!actual->takes(arguments.count) || (actual->noscript && user_script_runs()))) return;
  const bool keys_first = api_.GetServerVersion() >= looks_for_keys_first;
  const auto fail = [&](const std::string& text) {
    if (user_may(arguments)) replacement_.say(arguments, text, router_.checks_of(command, arguments));
  };
  // Up to 9.0 the server looks for the keys last.
  const auto error = [&](const std::string& text) {
    if (!keys_first && is_of_script()) return fail(text);
    refuse(arguments, text);
  };
  const auto order = [&] {
    if (user_may(arguments)) replacement_.inner_order(arguments, router_.checks_of(command, arguments));
  };

  if (const auto text = router_.refusal_of(command, arguments); !text.empty()) return fail(text);
  if (ours && !command.has_keys()) return order();
  if (!actual) return;
  if (actual->special == Special::flush && table_.flushes_wait)
    return error("TRYAGAIN Slots are being handed over to another shard");
  const bool publishes = actual->special == Special::publish;
  if (publishes && !actual->has_keys()) return order();
  if (!actual->has_keys()) return;
  if (situation_.native_replica && actual->write && user_script_runs() && !keys_first)
    return;  // the server refuses it
  const KeySlots keys = router_.slots_of(*actual, arguments);
  if (keys.slot == ClientState::no_slot) return;
  if (keys.cross && user_script_runs()) {
    return error(keys_first ? foreign_key
                            : "ERR Command '" + actual->name +
                                  "' in script attempted to access keys that don't hash to the same slot");
  }
  core::RouteQuery query;
  query.slot = static_cast<core::Slot>(keys.slot);
  query.write = actual->write;
  query.allow_reads_when_down = situation_.allow_reads_when_down;
  const Outermost& outermost = outer();
  query.asking = outermost.asking;
  // A module may call for a READONLY client long after its command, when it replies.
  query.readonly_client = outermost.readonly || !is_of_script();
  if (situation_.exporting) router_.note_silent(*actual, arguments, query.slot);
  const Decision decision = router_.decide(query, *actual, arguments, lease_time());
  // A write of another module could come after the successor has caught up. Reads are not held, and may cause such a write.
  if (decision == Decision::hold && actual->write && (table_.writes_held || !user_script_runs()) &&
      !follows_expiry())
    return error(Router::held_text);
  // What holds a script's writes waits for its end before it counts on them; a fenced slot is the exception.
  const bool passes =
      !keys.cross && (decision == Decision::serve ||
                      (decision == Decision::hold && table_.mode[query.slot] != core::SlotMode::fenced));
  if (!passes) return error(error_text(*actual, query.slot));
  if (single_slot_ && slot_ != ClientState::no_slot && slot_ != keys.slot && user_script_runs())
    return error("ERR Script attempted to access keys that do not hash to the same slot");
  if (single_slot_) slot_ = keys.slot;
  if (publishes || ours) order();
}

}  // namespace vswim::module
