// The primary's side of a manual failover. It writes primaryship=<itself>:FENCED, holds its clients' writes
// from the moment in which its log shows that (however long the log took, nobody waited for it), and then
// tells the replica how far it ever got. The log decides everything else: either the replica names itself
// over that very revision, or this node writes itself back; one of the two finds the other's revision. FENCED
// takes no right away, so a crash at any step leaves a primary that is not to acknowledge writes: the same
// node after its restart, which writes itself back, or whoever fails over. At SHUTDOWN the primary names its heir itself, by
// one write (graceful_end.cpp). Here it does not: older releases would still need this way beside that one.
#include <algorithm>

#include "base/mutation.hpp"
#include "core/machine.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

using Phase = HandOverState::Phase;

constexpr Duration hold_limit = seconds(5);    // as natively
constexpr Duration heir_silence = seconds(1);  // it repeats its request ten times as often
constexpr Duration retry_after = milliseconds(200);

bool fenced_in_log(const Machine& m) {
  const auto& named = m.log.primaryship();
  return named && named->fenced && named->node == m.view.self();
}

// As the heir calls it, which may be by a name that it had before.
const std::string& name_of_history(const Machine& m) {
  const auto& names = m.engine.report.former_names;
  const auto told = m.view.offset(m.hand_over.heir);
  const auto found = told ? std::ranges::find(names, told->history) : names.end();
  return found != names.end() ? *found : m.engine.report.history;
}

void offer(Machine& m) {
  const auto& f = m.hand_over;
  m.send(f.heir, HandOverOffer{m.view.own_shard(), f.attempt, m.engine.report.offset, f.revision,
                               name_of_history(m)});
}

void open(Machine& m) {
  const bool doubtful = m.hand_over.doubtful;
  m.hand_over = HandOverState{};
  m.hand_over.doubtful = doubtful;
  m.dirty = true;
}

void revert(Machine& m, const std::string& why);

void on_fenced(Machine& m, const contract::Completed& done) {
  auto& f = m.hand_over;
  if (f.phase != Phase::fencing) return;
  if (done.outcome == contract::Outcome::ok && done.revision) {
    f.phase = Phase::fenced;
    f.revision = done.revision->minor;
    if (f.offset_known) offer(m);
  } else if (done.outcome == contract::Outcome::unknown) {
    revert(m, "the shard's log gave no answer");  // it may still be written: held until that is known
  } else {
    m.note(NoteLevel::warning, "failover: no hand-over (" + done.text + ")");
    open(m);
  }
}

void on_written_back(Machine& m, const contract::Completed& done) {
  if (m.hand_over.phase != Phase::reverting || done.outcome != contract::Outcome::ok || fenced_in_log(m))
    return;
  m.note(NoteLevel::notice, "failover: this node stays primary, writes go on");
  m.hand_over.doubtful = false;
  open(m);
}

void hear(Machine& m, const HandOverRequest& request) {
  auto& f = m.hand_over;
  f.attempt = request.attempt;
  f.limit = std::min(f.end, m.now + heir_silence);
}

void begin(Machine& m, const NodeId& heir, const HandOverRequest& request) {
  auto& f = m.hand_over;
  if (!m.propose_primaryship(m.view.self(), on_fenced, true)) return;  // the replica asks again
  f = HandOverState{};
  f.phase = Phase::fencing;
  f.heir = heir;
  f.end = m.now + hold_limit;
  hear(m, request);
  m.note(NoteLevel::notice, "failover: " + m.name_of(heir) + " asks for a planned hand-over");
}

void hold(Machine& m) {
  m.hand_over.holding = true;
  m.dirty = true;
  m.note(NoteLevel::notice, "failover: writes are held");
  m.act(CutOff{});  // what was paused or blocked would write past every check
  m.out.report_wanted = true;
}

void revert(Machine& m, const std::string& why) {
  auto& f = m.hand_over;
  if (f.phase != Phase::reverting)
    m.note(NoteLevel::warning, "failover: no hand-over (" + why + "), writing this node back as primary");
  f.phase = Phase::reverting;
  m.propose_primaryship(m.view.self(), on_written_back);
  f.retry_at = m.in(retry_after);
}

// Why the heir is not waited for any longer; empty: it is.
std::string over(const Machine& m) {
  const auto* heir = m.view.member(m.hand_over.heir);
  if (heir == nullptr || heir->shard != m.view.own_shard()) return "the replica left the shard";
  if (heir->health == contract::Health::fail) return "the replica failed";
  if (is_heir_no_more(m, heir->id)) return "it is not wanted any more";
  if (m.due(m.hand_over.end)) return "it took too long";
  if (m.due(m.hand_over.limit)) return "the replica does not answer any more";
  return "";
}

}  // namespace

bool writes_held(const Machine& m) {
  if (!VSWIM_RULE(hold_writes)) return false;
  return m.hand_over.phase == Phase::fenced || m.hand_over.phase == Phase::reverting || fenced_in_log(m) ||
         m.hand_over.doubtful || holds_writes_to_end(m);
}

void doubt_primaryship(Machine& m) { m.hand_over.doubtful = m.dirty = true; }

void on_hand_over_request(Machine& m, const NodeId& from, const HandOverRequest& request) {
  const auto* sender = m.view.member(from);
  if (request.shard != m.view.own_shard() || sender == nullptr || sender->shard != request.shard) return;
  if (sender->health == contract::Health::fail || !m.primary_here || !m.leased()) return;
  if (m.end.phase != EndState::Phase::idle) return;  // it hands over anyway
  if (is_heir_no_more(m, from)) return;
  auto& f = m.hand_over;
  if (f.phase == Phase::open) {
    if (!fenced_in_log(m) && !f.doubtful) begin(m, from, request);
    return;
  }
  if (from != f.heir || f.phase == Phase::reverting) return;
  hear(m, request);
  if (f.phase == Phase::fenced && f.offset_known) offer(m);
}

void on_report_while_handing_over(Machine& m) {
  auto& f = m.hand_over;
  if (f.offset_known || !f.holding) return;
  f.offset_known = true;
  if (f.phase == Phase::fenced) offer(m);
}

void step_hand_over(Machine& m) {
  auto& f = m.hand_over;
  if (m.is_replica_role()) f.doubtful = false;
  if (!m.primary_here) {  // named elsewhere, or no lease: whoever comes next starts from the log
    if (f.phase != Phase::open) open(m);
    return;
  }
  switch (f.phase) {
    case Phase::open:
      if ((fenced_in_log(m) || f.doubtful) && !m.proposes()) revert(m, "left over from before");
      break;
    case Phase::fencing:
    case Phase::fenced:
      if (fenced_in_log(m) && !f.holding) hold(m);
      if (const auto why = over(m); !why.empty()) revert(m, why);
      break;
    case Phase::reverting:
      if (!m.proposes() && m.due(f.retry_at)) revert(m, "");
      break;
  }
}

}  // namespace vswim::core
