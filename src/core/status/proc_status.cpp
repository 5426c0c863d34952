// Who asks how the cluster is gets an answer of all nodes that are not FAIL, after a second at the latest.
#include <algorithm>
#include <utility>

#include "base/overloaded.hpp"
#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/failover/takeover.hpp"
#include "core/machine.hpp"

namespace vswim::core::status {

namespace {

constexpr Duration patience = seconds(1);
constexpr Duration ask_again =
    milliseconds(100);  // where a third of the datagrams is lost, too, all answer in time

// What no other shard can know by gossip.
bool only_members_know(const Event& event) {
  return event.kind == EventKind::lease_lost || event.kind == EventKind::no_majority ||
         event.kind == EventKind::majority || event.kind == EventKind::witness;
}

std::set<NodeId> all_others(const Machine& m) {
  const ToldHealth health(m);
  std::set<NodeId> nodes;
  for (const auto& [id, member] : m.view.members()) {
    if (id != m.view.self() && health.of(member) != contract::Health::fail) nodes.insert(id);
  }
  return nodes;
}

std::set<NodeId> one_of_each_other_shard(const Machine& m) {
  const auto alive = [&](const NodeId& id) { return m.view.is_alive(id); };
  std::set<NodeId> nodes;
  for (const auto& [shard, members] : m.view.shards()) {
    if (shard == m.view.own_shard()) continue;
    const auto primary = m.view.primary_of(shard);
    const auto found = std::ranges::find_if(members, alive);
    if (primary && alive(*primary)) {
      nodes.insert(*primary);
    } else if (found != members.end()) {
      nodes.insert(*found);
    }
  }
  return nodes;
}

Reply status_reply(const Cluster& cluster, const Asker& asker) {
  return asker.json ? Reply::bulk(status_json(cluster)) : text_reply(status_text(cluster), asker.plain);
}

Reply events_reply(const EventRing& ring, const Asker& asker) {
  const auto& all = ring.events();
  const auto count = static_cast<std::ptrdiff_t>(std::min(asker.count, all.size()));
  const std::vector<Event> last(all.end() - count, all.end());
  if (asker.json) return Reply::bulk(events_json(last));
  std::string text;
  for (const auto& event : last) text += time_text(event.at_ms) + "  " + event_text(event) + "\n";
  return text.empty() ? text_reply("nothing happened since this node started\n", asker.plain)
                      : text_reply(text, asker.plain);
}

void answer(Machine& m, Asking& asking, bool events, bool asked) {
  const auto askers = std::exchange(asking.served, {});
  if (askers.empty()) return;
  if (events) {
    auto ring = m.status.events;
    for (const auto& event : asking.events.events()) ring.add(event);
    for (const auto& asker : askers) m.reply(asker.ticket, events_reply(ring, asker));
    return;
  }
  const auto cluster = gather(m, asking.facts, asked);
  for (const auto& asker : askers) m.reply(asker.ticket, status_reply(cluster, asker));
}

void ask(Machine& m, Asking& asking, bool events) {
  for (const auto& node : asking.lacking)
    m.operate(contract::SendToCore{node, encode_status(Question{asking.number, events})});
}

void begin(Machine& m, Asking& asking, bool events) {
  asking.served = std::exchange(asking.waiting, {});
  asking.number = (m.rng.next() >> 2) + 1;
  asking.lacking = events ? one_of_each_other_shard(m) : all_others(m);
  asking.facts.clear();
  asking.events = EventRing{};
  asking.limit = m.now + patience;
  asking.next_ask = m.now;
}

void step(Machine& m, Asking& asking, bool events) {
  if (asking.number != 0) {
    std::erase_if(asking.lacking, [&](const NodeId& node) { return !m.view.is_alive(node); });
  }
  if (asking.number != 0 && (asking.lacking.empty() || m.due(asking.limit))) {
    answer(m, asking, events, true);
    asking.number = 0;
  }
  if (asking.number == 0 && !asking.waiting.empty()) {
    begin(m, asking, events);
    return step(m, asking, events);
  }
  if (asking.number != 0 && m.every(ask_again, asking.next_ask)) ask(m, asking, events);
}

void run(Machine& m, const Invocation& call, const Asker& asker, bool events) {
  auto& asking = events ? m.status.events_asked : m.status.facts_asked;
  if (call.caller.can_block && !call.caller.loading) return asking.waiting.push_back(asker);
  Asking at_once;
  at_once.served = {asker};
  answer(m, at_once, events, false);
}

}  // namespace

void status_command(Machine& m, const Invocation& call) {
  const auto& a = call.arguments;
  const bool json = a.size() == 2 && equal_ignoring_case(a[1], "json");
  if (a.size() > 2 || (a.size() == 2 && !json))
    return m.reply(call.ticket, Reply::error("ERR syntax error, only JSON may follow STATUS"));
  run(m, call, {call.ticket, json, call.caller.resp < 3}, false);
}

void events_command(Machine& m, const Invocation& call) {
  Asker asker{call.ticket, false, call.caller.resp < 3};
  bool counted = false;
  for (std::size_t i = 1; i < call.arguments.size(); ++i) {
    const auto& word = call.arguments[i];
    const auto count = parse_integer(word);
    if (equal_ignoring_case(word, "json") && !asker.json) {
      asker.json = true;
    } else if (count && *count > 0 && !counted) {
      asker.count = static_cast<std::size_t>(*count);
      counted = true;
    } else {
      return m.reply(call.ticket,
                     Reply::error("ERR syntax error, only JSON and how many events may follow EVENTS"));
    }
  }
  run(m, call, asker, true);
}

void on_message(Machine& m, const NodeId& from, const Message& message) {
  if (m.view.member(from) == nullptr) return;
  std::visit(Overloaded{[&](const Question& question) {
                          Answer answer{question.number, {}};
                          if (question.events) {
                            std::vector<Event> events;
                            std::ranges::copy_if(m.status.events.events(), std::back_inserter(events),
                                                 only_members_know);
                            answer.told = std::move(events);
                          } else {
                            answer.told = own_facts(m);
                          }
                          m.operate(contract::SendToCore{from, encode_status(answer)});
                        },
                        [&](const Answer& answer) {
                          const auto* facts = std::get_if<Facts>(&answer.told);
                          if (facts != nullptr && answer.number == of_a_server) {
                            if (facts->refusal == "BUSY") on_busy_primary(m, from);
                            return on_substitute_answer(m, from, *facts);
                          }
                          auto& asking = facts != nullptr ? m.status.facts_asked : m.status.events_asked;
                          if (answer.number != asking.number || asking.lacking.erase(from) == 0) return;
                          if (facts != nullptr) {
                            asking.facts[from] = *facts;
                          } else {
                            for (const auto& event : std::get<std::vector<Event>>(answer.told))
                              asking.events.add(event);
                          }
                        }},
             message);
}

void ask_for_facts(Machine& m, const NodeId& node) {
  m.operate(contract::SendToCore{node, encode_status(Question{of_a_server, false})});
}

std::optional<contract::SendToCore> busy_answer(const Machine& m, Instant now,
                                                const contract::ReceivedFromCore& received) {
  const auto message = decode_status(received.bytes);
  const auto* question = message ? std::get_if<Question>(&*message) : nullptr;
  if (question == nullptr || question->events) return std::nullopt;
  Facts facts = own_facts(m);
  const Instant lease_until = m.lease_now();
  facts.lease_ms = now < lease_until ? static_cast<std::uint64_t>((lease_until - now).ms()) : 0;
  facts.serves = m.primary_here && now < lease_until;
  facts.in_sync = false;  // A replica applies nothing meanwhile.
  facts.refusal = "BUSY";
  return contract::SendToCore{received.from, encode_status(Answer{question->number, std::move(facts)})};
}

void step_asking(Machine& m) {
  step(m, m.status.facts_asked, false);
  step(m, m.status.events_asked, true);
}

}  // namespace vswim::core::status
