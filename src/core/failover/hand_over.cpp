#include "core/failover/hand_over.hpp"

namespace vswim::core {

void HandOver::offer(const Attempt& attempt) {
  if (!attempt.fence || attempt.writes != Writes::counted) return;
  // The successor may still know the history by a former name.
  const auto told = view_.offset(attempt.successor);
  const auto& history = told && local_.has_history(told->history) ? told->history : engine_.history;
  out_.send(attempt.successor,
            HandOverOffer{local_.shard(), attempt.id, engine_.offset, *attempt.fence, history});
}

void HandOver::on_fenced(const contract::Completed& done) {
  auto* attempt = std::get_if<Attempt>(&s_.phase);
  if (attempt == nullptr || attempt->fence) return;
  if (succeeded(done) && done.revision) {
    attempt->fence = done.revision->minor;
    return offer(*attempt);
  }
  if (done.outcome == contract::Outcome::unknown) return revert("the shard's log gave no answer");
  out_.warn("failover: no hand-over (" + done.text + ")");
  s_.phase = Idle{};
}

void HandOver::revert(const std::string& reason) {
  constexpr Duration retry_delay = milliseconds(200);
  if (!holds<Reverting>(s_.phase))
    out_.warn("failover: no hand-over (" + reason +
              "), so this node records itself as primary in the shard log again");
  s_.phase = Reverting{clock_.in(retry_delay)};
  proposer_.propose(local_.self(), [this](const contract::Completed& done) {
    if (!holds<Reverting>(s_.phase) || !succeeded(done) || is_fenced()) return;
    out_.notice("failover: this node stays primary and resumes writes");
    s_.is_in_doubt = false;
    s_.phase = Idle{};
  });
}

std::string HandOver::why_given_up(const Attempt& attempt) const {
  constexpr Duration longest_silence = seconds(1);  // The replica repeats its request ten times as often.
  if (!view_.is_peer(attempt.successor)) return "the replica left the shard";
  if (!view_.is_alive(attempt.successor)) return "the replica failed";
  if (initiator_.refuses(attempt.successor)) return "the request was withdrawn";
  if (clock_.due(attempt.deadline)) return "it took too long";
  return clock_.due(attempt.heard_at + longest_silence) ? "the replica does not answer any more" : "";
}

bool HandOver::holds_writes() const {
  const auto* attempt = std::get_if<Attempt>(&s_.phase);
  return (attempt != nullptr && attempt->fence) || holds<Reverting>(s_.phase) || is_fenced() ||
         s_.is_in_doubt;
}

// A request that is ignored is repeated. A primary that is shutting down hands over anyway.
void HandOver::on_message(const NodeId& from, const HandOverRequest& request) {
  constexpr Duration timeout = seconds(5);  // as in a native cluster
  if (!local_.speaks_for_own(from, request.shard) || !view_.is_alive(from) || initiator_.refuses(from))
    return;
  if (!local_.primary_here || !local_.leased() || local_.is_stopping()) return;
  if (auto* attempt = std::get_if<Attempt>(&s_.phase); attempt != nullptr && attempt->successor == from) {
    attempt->id = request.attempt;
    attempt->heard_at = now_;
    return offer(*attempt);
  }
  if (!is_idle() || holds_writes()) return;
  if (!proposer_.propose(
          local_.self(), [this](const auto& done) { on_fenced(done); }, {}, true))
    return;
  s_.phase = Attempt{from, request.attempt, now_ + timeout, now_};
  out_.notice("failover: " + local_.name_of(from) + " asks for a planned hand-over");
}

void HandOver::on_report() {
  auto* attempt = std::get_if<Attempt>(&s_.phase);
  if (attempt == nullptr || attempt->writes != Writes::held) return;
  if (engine_.awaits_confirmation && !clock_.due(attempt->held_at + EngineReport::confirmation_grace)) return;
  attempt->writes = Writes::counted;
  offer(*attempt);
}

void HandOver::step() {
  if (local_.is_replica_role()) s_.is_in_doubt = false;
  if (!local_.primary_here) return void(s_.phase = Idle{});  // The next primary starts from the log.
  const auto when_idle = [&](Idle) {
    if (holds_writes() && !proposer_.is_busy()) revert("left over from before");
  };
  const auto when_reverting = [&](Reverting phase) {
    if (!proposer_.is_busy() && clock_.due(phase.retry_at)) revert("");
  };
  const auto when_attempting = [&](Attempt& attempt) {
    if (is_fenced() && attempt.writes == Writes::flowing) {
      attempt.writes = Writes::held;
      attempt.held_at = now_;
      out_.notice("failover: writes are held");
      out_.act(CutOff{});  // A paused or blocked command would write past every check.
      out_.want_report();
    }
    if (const auto reason = why_given_up(attempt); !reason.empty()) revert(reason);
  };
  std::visit(Overloaded{when_idle, when_reverting, when_attempting}, s_.phase);
}

}  // namespace vswim::core
