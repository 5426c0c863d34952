#include "module/filter/filter.hpp"

#include <string>
#include <utility>

#include "base/text.hpp"
#include "core/registers/metadata.hpp"
#include "module/filter/cluster_forms.hpp"
#include "module/server_api/answer.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

using core::Decision;

namespace {

constexpr std::string_view disguise = "swim.call";

// Of an order that may wait before it runs. A server that is a replica then, or is one now and about to be primary, would
// refuse a write, which this module judges anew. What else the server has against writes it says when the command runs, as
// it does in scripts.
unsigned checks_of_late(const Command& command, unsigned checks) {
  const bool writes = (checks & Checks::write) != 0 && !command.noscript;
  return writes ? (checks & ~(Checks::write | Checks::deny_oom)) | Checks::may_replicate : checks;
}

// A script in a transaction runs at EXEC.
bool may_run_script(const Command& command, ClientState& client) {
  if (command.special == Special::multi) client.sent_script_since_multi = false;
  client.sent_script_since_multi |= command.script;
  return command.script || (command.special == Special::exec && client.sent_script_since_multi);
}

KeyLookup lookup_without_touching(const Api& api) {
  constexpr int first_with_safe_calls = 0x00080100;  // 8.1
  return api.GetServerVersion() >= first_with_safe_calls ? KeyLookup::call : KeyLookup::approximate;
}

}  // namespace

Filter::Filter(const Api& server, Ctx* context, const CommandTable& commands, SpecialCommands specials,
               ClientTable& clients, const core::RoutingTable& routing, const Situation& situation_now,
               Fence& the_fence, Access& the_access, const OrderNames& names, Hooks the_hooks)
    : api(server),
      ctx(context),
      table(routing),
      situation(situation_now),
      fence(the_fence),
      access(the_access),
      hooks(std::move(the_hooks)),
      router(api, ctx, commands, specials, table, situation, fence, hooks.silently_changed, hooks.arrives),
      replacement(api, ctx, access, names, router, situation, statistics),
      inner(api, ctx, commands, table, situation, access, router, replacement),
      tracking(api),
      commands_(commands),
      specials_(specials),
      clients_(clients) {}

// The server may refuse CLIENT NO-TOUCH, or queue it, so the result is read from the server.
KeyLookup Filter::lookup_for(ClientState& client) const {
  if (client.no_touch_may_change) {
    const ListedClient listed = list_client(api, ctx, client.id);
    client.no_touch = listed.no_touch || listed.id == 0;
    client.no_touch_may_change = client.in_transaction;
  }
  return client.no_touch ? lookup_without_touching(api) : KeyLookup::open;
}

// Nearly all commands end at passes_at_once().
void Filter::look_at(FilterCtx* filter, bool by_own_name) {
  const Arguments arguments{api, filter, api.CommandFilterArgsCount(filter)};
  if (arguments.count < 1) return;
  const std::uint64_t id = api.CommandFilterGetClientId(filter);
  ClientState* client = clients_.find(id);
  const Command* command = commands_.find(arguments[0]);
  if (situation.beside_others) client = clients_.verified(client, client_address(filter));
  if (!command && OrderNames::is_internal(arguments[0])) return on_own_name(arguments, client);
  if (!client) return on_nobodys_command(id, command, arguments);
  const KeyLookupScope lookup(api, client->may_have_no_touch() ? lookup_for(*client) : KeyLookup::open);
  if (situation.counting_usage && calls_ == 0) hooks.before(id);
  if (situation.script_silence != Duration{} && command && may_run_script(*command, *client))
    announce_script();

  static const Command unknown;
  const Call call{arguments, command ? *command : unknown, *client, std::exchange(client->asking, false),
                  std::exchange(client->caching, false)};
  const Order left_over = std::exchange(client->order, Order::none);  // the server refused to carry it out
  if (left_over != Order::none) drop_order_word(*client);
  client->waiting_slot = ClientState::no_slot;
  client->brings_keys = client->is_in_module = false;
  if (call.command.of_module) on_command_of_module(call);
  client->reply = ClientState::Reply::is_free;
  inner.outermost(id, call.asking, client->readonly);
  if (std::exchange(client->own_exec, false)) end_own_transaction(*client);  // whatever EXEC was answered
  if (client->own_transaction) {
    client->aborted |= left_over == Order::queue;
    return specials_.in_own_transaction(*this, call);
  }
  if (!table.policy.routes_by_slot && !by_own_name) return command ? in_set(call) : void();
  if (client->in_transaction && specials_.on_queued(*this, call)) return;
  if (!command || passes_at_once(call)) return;
  if (is_treated(call)) return;
  const Command* part = command->container ? router.subcommand(*command, arguments) : command;
  if (!part) return;  // the server will say that there is no such subcommand
  const Call whole{arguments, *part, *client,
                   call.asking || (client->in_transaction && client->transaction_asking)};
  part->has_keys() ? on_keys(whole) : on_keyless(whole);
}

