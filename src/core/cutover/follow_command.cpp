// SWIM.FOLLOW and its subcommands, and the messages that they exchange with the other members.
#include <algorithm>
#include <utility>

#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/cutover/readiness.hpp"
#include "core/cutover/state.hpp"
#include "core/failover/standing.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core::cutover {

namespace {

std::vector<NodeId> live_members(const Machine& m) {
  std::vector<NodeId> nodes;
  for (const auto& [id, member] : m.view.members()) {
    if (member.health != contract::Health::fail) nodes.push_back(id);
  }
  return nodes;
}

std::uint64_t new_id(Machine& m) { return (m.rng.next() >> 2) + 1; }

void deliver(Machine& m, const NodeId& from, const Message& message) {
  if (const auto* request = std::get_if<Request>(&message)) return on_request(m, from, *request);
  auto& s = *m.cutover;
  const auto& report = std::get<Report>(message);
  if (const auto poll = s.polls.find(report.id); poll != s.polls.end()) poll->second[from] = report;
  if (s.coordinator) s.coordinator->on_report(from, report);
}

// Sends a request to every member until each report is `enough`, or the time is up. Then it replies to the client.
void poll(Machine& m, const Invocation& call, Request request, Duration timeout,
          bool (*enough)(const Report&),
          std::function<Reply(const Machine&, const Reports&, const std::vector<NodeId>& pending)> reply) {
  constexpr std::size_t most_polls = 100;  // Their clients may have gone.
  constexpr Duration repeat_interval = milliseconds(100);
  if (m.cutover->polls.size() >= most_polls) m.cutover->polls.clear();
  request.id = new_id(m);
  const auto pending = [=](Machine& machine) {
    const auto& reports = machine.cutover->polls[request.id];
    auto nodes = live_members(machine);
    std::erase_if(nodes,
                  [&](const NodeId& node) { return reports.contains(node) && enough(reports.at(node)); });
    return nodes;
  };
  auto again = [=, reply = std::move(reply), next = Instant{}](Machine& machine, const Invocation& kept,
                                                               bool late) mutable {
    if (machine.every(repeat_interval, next)) {
      for (const auto& node : pending(machine)) send_message(machine, node, request);
    }
    const auto missing = pending(machine);
    if (!late && !missing.empty()) return false;
    machine.reply(kept.ticket, reply(machine, machine.cutover->polls[request.id], missing));
    machine.cutover->polls.erase(request.id);
    return true;
  };
  if (!again(m, call, !call.caller.can_block)) keep(m, call, m.now + timeout, std::move(again));
}

void report_command(Machine& m, const Invocation& call, bool json) {
  constexpr Duration timeout = milliseconds(300);
  // With `force` and no goal, the followers also report their slots.
  poll(
      m, call, {.force = topology(m) == nullptr}, timeout, [](const Report&) { return true; },
      [json, plain = call.caller.resp < 3](const Machine& machine, const Reports& reports, const auto&) {
        const auto readiness = assess(machine, reports);
        return json ? Reply::bulk(readiness_json(readiness)) : text_reply(readiness_text(readiness), plain);
      });
}

Reply reply_of(const Coordinator::Outcome& outcome) {
  std::string warnings;
  for (const auto& warning : outcome.warnings) warnings += (warnings.empty() ? "" : ". And ") + warning;
  if (!outcome.error.empty())
    return Reply::error(outcome.error + (warnings.empty() ? "" : ". And " + warnings));
  return warnings.empty() ? Reply::ok() : Reply{Reply::Simple{"OK, but " + warnings}};
}

Reply reply_after_cutover(const Machine& m) {
  if (m.settings.slots && unserved_slots(m).all())
    return Reply::error("ERR this cluster has no slots and follows no other one: see SWIM.FOLLOW DEMOTE");
  return m.leased() ? Reply::ok()
                    : Reply::error("ERR the shard of this server has no majority: see SWIM.STATUS");
}

void takeover_command(Machine& m, const Invocation& call, bool force) {
  constexpr Duration timeout = seconds(20);
  auto again = [force, has_begun = false](Machine& machine, const Invocation& kept, bool late) mutable {
    auto& running = machine.cutover->coordinator;
    // Until a restarted server sees its log, its saved gossip may list slots that it has lost since.
    const bool is_unsure =
        may_list_former_slots(machine) || (!machine.leased() && !unserved_slots(machine).all());
    if (!has_begun && is_unsure && !late) return false;
    if (!has_begun && machine.cutover->is_complete) {
      machine.reply(kept.ticket, reply_after_cutover(machine));
      return true;
    }
    if (!std::exchange(has_begun, true) && (!running || running->outcome() != nullptr)) {
      running.emplace(new_id(machine), force, machine.now);
      machine.wake_at(machine.now);
    }
    const auto* outcome = running ? running->outcome() : nullptr;
    if (outcome == nullptr && !late) return false;
    machine.reply(kept.ticket,
                  outcome != nullptr
                      ? reply_of(*outcome)
                      : Reply::error("ERR the takeover goes on: SWIM.FOLLOW tells how far it is"));
    return true;
  };
  if (!again(m, call, false)) keep(m, call, m.now + timeout, std::move(again));
}

void demote_command(Machine& m, const Invocation& call) {
  constexpr Duration timeout = seconds(5);
  constexpr std::size_t most_servers = 1'000;
  constexpr const char* has_slots =
      "ERR this cluster still has slots. Run SWIM.FOLLOW TAKEOVER in the other one first; if that was "
      "forced, wait until it has "
      "reached and fenced this one";
  std::string list;
  for (std::size_t i = 2; i < call.arguments.size(); ++i) list += call.arguments[i] + ",";
  const auto servers = parse_addresses(list).value_or(std::vector<ServerAddress>{});
  if (servers.empty() || servers.size() > most_servers)
    return m.reply(
        call.ticket,
        Reply::error("ERR DEMOTE takes 1 to 1000 servers of the other cluster, each as host:port"));
  if (!m.settings.slots) return m.reply(call.ticket, Reply::error("ERR a set cannot be demoted"));
  if (m.log.slots().owns_any()) return m.reply(call.ticket, Reply::error(has_slots));
  m.cutover->demoting_client = call.ticket;
  poll(
      m, call, {.demote_to = servers}, timeout, [](const Report& report) { return report.is_demoted; },
      [=](const Machine& machine, const Reports&, const std::vector<NodeId>& pending) {
        if (pending.empty()) return Reply::ok();
        if (!unserved_slots(machine).all()) return Reply::error(has_slots);
        return Reply::error("ERR " + machine.name_of(pending.front()) +
                            " has not confirmed it. Its shard may lack a majority, or it runs an older "
                            "release: repeat this command");
      });
}

Reply end_command(Machine& m) {
  if (!m.cutover->takeover.machine.is_idle()) return Reply::error("ERR a takeover is under way");
  m.cutover->was_ended = true;
  m.dirty = true;
  m.note(NoteLevel::notice, "SWIM.FOLLOW END: this server no longer follows or fences another cluster");
  return Reply::ok();
}

Reply resync_command(Machine& m) {
  if (why_source_is_refused(m).empty())
    return Reply::error("ERR this server has not refused the data of its source");
  m.cutover->safeguards.accepts_source = true;
  m.note(NoteLevel::warning, "SWIM.FOLLOW RESYNC: the data of the source replaces the data of this server");
  return Reply::ok();
}

}  // namespace

