#include "module/clients/confirmations.hpp"

#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "module/server_api/client_list.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

std::size_t Confirmations::wanted() const {
  return static_cast<std::size_t>(std::max<std::int64_t>(1, own_.min_sync_replicas));
}

// Before the shard's log names any, who is in sync is found out.
bool Confirmations::enough() const {
  return !own_.sync_shortage_refuses || core_.in_sync_replicas().value_or(0) >= wanted();
}

// A replica that has failed is known, and taken off the log's list, in less.
Duration Confirmations::limit() const { return milliseconds(own_.lease_ttl_ms) * 3; }

Confirmations::Turn& Confirmations::open_turn() {
  if (!is_open()) turns_.push_back({0, runtime::instant_now(), std::make_shared<State>(State::waits), {}});
  ++figures_.waiting;
  return turns_.back();
}

Confirmations::Word Confirmations::await(std::uint64_t client) {
  Turn& turn = open_turn();
  turn.clients.push_back(client);
  return turn.state;
}

bool Confirmations::lets_through(core::Slot slot, bool write) const {
  constexpr int holds_replies = 0x00090000;  // 9.0
  if (may_be_lost(slot)) return false;
  // The server lets only one module hold a reply, and another one may want to.
  return !write || (api_.GetServerVersion() >= holds_replies && !situation_.beside_others && enough());
}

void Confirmations::hold_reply(Ctx* ctx) {
  const std::uint64_t client = api_.GetClientId(ctx);
  BlockedClient* blocked = api_.BlockClient(ctx, nullptr, nullptr, nullptr, 0);
  if (!blocked) return tell_unknown(client);
  open_turn().replies.push_back({client, blocked});
}

void Confirmations::tell_unknown(std::uint64_t client) {
  const ListedClient listed = list_client(api_, ctx_, client);
  if (listed.id == 0) return;
  send_error(listed, unknown_text);
  if (listed.fd >= 0) shutdown(listed.fd, SHUT_RDWR);
  api_.DeauthenticateAndCloseClient(ctx_, client);
}

void Confirmations::begin() {
  if (watches_ || !keeps_looking()) return;
  const auto offset = engine_.feed().offset;
  if (offset == 0) return;
  had_ = offset;
  watches_ = true;
  lasts_ = core_.confirmed().value_or(0);
}

void Confirmations::wrote(core::Slot slot) {
  if (std::exchange(written_[slot], not_sent) != not_sent) wrote_now_.push_back(slot);
}

bool Confirmations::may_be_lost(core::Slot slot) const {
  return !had_ || *had_ > lasts_ || written_[slot] > std::max(*had_, confirmed_);
}

bool Confirmations::is_short() const { return core_.in_sync_replicas().has_value() && !enough(); }

bool Confirmations::refuses() {
  const bool refused = is_short();
  figures_.refused += refused ? 1 : 0;
  return refused;
}

void Confirmations::wait(Ctx* ctx, std::int64_t replicas, Duration timeout) {
  const auto client = api_.GetClientId(ctx);
  const auto until = timeout == Duration{} ? Instant::never() : runtime::instant_now() + timeout;
  const auto waiting = std::make_shared<Waiting>(
      Waiting{client, static_cast<std::size_t>(replicas), until, engine_.feed().offset, await(client)});
  const auto gone = [this, waiting] { std::erase(waits_, waiting); };
  const auto answer = [this, waiting, gone](Ctx* replying) {
    if (!answer_wait(replying, *waiting)) return false;
    gone();
    return true;
  };
  if (waiting_.wait(ctx, {answer, gone})) return waits_.push_back(waiting);
  api_.ReplyWithLongLong(ctx, 0);
}

// What took too long to be confirmed may still be, for who has time.
bool Confirmations::answer_wait(Ctx* ctx, Waiting& waiting) {
  const bool over = runtime::instant_now() >= waiting.until || !core_.confirmed();
  if (*waiting.word == State::unknown && !over) waiting.word = await(waiting.client);
  if (!over && have(waiting) < waiting.replicas) return false;
  api_.ReplyWithLongLong(ctx, static_cast<long long>(have(waiting)));
  return true;
}

std::size_t Confirmations::have(const Waiting& waiting) const {
  const bool known = *waiting.word == State::confirmed || *waiting.word == State::fewer;
  return known ? core_.in_sync_replicas().value_or(0) + core_.outside_followers(waiting.offset) : 0;
}

