#include "core/cutover/fencing.hpp"

#include "core/node/source_records.hpp"

namespace vswim::core::cutover {

namespace {

std::string warning_text(const ServerAddress& server, const std::string& refusal) {
  return server.text() + " of the old cluster cannot be fenced, and may accept writes. It answers \"" +
         refusal + "\". Stop it, or let primaryuser log in there";
}

SlotsByShard arriving_slots(const LogView& log) {
  SlotsByShard arriving;
  for (const auto& [job, logged] : log.imports()) {
    if (logged.value.stage == ImportStage::taking) arriving[logged.value.source] |= logged.value.slots;
  }
  for (const auto& range : stretches(log.slots().cuts())) {
    const auto& entry = log.slots().at(range.first);
    if (entry.state == SlotState::importing) add_range(arriving[entry.peer], range);
  }
  return arriving;
}

}  // namespace

std::vector<ServerAddress> Fencing::unfenced_servers() const {
  const auto* record = source_record(local_);
  if (record == nullptr || (!record->followed && record->unfenced.empty())) return {};
  auto servers = following_.servers_of_source();
  servers.insert(servers.end(), record->unfenced.begin(), record->unfenced.end());
  return servers;
}

void Fencing::on_probe(const ServerAddress& server, const ServerResponse& response) {
  if (!s_.fence || !local_.primary_here) return;
  const auto is_member = [&](const NodeId& node) { return view_.member(node) != nullptr; };
  // The history of a loaded dump may be that of the source, which its own replicas continue too.
  const auto own_history = engine_.history == engine_.loaded.history ? "" : engine_.history;
  const bool was_refusing = s_.fence->refusals().contains(server);
  auto commands = s_.fence->on_probe(server, response,
                                     {log_.slots().owned(), own_history, is_member, generation(local_)});
  if (!was_refusing && s_.fence->refusals().contains(server))
    out_.warn(warning_text(server, s_.fence->refusals().at(server)));
  if (commands.empty()) return;
  const bool is_native = commands.back().front() == "QUIT";
  out_.warn(
      server.text() +
      (is_native ? " was started without this module and" : " belongs to the old cluster and") +
      " claims slots that are served here, so those slots are being unassigned there. " +
      (is_native ? "Start it with the module" : "SWIM.FOLLOW DEMOTE makes that cluster follow this one"));
  client_.send(s_.fence_probe,
               {.to = server, .commands = std::move(commands), .lane = ServerRequest::Lane::probe},
               [](const ServerResponse&) {});
}

std::vector<std::string> Fencing::warnings() const {
  std::vector<std::string> warnings;
  if (!s_.fence || following_.was_ended()) return warnings;
  for (const auto& [server, refusal] : s_.fence->refusals())
    warnings.push_back(warning_text(server, refusal));
  return warnings;
}

// The fence has to move with the slots, because the shard that gives them away may then be removed.
void Fencing::adopt_with_slots() {
  const std::pair log_state(log_.namespace_number(), log_.shown());
  if (!local_.primary_here || s_.examined == log_state) return;
  for (const auto& [shard, slots] : arriving_slots(log_)) {
    const auto primary = view_.primary_of(shard);
    if (auto batch = primary ? records_with_fence_of(local_, *primary, slots) : contract::Batch{};
        !batch.empty())
      return recorder_.write(std::move(batch));
  }
  s_.examined = log_state;
}

void Fencing::step() {
  adopt_with_slots();
  const auto* record = cutover_record(local_);
  if (record == nullptr || !record->is_complete || !local_.primary_here) return s_.fence.reset();
  if (!machine_.is_idle() || !client_.is_due(s_.fence_probe, Fence::interval)) return;
  auto logged = source_record(local_) == nullptr ? std::nullopt : std::optional(*source_record(local_));
  const auto unfenced = logged.value_or(SourceRecord{}).unfenced;
  if (std::exchange(s_.unfenced, unfenced) != unfenced || !s_.fence)
    s_.fence.emplace(record->source.primary, unfenced_servers(), logged.value_or(SourceRecord{}).retired);
  if (const auto server = s_.fence->next_target()) {
    if (logged && logged->retired != s_.fence->retired()) {
      logged->retired = s_.fence->retired();
      recorder_.write({local_.log_write(SourceRecord::key, record_text(*logged))});
    }
    return client_.send(s_.fence_probe,
                        {.to = *server, .commands = Fence::probe(), .lane = ServerRequest::Lane::probe},
                        [server, this](const ServerResponse& response) { on_probe(*server, response); });
  }
  end();
}

void Fencing::end() {
  const auto* record = cutover_record(local_);
  if (record == nullptr || !record->is_complete || !local_.primary_here) return;
  recorder_.write(
      {local_.log_write(CutoverRecord::key, std::nullopt),
       local_.log_write(SourceRecord::key,
                        record_text(SourceRecord{.has_served = true, .generation = generation(local_)}))});
}

}  // namespace vswim::core::cutover
