#include "module/clients/transactions.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <set>
#include <utility>

#include "module/server_api/brief_setting.hpp"
#include "module/server_api/client_list.hpp"
#include "runtime/node.hpp"

namespace vswim::module {
namespace {

constexpr std::string_view discarded = "EXECABORT Transaction discarded because of: ";
constexpr const char* previous_errors = "EXECABORT Transaction discarded because of previous errors.";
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

Transactions::~Transactions() {
  for (auto& [client, queue] : queues_) release(queue);
}

void Transactions::release(Queue& queue) {
  constexpr std::size_t spare_words_max = 256;
  for (String* word : queue.words) {
    if (word) api_.FreeString(nullptr, word);
  }
  queued_bytes_ -= queue.bytes;
  if (!queue.words.empty() && queue.words.capacity() <= spare_words_max) {
    queue.commands.clear();
    queue.words.clear();
    spare_.commands.swap(queue.commands);
    spare_.words.swap(queue.words);
  }
  queue = Queue{};
}

Instant Transactions::time_for(const Queue& queue) {
  return queue.runs_long ? runtime::instant_now() : filter_.fence.about_now(filter_.table);
}

void Transactions::end_largest(Ctx* ctx) {
  std::set<std::uint64_t> spared;  // CLIENT NO-EVICT
  while (queued_bytes_ > memory_.of_all()) {
    const auto bytes = [&](const auto& entry) {
      return spared.contains(entry.first) ? 0 : entry.second.bytes;
    };
    const auto largest = std::ranges::max_element(queues_, {}, bytes);
    if (largest == queues_.end() || bytes(*largest) == 0) return;
    const std::uint64_t client = largest->first;
    if (list_client(api_, ctx, client).keeps_memory) {
      spared.insert(client);
      continue;
    }
    ++filter_.counters.evicted;
    api_.DeauthenticateAndCloseClient(ctx, client);
    forget(client);
  }
}

void Transactions::forget(std::uint64_t client) {
  const auto found = queues_.find(client);
  if (found == queues_.end()) return;
  release(found->second);
  queues_.erase(found);
}

void Transactions::multi(Ctx* ctx, ClientState& client, bool asking) {
  client.begin_own_transaction(asking);
  api_.ReplyWithSimpleString(ctx, "OK");
}

void Transactions::discard(Ctx* ctx, ClientState& client) {
  forget(client.id);
  client.end_own_transaction();
  api_.ReplyWithSimpleString(ctx, "OK");
}

void Transactions::refuse(Ctx* ctx, std::uint64_t client, std::string_view why) {
  forget(client);
  if (ClientState* state = clients_.find(client)) state->end_own_transaction();
  api_.ReplyWithError(ctx, (std::string(discarded) + std::string(why)).c_str());
}

void Transactions::queue(Ctx* ctx, ClientState& client, const Command* command,
                         const std::vector<String*>& words) {
  api_.ReplyWithSimpleString(ctx, "QUEUED");
  if (client.aborted) return;
  Queue& queue = queues_[client.id];
  if (queue.commands.empty()) std::swap(queue, spare_);
  queue.commands.push_back({command, queue.words.size(), static_cast<int>(words.size())});
  for (String* word : words) {
    queue.words.push_back(api_.HoldString(nullptr, word));
    const std::size_t bytes = api_.text(word).size() + sizeof(void*);
    queue.bytes += bytes;
    queued_bytes_ += bytes;
  }
  if (command) {
    queue.runs_long |= command->script || command->name.starts_with("debug");
    const bool may_write = command->write || command->may_write;
    client.own_writes |= may_write;
    queue.needs_ownership |= may_write || command->has_keys();
    queue.asks_first |= command->script || command->name == std::string_view("config|set") ||
                        (command->deny_oom && queue.changes && !queue.deny_oom);
    queue.changes |= may_write;
    queue.deny_oom |= command->deny_oom;
    const std::int32_t slot = client.queued_slot;
    queue.keyless_writes |= may_write && slot == ClientState::no_slot;
    if (slot != ClientState::no_slot) {
      queue.several_slots |=
          client.queued_cross || (queue.slot != ClientState::no_slot && queue.slot != slot);
      queue.slot = slot;
    }
  }
  if (queue.bytes > ClientMemory::little && queue.bytes > memory_.of_a_query())
    api_.DeauthenticateAndCloseClient(ctx, client.id);
  if (queued_bytes_ > ClientMemory::little) end_largest(ctx);
}

Verdict Transactions::judge(Queue& queue, ClientState& client, bool asking, Instant now) {
  const bool one_slot = queue.slot != ClientState::no_slot && !queue.several_slots && !queue.keyless_writes;
  if (one_slot && !filter_.situation.exporting &&
      core::serves_as_ever(filter_.table, static_cast<core::Slot>(queue.slot), now))
    return {};
  if (queue.several_slots)
    return {core::Decision::crossslot, "CROSSSLOT Keys in request don't hash to the same slot"};
  if (queue.slot != ClientState::no_slot) {
    std::vector<Router::WholeCommand> all;
    for (Queued& queued : queue.commands) {
      if (queued.command) all.push_back({queued.command, &queue.words[queued.first], queued.count});
    }
    Verdict verdict = filter_.router.judge_together(static_cast<core::Slot>(queue.slot), all, client, asking);
    if (verdict.decision != core::Decision::serve) return verdict;
  }
  for (Queued& queued : queue.commands) {
    if (!queued.command) continue;
    const Arguments words = words_of(queue, queued);
    Verdict verdict = filter_.router.judge({words, *queued.command, client, asking});
    if (verdict.decision != core::Decision::serve) return verdict;
  }
  return {};
}

bool Transactions::waits(std::uint64_t id) {
  ClientState* client = clients_.find(id);
  const auto found = queues_.find(id);
  if (!client || !client->own_transaction || client->aborted || found == queues_.end()) return false;
  return judge(found->second, *client, client->own_asking, time_for(found->second)).decision ==
         core::Decision::hold;
}

// Memory, role, disk and replicas are the same for all of them: asked for the first of each kind, where the
// server would not refuse the first that changes something.
std::string Transactions::standing_refusal(Ctx* ctx, Queue& queue) {
  bool first = true, write = true, oom = true;
  if (!queue.asks_first) return {};
  for (Queued& queued : queue.commands) {
    if (!queued.command) continue;
    const bool asks = first || (write && queued.command->write) || (oom && queued.command->deny_oom);
    if (!asks) continue;
    first = false;
    write &= !queued.command->write;
    oom &= !queued.command->deny_oom;
    const Answer refusal = run_as_.refusal_of(ctx, &queue.words[queued.first], queued.count);
    const std::string_view text = refusal.error();
    if (!text.empty() && !text.starts_with("NOPERM")) return std::string(text);
  }
  return {};
}

void Transactions::exec(Ctx* ctx, std::uint64_t id) {
  ClientState* client = clients_.find(id);
  if (!client || !client->own_transaction) return void(api_.ReplyWithError(ctx, "ERR EXEC without MULTI"));
  if (client->aborted) {
    client->end_own_transaction();
    forget(id);
    return void(api_.ReplyWithError(ctx, previous_errors));
  }
  if (!runs_long(id)) {
    const bool asking = client->own_asking;
    Queue queue = take(*client);
    Outcomes outcomes;
    run_all(ctx, queue, id, asking, outcomes);
    release(queue);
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

bool Transactions::runs_long(std::uint64_t id) {
  const auto found = queues_.find(id);
  ClientState* client = clients_.find(id);
  return client && found != queues_.end() && found->second.runs_long &&
         judge(found->second, *client, client->own_asking, runtime::instant_now()).decision ==
             core::Decision::serve;
}

// The transaction is over for its client, whatever becomes of it.
Transactions::Queue Transactions::take(ClientState& client) {
  client.end_own_transaction();
  return std::exchange(queues_[client.id], Queue{});
}

DetachedRuns::Work Transactions::exec_later(std::uint64_t id) {
  ClientState* client = clients_.find(id);
  if (!client) return [](Ctx*) -> DetachedRuns::Reply { return [](Ctx*) { return true; }; };
  const bool asking = client->own_asking;
  const std::shared_ptr<Queue> queue(new Queue(take(*client)), [this](Queue* kept) {
    release(*kept);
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
bool Transactions::run_all(Ctx* ctx, Queue& queue, std::uint64_t id, bool asking, Outcomes& outcomes) {
  ClientState* client = clients_.find(id);
  if (!client) return true;
  const Instant now = time_for(queue);
  Verdict verdict = judge(queue, *client, asking, now);
  if (verdict.decision != core::Decision::serve) {
    outcomes.error = std::move(verdict.text);
  } else if (const std::string refusal = standing_refusal(ctx, queue); !refusal.empty()) {
    outcomes.error = std::string(discarded) + refusal;
  }
  if (!outcomes.error.empty()) return verdict.decision != core::Decision::hold;
  filter_.runs_now(id, queue.needs_ownership ? now : Instant{}, asking);
  outcomes.of.reserve(queue.commands.size());
  bool admitted = queue.asks_first;  // the server asks once, not before each command
  for (Queued& queued : queue.commands) {
    const std::string_view error =
        outcomes.of.emplace_back(run(ctx, queued.command, words_of(queue, queued), id, admitted))
            .answer.error();
    const bool refused = !queued.command || !queued.command->script;  // a script's error comes from within
    if (!admitted && refused && is_standing(error)) {
      outcomes.error = std::string(discarded).append(error);
      return true;
    }
    limit(outcomes);
    admitted |= queued.command && (queued.command->write || queued.command->may_write);
  }
  return true;
}

bool Transactions::answer(Ctx* ctx, std::uint64_t client, const Outcomes& outcomes) {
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

Transactions::Outcome Transactions::run(Ctx* ctx, const Command* command, const Arguments& arguments,
                                        std::uint64_t client, bool admitted) {
  String** words = arguments.list;
  const int count = arguments.count;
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
  Answer answer = run_as_.execute(ctx, words, count, command && !scripts, admitted && !scripts);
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
