#include "module/clients/blocking.hpp"

#include <utility>

#include "module/server_api/client_list.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

bool BlockingCommands::has_room(const ClientState& client) {
  constexpr int asks_no_password = 0x00090100;  // 9.1; before, a call that runs anew is asked for one
  const bool may_run_anew = (api_.GetServerVersion() >= asks_no_password) || access_.is_open();
  // Who tracks keys is remembered for that by the server's own wait, and knows what it changed itself.
  return waiting_.size() < here_max && may_run_anew && !client.may_be_subscribed && !client.may_track;
}

void BlockingCommands::run(Ctx* ctx, const std::vector<String*>& words, bool asking) {
  const std::uint64_t id = api_.GetClientId(ctx);
  const std::shared_ptr<Waiting> waiting(new Waiting{id, {api_, words}, asking});
  waiting->command = run_as_.find(waiting->words.list.data(), static_cast<int>(words.size()));
  if (answer(ctx, waiting)) return;
  const bool can_wait =
      waiting_clients_.wait(ctx, {[this, waiting](Ctx* replying) { return answer(replying, waiting); },
                                  [this, waiting] {
                                    take_back(*waiting);
                                    waiting_.erase(waiting->client);
                                  },
                                  [waiting] { return waiting->word != nullptr; }, true});
  if (can_wait) {
    waiting_[id] = waiting;
  } else {
    take_back(*waiting);
    api_.ReplyWithError(ctx, waiting->word ? Confirmations::unknown_text : Router::held_text);
  }
}

// It may have been postponed by CLIENT PAUSE since the filter saw it, or have been held.
bool BlockingCommands::answer(Ctx* ctx, const std::shared_ptr<Waiting>& shared) {
  Waiting& waiting = *shared;
  if (!waiting.answer && !waiting.promise) {
    auto& words = waiting.words.list;
    Verdict verdict = run_as_.admit(ctx, words.data(), static_cast<int>(words.size()), waiting.asking);
    const bool only_reads = waiting.command != nullptr && !waiting.command->write;
    if (verdict.decision == core::Decision::hold || (!only_reads && run_as_.writes_are_paused()))
      return false;
    if (verdict.decision == core::Decision::serve) {
      begin(ctx, shared);
    } else {
      waiting.answer.emplace(api_, std::move(verdict.text));
    }
  }
  if (!waiting.answer || !waiting.answer->has_come()) return false;
  const ClientState* client = clients_.find(waiting.client);
  const std::string_view error = waiting.answer->error();
  if (!waiting.word && client && filter_.confirms(*client) && (error.empty() || error.starts_with("ASK ")))
    waiting.word = confirmations_.await(waiting.client);
  if (waiting.word && *waiting.word == Confirmations::State::waits) return false;
  if (waiting.word && *waiting.word != Confirmations::State::confirmed) {
    api_.ReplyWithError(ctx, Confirmations::unknown_text);
  } else {
    waiting.answer->pass_on(ctx, waiting.client);
  }
  waiting_.erase(waiting.client);
  return true;
}

void BlockingCommands::begin(Ctx* ctx, const std::shared_ptr<Waiting>& shared) {
  Waiting& waiting = *shared;
  auto& words = waiting.words.list;
  Answer answer = run_as_.execute_or_wait(ctx, words.data(), static_cast<int>(words.size()));
  if (!answer.is_promise()) return void(waiting.answer.emplace(std::move(answer)));
  waiting.promise = answer.release();
  api_.CallReplyPromiseSetUnblockHandler(waiting.promise, unblocked_,
                                         std::make_unique<std::shared_ptr<Waiting>>(shared).release());
}

void BlockingCommands::unblocked(CallReply* reply, void* data) {
  const std::unique_ptr<std::shared_ptr<Waiting>> owned(static_cast<std::shared_ptr<Waiting>*>(data));
  Waiting& waiting = **owned;
  waiting.answer.emplace(api_, reply);
  api_.FreeCallReply(std::exchange(waiting.promise, nullptr));
  waiting_clients_.wake(waiting.client);
}

