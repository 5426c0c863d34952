// The main thread's half of a simulated server: Core, the engine, clients.
#include <algorithm>
#include <utility>

#include "base/hash.hpp"
#include "base/mutation.hpp"
#include "base/overloaded.hpp"
#include "core/registers/slots.hpp"
#include "core/views/log_view.hpp"
#include "sim/node.hpp"

namespace vswim::sim {

namespace {
constexpr std::uint64_t own_tickets = 1ULL << 62;  // Core numbers its own from below
constexpr Duration report_interval = seconds(1);
constexpr Duration save_interval = seconds(5);

bool changed(const core::EngineReport& a, const core::EngineReport& b) {
  return a.is_replica != b.is_replica || a.link_up != b.link_up || a.sync_in_progress != b.sync_in_progress ||
         a.loading != b.loading || a.history != b.history || a.replicas != b.replicas ||
         a.awaits_confirmation != b.awaits_confirmation;
}
}  // namespace

void Node::start_core() {
  const Instant now = clock_now();
  core_ = std::make_unique<core::Core>(core_settings(config_), engine_->counts(), now, Rng(rng_.next()));
  core_->watch_lease(lease_.emplace());
  if (config_.shares_configuration) shared_.start(*core_, id_);
  if (saved_as_) core_->loads_all_of(*saved_as_);
  if (saved_as_ && !saved_as_->own) saved_as_.reset();  // a primary's word may outlast its removal
  lease_given_back_ = shuts_down_ = may_end_ = false;
  unconfirmed_.clear();
  asked_upto_ = 0;
  last_report_ = last_save_ = around_.scheduler->now();
  on_main_thread([&](Instant at) { report_engine(at, true); });
  main_tick();
}

// Ten times a second, as the server's own cron: the pulse of rule L8, the engine's clockwork, reports.
void Node::main_tick() {
  around_.scheduler->after(Engine::tick_interval, [this, life = life_] {
    if (!alive() || life != life_) return;
    main_lane_.post({}, [this] {
      on_main_thread([&](Instant now) {
        const WorldTime world = around_.scheduler->now();
        engine_->on_tick(world);
        if (world - last_save_ >= save_interval) {
          last_save_ = world;
          saved_ = engine_->image();
          around_.oracle->on_gossip(world, config_.index,
                                    provider_->global_gossip().snapshot().registers.size());
          // In a transaction, the status lacks the facts of all other servers. It must cope with that in any state of the cluster.
          commands_[++next_command_] = [](const core::Reply&) {};
          core_->command(now, next_command_, {"STATUS"}, core::Caller{.can_block = false});
        }
        report_engine(now, world - last_report_ >= report_interval);
      });
      submit(contract::Pulse{});
      main_tick();
    });
  });
}

void Node::on_main_thread(const std::function<void(Instant)>& work) {
  const Instant now = clock_now();
  const auto before = engine_->syncs();
  work(now);
  if (config_.shares_configuration) tend_shared_server(now);
  drain_core(now);
  run_held_writes(now);
  confirm_writes(now);
  drain_engine();
  const bool wanted = std::exchange(report_wanted_, false);
  auto& coverage = around_.oracle->coverage;
  coverage.wiped_replicas += engine_->syncs().wiped - before.wiped;
  coverage.full_syncs += engine_->syncs().full - before.full;
  coverage.partial_syncs += engine_->syncs().partial - before.partial;
  report_engine(now, wanted);
  drain_core(now);
  observe_core();
  arm_main_timer();
}

void Node::on_event(Instant now, const contract::Event& event, Duration waited) {
  note_event(event);
  if (const auto* completed = std::get_if<contract::Completed>(&event)) {
    if (completes_own(*completed)) return;
  }
  if (core::needs_fresh_report(event)) report_engine(now, true);
  const auto* heartbeat = std::get_if<contract::Heartbeat>(&event);
  if (heartbeat != nullptr && !VSWIM_RULE(l6)) {  // the lease was queued as a duration
    core_->on_event(now, contract::Heartbeat{heartbeat->deadline + waited, heartbeat->lease});
    return;
  }
  core_->on_event(now, event);
}

void Node::note_event(const contract::Event& event) {
  const WorldTime world = around_.scheduler->now();
  auto& oracle = *around_.oracle;
  oracle.on_handed(world, config_.index, event);
  std::visit(Overloaded{
                 [&](const contract::Reset& reset) {
                   if (reset.which != contract::Namespace::shard) {
                     global_registers_.clear();
                     return;
                   }
                   namespace_ = reset.namespace_number;
                   seen_.shard = reset.own_shard;
                   seen_.shown = 0;
                   id_ = seen_.id = reset.self;
                   shard_registers_.clear();
                   oracle.on_namespace_shown(config_.index);
                 },
                 [&](const contract::ShardLogUpdated& update) {
                   if (update.namespace_number != namespace_) return;
                   oracle.on_shown(world, config_.index, seen_.shard, update);
                   seen_.shown = update.revision.minor;
                   const auto named = [&] {
                     const auto found = shard_registers_.find("primaryship");
                     return found == shard_registers_.end() ? std::string()
                                                            : found->second.value.value_or("");
                   };
                   const bool fenced = named() == core::primaryship_text(id_, true);
                   if (update.snapshot) shard_registers_.clear();
                   for (const auto& entry : update.registers) shard_registers_[entry.key] = entry;
                   if (fenced && !update.snapshot && !named().starts_with(id_.hex()))
                     engine_->note_hand_over();
                 },
                 [&](const contract::GossipUpdated& update) {
                   if (update.scope != contract::Scope::global) return;
                   for (const auto& entry : update.registers) global_registers_[entry.key] = entry;
                 },
                 [&](const contract::MembershipChanged& view) { membership_ = view; },
                 [](const contract::Completed&) {},
                 [](const contract::Settled&) {},
                 [](const contract::Heartbeat&) {},
                 [&](const contract::ClusterDown& down) { trace("cluster down: " + down.reason); },
                 [](const contract::JoinReview&) {},
                 [](const contract::ReceivedFromCore&) {},
                 [](const contract::ProviderStatus&) {},
             },
             event);
}

bool Node::completes_own(const contract::Completed& completed) {
  if (completed.ticket.value < own_tickets) return false;
  const auto found = own_.find(completed.ticket.value);
  const WorldTime world = around_.scheduler->now();
  if (found == own_.end()) {
    around_.oracle->violations.add("answers", node_name(config_.index), world,
                                   "a completion nobody asked for");
    return true;
  }
  const Own own = std::move(found->second);
  own_.erase(found);
  if (own.log) {
    around_.oracle->on_completed(world, config_.index, seen_.shard, own.unique_value, own.batch, completed);
  }
  if (own.completed) own.completed(completed);
  return true;
}

void Node::submit(contract::Operation operation) {
  node_lane_.post(queue_latency(), [this, moved = std::move(operation)] {
    on_node_thread([&](Instant now) {
      around_.oracle->on_operation(config_.index, moved);
      provider_->submit(now, moved);
    });
  });
}

void Node::drain_core(Instant) {
  auto output = core_->take_output();
  for (const auto& note : output.notes) trace("core: " + note.text);
  for (const auto& action : output.actions) apply(action);
  for (const auto& request : output.requests) around_.request(config_.index, request);
  report_wanted_ |= output.report_wanted;
  may_end_ |= output.graceful_end_done;
  for (auto& operation : output.operations) {
    around_.oracle->mix(operation.index() * 77 + config_.index);
    tell_proposal(operation);
    tell_published(operation);
    if (std::holds_alternative<contract::ReleaseLease>(operation)) lease_given_back_ = true;
    if (std::holds_alternative<contract::ResumeLease>(operation)) lease_given_back_ = false;
    submit(std::move(operation));
  }
  for (auto& reply : output.replies) {
    const auto waiting = commands_.find(reply.ticket);
    if (waiting == commands_.end()) {
      violate("answers", "a command was answered twice or never asked");
      continue;
    }
    const auto replied = std::move(waiting->second);
    commands_.erase(waiting);
    if (replied) replied(reply.reply);
  }
}

// A primaryship that Core writes: over the fence of a primary that it believes to be well, or otherwise.
void Node::tell_proposal(const contract::Operation& operation) {
  const auto* update = std::get_if<contract::UpdateShardLog>(&operation);
  if (update == nullptr || update->batch.empty() || update->batch[0].key != "primaryship") return;
  if (update->batch[0].value != id_.hex()) return;
  const auto known = shard_registers_.find("primaryship");
  const auto text = known == shard_registers_.end() ? std::string() : known->second.value.value_or("");
  const auto colon = text.find(':');
  const auto holder = NodeId::parse(text.substr(0, colon));
  const auto peer = std::ranges::find_if(membership_.members, [&](const contract::Member& member) {
    return member.id == holder && member.shard == seen_.shard;
  });
  const bool gone = peer == membership_.members.end();
  const bool well = !gone && peer->health != contract::Health::fail;
  const bool planned = colon != std::string::npos && holder && *holder != id_ && well;
  around_.oracle->on_primary_proposed(config_.index, seen_.shard, planned ? &*holder : nullptr);
  if (holder && gone)
    around_.oracle->on_held_for_gone(around_.scheduler->now(), config_.index, *holder,
                                     known->second.revision.minor);
}

void Node::tell_published(const contract::Operation& operation) {
  const auto* update = std::get_if<contract::UpdateGossip>(&operation);
  if (update == nullptr || update->scope != contract::Scope::global) return;
  for (const auto& write : update->batch) {
    const auto known = global_registers_.find(write.key);
    if (known == global_registers_.end()) continue;
    around_.oracle->on_published(around_.scheduler->now(), config_.index, write, known->second.value,
                                 core_->routing());
  }
}

void Node::apply(const core::EngineAction& action) {
  around_.oracle->mix(action.index() * 31 + config_.index);
  static constexpr const char* names[] = {"follow",      "promote",       "detach",      "cut off",
                                          "drop slots",  "flush",         "list keys",   "begin export",
                                          "pull export", "end export",    "empty slots", "import keys",
                                          "adopt slots", "feed replicas", "know history"};
  static_assert(std::size(names) == std::variant_size_v<core::EngineAction>);
  trace(std::string("engine: ") + names[action.index()]);
  if (const auto* list = std::get_if<core::ListKeys>(&action)) {
    const auto waiting = commands_.find(list->ticket);
    if (waiting == commands_.end()) return;
    core::Reply::Array keys;
    for (const auto& [key, value] : engine_->data()) {
      if (std::ssize(keys) < list->count && core::key_slot(key) == list->slot)
        keys.push_back(core::Reply::bulk(key));
    }
    const auto replied = std::move(waiting->second);
    commands_.erase(waiting);
    if (replied) replied({std::move(keys)});
    return;
  }
  if (const auto* adopt = std::get_if<core::AdoptSlots>(&action)) {
    around_.adopts(config_.index, *adopt);
  }
  if (const auto* drop = std::get_if<core::DropSlots>(&action)) {
    for (const auto slot : drop->slots) {
      around_.oracle->on_drop(around_.scheduler->now(), config_.index, seen_.shard, slot,
                              engine_->counts().keys[slot]);
    }
  }
  if (const auto* known = std::get_if<core::KnowHistory>(&action))
    around_.oracle->on_term_told(around_.scheduler->now(), config_.index, known->shard, known->reign);
  if (std::holds_alternative<core::FlushAll>(action)) around_.oracle->on_emptied(config_.index);
  engine_->apply(around_.scheduler->now(), action);
}

// A server answers at its next turn, not inside the action.
void Node::drain_transfers() {
  for (auto& answer : engine_->take_transfers()) {
    main_lane_.post(queue_latency(), [this, answer = std::move(answer)] {
      on_main_thread([&](Instant now) {
        report_engine(now, true);
        std::visit(Overloaded{
                       [&](const Engine::Exported& exported) {
                         core_->on_exported(now, exported.transfer, exported.keys, exported.over);
                       },
                       [&](const Engine::Imported& imported) { core_->on_imported(now, imported.transfer); },
                   },
                   answer);
      });
    });
  }
}

void Node::drain_engine() {
  drain_transfers();
  for (auto& outgoing : engine_->take_outgoing()) {
    const auto to = outgoing.to ? outgoing.to : around_.client_host(outgoing.host, outgoing.port);
    if (auto* request = std::get_if<SyncRequest>(&outgoing.message)) {
      if (core_->routing().primary_is_silent) continue;
      request->host = config_.bus.ip_text();
      request->port = config_.client_port;
    }
    if (!to) continue;
    const bool sync = std::holds_alternative<SyncPartial>(outgoing.message) ||
                      std::holds_alternative<SyncFull>(outgoing.message);
    // A replica gives syncs only as the follower of another cluster.
    if (sync && engine_->role() == EngineRole::primary)
      around_.oracle->on_sync_given(around_.scheduler->now(), core_seen(), *to);
    around_.network->carry(config_.index, *to, [this, to = *to, message = std::move(outgoing.message)] {
      around_.deliver_engine(to, config_.index, message);
    });
  }
}

void Node::on_engine_message(NodeIndex from, const EngineMessage& message) {
  if (!alive()) return;
  main_lane_.post({}, [this, from, message] {
    on_main_thread([&](Instant now) {
      const auto* asked = std::get_if<SyncRequest>(&message);
      const bool may_feed = asked != nullptr && core_->may_feed(now, {asked->host, asked->port});
      const auto* stream = std::get_if<StreamWrite>(&message);
      if (stream != nullptr && !stream->write.key.empty() && now >= core_->routing().lease_until)
        core_->distrust_copy(now);
      engine_->on_message(around_.scheduler->now(), from, message, may_feed);
    });
  });
}

void Node::on_response(const core::ServerResponse& response) {
  if (!alive()) return;
  main_lane_.post({}, [this, response] {
    on_main_thread([&](Instant now) {
      report_engine(now, true);
      core_->on_response(now, response);
    });
  });
}

void Node::report_engine(Instant now, bool always) {
  auto report = engine_->report(around_.scheduler->now());
  report.awaits_confirmation = core_->routing().writes_held && !unconfirmed_.empty();
  if (!always && !changed(report, reported_)) return;
  reported_ = report;
  if (always) last_report_ = around_.scheduler->now();
  // SETSLOT waits for replicas as a service to users, not for safety's sake: it would only delay histories.
  if (!shuts_down_ && !reports_replicas_) report.replicas = 0;
  core_->on_engine(now, report);
}

CoreSeen Node::core_seen() const {
  const auto& routing = core_->routing();
  CoreSeen seen = seen_;
  seen.primary_here = routing.primary_here;
  seen.moves = provider_->is_moving();
  seen.has_region = !config_.region.empty();
  // Whoever ends keeps its deadline for the fence alone, once it has given its lease back and serves nothing.
  const bool serves_nothing = !routing.primary_here && (routing.handed_over || !routing.replica_here);
  const bool without = routing.lease_until <= Instant{} || (lease_given_back_ && serves_nothing);
  seen.lease_until = without ? WorldTime{} : clock().when_reads(routing.lease_until);
  return seen;
}

void Node::observe_core() {
  const bool served = seen_.primary_here;
  seen_ = core_seen();
  if (seen_.primary_here && !served)
    around_.oracle->on_promoted(around_.scheduler->now(), seen_, core_->routing(), engine_->data(),
                                in_sync());
  if (seen_.primary_here && !served && !leads(seen_.shard)) around_.serves_by_others(config_.index);
  around_.oracle->on_core(around_.scheduler->now(), seen_, core_->routing(), reported_);
}

void Node::arm_main_timer() {
  const WorldTime when =
      std::max(timer_rings(core_->next_deadline()), around_.scheduler->now() + timer_resolution);
  if (when >= main_timer_) return;
  main_timer_ = when;
  around_.scheduler->at(when, [this, life = life_, when] {
    if (!alive() || life != life_ || main_timer_ != when) return;
    main_timer_ = WorldTime::never();
    main_lane_.post({}, [this] {
      on_main_thread([&](Instant now) {
        if (core_->next_deadline() <= now) core_->on_timer(now);
        count_spins(main_spins_, core_->next_deadline() <= now, "Core's deadline stays in the past");
      });
    });
  });
}

// A plain FAILOVER takes the place of a forced one when it is accepted, not when it is refused.
Node::Replied Node::watched(const std::vector<std::string>& arguments, Replied replied) {
  if (arguments.front() == "ADDSLOTS") {
    return [this, arguments, replied = std::move(replied)](const core::Reply& reply) {
      const bool refused = std::holds_alternative<core::Reply::Error>(reply.value);
      for (std::size_t i = 1; i < arguments.size() && !refused; ++i)
        around_.oracle->on_taken(config_.index, static_cast<core::Slot>(std::stoul(arguments[i])));
      if (replied) replied(reply);
    };
  }
  if (arguments.front() != "FAILOVER") return replied;
  if (arguments.size() > 1) {
    around_.oracle->on_failover_asked(config_.index, true);
    return replied;
  }
  return [this, replied = std::move(replied)](const core::Reply& reply) {
    if (!std::holds_alternative<core::Reply::Error>(reply.value))
      around_.oracle->on_failover_asked(config_.index, false);
    if (replied) replied(reply);
  };
}

void Node::command(std::vector<std::string> arguments, Replied replied) {
  if (!alive()) return;
  ++around_.oracle->coverage.commands;
  main_lane_.post(queue_latency(), [this, arguments = std::move(arguments), replied = std::move(replied)] {
    on_main_thread([&](Instant now) {
      const core::CommandTicket ticket = ++next_command_;
      commands_[ticket] = watched(arguments, replied);
      core_->command(now, ticket, arguments, core::Caller{});
    });
  });
}

void Node::propose(contract::Batch batch, const std::string& unique_value, Completed completed) {
  if (!alive()) return;
  const std::uint64_t ticket = own_tickets + ++next_ticket_;
  own_[ticket] = {std::move(completed), batch, unique_value, true};
  around_.oracle->on_proposed(around_.scheduler->now(), config_.index, ticket, seen_.shard, unique_value,
                              batch);
  submit(contract::UpdateShardLog{{ticket}, std::move(batch)});
}

void Node::shut_down() {
  if (!alive()) return;
  main_lane_.post(queue_latency(), [this] {
    on_main_thread([&](Instant now) {
      shuts_down_ = true;
      report_engine(now, true);  // an heir is compared with the very last write
      core_->begin_graceful_end(now);
    });
  });
}

void Node::reconfigure() {
  if (!alive()) return;
  main_lane_.post(queue_latency(), [this] {
    on_main_thread([&](Instant now) { core_->configure(now, core_settings(config_)); });
  });
}

void Node::set_wall_offset(Duration offset) {
  if (alive()) core_->on_wall_clock(offset);
}

void Node::go_on() {
  if (!alive()) return;
  main_lane_.post(queue_latency(), [this] {
    on_main_thread([&](Instant now) {
      shuts_down_ = may_end_ = false;
      core_->cancel_graceful_end(now);
    });
  });
}

void Node::flush_data() {
  if (!alive()) return;
  main_lane_.post(queue_latency(), [this] {
    on_main_thread([&](Instant) {
      if (engine_->role() != EngineRole::primary) return;
      around_.oracle->on_emptied(config_.index);
      engine_->apply(around_.scheduler->now(), core::FlushAll{});
    });
  });
}

void Node::gossip(contract::Scope scope, contract::Batch batch, Completed completed) {
  if (!alive()) return;
  const std::uint64_t ticket = own_tickets + ++next_ticket_;
  own_[ticket] = {std::move(completed), batch, {}, false};
  submit(contract::UpdateGossip{{ticket}, scope, std::move(batch)});
}

}  // namespace vswim::sim
