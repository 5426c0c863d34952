// How this shard's slots come here: carries out what taking.hpp decides, and goes on when others have begun. And behind it: a
// primary that was started again as what it was finds its keys, takes their slots for its own, and serves them two seconds
// later. Before that they are deleted there once more.
#include <algorithm>

#include "core/formation/formation.hpp"
#include "core/machine.hpp"
#include "core/outside/resp.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

using Write = Taking::Wish::Write;

constexpr Duration patience = seconds(1), guard_interval = milliseconds(500), try_again = seconds(1);

bool leads(const Machine& m) {
  const auto& named = m.log.primaryship();
  return named && named->node == m.view.self() && m.log.primary_right() && m.leased();
}

std::uint64_t ask(Machine& m, const ServerAddress& server, OutsideCommands commands) {
  const auto number = ++m.outside.last_number;
  m.out.questions.push_back({number, server, std::move(commands), patience, true});
  return number;
}

// Slots that another shard has here by now are not taken from it.
contract::Batch slots_of_record(const Machine& m, const OutsideRecord& record) {
  SlotSet slots = record.slots;
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const auto owner = m.table.owner[slot];
    if (owner != RoutingTable::unowned && owner != m.table.own_route) slots.reset(slot);
  }
  return slot_batch(m, slots, [&](Slot slot, const SlotEntry& entry) {
    if (state_owns(entry.state)) return entry;
    return SlotEntry{SlotState::active, next_claim(std::max(m.claim_seen(slot), entry.claim)), {}};
  });
}

std::string lacking_text(const Machine& m) {
  const auto& what = m.outside.taking.what();
  const auto& engine = m.engine.report;
  auto text = "writes to slots " + slots_text(what.slots, 8) + " may be missing: those that " +
              what.primary.text() + " acknowledged behind offset " + std::to_string(engine.offset);
  if (!m.copy.is_current()) return text + "; its follower has had no link to it since it was started";
  if (engine.link_up) return text;
  return text + "; the link to it was lost " + std::to_string(engine.down_since_ms / 1000) +
         " s before the takeover";
}

bool is_replaced(const Machine& m) {
  const auto& picture = m.outside.watch.picture();
  const auto& what = m.outside.taking.what();
  return picture && !m.outside.taking.idle() && std::ranges::any_of(picture->shards, [&](const auto& shard) {
           return shard.answers && shard.primary != what.primary && (shard.slots & what.slots).any();
         });
}

// It was started again with this module, and has joined.
bool is_of_a_member(const Machine& m, const OutsideAnswer& answer) {
  return std::ranges::any_of(answer.replies, [&](const Reply& reply) {
    const auto id = node_in(reply_text(reply));
    return id && m.view.member(*id) != nullptr;
  });
}

void on_written(Machine& m, const contract::Completed& done, Write what) {
  auto& s = m.outside;
  if (s.write != done.ticket) return;
  const bool ok = done.outcome == contract::Outcome::ok;
  s.taking.on_written(ok);
  if (!ok || what != Write::slots) return;
  m.note(NoteLevel::notice, "slots " + slots_text(s.taking.what().slots, 8) + " have come here from " +
                                s.taking.what().primary.text());
  if (!s.lacking.empty()) m.note(NoteLevel::warning, s.lacking);
  expect_promotion(m);
  m.dirty = true;
}

void write(Machine& m, Write what) {
  const auto& record = m.outside.taking.what();
  const std::string key(outside_key);
  const auto revision = m.log.revision(key);
  contract::Batch batch;
  if (what == Write::slots) {
    batch = slots_of_record(m, record);
    if (m.outside.taking.may_lack_writes() && m.outside.lacking.empty()) m.outside.lacking = lacking_text(m);
  }
  const bool erases = what == Write::erase;
  if (erases && !revision) return m.outside.taking.on_written(true);
  batch.push_back({key, erases ? std::nullopt : std::optional(outside_text(record)), revision});
  m.outside.write = write_log(m, std::move(batch), [what](Machine& machine, const contract::Completed& done) {
    on_written(machine, done, what);
  });
}

// Slots that one shard has here already: the takeover cannot be taken back, whoever began it.
void go_on_with_others(Machine& m) {
  auto& s = m.outside;
  const auto* shard = shard_outside(m);
  if (!follows_outside(m) || shard == nullptr || is_home(m) || !cluster_has_slots(m)) return;
  if (!m.every(try_again, s.next_try) || has_come(m, *shard)) return;
  if (s.taking.idle())
    m.note(NoteLevel::notice,
           "others have their slots here by now: taking those of " + shard->primary.text());
  s.taking.go(Taking::Step::taken, {false, shard->primary, shard->slots}, false);
}

void tell_asker(Machine& m) {
  auto& s = m.outside;
  const auto reached = s.taking.reached();
  if (!s.asker || reached == s.told) return;
  s.told = reached;
  if (*s.asker == m.view.self()) return on_outside_word(m, m.view.self(), outside_word(m, s.asked));
  m.operate(contract::SendToCore{*s.asker, encode_outside(outside_word(m, s.asked))});
}

// ---- behind it ----

void guard(Machine& m) {
  auto& s = m.outside;
  const auto& record = m.log.outside();
  if (!record || !record->value.taken || !m.primary_here || !s.taking.idle() || s.guard_question != 0) return;
  if (!m.every(guard_interval, s.next_guard)) return;
  s.guard_question = ask(m, record->value.primary, {{"INFO", "replication", "swim"}, {"CLUSTER", "NODES"}});
}