// SWIM.STATUS is CLUSTER STATUS, and SWIM.CLUSTER is CLUSTER where clients are to see none. A script's command has room
// for one word more, which is the order's: there these names are unknown.
void Filter::on_own_name(const Arguments& arguments, ClientState* client) {
  const std::string name(OrderNames::behind_prefix(arguments[0]));
  if (client) drop_order_word(*client);
  if (equal_ignoring_case(name, "all")) return;
  const bool subcommand = is_status_question(name) || is_recovery_command(name);
  if (!client || !(subcommand || (!table.policy.routes_by_slot && equal_ignoring_case(name, "cluster"))))
    return replacement.disown(arguments, client);
  if (subcommand) api.CommandFilterArgInsert(arguments.filter, 1, api.make(name));
  api.CommandFilterArgReplace(arguments.filter, 0, api.make(api.names.of("cluster")));
  look_at(arguments.filter, true);
}

void Filter::drop_order_word(ClientState& client) const {
  if (client.order_word) api.FreeString(nullptr, std::exchange(client.order_word, nullptr));
}

Access::Verdict Filter::foresee(const Call& call) {
  const bool busy =
      inner.user_script_runs() && (router.checks_of(call.command, call.arguments) & Checks::busy) == 0;
  if (busy) return Access::Verdict::refused;
  if (!call.command.pubsub) return replacement.rights_for_now(call);
  call.arguments.copy_to(words_);
  return access.of(call.client, words_.data(), call.arguments.count);
}

void Filter::note_effects(const Command& command, const Arguments& arguments) {
  untouched.before(command, arguments);
  if (command.of_module)
    return note_write_of_module(command, arguments, clients_.find(inner.running_client()));
  if (command.plain) return;
  if (command.name.starts_with("function")) router.functions_changed();
  if (command.name.starts_with("acl") || command.special == Special::password) access.users_changed();
}

// The filters of other modules come before this one, and must not rewrite a command twice. So they see it under another name.
CallReply* Filter::call_for_client(Ctx* context, const char* format, std::span<String*> words,
                                   bool releases_words) {
  const std::string name(situation.beside_others ? disguise : api.text(words.front()));
  const auto rest = words.subspan(situation.beside_others ? 0 : 1);
  call_expected_ = true;
  let_go_ = words.first(releases_words ? words.size() : 0);
  ++calls_;
  CallReply* reply = api.CallAsTyped(context, name.c_str(), format, rest.data(), rest.size());
  --calls_;
  call_expected_ = false;
  let_go_ = {};
  return reply;
}

void Filter::on_command_during_call(FilterCtx* filter) {
  const bool is_expected = call_expected_ && (!situation.beside_others ||
                                              api.text(api.CommandFilterArgGet(filter, 0)) == disguise);
  if (!is_expected)
    return calls_ > 0 ? look_at(filter, false)
                      : on_trusted_call({api, filter, api.CommandFilterArgsCount(filter)});
  call_expected_ = false;
  if (situation.beside_others) api.CommandFilterArgDelete(filter, 0);
  for (String*& word : std::exchange(let_go_, {})) api.FreeString(nullptr, std::exchange(word, nullptr));
}

// A call is not judged if it is this module's own, or comes during replication or a load. If it is CLUSTER, it is from a callback of
// another module, and the server could not answer it.
void Filter::on_trusted_call(const Arguments& arguments) {
  const Command* command =
      situation.beside_others && table.policy.presents_cluster ? commands_.find(arguments[0]) : nullptr;
  if (command != nullptr && command->special == Special::cluster)
    replacement.inner_order(arguments, Checks::any_state);
}

void Filter::no_command_runs() {
  inner.no_command_runs();
  if (inner.client() == stream_) inner.outermost(0, false, false);
}

void Filter::runs_now(std::uint64_t client, Instant owned_at, bool asking) {
  const ClientState* state = clients_.find(client);
  inner.outermost(client, asking, state && state->readonly);
  inner.let_through(owned_at);
  if (owned_at != Instant{}) fence.served(table);
}