bool BlockingCommands::take_back(Waiting& waiting) {
  void* data = nullptr;
  if (!waiting.promise || api_.CallReplyPromiseAbort(waiting.promise, &data) != api_ok) return false;
  const std::unique_ptr<std::shared_ptr<Waiting>> owned(static_cast<std::shared_ptr<Waiting>*>(data));
  api_.FreeCallReply(std::exchange(waiting.promise, nullptr));
  return true;
}

void BlockingCommands::recheck(Ctx* ctx) {
  for (auto& [id, waiting] : waiting_) {
    ClientState* client = clients_.find(id);
    if (!client || !waiting->command || waiting->answer) continue;
    auto& words = waiting->words.list;
    const Arguments arguments{api_, nullptr, static_cast<int>(words.size()), words.data()};
    Verdict verdict = filter_.router.judge({arguments, *waiting->command, *client, waiting->asking});
    const auto decision = verdict.decision;
    if (decision == core::Decision::hold) continue;
    if (!waiting->promise) {
      waiting_clients_.wake(id);
      continue;
    }
    // Its slot is being moved: as natively it waits on, until that slot has another owner.
    if (decision == core::Decision::serve || decision == core::Decision::ask ||
        decision == core::Decision::tryagain)
      continue;
    if (!take_back(*waiting)) continue;
    waiting->answer.emplace(api_, std::move(verdict.text));
    waiting_clients_.wake(id);
  }
  end_waits_in_server(ctx);
}

void BlockingCommands::review(Ctx* ctx) {
  const Instant now = runtime::instant_now();
  std::erase_if(filter_.put_off, [&](std::uint64_t id) {
    const ClientState* client = clients_.find(id);
    if (!client || client->waiting_slot == ClientState::no_slot) return true;
    core::RouteQuery query;
    query.slot = static_cast<core::Slot>(client->waiting_slot);
    query.write = client->waiting_writes;
    const bool held = core::decide(filter_.table, query, now) == core::Decision::hold;
    const std::string error = held ? Router::held_text : filter_.router.judge_waiting(*client).text;
    if (error.empty()) return false;
    const ListedClient listed = list_client(api_, ctx, id);
    if (!listed.blocked && !listed.unblocked) return true;  // it has its answer
    send_error(listed, error);
    const Reply killed(api_, api_.Call(ctx, "CLIENT", "ccl", "KILL", "ID", static_cast<long long>(id)));
    return true;
  });
}

void BlockingCommands::end_waits_in_server(Ctx* ctx) {
  if (!std::exchange(filter_.somebody_may_wait, false)) return;
  std::vector<std::uint64_t> ended;
  std::unordered_map<std::uint64_t, std::string> answers;
  clients_.each([&](ClientState& client) {
    if (client.waiting_slot == ClientState::no_slot) return;
    Verdict verdict = filter_.router.judge_waiting(client);
    if (verdict.decision == core::Decision::serve) {
      filter_.somebody_may_wait = true;
      return;
    }
    client.waiting_slot = ClientState::no_slot;
    ended.push_back(client.id);
    answers[client.id] = std::move(verdict.text);
  });
  for (const ListedClient& client : list_clients(api_, ctx, ended)) {
    const ClientState* state = clients_.find(client.id);
    if (!client.blocked || state == nullptr) continue;
    if (state->is_in_module) {  // After a redirect, its library would run the command again.
      const bool is_held =
          state->order != Order::none || (state->waits_for_us && !waiting_clients_.has_run(client.id));
      if (!is_held) api_.DeauthenticateAndCloseClient(ctx, client.id);
    } else if (send_error(client, answers[client.id])) {
      api_.DeauthenticateAndCloseClient(ctx, client.id);
    } else {
      const Reply reply(
          api_, api_.Call(ctx, "CLIENT", "clc", "UNBLOCK", static_cast<long long>(client.id), "ERROR"));
    }
  }
}

}  // namespace vswim::module