void on_guard_answer(Machine& m, const OutsideAnswer& answer) {
  auto& s = m.outside;
  s.guard_question = 0;
  const auto& record = m.log.outside();
  if (!answer.all(2) || !record || !record->value.taken) return;
  if (!reply_error(answer.replies[0]).empty()) return;
  const auto info = reply_text(answer.replies[0]);
  const bool is_replica = info_value(info, "role") == "slave";
  // On the way back it follows this server without the module, and is promoted later.
  const bool follows_this = is_replica && info_value(info, "master_link_status") == "up" &&
                            info_value(info, "master_replid") == m.engine.report.history;
  if (runs_module(info) || follows_this) {
    if (next_may_go(m, s.write))
      s.write = write_log(m, {{std::string(outside_key), std::nullopt, record->revision}});
    return;
  }
  const auto own = own_slots(reply_text(answer.replies[1]));
  const bool plain = is_plain(answer.replies[1]);
  if (is_replica || (!plain && (!own || own->slots.none()))) return;
  m.note(NoteLevel::warning,
         record->value.primary.text() +
             " was started without this module and wants to serve slots that are served here: they are "
             "deleted there. Start it with the module");
  ask(m, record->value.primary, closing(own ? own->slots : SlotSet{}, plain));
}

}  // namespace

void step_taking(Machine& m) {
  auto& s = m.outside;
  if (!leads(m)) {  // whoever is named now finds what has begun in the log
    if (!s.taking.idle()) s.taking = {};
    return;
  }
  guard(m);
  if (!next_may_go(m, s.write)) return;
  go_on_with_others(m);
  const auto& record = m.log.outside();
  const auto& engine = m.engine.report;
  const bool was_held = s.taking.was_held();
  const auto wish = s.taking.step({m.now, engine.offset, engine.history,
                                   engine.is_replica && engine.link_up && !engine.sync_in_progress,
                                   record ? &record->value : nullptr, m.primary_here,
                                   record && m.log.slots().owns_any(), is_replaced(m)});
  if (!was_held && s.taking.was_held())
    m.note(NoteLevel::notice,
           "writes are paused at " + s.taking.what().primary.text() + ", and all of it is here");
  if (!wish.ask.empty()) s.question = ask(m, s.taking.what().primary, wish.ask);
  if (wish.offset) m.out.report_wanted = true;
  if (wish.next != Instant::never()) m.wake_at(wish.next);
  if (wish.write != Write::nothing) write(m, wish.write);
  tell_asker(m);
}

bool on_taking_answer(Machine& m, const OutsideAnswer& answer) {
  auto& s = m.outside;
  if (answer.number == s.guard_question) {
    on_guard_answer(m, answer);
    return true;
  }
  if (answer.number != s.question) return false;
  const OutsideAnswer gone{answer.number, {}, "it runs this module by now", true};
  s.taking.on_answer(m.now, is_of_a_member(m, answer) ? gone : answer);
  return true;
}

OutsideWord outside_word(const Machine& m, std::uint64_t number) {
  const auto& s = m.outside;
  OutsideWord word;
  word.number = number;
  word.reached = s.settled ? Taking::Step::taken : s.taking.reached();
  word.lacks = !s.lacking.empty();
  word.obstacle = s.lacking;
  word.notes = setup_remarks(m);
  if (!s.taking.idle()) word.trouble = s.taking.trouble();
  const auto primary = follows_outside(m) && !s.taking.idle() ? s.taking.what().primary : outside_primary(m);
  if (!primary) return word;
  word.primary = primary->text();
  if (s.taking.idle()) {
    const auto refusal = why_source_is_refused(m);
    word.obstacle = refusal.empty() ? setup_obstacle(m) : refusal;
  }
  const auto& engine = m.engine.report;
  // This is checked again while writes are paused, so no such key can slip in.
  if (engine.uses_other_databases && word.obstacle.empty() && word.trouble.empty())
    word.trouble =
        word.primary + " has keys outside database 0, which this cluster cannot serve: move or delete them";
  if (engine.rejected_writes && word.trouble.empty())
    word.trouble = "the follower of " + word.primary +
                   " could not apply some of its writes. Its log names the commands: load the modules that "
                   "provide them, delete its dump, and restart it";
  word.linked = engine.is_replica && engine.link_up && !engine.sync_in_progress;
  const auto* shard = shard_outside(m);
  if (shard != nullptr && shard->offset > engine.offset) word.behind = shard->offset - engine.offset;
  return word;
}

void on_outside_order(Machine& m, const NodeId& from, const OutsideOrder& order) {
  auto& s = m.outside;
  const auto* shard = shard_outside(m);
  if (order.stop) {
    s.taking.stop();
  } else if (order.to != Taking::Step::none && !s.taking.idle()) {
    s.taking.go(order.to, s.taking.what(), order.force);
  } else if (order.to != Taking::Step::none && outside_primary(m) && shard != nullptr) {
    s.taking.go(order.to, {false, shard->primary, shard->slots}, order.force);
  }
  if (order.to != Taking::Step::none) {
    s.asker = from;
    s.asked = order.number;
    s.told = s.taking.reached();
  }
  auto word = outside_word(m, order.number);
  if (order.force)
    word.behind = OutsideWord::offset_max - std::max(m.copy.version().offset, m.engine.report.offset);
  if (from == m.view.self()) return on_outside_word(m, from, word);
  m.operate(contract::SendToCore{from, encode_outside(word)});
}

}  // namespace vswim::core
