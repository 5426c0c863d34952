#include "module/clients/held_clients.hpp"

#include <algorithm>
#include <utility>

namespace vswim::module {

void HeldClients::hold(Ctx* ctx, std::vector<String*> words, bool asking) {
  const std::uint64_t id = api_.GetClientId(ctx);
  const bool resp3 = (api_.GetContextFlags(ctx) & context_flag::resp3) != 0;
  const std::shared_ptr<Held> held(new Held{id, {api_, words}, asking, resp3});
  // The filter could not decide, or what it waited for has just come.
  const bool goes = !waits(*held);
  if (goes && !runs_detached(*held) && answer(ctx, held)) return;
  const bool can_wait = waiting_.wait(ctx, {[this, held](Ctx* replying) { return answer(replying, held); },
                                            [this, held] {
                                              if (held->detached.gone) held->detached.gone();
                                              forget(held->client);
                                            },
                                            [held] { return held->word || held->reply; }});
  if (!can_wait) tracked_reads_.forget(id);
  if (!can_wait && held->reply)
    return void(api_.ReplyWithError(ctx, held->word ? Confirmations::unknown_text : DetachedRuns::late_text));
  if (!can_wait && words.empty()) return transactions_.exec(ctx, id);  // says so, and the transaction is over
  if (!can_wait && goes && runs_detached(*held))
    return transactions_.run_uninterrupted(ctx, [&] { run(ctx, *held), tell(ctx, *held); });
  if (!can_wait) {
    api_.ReplyWithError(ctx, Router::held_text);
    return;
  }
  held_.push_back(held);
  if (goes && !held->reply) waiting_.wake(id);
}

bool HeldClients::waits(Held& held) {
  auto& words = held.words.list;
  ClientState* state = clients_.find(held.client);
  if (words.empty())
    return transactions_.waits(held.client) ||
           (state && transactions_.writes(held.client) && waits_for_pause());
  const int count = static_cast<int>(words.size());
  const Command* command = run_as_.find(words.data(), count);
  if (!state || !command) return false;
  const Arguments arguments{api_, nullptr, count, words.data()};
  if (filter_.router.holds({arguments, *command, *state, held.asking})) return true;
  const unsigned checks = filter_.router.checks_of(*command, arguments);
  return (checks & (Checks::write | Checks::may_replicate)) != 0 && waits_for_pause();
}

bool HeldClients::waits_for_pause() {
  const bool paused = api_.writes_are_paused();
  paused_ |= paused;
  return paused;
}

// Whoever is refused is so at once.
bool HeldClients::runs_detached(Held& held) {
  auto& words = held.words.list;
  if (words.empty()) return transactions_.runs_detached(held.client);
  ClientState* state = clients_.find(held.client);
  const int count = static_cast<int>(words.size());
  const Command* command = run_as_.find(words.data(), count);
  const Arguments arguments{api_, nullptr, count, words.data()};
  return state && command && (command->script || filter_.needs_to_touch(*state, *command)) &&
         filter_.router.judge({arguments, *command, *state, held.asking}).decision == core::Decision::serve;
}

void HeldClients::review(std::uint64_t table_builds) {
  if (held_.empty() || (std::exchange(reviewed_, table_builds) == table_builds && !paused_)) return;
  paused_ = false;
  for (const auto& held : held_) {
    if (!waits(*held)) waiting_.wake(held->client);
  }
}

bool HeldClients::answer(Ctx* ctx, const std::shared_ptr<Held>& shared) {
  bool answered = false;
  if (shared->word || shared->reply) {
    answered = tell(ctx, *shared);
  } else if (shared->detached.answer) {
    answered = shared->detached.answer(ctx);
  } else {
    answered = begin(ctx, shared);
  }
  if (!answered) return false;
  tracked_reads_.after_reply(ctx, shared->client);
  forget(shared->client);
  return true;
}

bool HeldClients::begin(Ctx* ctx, const std::shared_ptr<Held>& shared) {
  Held& held = *shared;
  auto& words = held.words.list;
  if (waits(held)) return false;
  const bool needs_confirmation = confirms(held);
  if (const std::string refusal = needs_confirmation ? why_unconfirmable(held) : ""; !refusal.empty()) {
    words.empty() ? transactions_.refuse(ctx, held.client, refusal)
                  : void(api_.ReplyWithError(ctx, refusal.c_str()));
    return true;
  }
  const bool is_detached = runs_detached(held);
  if (needs_confirmation || is_detached) note_reads(held);
  if (is_detached) {
    auto work = words.empty() ? transactions_.exec_later(held.client)
                              : detached_.command(words, held.client, held.asking);
    const auto confirm = [this, weak = std::weak_ptr(shared)] {
      if (const auto waiting = weak.lock(); waiting && confirms(*waiting))
        waiting->word = confirmations_.await(waiting->client);
    };
    held.detached = detached_.adopt(held.client, held.resp3, [work = std::move(work), confirm](Ctx* later) {
      auto reply = work(later);
      if (reply) confirm();
      return reply;
    });
    return false;
  }
  if (run(ctx, held) && needs_confirmation) held.word = confirmations_.await(held.client);
  return tell(ctx, held);
}

void HeldClients::confirm_again(std::uint64_t client) {
  for (const auto& held : held_) {
    if (held->client == client && held->word && *held->word != Confirmations::State::unknown)
      held->word = confirmations_.await(client);
  }
}

void HeldClients::note_reads(Held& held) {
  const ClientState* state = clients_.find(held.client);
  if (state == nullptr || !state->may_track) return;
  auto& words = held.words.list;
  const int count = static_cast<int>(words.size());
  if (count > 0)
    return tracked_reads_.before_run(held.client, run_as_.find(words.data(), count),
                                     {api_, nullptr, count, words.data()});
  CommandQueue& queue = filter_.queues.of(held.client);
  for (const auto& entry : queue.commands)
    tracked_reads_.before_run(held.client, entry.command, queue.arguments_of(api_, entry));
}

bool HeldClients::confirms(Held& held) const {
  const ClientState* state = clients_.find(held.client);
  return state && filter_.confirms(*state) && !reads_what_lasts(held);
}

bool HeldClients::reads_what_lasts(Held& held) const {
  auto& words = held.words.list;
  const int count = static_cast<int>(words.size());
  const auto only_reads = [](const Command* command) {
    return command != nullptr && !command->write && !command->may_write && command->confirms_directly;
  };
  const auto lasts = [&](std::int32_t slot) {
    return slot != ClientState::no_slot && !confirmations_.may_be_lost(static_cast<core::Slot>(slot));
  };
  if (words.empty()) {
    const CommandQueue& queue = filter_.queues.of(held.client);
    const auto is_plain_read = [&](const auto& entry) {
      return only_reads(entry.command) && entry.command->plain;
    };
    return queue.commands.empty() ||
           (lasts(queue.slot) && std::ranges::all_of(queue.commands, is_plain_read));
  }
  const Command* command = run_as_.find(words.data(), count);
  return only_reads(command) &&
         lasts(filter_.router.slots_of(*command, {api_, nullptr, count, words.data()}).slot);
}

std::string HeldClients::why_unconfirmable(Held& held) {
  if (lacks_replicas(held)) return Confirmations::refused_text;
  if (!filter_.situation.beside_others) return "";
  const auto refusal_of = [&](const Command* command, const Arguments& arguments) {
    return command != nullptr ? filter_.why_unconfirmable(*command, arguments) : "";
  };
  auto& words = held.words.list;
  if (const int count = static_cast<int>(words.size()); count > 0)
    return refusal_of(run_as_.find(words.data(), count), {api_, nullptr, count, words.data()});
  CommandQueue& queue = filter_.queues.of(held.client);
  for (const auto& entry : queue.commands) {
    if (std::string refusal = refusal_of(entry.command, queue.arguments_of(api_, entry)); !refusal.empty())
      return refusal;
  }
  return "";
}

bool HeldClients::lacks_replicas(const Held& held) {
  const auto& words = held.words.list;
  const ClientState* state = clients_.find(held.client);
  const Command* command =
      words.empty() ? nullptr : run_as_.find(words.data(), static_cast<int>(words.size()));
  const bool writes = words.empty() ? state && transactions_.writes(held.client)
                                    : command && (command->write || command->may_write);
  return writes && !takes_fewer(held) && confirmations_.refuses();
}

bool HeldClients::takes_fewer(const Held& held) const {
  const ClientState* state = clients_.find(held.client);
  return state && state->brings_keys;
}

// False: nothing runs, and the reply says why. That a key has moved is told like what was read.
bool HeldClients::run(Ctx* ctx, Held& held) {
  auto& words = held.words.list;
  const auto client = held.client;
  if (words.empty()) {
    ClientState* state = clients_.find(client);
    if (state && state->own_transaction && !state->aborted) {
      const core::Decision decision = transactions_.decide(*state);
      held.reply = transactions_.exec_later(client)(ctx);
      if (held.reply) return decision == core::Decision::serve || decision == core::Decision::ask;
    }
    held.reply = [this, client](Ctx* replying) { return transactions_.exec(replying, client), true; };
    return false;
  }
  const int count = static_cast<int>(words.size());
  Verdict verdict = run_as_.admit(ctx, words.data(), count, held.asking);
  if (verdict.decision == core::Decision::serve && comes_unnamed(held))
    verdict = {core::Decision::moved,
               "ERR the owner of this slot has not announced the migration of this key; send MIGRATE to "
               "it directly, not in a transaction or a script"};
  const bool runs = verdict.decision == core::Decision::serve;
  const auto answer = std::make_shared<Answer>(runs ? run_as_.execute(ctx, words.data(), count)
                                                    : Answer(api_, std::move(verdict.text)));
  held.reply = [answer, client](Ctx* replying) { return answer->pass_on(replying, client); };
  held.brought_copy = runs && answer->error().empty() && brings_copy(held);
  return runs || verdict.decision == core::Decision::ask;
}

bool HeldClients::tell(Ctx* ctx, Held& held) {
  using State = Confirmations::State;
  const State word = held.word ? *held.word : State::confirmed;
  if (word == State::waits) return false;
  if (word == State::unknown || (word == State::fewer && !takes_fewer(held)))
    return api_.ReplyWithError(ctx, Confirmations::unknown_text) == api_ok;
  return held.reply ? held.reply(ctx) : held.detached.answer(ctx);
}

bool HeldClients::arrives(std::string_view key) const {
  const auto brought = [&](const auto& held) {
    return held->brought_copy && api_.text(held->words.list[1]) == key;
  };
  return filter_.table.mode[core::key_slot(key)] == core::SlotMode::importing &&
         std::ranges::any_of(held_, brought);
}

// MIGRATE does not send ASKING. Who does was told that the source has no such key.
bool HeldClients::brings_copy(const Held& held) const {
  const auto& words = held.words.list;
  const Command* command = run_as_.find(words.data(), static_cast<int>(words.size()));
  return command && command->special == Special::import_keys && !held.asking &&
         filter_.table.mode[core::key_slot(api_.text(words[1]))] == core::SlotMode::importing;
}

// One that comes late, of a MIGRATE that its source has given up or of a primary that is none any more.
bool HeldClients::comes_unnamed(const Held& held) {
  if (!brings_copy(held)) return false;
  const std::string_view key = api_.text(held.words.list[1]);
  return filter_.table.named_keys[core::key_slot(key)] && !core_.takes_key(key);
}

void HeldClients::forget(std::uint64_t client) {
  tracked_reads_.forget(client);
  std::erase_if(held_, [&](const auto& held) { return held->client == client; });
}

}  // namespace vswim::module
