#include "core/shared/author.hpp"

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "base/text.hpp"
#include "core/node/peers.hpp"

namespace vswim::core::shared {

namespace {

constexpr Duration vote_timeout = seconds(2), apply_timeout = seconds(5), retry_time = seconds(15);

// A node checks and applies the entries one by one, and ADOPT may bring thousands.
Duration extra_time_for(const Prepare& change) {
  return milliseconds(10 * static_cast<std::int64_t>(change.entries.size()));
}

Reply unchanged(const std::string& reason) { return Reply::error("ERR nothing was changed: " + reason); }

}  // namespace

void Author::add(CommandTicket client, Arguments command, bool is_forced, MayChange may_change) {
  constexpr std::size_t most_waiting = 1'000;
  if (requests_.size() >= most_waiting) return out_.reply(client, unchanged("too many changes are waiting"));
  requests_.push_back({client, std::move(command), is_forced, std::move(may_change)});
}

bool Author::is_majority(std::size_t nodes) const {
  return 2 * nodes > view_.members().size() || !VSWIM_RULE(shared_majority);
}

std::string Author::obstacle() const {
  if (!store_.is_enabled()) return "SWIM.ALL needs a cluster secret on all servers (swim.secret-file)";
  // A new server would be a majority by itself, and could not join its cluster afterwards.
  if (!local_.cluster_has_slots() && (!table_.awaits_cutover || local_.alone()))
    return "this server has not joined a cluster or set that has formed; try again later, or at another "
           "server";
  for (const auto& [id, member] : view_.members()) {
    if (id != local_.self() && view_.info(id) != nullptr && !view_.info(id)->shares_configuration)
      return local_.name_of(id) +
             " runs a release of valkey-swim without SWIM.ALL; upgrade it, or forget it if it is lost";
  }
  return "";
}

void Author::begin() {
  auto& request = requests_.front();
  request.deadline = std::min(request.deadline, now_ + retry_time);
  if (const auto reason = obstacle(); !reason.empty()) return finish(unchanged(reason));
  if (!request.may_change())
    return finish(
        Reply::error("NOPERM this user is disabled, or no longer has the right to make this change"));
  const auto& document = store_.document();
  auto [entries, error] = store_.server().resolve(request.command, document);
  if (!error.empty()) return finish(Reply::error(std::move(error)));
  if (const auto reason = document.why_too_large_with(entries); !reason.empty())
    return finish(unchanged(reason));
  highest_number_ = std::max(highest_number_, document.promised.number) + 1;
  Prepare change{{highest_number_, local_.self()}, request.is_forced, std::move(entries)};
  for (auto& [name, entry] : change.entries) {
    entry.version = change.version;
    entry.written_at_ms = static_cast<std::uint64_t>(local_.unix_ms(now_));
  }
  Poll poll(change);
  for (const auto& node : live_members(local_)) poll.add(node, vote_timeout + extra_time_for(change));
  attempt_ = Attempt{std::move(change), document.digest(), std::move(poll)};
}

void Author::on_message(const NodeId& from, const Vote& response) {
  if (!attempt_ || attempt_->is_committed || response.version != attempt_->change.version) return;
  if (!attempt_->poll.on_answer(from)) return;
  highest_number_ = std::max(highest_number_, response.head.promised.number);
  reconciler_.fetch_from(from, response.head.digest);
  switch (response.choice) {
    case Vote::Choice::yes: attempt_->promises[from] = response.head.digest; return;
    case Vote::Choice::cannot_save: attempt_->problems[from] = "it cannot save: " + response.reason; return;
    case Vote::Choice::retry: return retry();
    case Vote::Choice::refused:
      release();
      return finish(unchanged(local_.name_of(from) + " objects: " + response.reason));
  }
}

// A promise counts once this node is known to have every entry that the voter has. If it gains one, the values are computed anew.
void Author::step_prepare() {
  auto& attempt = *attempt_;
  if (store_.head().digest != attempt.base && VSWIM_RULE(shared_promise)) return retry();
  if (!attempt.poll.step(local_, out_)) return;
  attempt.promises_due = std::min(attempt.promises_due, now_ + vote_timeout);
  const auto counted = static_cast<std::size_t>(std::ranges::count_if(
      attempt.promises, [&](const auto& promise) { return store_.includes(promise.second); }));
  if (counted < attempt.promises.size() && !clock_.due(attempt.promises_due)) return;
  const bool all_have_checked = attempt.poll.silent().empty();
  if (is_majority(counted) && (all_have_checked || attempt.change.is_forced)) return commit();
  const auto members = view_.members().size();
  const auto details = problems_text();
  const auto reason =
      is_majority(counted)
          ? "a server that is up has not checked the change in time, so try again or use SWIM.ALL FORCE"
          : "a change needs " + std::to_string(members / 2 + 1) + " of the " + std::to_string(members) +
                " members, and only " + std::to_string(counted) + " could take part";
  release();
  finish(unchanged(reason + (details.empty() ? "" : "; " + details)));
}

void Author::commit() {
  constexpr Duration last_chance = milliseconds(500);
  auto& attempt = *attempt_;
  const auto own_origin = store_.document().origin;
  const auto origin = own_origin != 0 ? own_origin : rng_.below(largest_counter) + 1;
  store_.merge(attempt.change.entries, origin);
  Poll poll(Commit{attempt.change.version, origin, store_.head().digest});
  const auto timeout = apply_timeout + extra_time_for(attempt.change);
  for (const auto& node : live_members(local_))
    poll.add(node, attempt.poll.silent().contains(node) ? last_chance : timeout);
  attempt.poll = std::move(poll);
  attempt.problems.clear();
  attempt.is_committed = true;
  step_commit();
}

void Author::on_message(const NodeId& from, const Applied& response) {
  if (!attempt_ || !attempt_->is_committed || response.version != attempt_->change.version) return;
  if (!attempt_->poll.on_answer(from)) return;
  attempt_->acceptances += response.is_accepted ? 1 : 0;
  if (!response.problem.empty()) attempt_->problems[from] = response.problem;
}

void Author::step_commit() {
  if (!attempt_->poll.step(local_, out_)) return;
  const auto details = problems_text();
  if (!is_majority(attempt_->acceptances))
    return finish(Reply::error(
        "UNCERTAIN the change may or may not take effect, because no majority has confirmed it; repeat it" +
        (details.empty() ? "" : ". " + details)));
  finish(details.empty()
             ? Reply::ok()
             : Reply::error("PARTIAL the change is committed, but is not complete yet. " + details));
}

std::string Author::problems_text() {
  constexpr std::size_t most_named = 10;
  auto problems = attempt_->problems;
  for (const auto& node : attempt_->poll.silent()) problems[node] = "it has not answered";
  return joined_briefly(problems, most_named, "; ",
                        [&](const auto& one) { return local_.name_of(one.first) + ": " + one.second; });
}

void Author::release() {
  for (const auto& node : live_members(local_)) out_.send(node, Release{attempt_->change.version});
  attempt_.reset();
}

void Author::retry() {
  release();
  if (now_ >= requests_.front().deadline)
    return finish(unchanged("other changes were in progress; try again"));
  retry_at_ = now_ + milliseconds(static_cast<std::int64_t>(5 + rng_.below(200)));
}

void Author::finish(Reply reply) {
  // The text of an error may come from another node, and a line break would end the reply.
  if (auto* error = std::get_if<Reply::Error>(&reply.value))
    std::ranges::replace_if(
        error->text, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  out_.reply(requests_.front().client, std::move(reply));
  requests_.pop_front();
  attempt_.reset();
}

void Author::step() {
  // A server that has been reset would be a majority by itself.
  if (attempt_ && local_.alone() && !obstacle().empty())
    finish(Reply::error("UNCERTAIN this server has left its cluster; repeat the change at another one"));
  if (attempt_) attempt_->is_committed ? step_commit() : step_prepare();
  // The server checks a request against its users, so it must have applied those that this node knows.
  while (!attempt_ && !requests_.empty() && !view_.members().empty() && store_.is_applied() &&
         clock_.due(retry_at_)) {
    out_.has_client(requests_.front().client) ? begin() : requests_.pop_front();
    if (attempt_) step_prepare();
  }
}

}  // namespace vswim::core::shared
