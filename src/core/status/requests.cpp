#include "core/status/requests.hpp"

#include <iterator>
#include <limits>

#include "base/text.hpp"
#include "core/status/gather.hpp"

namespace vswim::core::status {

namespace {

// Other shards cannot know these from gossip.
bool only_members_know(const Event& event) {
  return event.kind == EventKind::lease_lost || event.kind == EventKind::no_majority ||
         event.kind == EventKind::majority || event.kind == EventKind::witness;
}

std::set<NodeId> all_others(const ClusterView& view) {
  std::set<NodeId> nodes;
  for (const auto& [id, member] : view.members()) {
    if (id != view.self() && view.is_alive(id)) nodes.insert(id);
  }
  return nodes;
}

std::set<NodeId> one_of_each_other_shard(const ClusterView& view) {
  const auto is_alive = [&](const NodeId& id) { return view.is_alive(id); };
  std::set<NodeId> nodes;
  for (const auto& [shard, members] : view.shards()) {
    const auto primary = view.primary_of(shard);
    const auto found = std::ranges::find_if(members, is_alive);
    if (shard != view.own_shard() && found != members.end())
      nodes.insert(primary && is_alive(*primary) ? *primary : *found);
  }
  return nodes;
}

Reply events_reply(const std::deque<Event>& all, std::size_t count, bool wants_json, bool is_plain) {
  const std::vector<Event> last(all.end() - static_cast<std::ptrdiff_t>(std::min(count, all.size())),
                                all.end());
  if (wants_json) return Reply::bulk(events_json(last));
  std::string text;
  for (const auto& event : last) text += time_text(event.at_ms) + "  " + event_text(event) + "\n";
  return text_reply(text.empty() ? "nothing has happened since this node started\n" : text, is_plain);
}

}  // namespace

// A round without a number has asked nobody.
void Requests::reply(const Queue& queue, const Round& round) {
  if (queue.topic == Topic::events) {
    auto ring = parts_.events.events();
    for (const auto& event : round.events.events()) ring.add(event);
    for (const auto& one : round.clients)
      out_.reply(one.ticket, events_reply(ring.events(), one.count, one.wants_json, one.is_plain));
    return;
  }
  const auto cluster = gather(parts_, round.facts, round.number != 0);
  if (queue.topic == Topic::status && round.number != 0) regions_.on_status(cluster, round.began);
  for (const auto& one : round.clients) {
    out_.reply(one.ticket, queue.topic == Topic::readiness ? readiness(cluster, one.is_strict)
                           : one.wants_json                ? Reply::bulk(status_json(cluster))
                                                           : text_reply(status_text(cluster), one.is_plain));
  }
}

bool Requests::is_settling() const { return !loaded_at_ || now_ < *loaded_at_ + settling_time; }

Reply Requests::readiness(const Cluster& cluster, bool is_strict) {
  const Settings& settings = parts_.local.settings;
  const std::size_t wanted = cluster.policy.has_one_shard ? std::numeric_limits<std::size_t>::max()
                             : settings.shards > 0        ? static_cast<std::size_t>(settings.replicas)
                                                          : 0;
  const std::string reason = judge_.why_not(cluster, {view_.self(), is_settling(), wanted, is_strict});
  return reason.empty() ? Reply::ok() : Reply::error("NOTREADY " + reason);
}

// Every server is probed for readiness every few seconds, so a settled member of a shard asks only that shard.
std::set<NodeId> Requests::audience(Topic topic) const {
  if (topic == Topic::events) return one_of_each_other_shard(view_);
  auto nodes = all_others(view_);
  if (topic == Topic::readiness && judge_.has_been_ready() && !is_settling() &&
      parts_.local.slots_of(view_.own_shard()).any())
    std::erase_if(nodes, [&](const NodeId& node) { return view_.member(node)->shard != view_.own_shard(); });
  return nodes;
}

void Requests::add(Queue& queue, const Invocation& call, const Client& client) {
  call.caller.can_block && !call.caller.loading ? queue.waiting.push_back(client) : reply(queue, {{client}});
}

// A node may change its shard while the round waits for others. Its facts would then be taken for those of the new shard.
void Requests::ask_moved_nodes_again(Round& round) const {
  std::erase_if(round.answered_for, [&](const auto& one) {
    const auto* member = view_.member(one.first);
    if (member == nullptr || member->shard == one.second) return false;
    round.silent.insert(one.first);
    round.next_request = now_;
    return true;
  });
}

void Requests::step(Queue& queue) {
  constexpr Duration timeout = seconds(1);
  constexpr Duration request_interval =
      milliseconds(100);  // All respond in time even if a third of the datagrams is lost.
  auto& round = queue.round;
  while (round || !queue.waiting.empty() || (queue.topic == Topic::status && regions_.wants_status())) {
    if (!round)
      round = {std::exchange(queue.waiting, {}), (rng_.next() >> 2) + 1, audience(queue.topic), now_};
    ask_moved_nodes_again(*round);
    std::erase_if(round->silent, [&](const NodeId& node) { return !view_.is_alive(node); });
    if (!round->silent.empty() && !clock_.due(round->began + timeout)) break;
    reply(queue, *std::exchange(round, std::nullopt));
  }
  if (!round || !clock_.every(request_interval, round->next_request)) return;
  for (const auto& node : round->silent)
    out_.send(node, Question{round->number, queue.topic == Topic::events});
}

void Requests::step() {
  if (!loaded_at_ || parts_.local.engine.report.loading) loaded_at_ = now_;
  for (Queue* queue : {&status_, &readiness_, &events_}) step(*queue);
  regions_.step();
}

void Requests::status_command(const Invocation& call) {
  const auto& a = call.arguments;
  const bool wants_json = a.size() == 2 && equal_ignoring_case(a[1], "json");
  if (a.size() > 1 && !wants_json)
    return out_.refuse(call.ticket, "ERR syntax error, only JSON may follow STATUS");
  add(status_, call, {call.ticket, wants_json, call.caller.resp < 3});
}

void Requests::ready_command(const Invocation& call) {
  const auto& a = call.arguments;
  const bool is_strict = a.size() == 2 && equal_ignoring_case(a[1], "strict");
  if (a.size() > 1 && !is_strict)
    return out_.refuse(call.ticket, "ERR syntax error, only STRICT may follow READY");
  add(readiness_, call, {.ticket = call.ticket, .is_strict = is_strict});
}

void Requests::events_command(const Invocation& call) {
  Client client{call.ticket, false, call.caller.resp < 3};
  bool has_count = false;
  for (const auto& word : std::span(call.arguments).subspan(1)) {
    if (equal_ignoring_case(word, "json") && !std::exchange(client.wants_json, true)) continue;
    const auto count = parse_integer(word).value_or(0);
    if (count <= 0 || std::exchange(has_count, true))
      return out_.refuse(call.ticket, "ERR syntax error, only JSON and a count may follow EVENTS");
    client.count = static_cast<std::size_t>(count);
  }
  add(events_, call, client);
}

void Requests::on_message(const NodeId& from, const Question& request) {
  if (view_.member(from) == nullptr) return;
  if (!request.events) return out_.send(from, Answer{request.number, own_facts(parts_)});
  std::vector<Event> events;
  std::ranges::copy_if(parts_.events.events().events(), std::back_inserter(events), only_members_know);
  out_.send(from, Answer{request.number, std::move(events)});
}

void Requests::on_message(const NodeId& from, const Answer& response) {
  if (view_.member(from) == nullptr) return;
  const auto* facts = std::get_if<Facts>(&response.told);
  if (facts != nullptr && response.number == of_a_server) {
    if (facts->refusal == "BUSY") parts_.changes.manual.on_busy_primary(from);
    parts_.changes.founder.on_facts(from, *facts);
    parts_.changes.shard_return.on_facts(from, *facts);
    return parts_.changes.substitution.on_facts(from, *facts);
  }
  const bool is_for_readiness = readiness_.round && readiness_.round->number == response.number;
  auto& round = (facts == nullptr ? events_ : is_for_readiness ? readiness_ : status_).round;
  if (!round || response.number != round->number || round->silent.erase(from) == 0) return;
  if (facts != nullptr) {
    round->answered_for[from] = view_.member(from)->shard;
    return void(round->facts[from] = *facts);
  }
  for (const auto& event : std::get<std::vector<Event>>(response.told)) round->events.add(event);
}

std::optional<contract::SendToCore> busy_answer(const Components& parts, Instant now,
                                                const contract::ReceivedFromCore& received) {
  const auto message = decode_status(received.bytes);
  const auto* request = message ? std::get_if<Question>(&*message) : nullptr;
  if (request == nullptr || request->events) return std::nullopt;
  Facts facts = own_facts(parts);
  const Instant lease_until = parts.local.lease.current();
  facts.lease_ms = now < lease_until ? static_cast<std::uint64_t>((lease_until - now).ms()) : 0;
  facts.serves = parts.local.primary_here && now < lease_until;
  facts.in_sync = false;  // A replica applies nothing meanwhile.
  facts.refusal = "BUSY";
  return contract::SendToCore{received.from, encode_status(Answer{request->number, std::move(facts)})};
}

}  // namespace vswim::core::status
