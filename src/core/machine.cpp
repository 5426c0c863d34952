#include "core/machine.hpp"

#include <algorithm>

#include "base/mutation.hpp"
#include "core/cutover/state.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

Machine::Machine(const Settings& s, const SlotKeyCounts& c, Instant start, Rng r)
    : rng(r),
      started(start),
      now(start),
      settings(s),
      counts(c),
      next_second(start),
      cutover(std::make_unique<cutover::State>()) {}

Machine::~Machine() = default;

void Machine::note(NoteLevel level, std::string text) { out.notes.push_back({level, std::move(text)}); }

void Machine::reply(CommandTicket ticket, Reply reply) {
  if (clients.erase(ticket) != 0) out.replies.push_back({ticket, std::move(reply)});
}

void Machine::reply(const std::optional<CommandTicket>& ticket, Reply reply) {
  if (ticket) this->reply(*ticket, std::move(reply));
}

void Machine::send(const NodeId& to, const CoreMessage& message) {
  operate(contract::SendToCore{to, encode(message)});
}

void Machine::send(const NodeId& to, const MigrationMessage& message) {
  operate(contract::SendToCore{to, encode_migration(message)});
}

void Machine::operate(contract::Operation&& operation) { out.operations.push_back(std::move(operation)); }

void Machine::act(EngineAction&& action) { out.actions.push_back(std::move(action)); }

std::optional<ShardId> Machine::owner_of(Slot slot) const {
  const auto owner = table.owner[slot];
  return owner < table.routes.size() ? std::optional(table.routes[owner].shard) : std::nullopt;
}

bool Machine::is_replica_role() const { return log.primaryship() && log.primaryship()->node != view.self(); }

bool Machine::lacks_data() const {
  const auto& has = engine.report;
  if (has.loading || !is_replica_role()) return has.loading;
  const bool synced = has.is_replica && copy.grade() == CopyGrade::replicated;
  return !(synced || (has.keys > 0 && copy.belongs_to_shard()));
}

bool Machine::only_member() const {
  const auto& members = view.members_of(view.own_shard());
  return members.size() == 1 && members.front() == view.self();
}

bool Machine::speaks_for_another(const NodeId& from, const ShardId& shard) const {
  const auto* member = view.member(from);
  return member != nullptr && member->shard == shard && shard != view.own_shard();
}

std::vector<NodeId> Machine::reachable_peers() const {
  std::vector<NodeId> peers;
  for (const auto& id : view.members_of(view.own_shard())) {
    if (id != view.self() && view.is_alive(id)) peers.push_back(id);
  }
  return peers;
}

bool Machine::propose(contract::Batch batch, Then then) {
  if (proposes()) return false;
  proposal = write_log(*this, std::move(batch),
                       [then = std::move(then)](Machine& m, const contract::Completed& done) {
                         if (m.proposal == done.ticket) then(m, done);  // else it was a former shard's
                       });
  return true;
}

bool Machine::propose_primaryship(const NodeId& node, Then then, bool fenced) {
  return propose({{"primaryship", primaryship_text(node, fenced), log.revision("primaryship")}},
                 std::move(then));
}

bool Machine::propose_in_sync(const std::optional<std::string>& replicas, Then then) {
  const auto& named = log.primaryship();
  if (!named || named->node != view.self() || named->fenced) return false;
  const std::string key(in_sync_key);
  contract::Batch batch{{key, replicas, log.revision(key)}};
  if (VSWIM_UNIT_RULE(in_sync_renews))
    batch.push_back({"primaryship", primaryship_text(view.self(), false), log.revision("primaryship")});
  return propose(std::move(batch), std::move(then));
}

std::string Machine::name_of(const NodeId& id) const {
  const auto endpoint = endpoint_of(view, settings, id);
  const auto* info = id == view.self() ? nullptr : view.info(id);
  std::string text = info != nullptr && !info->human_name.empty() ? info->human_name + " " : "";
  const auto port = endpoint.client_port(false);
  if (!endpoint.ip.empty() || port != 0) text += endpoint.ip + ":" + std::to_string(port) + " ";
  return text + "(" + id.hex().substr(0, 8) + ")";
}

std::string Machine::name_of(const ShardId& shard) const {
  const auto primary = view.primary_of(shard);
  return primary ? "the shard of " + name_of(*primary)
                 : "shard " + shard.hex().substr(0, 8) + ", whose primary is not known";
}

}  // namespace vswim::core
