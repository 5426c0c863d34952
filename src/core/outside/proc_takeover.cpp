// SWIM.FOLLOW, and who keeps all shards in step in a takeover: asks everybody, and lets them go on together, so that up to the
// moment behind which going on is safe nothing has changed anywhere. That one may die: then those that have gone on are followed
// by the others (proc_taking.cpp), and what they hold is let go of by itself.
#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/formation/formation.hpp"
#include "core/machine.hpp"

namespace vswim::core {

namespace {

using Step = Taking::Step;

constexpr Duration answer_limit = milliseconds(300), ask_interval = milliseconds(50);
constexpr Duration step_interval = milliseconds(5);  // clients wait: an order may get lost
constexpr Duration limits[] = {answer_limit, seconds(3), seconds(1), seconds(10)};  // by Step
constexpr Duration command_limit = seconds(20);

std::vector<NodeId> everybody(const Machine& m) {
  std::vector<NodeId> nodes;
  for (const auto& [id, member] : m.view.members()) {
    if (member.health != contract::Health::fail) nodes.push_back(id);
  }
  return nodes;
}

template <class Lacks>
void ask(Machine& m, const OutsideOrder& order, const Lacks& lacks) {
  for (const auto& node : everybody(m)) {
    if (!lacks(node)) continue;
    if (node == m.view.self()) {
      on_outside_order(m, node, order);
    } else {
      m.operate(contract::SendToCore{node, encode_outside(order)});
    }
  }
}

bool lacks_word(const Takeover& t, const NodeId& node) {
  const auto word = t.words.find(node);
  return word == t.words.end() || (!word->second.primary.empty() && word->second.reached < t.to);
}

void end(Machine& m, std::string outcome) {
  auto& t = m.outside.takeover;
  if (t.to != Step::none && t.to < Step::taken && !outcome.empty())
    ask(m, {t.number, Step::none, true, false}, [](const NodeId&) { return true; });
  m.note(outcome.empty() ? NoteLevel::notice : NoteLevel::warning,
         outcome.empty() ? "takeover: every slot is served here" : "takeover: " + outcome);
  for (const auto& [node, word] : t.words) {
    if (word.lacks) t.lacking += (t.lacking.empty() ? "" : ". And ") + word.obstacle;
    if (outcome.empty() && t.force && lacks_word(t, node))
      t.lacking += (t.lacking.empty() ? "" : ". And ") + ("writes of " + word.primary) +
                   " may be missing: its follower has not told";
  }
  t.outcome = std::move(outcome);
  t.number = 0;
}

void go_to(Machine& m, Step step) {
  auto& t = m.outside.takeover;
  t.to = step;
  t.next_ask = m.now;
  t.limit = m.in(limits[static_cast<std::size_t>(step)]);
}

Reply outcome_of(const Takeover& t) {
  if (!t.outcome.empty()) return Reply::error(t.outcome + (t.lacking.empty() ? "" : ". And " + t.lacking));
  return t.lacking.empty() ? Reply::ok() : Reply{Reply::Simple{"OK, but " + t.lacking}};
}

// Of those that follow one primary only one may take its slots: who has begun, else who has most.
void keep_one_for_each(OutsideWords& words) {
  const auto rank = [](const OutsideWord& word) {
    return std::tuple(word.reached == Step::none, !word.linked, word.behind);
  };
  std::map<std::string, NodeId> best;
  for (const auto& [node, word] : words) {
    auto& known = best.try_emplace(word.primary, node).first->second;
    if (rank(word) < rank(words.at(known))) known = node;
  }
  std::erase_if(words, [&](const auto& entry) { return best.at(entry.second.primary) != entry.first; });
}

// Everybody has said where it is.
void begin(Machine& m) {
  auto& t = m.outside.takeover;
  const auto report = follow_report(m, t.words);
  if (!report.missing.empty() && !t.force)
    return end(m, "ERR not ready, nothing has changed: " + report.missing.front());
  // Who is needed; whoever else is slow to answer keeps nobody waiting.
  std::erase_if(t.words, [](const auto& entry) { return entry.second.primary.empty(); });
  if (t.words.empty()) return end(m, "ERR no server here follows that cluster, nothing has changed");
  keep_one_for_each(t.words);
  go_to(m, t.force ? Step::taken
                   : Step::noted);  // what is forced is not taken back, so nobody waits for another
}

void start(Machine& m, const Invocation& call, bool force) {
  auto& t = m.outside.takeover;
  if (t.number == 0) {
    t = {};
    t.number = (m.rng.next() >> 2) + 1;
    t.force = force;
    go_to(m, Step::none);
  }
  keep(m, call, m.now + command_limit,
       [number = t.number](Machine& machine, const Invocation& kept, bool late) {
         const auto& takeover = machine.outside.takeover;
         const bool over = takeover.number != number;
         if (over) machine.reply(kept.ticket, outcome_of(takeover));
         if (!over && late)
           machine.reply(kept.ticket,
                         Reply::error("ERR the takeover goes on: SWIM.FOLLOW tells how far it is"));
         return over || late;
       });
}

void tell(Machine& m, const Invocation& call, bool json) {
  const auto number = (m.rng.next() >> 2) + 1;
  constexpr std::size_t questions_max = 100;  // of clients that have gone
  if (m.outside.questions.size() >= questions_max) m.outside.questions.clear();
  m.outside.questions[number];
  const auto answer = [json, number](Machine& machine, const Invocation& kept) {
    const auto words = machine.outside.questions.extract(number);
    const auto report = follow_report(machine, words.empty() ? OutsideWords{} : words.mapped());
    machine.reply(kept.ticket, json ? Reply::bulk(follow_json(machine, report))
                                    : text_reply(follow_text(machine, report), kept.caller.resp < 3));
  };
  ask(m, {number, Step::none, false, false}, [](const NodeId&) { return true; });
  if (!call.caller.can_block) return answer(m, call);
  keep(m, call, m.now + answer_limit, [number, answer](Machine& machine, const Invocation& kept, bool late) {
    const auto& words = machine.outside.questions[number];
    const auto nodes = everybody(machine);
    if (!late && std::ranges::any_of(nodes, [&](const NodeId& id) { return !words.contains(id); }))
      return false;
    answer(machine, kept);
    return true;
  });
}

}  // namespace

void step_takeover(Machine& m) {
  auto& t = m.outside.takeover;
  if (t.number == 0) return;
  const auto lacks = [&](const NodeId& node) { return lacks_word(t, node); };
  const bool all_told = std::ranges::none_of(t.words, [&](const auto& entry) { return lacks(entry.first); });
  if (every_slot_has_owner(m) && (all_told || m.due(t.limit))) return end(m, "");
  const auto nodes = everybody(m);
  if (t.to == Step::none) {
    if (m.due(t.limit) || std::ranges::none_of(nodes, lacks)) return begin(m);
  } else if (t.to < Step::taken) {
    for (const auto& [node, word] : t.words) {  // before that it may be what a former attempt met
      if (t.to == Step::held && !word.trouble.empty())
        return end(m, "ERR nothing has changed: " + word.trouble);
    }
    if (all_told) {
      go_to(m, t.to == Step::noted ? Step::held : Step::taken);
      return step_takeover(m);
    }
    if (m.due(t.limit)) return end(m, "ERR not all servers were ready in time, nothing has changed");
  } else if (m.due(t.limit)) {
    return end(m, "ERR some slots are still on their way: SWIM.FOLLOW tells what they wait for");
  }
  if (!m.every(t.to == Step::none ? ask_interval : step_interval, t.next_ask)) return;
  const auto wanted = [&](const NodeId& node) {
    return lacks(node) && (t.to == Step::none || t.words.contains(node));
  };
  ask(m, {t.number, t.to, false, t.force}, wanted);
}

void on_outside_word(Machine& m, const NodeId& from, const OutsideWord& word) {
  auto& s = m.outside;
  if (const auto question = s.questions.find(word.number); question != s.questions.end())
    question->second[from] = word;
  if (word.number == s.takeover.number && word.number != 0 &&
      (s.takeover.to == Step::none || s.takeover.words.contains(from)))
    s.takeover.words[from] = word;
}

void on_outside_message(Machine& m, const NodeId& from, const OutsideMessage& message) {
  if (m.settings.follow.empty() || m.view.member(from) == nullptr) return;
  if (const auto* order = std::get_if<OutsideOrder>(&message)) return on_outside_order(m, from, *order);
  on_outside_word(m, from, std::get<OutsideWord>(message));
}

void follow_command(Machine& m, const Invocation& call) {
  const auto& a = call.arguments;
  const auto refuse = [&](const char* text) { m.reply(call.ticket, Reply::error(text)); };
  const bool json = a.size() == 2 && same_word(a[1], "json");
  const bool takeover = a.size() >= 2 && same_word(a[1], "takeover");
  const bool force = takeover && a.size() == 3 && same_word(a[2], "force");
  const bool ends = a.size() == 2 && same_word(a[1], "end");
  const bool resyncs = a.size() == 2 && same_word(a[1], "resync");
  if (!(a.size() == 1 || json || ends || resyncs || (takeover && (a.size() == 2 || force))))
    return refuse("ERR syntax error, only JSON, TAKEOVER [FORCE], RESYNC or END may follow FOLLOW");
  if (m.settings.follow.empty()) return refuse("ERR swim.follow names no other cluster");
  if (m.outside.ended) return refuse("ERR this server follows nobody any more: SWIM.FOLLOW END");
  if (ends) {
    if (!m.outside.taking.idle()) return refuse("ERR a takeover is under way");
    m.outside.ended = true;
    m.dirty = true;
    m.note(NoteLevel::notice, "a user says that this server is to follow nobody outside any more");
    return m.reply(call.ticket, Reply::ok());
  }
  if (resyncs) {
    if (why_source_is_refused(m).empty())
      return refuse("ERR this server has not refused the data of its source");
    m.outside.resync = true;
    m.note(NoteLevel::warning, "SWIM.FOLLOW RESYNC: the data of the source replaces the data of this server");
    return m.reply(call.ticket, Reply::ok());
  }
  if (!takeover) return tell(m, call, json);
  if (!call.caller.can_block)
    return refuse("ERR a takeover takes a moment, which a transaction and a script cannot wait");
  if (m.outside.over) return m.reply(call.ticket, Reply::ok());
  start(m, call, force);
}

}  // namespace vswim::core
