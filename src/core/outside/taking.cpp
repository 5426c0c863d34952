#include "core/outside/taking.hpp"

#include <algorithm>
#include <utility>

#include "base/mutation.hpp"
#include "core/outside/picture.hpp"
#include "core/outside/resp.hpp"

namespace vswim::core {

namespace {

constexpr const char* pause_ms = "3000";
constexpr Duration pause_is_sure = milliseconds(2'500);  // its clock is another one
constexpr Duration hold_limit = milliseconds(1'000);     // clients wait
constexpr Duration order_limit = seconds(5);             // who began it may have died
constexpr Duration look_interval = milliseconds(1), ask_interval = milliseconds(300);
constexpr std::uint64_t offset_max = 9'000'000'000'000'000'000;

const std::vector<std::string> ask_replication = {"INFO", "replication", "swim"},
                               ask_nodes = {"CLUSTER", "NODES"};

const std::vector<std::string> pause_for_good = {"CLIENT", "PAUSE", "315360000000", "WRITE"};
// A server without a cluster has no slots that could be deleted: it takes no write while replicas are missing.
const std::vector<std::string> write_nothing = {
    "CONFIG", "SET", "min-replicas-max-lag", "10", "min-replicas-to-write", "1000000000"};

// Errors in any case, and which one tells whether the command is allowed.
const std::vector<std::string> delete_nothing = {"CLUSTER", "DELSLOTSRANGE", "1", "0"};
const std::vector<std::string> set_nothing = {"CONFIG", "SET", "min-replicas-to-write", "-1"};

bool forbids(std::string_view error) {
  return error.starts_with("NOPERM") || error.find("unknown") != std::string_view::npos;
}

std::vector<std::string> deletion_of(const SlotSet& slots) {
  std::vector<std::string> words = {"CLUSTER", "DELSLOTSRANGE"};
  for (const auto& range : runs(slots)) {
    words.push_back(std::to_string(range.first));
    words.push_back(std::to_string(range.last));
  }
  return words;
}

}  // namespace

OutsideCommands closing(const SlotSet& slots, bool plain) {
  OutsideCommands commands = {pause_for_good,
                              {"CONFIG", "SET", "port", "0"},
                              {"CONFIG", "SET", "tls-port", "0"},
                              {"CLIENT", "KILL", "TYPE", "normal"},
                              {"CLIENT", "KILL", "TYPE", "pubsub"},
                              {"QUIT"}};
  if (plain || slots.any()) commands.insert(commands.begin(), plain ? write_nothing : deletion_of(slots));
  return commands;
}

void Taking::begin(const OutsideRecord& what) {
  what_ = what;
  what_.taken = lacks_ = was_held_ = has_all_ = false;
  paused_at_ = next_ = Instant::long_ago();
  trouble_.clear();
}

void Taking::go(Step to, const OutsideRecord& what, bool force) {
  if (idle()) {
    begin(what);
    stops_ = force_ = false;
  }
  goal_ = std::max(goal_, to);
  force_ = force_ || force;
}

void Taking::fail(std::string trouble, Phase next) {
  trouble_ = what_.primary.text() + ": " + std::move(trouble);
  phase_ = next;
}

bool Taking::aim_at(std::string_view replication) {
  const auto offset = parse_number(info_value(replication, "master_repl_offset"), offset_max);
  if (info_value(replication, "role") != "master" || !offset) return false;
  target_ = *offset;
  target_history_ = info_value(replication, "master_replid");
  return true;
}

// Who has had all is promoted by now, and gets nothing more.
bool Taking::is_there(const Sight& sight) const {
  const bool same =
      target_history_.empty() || sight.history == target_history_ || !VSWIM_UNIT_RULE(taking_history);
  return has_all_ || (same && sight.offset >= target_);
}

void Taking::finish(Instant now, Bar bar) {
  bar_ = bar;
  next_ = now + hold_limit;
  trouble_.clear();
  phase_ = Phase::finishing;
}

void Taking::finish_without(Instant now) {
  lacks_ = !has_all_ && VSWIM_UNIT_RULE(taking_tells);
  target_ = 0;
  target_history_.clear();
  finish(now, Bar::death);
}

bool Taking::is_over(Instant now) const { return stops_ || now >= paused_at_ + hold_limit; }

Taking::Step Taking::reached() const {
  switch (phase_) {
    case Phase::noted:
    case Phase::holding:
    case Phase::catching_up: return Step::noted;
    case Phase::held:
    case Phase::barring:
    case Phase::confirming:
    case Phase::finding_out:
    case Phase::asking:
    case Phase::finishing:
    case Phase::claiming: return Step::held;
    case Phase::closing:
    case Phase::ending:
    case Phase::closed:
    case Phase::recording: return has_closed() ? Step::taken : Step::held;
    default: return Step::none;
  }
}

Taking::Wish Taking::step(const Sight& sight) {
  Wish wish;
  const auto ask = [&](OutsideCommands commands, Phase next) {
    wish.ask = std::move(commands);
    phase_ = next;
    return wish;
  };
  const auto write = [&](Wish::Write what, Phase next) {
    wish.write = what;
    phase_ = next;
    return wish;
  };
  const auto look_again = [&] {
    wish.offset = true;
    wish.next = sight.now + look_interval;
    return wish;
  };
  const auto go_on = [&](Phase next) {
    phase_ = next;
    return step(sight);
  };
  owns_ = sight.owns;
  replaced_ = sight.replaced;
  switch (phase_) {
    case Phase::idle:
      // Somebody has begun it, or an earlier life.
      if (sight.record != nullptr && !sight.record->taken && VSWIM_UNIT_RULE(taking_resumes)) {
        begin(*sight.record);
        return go_on(Phase::finding_out);
      }
      next_ = sight.now + order_limit;
      return goal_ == Step::none ? wish : write(Wish::Write::record, Phase::noting);
    case Phase::noted:
      if (stops_ || sight.now >= next_) return go_on(Phase::erasing);
      wish.next = next_;
      if (goal_ < Step::held) return wish;
      paused_at_ = sight.now;
      return ask(
          {{"CLIENT", "PAUSE", pause_ms, "WRITE"}, ask_nodes, ask_replication, delete_nothing, set_nothing},
          Phase::holding);
    case Phase::catching_up:
      was_held_ = sight.linked && is_there(sight);
      if (was_held_) return go_on(Phase::held);
      if (!is_over(sight.now)) return look_again();
      fail("its follower here did not catch up in time", Phase::releasing);
      return step(sight);
    case Phase::held:
      if (is_over(sight.now)) return go_on(Phase::releasing);
      wish.next = paused_at_ + hold_limit;
      return goal_ < Step::taken ? wish : go_on(Phase::barring);
    case Phase::barring:
      return ask({bar_ == Bar::pause ? pause_for_good : deletion_of(what_.slots), ask_replication},
                 Phase::confirming);
    case Phase::finding_out:
      if (sight.now >= next_) return ask({ask_nodes, ask_replication}, Phase::asking);
      wish.next = next_;
      return wish;
    case Phase::finishing:
      if (!is_there(sight) && VSWIM_UNIT_RULE(taking_catches_up)) {
        if (sight.now < next_) return look_again();
        was_held_ = false;
        if (!force_ || sight.linked) return go_on(Phase::finding_out);  // it may have died since
        lacks_ = true;
      }
      has_all_ = true;
      what_.taken = bar_ != Bar::pause || !VSWIM_UNIT_RULE(taking_closes_first);
      return write(Wish::Write::slots, Phase::claiming);
    case Phase::closing:
      if (has_closed() && !sight.serves) return wish;
      return ask(closing(bar_ == Bar::pause ? what_.slots : SlotSet{}, plain_), Phase::ending);
    case Phase::closed: return write(Wish::Write::record, Phase::recording);
    case Phase::releasing: return ask({{"CLIENT", "UNPAUSE"}}, Phase::unpausing);
    case Phase::erasing: return write(Wish::Write::erase, Phase::forgetting);
    default: return wish;  // for an answer, or for the log
  }
}

void Taking::rest() {
  phase_ = Phase::idle;
  goal_ = Step::none;
  stops_ = force_ = false;
}

void Taking::on_written(bool done) {
  switch (phase_) {
    case Phase::noting: phase_ = done ? Phase::noted : Phase::idle; break;
    case Phase::claiming:
      if (done && bar_ == Bar::death) return rest();
      phase_ = done ? Phase::closing : Phase::finishing;
      break;
    case Phase::recording:
      if (done) return rest();
      phase_ = Phase::closed;
      break;
    case Phase::forgetting: return rest();
    default: break;
  }
}

void Taking::on_answer(Instant now, const OutsideAnswer& answer) {
  switch (phase_) {
    case Phase::holding: return on_held(now, answer);
    case Phase::confirming: return on_barred(now, answer);
    case Phase::asking: return on_found_out(now, answer);
    case Phase::ending: return on_closed(now, answer);
    case Phase::unpausing: {
      const bool unsure = std::exchange(lifts_, false) && !answer.all(1) && VSWIM_UNIT_RULE(taking_unpauses);
      phase_ = unsure ? Phase::finding_out : Phase::erasing;
      break;
    }
    default: break;
  }
}

void Taking::on_held(Instant now, const OutsideAnswer& answer) {
  if (answer.replies.empty() && force_) return finish_without(now);
  if (!answer.error.empty()) return fail(answer.error, Phase::releasing);
  const auto& replies = answer.replies;
  const auto nodes = reply_text(replies[1]), replication = reply_text(replies[2]);
  plain_ = is_plain(replies[1]);
  module_ = runs_module(replication);
  const auto tried = reply_error(replies[plain_ ? 4 : 3]);
  for (const auto error : {reply_error(replies[0]), plain_ ? "" : reply_error(replies[1]),
                           reply_error(replies[2]), forbids(tried) ? tried : ""}) {
    if (!error.empty()) return fail(std::string(error), Phase::releasing);
  }
  bar_ = module_ ? Bar::deletion : Bar::pause;
  const auto own = own_slots(nodes);
  if ((!own && !plain_) || !aim_at(replication)) return fail("it is no primary any more", Phase::releasing);
  // By a former attempt, of which nobody has heard.
  const bool deleted = own && own->slots.none() && (slots_of_all(nodes) & what_.slots).none();
  if (own && !deleted && (own->open || own->slots != what_.slots))
    return fail("its slots are being moved", Phase::releasing);
  phase_ = Phase::catching_up;
}

// Nobody listens there, it acknowledged nothing since this had everything, and it has no replica that takes its place.
bool Taking::has_all_of_the_dead(Instant now, const OutsideAnswer& answer) const {
  return (answer.refused || !VSWIM_UNIT_RULE(taking_silence)) && was_held_ &&
         (now < paused_at_ + pause_is_sure || !VSWIM_UNIT_RULE(taking_pause_ends)) &&
         (!module_ || !VSWIM_UNIT_RULE(taking_heirs));
}

void Taking::on_barred(Instant now, const OutsideAnswer& answer) {
  next_ = now;
  phase_ = Phase::finding_out;
  if (answer.replies.empty()) return;
  if (const auto error = reply_error(answer.replies.front()); !error.empty()) {
    next_ = now + ask_interval;
    return fail(std::string(error), Phase::finding_out);
  }
  if (answer.all(2) && aim_at(reply_text(answer.replies[1]))) finish(now, bar_);
}

void Taking::on_closed(Instant now, const OutsideAnswer& answer) {
  if (has_closed()) return rest();
  next_ = now;
  what_.taken = answer.error.empty();
  phase_ = has_closed() ? Phase::closed : Phase::finding_out;
}

void Taking::on_found_out(Instant now, const OutsideAnswer& answer) {
  next_ = now + ask_interval;
  if (!answer.all(2)) return on_silence(now, answer);
  const auto nodes = reply_text(answer.replies[0]), replication = reply_text(answer.replies[1]);
  const auto own = own_slots(nodes);
  plain_ = is_plain(answer.replies[0]);
  // The log has the slots before it is closed only if it ran without this module then.
  if (owns_ && runs_module(replication)) return finish_without(now);
  if (!plain_ && !own) return on_silence(now, answer);
  const bool primary = aim_at(replication);
  const bool has_them = own ? (own->slots & what_.slots).any() : primary;
  const bool others_have = own ? (slots_of_all(nodes) & ~own->slots & what_.slots).any() : !primary;
  const bool may_write = has_them && VSWIM_UNIT_RULE(taking_finds_out);
  if (!owns_ && (may_write || others_have)) {
    lifts_ = true;
    phase_ = Phase::releasing;
  } else if (!primary) {
    on_silence(now, answer);
  } else if (may_write) {  // there is no way back
    bar_ = Bar::pause;
    phase_ = Phase::barring;
  } else {
    finish(now, Bar::deletion);
  }
}

void Taking::on_silence(Instant now, const OutsideAnswer& answer) {
  if (replaced_ && !owns_) return fail("another primary there has its slots by now", Phase::releasing);
  if (has_all_of_the_dead(now, answer)) return finish(now, Bar::death);
  if (force_ || (owns_ && answer.refused)) return finish_without(now);
  fail(
      "it does not answer, and may still have its slots: start it again, or SWIM.FOLLOW TAKEOVER FORCE goes "
      "on without it",
      Phase::finding_out);
}

}  // namespace vswim::core
