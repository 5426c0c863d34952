// Runs the fence (fence.hpp) at a primary for as long as its log has the record of a complete cutover.
#include <utility>

#include "core/cutover/state.hpp"

namespace vswim::core::cutover {

namespace {

std::vector<ServerAddress> unfenced_servers(const Machine& m) {
  const auto* record = source_record(m);
  if (record == nullptr || (!record->followed && record->unfenced.empty())) return {};
  auto servers = servers_of_source(m);
  servers.insert(servers.end(), record->unfenced.begin(), record->unfenced.end());
  return servers;
}

std::string warning_text(const ServerAddress& server, const std::string& refusal) {
  return server.text() + " of the old cluster cannot be fenced, and may accept writes. It answers \"" +
         refusal + "\". Stop it, or let primaryuser log in there";
}

void on_probe(Machine& m, const ServerAddress& server, const ServerResponse& response) {
  auto& s = *m.cutover;
  if (!s.fence || !m.primary_here) return;
  const auto is_member = [&](const NodeId& node) { return m.view.member(node) != nullptr; };
  // The history of a loaded dump may be that of the source, which its own replicas continue too.
  const auto& engine = m.engine.report;
  const auto own_history = engine.history == engine.loaded.history ? "" : engine.history;
  const bool was_refusing = s.fence->refusals().contains(server);
  auto commands =
      s.fence->on_probe(server, response, {m.log.slots().owned(), own_history, is_member, generation(m)});
  if (!was_refusing && s.fence->refusals().contains(server))
    m.note(NoteLevel::warning, warning_text(server, s.fence->refusals().at(server)));
  if (commands.empty()) return;
  const bool is_native = commands.back().front() == "QUIT";
  m.note(
      NoteLevel::warning,
      server.text() +
          (is_native ? " was started without this module and" : " belongs to the old cluster and") +
          " wants to serve slots that are served here: they are deleted there. " +
          (is_native ? "Start it with the module" : "SWIM.FOLLOW DEMOTE makes that cluster follow this one"));
  send(m, s.fence_probe, {.to = server, .commands = std::move(commands), .lane = ServerRequest::Lane::probe},
       [](Machine&, const ServerResponse&) {});
}

}  // namespace

std::vector<ServerAddress> servers_of_source(const Machine& m) {
  std::set<ServerAddress> servers(source_servers(m).begin(), source_servers(m).end());
  if (topology(m) != nullptr && !source_is_this_cluster(m)) {
    for (const auto& node : topology(m)->nodes) {
      if (const auto address = parse_address(node.address)) servers.insert(*address);
    }
  }
  return {servers.begin(), servers.end()};
}

std::vector<std::string> fence_warnings(const Machine& m) {
  std::vector<std::string> warnings;
  if (!m.cutover->fence || m.cutover->was_ended) return warnings;
  for (const auto& [server, refusal] : m.cutover->fence->refusals())
    warnings.push_back(warning_text(server, refusal));
  return warnings;
}

void step_fence(Machine& m) {
  auto& s = *m.cutover;
  const auto* record = cutover_record(m);
  if (record == nullptr || !record->is_complete || !m.primary_here) return s.fence.reset();
  if (!s.takeover.machine.is_idle() || !is_due(m, s.fence_probe, Fence::interval)) return;
  auto logged = source_record(m) == nullptr ? std::nullopt : std::optional(*source_record(m));
  if (!s.fence)
    s.fence.emplace(record->source.primary, unfenced_servers(m), logged.value_or(SourceRecord{}).retired);
  if (const auto server = s.fence->next_target()) {
    if (logged && logged->retired != s.fence->retired() && next_may_go(m, s.record_write)) {
      logged->retired = s.fence->retired();
      s.record_write = write_log(m, {record_write(m, SourceRecord::key, record_text(*logged))});
    }
    return send(
        m, s.fence_probe, {.to = *server, .commands = Fence::probe(), .lane = ServerRequest::Lane::probe},
        [server](Machine& machine, const ServerResponse& response) { on_probe(machine, *server, response); });
  }
  end_fence(m);
}

void end_fence(Machine& m) {
  auto& s = *m.cutover;
  const auto* record = cutover_record(m);
  if (record == nullptr || !record->is_complete || !m.primary_here || !next_may_go(m, s.record_write)) return;
  s.record_write = write_log(
      m, {record_write(m, CutoverRecord::key, std::nullopt),
          record_write(m, SourceRecord::key,
                       record_text(SourceRecord{.has_served = true, .generation = generation(m)}))});
}

}  // namespace vswim::core::cutover