// Then the log takes all replicas off its list: none that lacks this may take over.
bool Confirmations::outsiders_are_enough() const {
  return std::ranges::any_of(waits_, [&](const auto& waiting) {
    const auto outsiders = core_.outside_followers(waiting->offset);
    return outsiders > 0 && outsiders >= waiting->replicas;
  });
}

void Confirmations::end(Instant now, State state) {
  const Turn over = std::move(turns_.front());
  turns_.pop_front();
  *over.state = state;
  const auto clients = over.clients.size() + over.replies.size();
  figures_.waiting -= clients;
  (state == State::confirmed ? figures_.confirmed : figures_.unknown) += clients;
  constexpr std::uint64_t weight = 16;  // of what was usual before
  const auto took = static_cast<std::uint64_t>((now - over.since).ns / 1'000);
  figures_.usual_us = figures_.usual_us == 0 ? took : ((figures_.usual_us * (weight - 1)) + took) / weight;
  for (const auto client : over.clients) waiting_.wake(client);
  for (const HeldReply& reply : over.replies) {
    if (state != State::confirmed) tell_unknown(reply.client);
    api_.UnblockClient(reply.blocked, nullptr);
  }
}

void Confirmations::wake_waiting(Instant now) {
  for (const auto& waiting : waits_) {
    if (now >= waiting->until || have(*waiting) >= waiting->replicas) waiting_.wake(waiting->client);
  }
}

// One question at a time is on its way, for all that ran since the one before: the more there is to do, the more of it
// goes together.
bool Confirmations::look(Instant now) {
  watches_ = keeps_looking();
  if (!watches_) had_.reset();
  figures_.refuses &= watches_;
  const bool first = is_open() && turns_.size() == 1;
  const bool due = now >= next_question_;
  if (!watches_ || (!first && !due && !answered_)) {
    if (!turns_.empty()) review(now);  // a replica may have said to Core how far it is
    wake_waiting(now);
    return false;
  }
  answered_ = false;
  auto feed = engine_.feed();
  // The fence has made this server a replica, and Core says in a moment whether it stays one.
  if (feed.offset == 0) {
    review(now);
    next_question_ = now + question_interval;
    wake_waiting(now);
    return false;
  }
  feed.wanted = !turns_.empty() || own_.min_sync_replicas > 0;
  feed.alone_counts = !own_.sync_shortage_refuses || outsiders_are_enough();
  if (!had_) had_ = feed.offset;
  if (due && !turns_.empty()) engine_.ask_replicas();
  const auto tell_core = [&] {
    if (is_open() && turns_.size() == 1) close(feed.offset);
    feed.awaited = turns_.empty() ? 0 : turns_.front().offset;
    core_.on_feed(now, feed);
    review(now);
  };
  tell_core();
  if (is_open() && turns_.size() == 1) tell_core();  // those before it are confirmed
  figures_.refuses = own_.min_sync_replicas > 0 && is_short();
  if (due || first) next_question_ = now + (is_quiet() ? quiet_interval : question_interval);
  wake_waiting(now);
  return true;
}

bool Confirmations::is_quiet() const { return turns_.empty() && waits_.empty() && enough(); }

void Confirmations::close(std::uint64_t offset) {
  turns_.back().offset = offset;
  for (const core::Slot slot : wrote_now_) written_[slot] = offset;
  wrote_now_.clear();
  engine_.ask_replicas();
}

void Confirmations::review(Instant now) {
  const auto confirmed = core_.confirmed();
  if (!confirmed) {
    lasts_ = confirmed_ = 0;
    had_.reset();
  } else {
    lasts_ = *confirmed;
    if (enough()) confirmed_ = *confirmed;
  }
  while (!turns_.empty()) {
    const Turn& turn = turns_.front();
    const bool lost = !confirmed || now >= turn.since + limit();
    const bool have_it = turn.offset != 0 && turn.offset <= confirmed.value_or(0);
    if (!have_it && !lost) break;
    end(now, !have_it ? State::unknown : enough() ? State::confirmed : State::fewer);
  }
}

// While the shard's log has a list, its primary keeps it right.
bool Confirmations::keeps_looking() const {
  const auto& table = core_.routing();
  const bool wanted = own_.min_sync_replicas > 0 || table.keeps_arrivals || core_.in_sync_replicas();
  return !turns_.empty() || (table.primary_here && wanted);
}

Instant Confirmations::deadline() const {
  Instant next = keeps_looking() ? next_question_ : Instant::never();
  for (const auto& waiting : waits_) next = std::min(next, waiting->until);
  return next;
}

}  // namespace vswim::module