Instant Filter::time_for(const Command& command) {
  return command.script ? runtime::instant_now() : fence.about_now(table);
}

Instant Filter::time_for(const CommandQueue& queue) {
  return queue.runs_long ? runtime::instant_now() : fence.about_now(table);
}

// Like GETSET, it replies before it writes.
static bool is_set_with_get(const Call& call) {
  if (call.command.name != "set") return false;
  for (int i = 3; i < call.arguments.count; ++i) {
    if (call.arguments.has_option(i, "get")) return true;
  }
  return false;
}

// Nothing about it is special, and its slot is served here as ever.
bool Filter::passes_at_once(const Call& call) {
  const Command& command = call.command;
  if (!command.plain || call.client.in_transaction || situation.exporting) return false;
  const int count = call.arguments.count;
  const int last = command.last < 0 ? count + command.last : command.last;
  if (last >= count || last < command.first) return false;
  const core::Slot slot = core::key_slot(call.arguments[command.first]);
  for (int i = command.first + command.step; i <= last; i += command.step) {
    if (core::key_slot(call.arguments[i]) != slot) return false;
  }
  const Instant now = fence.about_now(table);
  if (!core::serves_as_ever(table, slot, now) || is_paused()) return false;
  if (confirms(call.client)) {
    if (!command.confirms_directly || is_set_with_get(call) || call.client.may_be_subscribed ||
        !hooks.lets_through(slot, command.write))
      return false;
    if (command.write) call.client.reply = ClientState::Reply::awaits_write;
  }
  inner.let_through(now);
  fence.served_plain(table);
  return true;
}

bool Filter::refuses_old_copy(const Call& call) {
  if (!table.read_bound.is_set || !router.is_copy_too_old(call.command, time_for(call.command))) return false;
  replacement.refuse(call, Router::too_old_text);
  return true;
}

bool Filter::is_treated(const Call& call) {
  const Command& command = call.command;
  if (command.special == Special::none) return false;
  if (command.special == Special::keyspace && table.holds_all_commands(runtime::instant_now()) &&
      !call.client.in_transaction)
    return stop(call, {Decision::hold, ""}), true;
  if (command.special == Special::keyspace && refuses_old_copy(call)) return true;
  const SpecialCommand& special = specials_.find(command.special, !table.policy.routes_by_slot);
  if (special.refused && !command.has_keys()) {
    const std::string text = router.refusal_of(command, call.arguments);
    if (!text.empty()) return replacement.fail(call, text), true;
  }
  if (special.before && special.before(*this, call)) return true;
  // What has keys is routed first.
  if (command.has_keys() || !router.is_answered_here(command, call.arguments)) return false;
  replacement.order(call, Order::act, router.checks_of(command, call.arguments));
  return true;
}

void Filter::on_keys(const Call& call) {
  const Command& command = call.command;
  ClientState& client = call.client;
  const KeySlots keys = router.slots_of(command, call.arguments);
  if (keys.slot == ClientState::no_slot) return on_keyless(call);
  if (client.in_transaction && command.no_multi) return;  // the server refuses it
  const Instant now = time_for(command);
  Verdict verdict = router.judge_keys(call, keys, now);
  if (client.in_transaction && (verdict.decision != Decision::serve || situation.native_replica) &&
      ends_with_nil(call))
    return call.arguments.replace_with(api.names.of("ping"));
  // That a key has moved is not told while a replica may still have it: after a failover it would be read here again.
  if (verdict.decision == Decision::ask && confirms(client) && !client.in_transaction &&
      !cannot_wait(client) && !hooks.lets_through(static_cast<core::Slot>(keys.slot), false)) {
    if (command.special == Special::watch) return on_watch(call, true);
    if (command.blocking && on_blocking(call, keys.slot, true)) return;
    return replacement.order(call, Order::hold,
                             checks_of_late(command, router.checks_of(command, call.arguments)));
  }
  const bool is_changing_hands = verdict.decision == Decision::hold;
  // Only the server can do it, and EXEC, or the slot's leaving, is judged anew.
  const bool binds = command.special == Special::watch || (command.pubsub && command.noscript);
  if (binds && is_changing_hands) verdict = {};
  const bool held = verdict.decision == Decision::hold;
  if (held && command.blocking && on_blocking(call, keys.slot, held)) return;
  if (verdict.decision != Decision::serve) return stop(call, verdict);
  // An EXEC that the module can only abort would not name the cause.
  if (client.in_transaction && !situation.server_transactions && queues.of(client.id).several_slots)
    return replacement.refuse(call, Router::crossslot_text);
  if (const auto text = router.refusal_of(command, call.arguments); !text.empty())
    return replacement.fail(call, text);
  if (command.special == Special::publish)
    on_publish(call);
  else if (router.is_answered_here(command, call.arguments))
    replacement.order(call, Order::act, command.checks);
  else if (!binds && (awaits_replicas(call, keys.slot) || puts_off(call, keys.slot)))
    return;
  if (command.pubsub) note_subscription(call);
  if (client.in_transaction) return;  // nothing runs before EXEC
  if (command.special == Special::watch) on_watch(call, is_changing_hands);
  inner.let_through(now);
  fence.served(table);
  if (command.script) inner.script_begins(command, call.arguments, keys.slot);
  if (command.blocking) on_blocking(call, keys.slot, held);
}