void send_message(Machine& m, const NodeId& to, const Message& message) {
  if (to == m.view.self()) return deliver(m, to, message);
  m.operate(contract::SendToCore{to, encode_message(message, accepts_versions(m, to))});
}

bool on_message(Machine& m, const contract::ReceivedFromCore& received) {
  const auto message = decode_message(received.bytes);
  if (message && m.view.member(received.from) != nullptr) deliver(m, received.from, *message);
  return message.has_value();
}

bool client_waits_for_demotion(const Machine& m) {
  return m.cutover->demoting_client && m.clients.contains(*m.cutover->demoting_client);
}

bool step_coordinator(Machine& m) {
  auto& coordinator = m.cutover->coordinator;
  if (!coordinator || coordinator->outcome() != nullptr) return false;
  Coordinator::Input input{m.now, live_members(m), unserved_slots(m), {}, [&](const Reports& reports) {
                             const auto missing = assess(m, reports).missing;
                             return missing.empty() ? "" : missing.front();
                           }};
  input.name_of = [&](const NodeId& node) { return m.name_of(node); };
  input.has_address = [&](const NodeId& node, const std::string& address) {
    return endpoint_of(m.view, m.settings, node).is_at(address);
  };
  for (std::size_t i = 0; topology(m) != nullptr && i < topology(m)->shards.size(); ++i)
    input.source_shards.push_back({topology(m)->shards[i].primary, topology(m)->shards[i].slots});
  const auto out = coordinator->step(input);
  if (const auto* outcome = coordinator->outcome())
    m.note(outcome->error.empty() ? NoteLevel::notice : NoteLevel::warning,
           "takeover: " + (outcome->error.empty() ? "every slot is served here" : outcome->error));
  m.wake_at(out.deadline);
  for (const auto& [node, request] : out.requests) send_message(m, node, request);
  return std::ranges::any_of(out.requests, [&](const auto& one) { return one.first == m.view.self(); });
}

}  // namespace vswim::core::cutover

namespace vswim::core {

void follow_command(Machine& m, const Invocation& call) {
  const auto& words = call.arguments;
  const auto is = [&](const char* name, std::size_t count = 2) {
    return words.size() == count && equal_ignoring_case(words[1], name);
  };
  const auto refuse = [&](const char* text) { m.reply(call.ticket, Reply::error(text)); };
  const bool force = is("takeover", 3) && equal_ignoring_case(words[2], "force");
  const bool takes_over = is("takeover") || force,
             demotes = words.size() > 1 && equal_ignoring_case(words[1], "demote");
  if (words.size() > 1 && !takes_over && !demotes && !is("json") && !is("end") && !is("resync"))
    return refuse("ERR syntax error, only JSON, TAKEOVER [FORCE], DEMOTE, RESYNC or END may follow FOLLOW");
  if ((takes_over || demotes) && !call.caller.can_block)
    return refuse("ERR this takes a moment, which a transaction and a script cannot wait");
  if (demotes) return cutover::demote_command(m, call);
  if (cutover::source_servers(m).empty() && !(is("end") && cutover::cutover_record(m) != nullptr))
    return refuse(m.leased()
                      ? "ERR swim.follow names no other cluster"
                      : "ERR swim.follow names no other cluster, and a demotion is not known until this "
                        "shard has a majority. If that is lost, set swim.follow and restart this server");
  if (m.cutover->was_ended) return refuse("ERR this server follows nobody any more: SWIM.FOLLOW END");
  if (is("end")) return m.reply(call.ticket, cutover::end_command(m));
  if (is("resync")) return m.reply(call.ticket, cutover::resync_command(m));
  if (takes_over) return cutover::takeover_command(m, call, force);
  cutover::report_command(m, call, is("json"));
}

}  // namespace vswim::core
