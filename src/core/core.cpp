#include "core/core.hpp"

#include "core/commands/commands.hpp"
#include "core/commands/views.hpp"
#include "core/turns.hpp"

namespace vswim::core {

struct Core::State : Turns {
  using Turns::Turns;
};

Core::Core(const Settings& settings, const SlotKeyCounts& counts, Instant now, Rng rng)
    : state_(std::make_unique<State>(settings, counts, now, rng)) {}

Core::~Core() = default;
// ---- inputs ----

void Core::on_event(Instant now, const contract::Event& event) {
  state_->run(now, [&] { state_->on_event(event); });
}

void Core::on_engine(Instant now, const EngineReport& report) {
  state_->run(now, [&, &parts = state_->parts] {
    parts.role.on_report(report);
    parts.changes.hand_over.on_report();
    parts.leaving_keys.on_report();
  });
}

void Core::on_feed(Instant now, const FeedReport& feed) {
  state_->run(now, [&] { state_->parts.changes.confirmer.on_feed(feed); });
}

void Core::on_response(Instant now, const ServerResponse& response) {
  state_->run(now, [&] { state_->parts.cutover.on_response(response); });
}

void Core::on_exported(Instant now, TransferId transfer, const std::vector<MovedKey>& keys, bool over,
                       const std::string& error) {
  state_->run(now, [&] { state_->parts.exports.on_exported(transfer, keys, over, error); });
}

void Core::on_imported(Instant now, TransferId transfer, const std::string& error) {
  state_->run(now, [&] {
    state_->parts.imports.on_imported(transfer, error);
    state_->parts.arriving_keys.on_imported(transfer, error);
  });
}

void Core::on_emptied(Instant now) {
  state_->run(now, [&] {
    state_->parts.exports.on_flushed();
    state_->parts.imports.on_flushed();
  });
}

void Core::move_keys(Instant now, CommandTicket ticket, MovingKeys keys, Duration patience) {
  state_->parts.out.add_client(ticket);
  state_->run(now, [&] { state_->parts.leaving_keys.request(ticket, std::move(keys), patience); });
}

void Core::keys_went(Instant now, bool all) {
  state_->run(now, [&] { state_->parts.leaving_keys.on_migrated(all); });
}

void Core::hold_migrations(Instant now, std::optional<bool> pause, std::optional<bool> failover) {
  state_->run(now, [&] {
    if (pause) state_->parts.exports.hold_before_fence(*pause);
    if (failover) state_->parts.imports.hold_before_activation(*failover);
  });
}

void Core::on_timer(Instant now) {
  state_->run(now, [&] {
    if (now >= state_->next_tick) state_->tick();
  });
}

bool Core::on_turn(Instant now) {
  constexpr Duration early =
      milliseconds(150);  // a little more than between two beats of a server's own timer
  if (now + early < next_deadline()) return false;
  if (now + early >= state_->next_tick) state_->next_tick = std::min(state_->next_tick, now);
  on_timer(now);
  return true;
}

void Core::configure(Instant now, const Settings& settings) {
  state_->node.settings = settings;
  state_->run(now, [&] { state_->parts.out.invalidate_routing(); });
}

void Core::command(Instant now, CommandTicket ticket, const std::vector<std::string>& arguments,
                   const Caller& caller) {
  state_->parts.out.add_client(ticket);
  state_->run(
      now,
      [&] {
        accept_command(state_->parts, state_->status, {ticket, arguments, caller});
      },
      !caller.can_block);
}

void Core::share_configuration(shared::Server server, shared::Document saved) {
  state_->parts.shared.store.open(std::move(server), std::move(saved));
}

void Core::shared_command(Instant now, CommandTicket ticket, const std::vector<std::string>& arguments,
                          const Caller& caller, shared::MayChange may_change) {
  state_->parts.out.add_client(ticket);
  state_->run(now, [&] { state_->parts.shared.command({ticket, arguments, caller}, std::move(may_change)); });
}

void Core::on_shared_progress(Instant now, const shared::Progress& progress) {
  state_->run(now, [&] { state_->parts.shared.store.on_progress(progress); });
}

void Core::distrust_copy(Instant now) { state_->parts.copy_age.distrust(now); }

void Core::command_gone(CommandTicket ticket) {
  state_->parts.out.forget_client(ticket);
  state_->parts.leaving_keys.on_client_gone(ticket);
}

void Core::begin_graceful_end(Instant now, bool failover_asked) {
  state_->run(now, [&] { state_->parts.shutdown.begin(failover_asked); });
}

void Core::cancel_graceful_end(Instant now) {
  state_->run(now, [&] { state_->parts.shutdown.cancel(); });
}

bool Core::takes_key(std::string_view name) { return state_->parts.arriving_keys.takes(name); }

void Core::watch_lease(const contract::LeaseWord& word) { state_->parts.rights.watch(word); }

void Core::show_confirmations(const ConfirmationFigures* figures) { state_->node.confirmations = figures; }

void Core::show_slot_usage(const SlotUsageTable* usage) { state_->node.slot_usage = usage; }

void Core::look_up_keys(std::function<bool(std::string_view)> has_key) {
  state_->node.has_key = std::move(has_key);
}

void Core::loads_all_of(const SavedPrimaryship& saved) { state_->node.saved = saved; }

void Core::on_traffic(const Traffic& traffic) { state_->node.traffic = traffic; }

void Core::introduce(const NodeId& node, const ShardId& shard) {
  state_->node.introduced_node = node;
  state_->node.introduced_shard = shard;
}

void Core::on_wall_clock(Duration offset) {
  // Two clocks are not read at one moment: what is printed of one event shall not change with every reading.
  constexpr auto between_readings = milliseconds(100);
  auto& known = state_->node.settings.wall_offset;
  if (offset - known > between_readings || known - offset > between_readings) known = offset;
}

// ---- outputs ----

Output Core::take_output() { return state_->parts.out.take(); }

std::vector<contract::Operation> Core::take_operations() { return state_->parts.out.take_operations(); }

Instant Core::next_deadline() const { return std::min(state_->node.clock.next_wake(), state_->next_tick); }

const shared::Document& Core::shared_document() const { return state_->parts.shared.store.document(); }

std::uint64_t Core::shared_revision() const { return state_->parts.shared.store.revision(); }

const RoutingTable& Core::routing() const { return state_->node.table; }

std::optional<std::uint64_t> Core::confirmed() const { return state_->parts.role.confirmed(); }

bool Core::keeps_confirmed() const { return state_->parts.changes.confirmed.is_in_memory(); }

std::optional<std::size_t> Core::in_sync_replicas() const {
  return state_->parts.changes.confirmer.in_sync_replicas();
}

std::size_t Core::outside_followers(std::uint64_t offset) const {
  return state_->parts.changes.links.outside_followers(offset);
}

std::string Core::awaited_replicas() const { return core::awaited_replicas(state_->parts); }

NodeId Core::own_id() const { return core::own_id(state_->node); }

std::vector<NodeId> Core::known_nodes() const {
  std::vector<NodeId> nodes{own_id()};
  for (const auto& [id, member] : state_->node.view.members()) {
    if (id != nodes.front()) nodes.push_back(id);
  }
  return nodes;
}

std::optional<NodeSummary> Core::summary_of(const NodeId& node, bool tls,
                                            std::optional<bool> client_uses_ipv6) const {
  return core::summary_of(state_->node, node, tls, client_uses_ipv6);
}

std::string Core::module_missing_at_replica(const std::vector<std::string>& modules) const {
  const auto& node = state_->node;
  for (const auto& replica : replicas_of(node, node.self())) {
    const auto* info = node.view.info(replica);
    if (info == nullptr || info->modules.empty() || !node.view.is_alive(replica)) continue;
    for (const auto& name : modules) {
      if (std::ranges::count(info->modules, name) == 0)
        return "the module '" + name + "' is not loaded on the replica " + node.name_of(replica);
    }
  }
  return "";
}

bool Core::keys_may_go(CommandTicket ticket) const { return state_->parts.leaving_keys.may_go(ticket); }

bool Core::postpones_end() const { return state_->parts.shutdown.is_postponed(); }

std::optional<KnowHistory> Core::source_of_sync() const { return state_->parts.role.source_of_sync(); }

std::string Core::info_text(Instant now) const { return cluster_info(state_->parts, now); }

bool Core::may_feed(Instant now, const ServerAddress& asker) const {
  return !VSWIM_RULE(psync) || state_->parts.role.may_feed(now, asker);
}

std::optional<SavedPrimaryship> Core::primaryship() const {
  const auto& node = state_->node;
  const auto& changes = state_->parts.changes;
  const bool is_whole = node.is_named() ? changes.restart.may_serve() && !node.engine.report.is_replica
                                        : changes.confirmed.is_complete();
  if (!node.log.primaryship() || !is_whole) return std::nullopt;
  return SavedPrimaryship{node.shard(), node.log.primaryship()->revision, node.is_named()};
}

bool Core::asks_for_status(const contract::Event& event) {
  const auto* received = std::get_if<contract::ReceivedFromCore>(&event);
  const auto message = received == nullptr ? std::nullopt : status::decode_status(received->bytes);
  return message && holds<status::Question>(*message);
}

std::optional<contract::SendToCore> Core::answer_while_busy(Instant now, const contract::Event& event) const {
  const auto* received = std::get_if<contract::ReceivedFromCore>(&event);
  return received == nullptr ? std::nullopt : status::busy_answer(state_->parts, now, *received);
}

}  // namespace vswim::core