void Filter::on_watch(const Call& call, bool is_held) {
  if (foresee(call) == Access::Verdict::refused) return;
  watches.on_watch(call, situation.native_replica && !is_held, must_run_transaction(call.client, true));
}

void Filter::on_keyless(const Call& call) {
  const Command& command = call.command;
  ClientState& client = call.client;
  if (refuses_old_copy(call)) return;
  inner.let_through(Instant{});
  if (command.may_flush()) {
    const auto text = router.refusal_of(command, call.arguments);
    if (!text.empty()) return replacement.fail(call, text);
  }
  if (command.script && !client.in_transaction)
    inner.script_begins(command, call.arguments, ClientState::no_slot);
  if (command.pubsub) note_subscription(call);
  if (!command.write && !command.may_write) return;
  const bool publishes = command.special == Special::publish;
  if (situation.native_replica && !table.arriving) {
    if (publishes) return on_publish(call);
    if (!client.in_transaction && table.holds_all_commands(time_for(command)))
      return stop(call, {Decision::hold, ""});
    return void(command.script && puts_off(call, ClientState::no_slot));
  }
  if (client.in_transaction) return publishes ? on_publish(call) : void();
  const Instant now = time_for(command);
  const Verdict verdict = router.judge_keyless(call, now);
  if (verdict.decision != Decision::serve) return stop(call, verdict);
  if (publishes)
    on_publish(call);
  else if (awaits_replicas(call, ClientState::no_slot) || puts_off(call, ClientState::no_slot))
    return;
  inner.let_through(now);
  fence.served(table);
}

bool Filter::cannot_wait(const ClientState& client) const {
  constexpr int refuses_subscribers = 0x00080100;  // 8.1
  return client.may_be_subscribed && has_flag(api, client, client_flag_pubsub) &&
         api.GetServerVersion() >= refuses_subscribers;
}

void Filter::stop(const Call& call, const Verdict& verdict) {
  if (verdict.decision != Decision::hold) return replacement.refuse(call, verdict.text);
  ++counters.held;
  // CLIENT PAUSE can have them wait: for a moment it holds all writes of this node, as the server itself does in
  // cluster mode whenever something is handed over. Not those of a slow script, which end the server then; during one
  // it refuses this command anyway.
  if (cannot_wait(call.client)) {
    constexpr const char* milliseconds = "50";
    const bool busy = (api.GetContextFlags(ctx) & context_flag::script) != 0;
    if (!busy && !is_paused())
      const Reply paused(api, api.Call(ctx, "CLIENT", "ccc", "PAUSE", milliseconds, "WRITE"));
    return replacement.order(call, Order::hold, Checks::may_replicate);
  }
  // What the server would say of a write here and now is not asked: it runs later, and maybe elsewhere.
  replacement.order(call, Order::hold, call.command.checks & (Checks::loading | Checks::stale));
}

// Its answer waits until no failover can lose what it tells, and so this module runs it: reads as well, for they may
// show what somebody else has just written.
bool Filter::awaits_replicas(const Call& call, std::int32_t slot) {
  // MIGRATE's connection: the source drops a key when this shard keeps it.
  if (table.keeps_arrivals && !confirms(call.client) && call.command.special == Special::import_keys &&
      slot != ClientState::no_slot && table.mode[static_cast<std::size_t>(slot)] == core::SlotMode::importing)
    call.client.brings_keys = true;
  if (!confirms(call.client) || call.client.in_transaction) return false;
  const Command& command = call.command;
  const bool lasts = slot != ClientState::no_slot && hooks.lets_through(static_cast<core::Slot>(slot), false);
  const bool reads = !command.write && !command.may_write && !command.script && !command.blocking;
  if (reads && lasts && command.confirms_directly) return false;
  if (cannot_wait(call.client)) {
    replacement.fail(call, std::string("ERR ") + cannot_wait_text);
  } else if (!call.command.blocking || !on_blocking(call, slot, true)) {
    replacement.order(call, Order::hold, checks_of_late(command, router.checks_of(command, call.arguments)));
  }
  return true;
}

