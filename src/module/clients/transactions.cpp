#include "module/clients/transactions.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <set>
#include <utility>

#include "module/loader/client_api.hpp"
#include "module/server_api/brief_setting.hpp"
#include "module/server_api/client_list.hpp"

namespace vswim::module {
namespace {

constexpr std::string_view connection_commands[] = {
    "auth",
    "hello",
    "subscribe",
    "unsubscribe",
    "psubscribe",
    "punsubscribe",
    "ssubscribe",
    "sunsubscribe",
    "monitor",
    "client|caching",
    "client|capa",
    "client|getname",
    "client|getredir",
    "client|id",
    "client|info",
    "client|no-evict",
    "client|no-touch",
    "client|pause",
    "client|reply",
    "client|setinfo",
    "client|setname",
    "client|tracking",
    "client|trackinginfo",
    "client|import-source",
};

// What forbids a command because of the server's state, whatever the command is about.
bool is_standing(std::string_view error) {
  constexpr std::string_view codes[] = {"OOM ", "READONLY ", "MISCONF ", "NOREPLICAS ", "MASTERDOWN "};
  return std::ranges::any_of(codes, [&](std::string_view code) { return error.starts_with(code); });
}

}  // namespace

std::string error_after_watch(const Verdict& verdict) {
  const bool invites_retry = verdict.decision == core::Decision::moved ||
                             verdict.decision == core::Decision::ask || verdict.text.starts_with("TRYAGAIN");
  return invites_retry ? std::string(discarded_prefix) + verdict.text : verdict.text;
}

std::string changed_acl_text(std::string_view refusal) {
  std::string_view reason = "no permission";
  if (refusal.find("permissions to run") != std::string_view::npos) {
    reason = "no permission to execute the command or subcommand";
  } else if (refusal.find("key") != std::string_view::npos) {
    reason = "no permission to touch the specified keys";
  } else if (refusal.find("channel") != std::string_view::npos) {
    reason = "no permission to access one of the channels used as arguments";
  }
  return "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. "
         "This command is no longer allowed for the following reason: " +
         std::string(reason);
}

std::string no_multi_text(const Api& api, const Command& command) {
  constexpr int names_the_command = 0x00090000;  // 9.0
  if (api.GetServerVersion() < names_the_command) return "ERR Command not allowed inside a transaction";
  return "ERR Command '" + command.name + "' not allowed inside a transaction";
}

bool belongs_to_connection(std::string_view command) {
  return std::find(std::begin(connection_commands), std::end(connection_commands), command) !=
         std::end(connection_commands);
}

void Transactions::end_largest(Ctx* ctx) {
  std::set<std::uint64_t> spared;  // CLIENT NO-EVICT
  const auto& queues = filter_.queues.all();
  while (filter_.queues.bytes() > memory_.of_all()) {
    const auto bytes = [&](const auto& entry) {
      return spared.contains(entry.first) ? 0 : entry.second.bytes;
    };
    const auto largest = std::ranges::max_element(queues, {}, bytes);
    if (largest == queues.end() || bytes(*largest) == 0) return;
    const std::uint64_t client = largest->first;
    if (list_client(api_, ctx, client).keeps_memory) {
      spared.insert(client);
      continue;
    }
    ++filter_.counters.evicted;
    api_.DeauthenticateAndCloseClient(ctx, client);
    filter_.queues.forget(client);
  }
}

void Transactions::multi(Ctx* ctx, ClientState& client, bool asking) {
  client.begin_own_transaction(asking);
  api_.ReplyWithSimpleString(ctx, "OK");
}

void Transactions::discard(Ctx* ctx, ClientState& client) {
  filter_.end_own_transaction(client);
  api_.ReplyWithSimpleString(ctx, "OK");
}

void Transactions::refuse(Ctx* ctx, std::uint64_t client, std::string_view why) {
  if (ClientState* state = clients_.find(client)) filter_.end_own_transaction(*state);
  api_.ReplyWithError(ctx, (std::string(discarded_prefix) + std::string(why)).c_str());
}

void Transactions::queue(Ctx* ctx, ClientState& client, const Command* command,
                         const std::vector<String*>& words) {
  api_.ReplyWithSimpleString(ctx, "QUEUED");
  if (client.aborted) return;
  CommandQueue& queue = filter_.queues.of(client.id);
  const Arguments arguments{api_, nullptr, static_cast<int>(words.size()), words.data()};
  filter_.queues.add(queue, command, arguments, client.queued_keys);
  if (queue.bytes > ClientMemory::little && queue.bytes > memory_.of_a_query())
    api_.DeauthenticateAndCloseClient(ctx, client.id);
  if (filter_.queues.bytes() > ClientMemory::little) end_largest(ctx);
}

// As commands, the reads of the conditions are routed with the transaction, and checked against the user's rights.
void Transactions::add_conditions(const ClientState& client, const std::vector<String*>& exec) {
  if (exec.size() == 1) return;
  CommandQueue& queue = filter_.queues.of(client.id);
  const Arguments arguments{api_, nullptr, static_cast<int>(exec.size()), exec.data()};
  queue.conditions = parse_exec_conditions(arguments.words()).value_or(std::vector<ExecCondition>{});
  for (const ExecCondition& condition : queue.conditions) {
    Strings words(api_);
    words.add(api_.names.of(condition.value ? "get" : "exists"));
    words.add(condition.key);
    const Arguments read{api_, nullptr, 2, words.data()};
    const Command* command = run_as_.find(words.data(), read.count);
    filter_.queues.add(queue, command, read,
                       command != nullptr ? filter_.router.slots_of(*command, read) : KeySlots{});
  }
}

bool Transactions::meets_conditions(Ctx* ctx, CommandQueue& queue, Outcomes& outcomes) {
  std::size_t at = queue.commands.size() - queue.conditions.size();
  for (const ExecCondition& condition : queue.conditions) {
    const auto& read = queue.commands[at++];
    const Answer answer = run_as_.execute(ctx, &queue.words[read.first], read.count);
    if (answer.reply() == nullptr || !answer.error().empty()) {
      outcomes.error = std::string(discarded_prefix).append(answer.error());
      return false;
    }
    CallReply* reply = answer.reply();
    const bool matches = condition.value ? api_.CallReplyType(reply) == reply_type::string &&
                                               api_.text(reply) == *condition.value
                                         : api_.CallReplyInteger(reply) > 0;
    outcomes.is_nil = matches == condition.is_negated;
    if (outcomes.is_nil) return false;
  }
  return true;
}

core::Decision Transactions::decide(ClientState& client) {
  CommandQueue& queue = filter_.queues.of(client.id);
  return filter_.router.judge(queue, client, client.transaction_asking, filter_.time_for(queue)).decision;
}

bool Transactions::waits(std::uint64_t id) {
  ClientState* client = clients_.find(id);
  return client && client->own_transaction && !client->aborted && decide(*client) == core::Decision::hold;
}

// Memory, role, disk and replicas are the same for all commands, so one dry run tells. It uses a stand-in, because the server checks
// most of that only for commands that scripts may run.
std::string Transactions::standing_refusal(Ctx* ctx, CommandQueue& queue) {
  if (!queue.asks_first) return {};
  const auto& first = queue.commands.front();
  const Answer refusal = run_as_.refusal_of(ctx, &queue.words[first.first], first.count);
  if (is_standing(refusal.error())) return std::string(refusal.error());
  unsigned checks = 0;
  for (const auto& entry : queue.commands) {
    if (entry.command) checks |= filter_.router.checks_of(*entry.command, queue.arguments_of(api_, entry));
  }
  if ((checks & Checks::write) == 0) return {};
  if ((api_.GetContextFlags(ctx) & context_flag::replica) != 0)
    return "READONLY You can't write against a read only replica.";
  const Answer of_write(api_, (checks & Checks::deny_oom) != 0
                                  ? api_.Call(ctx, "RESTORE", "cccDMS", "", "0", "")
                                  : api_.Call(ctx, "UNLINK", "cDS", ""));
  return std::string(of_write.error());
}

void Transactions::exec(Ctx* ctx, std::uint64_t id) {
  ClientState* client = clients_.find(id);
  if (!client || !client->own_transaction) return void(api_.ReplyWithError(ctx, "ERR EXEC without MULTI"));
  if (client->aborted) {
    filter_.end_own_transaction(*client);
    return void(api_.ReplyWithError(ctx, previous_errors_text));
  }
  if (!runs_detached(id)) {
    const bool asking = client->transaction_asking;
    CommandQueue queue = take(*client);
    Outcomes outcomes;
    run_all(ctx, queue, id, asking, outcomes);
    filter_.queues.release(queue);
    if (answer(ctx, id, outcomes)) return;
    const auto kept = std::make_shared<Outcomes>(std::move(outcomes));
    return detached_.answer(ctx, [this, id, kept](Ctx* replying) { return answer(replying, id, *kept); });
  }
  const DetachedRuns::Work work = exec_later(id);
  const auto reply_now = [&] {
    const DetachedRuns::Reply reply = work(ctx);
    reply ? detached_.answer(ctx, reply) : void(api_.ReplyWithError(ctx, Router::held_text));
  };
  // What runs outside of the client's command is not tracked for it, and its messages come before the reply. Some clients
  // cannot wait.
  ClientInfo info;
  const bool listens = api_.GetClientInfoById(&info, id) != api_ok ||
                       (info.flags & (client_flag_tracking | client_flag_pubsub)) != 0;
  if (listens || !detached_.start(ctx, id, work)) run_uninterrupted(ctx, reply_now);
}

// A slow script lets the server serve others, and one of them may end this very client: so it is not slow.
void Transactions::run_uninterrupted(Ctx* ctx, const std::function<void()>& work) {
  BriefSetting slow(api_, ctx, "busy-reply-threshold");
  if (!slow.value().empty()) slow.set("0");
  work();
}

bool Transactions::runs_detached(std::uint64_t id) {
  ClientState* client = clients_.find(id);
  if (client == nullptr || client->aborted) return false;
  const CommandQueue& queue = filter_.queues.of(id);
  const auto touches = [&](const auto& entry) {
    return entry.command != nullptr && filter_.needs_to_touch(*client, *entry.command);
  };
  return (queue.runs_long || (client->no_touch && std::ranges::any_of(queue.commands, touches))) &&
         decide(*client) == core::Decision::serve;
}

// The transaction is over for its client, whatever becomes of it.
CommandQueue Transactions::take(ClientState& client) {
  client.end_own_transaction();
  return std::exchange(filter_.queues.of(client.id), {});
}

DetachedRuns::Work Transactions::exec_later(std::uint64_t id) {
  ClientState* client = clients_.find(id);
  if (!client) return [](Ctx*) -> DetachedRuns::Reply { return [](Ctx*) { return true; }; };
  const bool asking = client->transaction_asking;
  const std::shared_ptr<CommandQueue> queue(new CommandQueue(take(*client)), [this](CommandQueue* kept) {
    filter_.queues.release(*kept);
    delete kept;
  });
  return [this, queue, id, asking](Ctx* later) -> DetachedRuns::Reply {
    auto outcomes = std::make_shared<Outcomes>();
    if (!run_all(later, *queue, id, asking, *outcomes)) return nullptr;
    return [this, id, outcomes](Ctx* replying) { return answer(replying, id, *outcomes); };
  };
}

// The server ends a client whose replies take more than its limit, but counts them when they are passed on. What it has of
// its own for a client beside them is less than this.
void Transactions::limit(Outcomes& outcomes) const {
  constexpr std::size_t beside = 64 * 1024;
  if (outcomes.too_large) return outcomes.of.pop_back();
  outcomes.bytes += outcomes.of.back().answer.size();
  if (outcomes.bytes < ClientMemory::little) return;
  const auto limit = memory_.of_a_reply();
  outcomes.too_large = limit != ClientMemory::unlimited && outcomes.bytes > limit + beside;
}

// All of it or, with one error, nothing.
bool Transactions::run_all(Ctx* ctx, CommandQueue& queue, std::uint64_t id, bool asking, Outcomes& outcomes) {
  ClientState* client = clients_.find(id);
  if (!client) return true;
  const Instant now = filter_.time_for(queue);
  Verdict verdict = filter_.router.judge(queue, *client, asking, now);
  if (client->watching && verdict.decision != core::Decision::hold) {
    outcomes.is_nil = !filter_.watches.is_intact(*client, queue.changes, now);
    filter_.watches.end(*client);
    if (outcomes.is_nil) return true;
    verdict.text = error_after_watch(verdict);
  }
  if (verdict.decision != core::Decision::serve) {
    outcomes.error = std::move(verdict.text);
  } else if (const std::string refusal = standing_refusal(ctx, queue); !refusal.empty()) {
    outcomes.error = std::string(discarded_prefix) + refusal;
  }
  if (!outcomes.error.empty()) return verdict.decision != core::Decision::hold;
  filter_.runs_now(id, queue.needs_ownership ? now : Instant{}, asking);
  if (!meets_conditions(ctx, queue, outcomes)) return true;
  queue.commands.resize(queue.commands.size() - queue.conditions.size());
  outcomes.of.reserve(queue.commands.size());
  bool admitted = queue.asks_first;  // the server asks once, not before each command
  for (const auto& queued : queue.commands) {
    const std::string_view error =
        outcomes.of.emplace_back(run(ctx, queue, queued, id, admitted)).answer.error();
    const bool refused = !queued.command || !queued.command->script;  // a script's error comes from within
    if (!admitted && refused && is_standing(error)) {
      outcomes.error = std::string(discarded_prefix).append(error);
      return true;
    }
    admitted |= queued.command && queued.command->write && !error.starts_with("NOPERM");
    limit(outcomes);
  }
  return true;
}

bool Transactions::answer(Ctx* ctx, std::uint64_t client, const Outcomes& outcomes) {
  if (outcomes.is_nil) return api_.ReplyWithNullArray(ctx) == api_ok;
  if (!outcomes.error.empty()) return api_.ReplyWithError(ctx, outcomes.error.c_str()) == api_ok;
  const auto has_come = [](const Outcome& outcome) { return outcome.answer.has_come(); };
  if (!std::ranges::all_of(outcomes.of, has_come)) return false;
  api_.ReplyWithArray(ctx, static_cast<long>(outcomes.of.size()));
  for (const Outcome& outcome : outcomes.of) {
    if (outcome.zeros == 0) outcome.answer.pass_on(ctx, client);
    if (outcome.zeros > 1) api_.ReplyWithArray(ctx, outcome.zeros);
    for (int i = 0; i < outcome.zeros; ++i) api_.ReplyWithLongLong(ctx, 0);
  }
  if (outcomes.too_large) api_.DeauthenticateAndCloseClient(ctx, client);
  return true;
}

Transactions::Outcome Transactions::run(Ctx* ctx, CommandQueue& queue, const CommandQueue::Entry& entry,
                                        std::uint64_t client, bool admitted) {
  const Command* command = entry.command;
  String** words = &queue.words[entry.first];
  const int count = entry.count;
  const Arguments arguments = queue.arguments_of(api_, entry);
  if (command) {
    if (auto text = filter_.router.refusal_of(*command, arguments); !text.empty())
      return {{api_, std::move(text)}};
  }
  const Special special = command ? command->special : Special::none;
  ClientState* state = clients_.find(client);
  if (!(state && access_.may_do_all(*state)) && !access_.user_may(client, words, count)) {
    const Answer denial = run_as_.refusal_of(ctx, words, count);
    return {{api_, changed_acl_text(denial.error())}};
  }
  const bool scripts = command && command->script;
  const TransactionScope transaction;
  Answer answer = run_as_.execute(ctx, words, count, {command && !scripts, admitted && !scripts, queue.slot});
  if (special == Special::readonly || special == Special::readwrite) {
    state = clients_.find(client);
    if (state && answer.error().empty())
      state->readonly = special == Special::readonly && state->confirms != ClientState::Confirms::yes;
  }
  // WAIT cannot wait inside of a transaction, and whose writes it would count is not known here: of this
  // transaction's none has reached anybody.
  const bool waits = command && command->name.starts_with("wait") && answer.error().empty();
  return {std::move(answer), !waits ? 0 : command->name == "waitaof" ? 2 : 1};
}

}  // namespace vswim::module