// What CLIENT PAUSE puts off would run without coming by here again, and its slot may be elsewhere by then:
// the server puts off an order, which is judged when it is carried out. Scripts that only read run at once
// where only writes are paused, and an order that runs scripts could not.
bool Filter::puts_off(const Call& call, std::int32_t slot) {
  const Command& command = call.command;
  if (call.client.in_transaction || !(command.plain || command.write || command.may_write) || !is_paused())
    return false;
  const unsigned checks = router.checks_of(command, call.arguments);
  if (command.script && (checks & (Checks::write | Checks::may_replicate)) == 0) return false;
  // An order of such a client could not wait for a key: the server puts off the command itself (BlockingCommands::review).
  if (command.blocking && asks_to_wait(command, call.arguments) &&
      (command.of_module || cannot_wait(call.client))) {
    put_off.insert(call.client.id);
    return false;
  }
  if (is_refused_now(call))
    replacement.order(call, Order::hold, checks);  // which the server refuses before it looks at the pause
  else if (!command.blocking || !on_blocking(call, slot, true))
    replacement.order(call, Order::hold, checks_of_late(command, checks));
  return true;
}

// For lack of replicas or memory, or because the disk fails. The server knows of the memory before the last command:
// who would wait for a key is not judged by that.
bool Filter::is_refused_now(const Call& call) {
  if (!call.command.write || call.command.noscript) return false;
  call.arguments.copy_to(words_);
  const Answer refusal(api, call_for_client(ctx, call.command.blocking ? "vDS" : "vDMS", words_, false));
  return !refusal.error().empty();
}

// True: it waits in this module's hands. Few do, and the server serves what is there already.
bool Filter::on_blocking(const Call& call, std::int32_t slot, bool held) {
  // The server crashes if a call that another module has blocked is aborted, so such a command is held like one that does not block.
  if (!asks_to_wait(call.command, call.arguments) || (held && call.command.of_module)) return false;
  const bool can_look = api.key_lookup == KeyLookup::open && call.command.special != Special::stream_read;
  if (!held && (call.command.of_module || !hooks.may_wait_here(call.client) ||
                (can_look && router.finds_a_key(call.command, call.arguments)))) {
    call.client.waiting_slot = slot;
    somebody_may_wait = true;
    call.client.waiting_writes = call.command.write;
    call.client.is_in_module = false;  // It waits for keys, so it can be redirected.
    return false;
  }
  replacement.order(call, Order::wait, checks_of_late(call.command, call.command.checks));
  return true;
}

// The server publishes it here, this module elsewhere. Where it may still be refused or put off, it runs as a
// call of this module, and the others are told when it has.
void Filter::on_publish(const Call& call) {
  call.arguments.copy_to(words_);
  const bool now = !call.client.in_transaction &&
                   replacement.rights_for_now(call) == Access::Verdict::allowed &&
                   hooks.published(words_.data(), call.command.has_keys());
  // MONITOR would show the order's name if the server runs it in a transaction.
  const unsigned quiet = call.client.in_transaction ? Checks::quiet : 0U;
  if (!now) replacement.order(call, Order::act, call.command.checks | quiet);
}

void Filter::note_subscription(const Call& call) {
  const std::uint64_t client = call.client.id;
  const Arguments& arguments = call.arguments;
  const std::string_view name = call.command.name;
  if (call.command.subscribes) call.client.may_be_subscribed = true;
  if (!call.command.noscript || foresee(call) == Access::Verdict::refused) return;
  if (name == "ssubscribe") {
    for (int i = 1; i < arguments.count; ++i) subscribers.subscribed(client, arguments[i]);
  } else if (name == "sunsubscribe") {
    if (arguments.count == 1) subscribers.forget(client);
    for (int i = 1; i < arguments.count; ++i) subscribers.unsubscribed(client, arguments[i]);
  }
}

}  // namespace vswim::module
