// Runs this shard's part of a cutover (shard_cutover.hpp), and reports on it to the coordinator.
#include <algorithm>
#include <utility>

#include "core/cutover/state.hpp"
#include "core/protocol/reply.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core::cutover {

namespace {

using Write = ShardCutover::Write;

constexpr std::size_t ranges_named = 8;

// ---- reports ----

std::string loss_text(const Machine& m) {
  const auto& [primary, slots] = m.cutover->takeover.machine.record().source;
  const auto& engine = m.engine.report;
  auto text = "writes to slots " + slots_text(slots, ranges_named) + " may be missing: those that " +
              primary.text() + " acknowledged behind offset " + std::to_string(engine.offset);
  if (const auto age = lag(m, m.now)) {
    text += ", within the last " + std::to_string(age->ms()) + " ms";
  } else if (!m.copy.is_current()) {
    text += "; its follower has had no link to it since it was started";
  }
  return slots.all() ? text : text + ". Slots that moved to it in that time may lack older keys too";
}

std::string error_of_copy(const Machine& m, const std::string& primary) {
  // The coordinator reads this again while writes are paused, so no such key can slip in.
  if (m.engine.report.uses_other_databases)
    return primary + " has keys outside database 0, which this cluster cannot serve: move or delete them";
  if (has_rejected_writes(m))
    return "the follower of " + primary +
           " could not apply some of its writes. Its log names the commands: load the modules that provide "
           "them, delete its dump, "
           "and restart it";
  return "";
}

bool is_linked(const EngineReport& engine) {
  return engine.is_replica && engine.link_up && !engine.sync_in_progress;
}

// An append-only file has no position in the stream, but the module may have recorded one.
DataVersion position_of_copy(const Machine& m) {
  const auto& engine = m.engine.report;
  const DataVersion recorded = m.copy.version();
  const bool has_position = m.copy.is_current() || engine.offset > 0 || recorded.known();
  if (engine.loading || engine.sync_in_progress || !has_position) return {};
  return recorded.offset > engine.offset ? source::stream_position(recorded.history, recorded.offset)
                                         : source::stream_position(engine.history, engine.offset);
}

CopyKind kind_of_copy(const Machine& m) {
  const auto& engine = m.engine.report;
  const bool is_whole = m.copy.is_current() || m.copy.is_behind() || m.copy.is_as_loaded();
  if (engine.keys == 0) return is_whole && position_of_copy(m).known() ? CopyKind::ordinary : CopyKind::none;
  if (!refused_history(m).empty() && !m.cutover->safeguards.accepts_source) return CopyKind::withheld;
  const bool is_native_file =
      engine.loaded_append_only && m.copy.is_as_loaded() && !position_of_copy(m).known();
  return is_native_file ? CopyKind::append_only : CopyKind::ordinary;
}

void add_follower_state(const Machine& m, const FollowedShard& followed, Report& report) {
  const auto& s = *m.cutover;
  report.primary = followed.primary.text();
  report.is_linked = is_linked(m.engine.report);
  report.lag = lag(m, m.now);
  if (s.takeover.machine.is_idle()) {
    const auto refusal = why_source_is_refused(m);
    report.loss = refusal.empty() ? configuration_obstacle(m) : refusal;
    // Without that record it could not take over after a restart.
    if (report.loss.empty() && report.is_linked &&
        (source_record(m) == nullptr || !source_record(m)->followed))
      report.loss =
          "the follower of " + report.primary + " has not yet recorded its source in its shard's log";
  }
  if (report.error.empty() && (report.loss.empty() || has_rejected_writes(m)))
    report.error = error_of_copy(m, report.primary);
  if (const auto* shard = followed_shard(m); shard != nullptr && shard->offset > m.engine.report.offset)
    report.bytes_behind = shard->offset - m.engine.report.offset;
}

Report own_report(const Machine& m, std::uint64_t id, bool with_slots) {
  const auto& s = *m.cutover;
  const auto& machine = s.takeover.machine;
  Report report{id, s.shard_has_had_slots ? Stage::complete : machine.reached()};
  report.may_lack_writes = !s.takeover.loss.empty();
  report.loss = s.takeover.loss;
  report.notes = s.shard_has_had_slots ? fence_warnings(m) : configuration_remarks(m);
  if (!machine.is_idle()) report.error = machine.error();
  if (machine.is_idle() && !m.leased() && m.engine.report.keys > 0 && !s.shard_has_had_slots)
    report.error = "the shard of " + m.name_of(m.view.self()) +
                   " has no majority. If that lasts, start its other servers, or run CLUSTER FAILOVER "
                   "TAKEOVER at this one";
  if (m.is_replica_role() && !s.shard_has_had_slots) {
    report.follower = m.log.primaryship()->node;
    report.version = position_of_copy(m);
    report.key_count = m.engine.report.keys;
  }
  if (!is_follower(m) || source_is_this_cluster(m) || s.place.joins_group) return report;
  const auto followed = machine.is_idle() ? last_followed(m) : machine.record().source;
  if (followed) add_follower_state(m, *followed, report);
  if (s.place.is_reassigned) return report;
  report.version = position_of_copy(m);
  report.copy = kind_of_copy(m);
  report.key_count = m.engine.report.keys;
  if (followed && with_slots) report.slots = followed->slots;
  if (with_slots) report.with_keys = with_keys(m, SlotSet().set());
  return report;
}

void report_progress(Machine& m) {
  auto& s = *m.cutover;
  auto& coordinator = s.takeover.coordinator;
  const Stage reached = s.shard_has_had_slots ? Stage::complete : s.takeover.machine.reached();
  if (coordinator && std::exchange(coordinator->told, reached) != reached)
    send_message(m, coordinator->node, own_report(m, coordinator->request_id, false));
}

// ---- the machine's requests and writes ----

// The old primary may have been restarted with the module, and have joined this cluster.
bool is_from_member(const Machine& m, const ServerResponse& response) {
  return std::ranges::any_of(response.replies, [&](const Reply& reply) {
    const auto id = source::module_node_id(reply_text(reply));
    return id && m.view.member(*id) != nullptr;
  });
}

void send_to_source(Machine& m, ServerCommands commands) {
  auto& s = m.cutover->takeover;
  send(m, s.requester,
       {.to = s.machine.record().source.primary,
        .commands = std::move(commands),
        .lane = ServerRequest::Lane::cutover},
       [](Machine& machine, const ServerResponse& response) {
         const ServerResponse gone{response.id, {}, "it runs this module by now", true};
         machine.cutover->takeover.machine.on_response(is_from_member(machine, response) ? gone : response);
       });
}

// Slots that another shard of this cluster has by now are not taken from it.
contract::Batch claim_of(const Machine& m, SlotSet slots) {
  for (const Slot slot : slot_list(slots))
    slots[slot] = m.owner_of(slot).value_or(m.view.own_shard()) == m.view.own_shard();
  return claim_batch(m, slots);
}

void on_claimed(Machine& m) {
  const auto& s = m.cutover->takeover;
  const auto& [primary, slots] = s.machine.record().source;
  m.note(NoteLevel::notice,
         "slots " + slots_text(slots, ranges_named) + " have come here from " + primary.text());
  if (!s.loss.empty()) m.note(NoteLevel::warning, s.loss);
  expect_promotion(m);
  m.dirty = true;
}

void write_to_log(Machine& m, Write what) {
  auto& s = m.cutover->takeover;
  const auto& record = s.machine.record();
  contract::Batch batch;
  if (what == Write::record_and_slots) {
    batch = claim_of(m, record.source.slots);
    if (s.machine.may_lack_writes() && s.loss.empty()) s.loss = loss_text(m);
    SourceRecord remaining{.has_served = true};
    // A new log does not know the generation of the source, and a guess could be too low.
    if (source_record(m) != nullptr) remaining.generation = generation(m) + 1;
    if (s.machine.leaves_source_unfenced()) {
      remaining.followed = record.source;
      remaining.servers = m.cutover->demoted_to;
      remaining.unfenced = servers_of_source(m);
    }
    batch.push_back(record_write(m, SourceRecord::key, record_text(remaining)));
  }
  if (what == Write::erase_record && cutover_record(m) == nullptr) {
    m.wake_at(m.now);
    return s.machine.on_written(true);
  }
  batch.push_back(
      record_write(m, CutoverRecord::key,
                   what == Write::erase_record ? std::nullopt : std::optional(record_text(record))));
  s.write = write_log(m, std::move(batch), [what](Machine& machine, const contract::Completed& done) {
    if (machine.cutover->takeover.write != done.ticket) return;
    const bool committed = done.outcome == contract::Outcome::ok;
    machine.cutover->takeover.machine.on_written(committed);
    if (committed && what == Write::record_and_slots) on_claimed(machine);
  });
}

// ---- its inputs ----

bool source_answers_for(const Machine& m, const SlotSet& slots, const ServerAddress& except = {}) {
  return topology(m) != nullptr && std::ranges::any_of(topology(m)->shards, [&](const source::Shard& shard) {
           return shard.answers && shard.primary != except && (shard.slots & slots).any();
         });
}

// Once another shard has taken its slots from the source, the cutover cannot be undone. But if the source serves those slots too,
// it is the source that has taken over from this cluster.
void complete_with_others(Machine& m) {
  constexpr Duration attempt_interval = seconds(1);
  auto& s = m.cutover->takeover;
  const auto* shard = followed_shard(m);
  if (!primary_to_follow(m) || shard == nullptr || !cluster_has_slots(m) ||
      !m.every(attempt_interval, s.next_own_attempt))
    return;
  const SlotSet unserved = unserved_slots(m);
  if (unserved.all() || (shard->slots & unserved).none() || source_answers_for(m, ~unserved)) return;
  if (!m.engine.report.link_up || has_rejected_writes(m)) return;
  if (s.machine.is_idle())
    m.note(NoteLevel::notice,
           "others have their slots here by now: taking those of " + shard->primary.text());
  s.machine.advance_to(Stage::complete, {shard->primary, shard->slots});
}

ShardCutover::Input input_of(const Machine& m) {
  const auto& engine = m.engine.report;
  const auto& machine = m.cutover->takeover.machine;
  const auto& [primary, slots] = machine.record().source;
  return {.now = m.now,
          .copy = source::stream_position(engine.history, engine.offset),
          .is_linked = is_linked(engine),
          .logged = cutover_record(m),
          .log_has_slots = cutover_record(m) != nullptr && m.log.slots().owns_any(),
          .serves = m.primary_here,
          .source_failed_over = !machine.is_idle() && source_answers_for(m, slots, primary),
          .cluster_has_slots = !machine.is_idle() && !unserved_slots(m).all(),
          .is_syncing = engine.sync_in_progress};
}

void obey(Machine& m, const Request& request) {
  auto& machine = m.cutover->takeover.machine;
  if (request.abort) return machine.abort();
  if (request.goal == Stage::none ||
      (machine.is_idle() && (!is_follower(m) || has_final_copy(m) || source_is_this_cluster(m))))
    return;
  const auto assignment =
      request.assignment && request.assignment->slots.any() ? request.assignment : std::nullopt;
  auto followed = machine.is_idle() ? last_followed(m) : machine.record().source;
  if (!followed) followed = assignment;
  if (!followed) return;
  if (request.force) return machine.force(*followed, assignment.value_or(*followed).slots);
  machine.advance_to(request.goal, *followed);
}

}  // namespace

void step_takeover(Machine& m) {
  auto& s = m.cutover->takeover;
  if (!leads_shard(m)) {  // Whoever is named next finds the record in the log.
    if (!s.machine.is_idle()) s = {};
    return;
  }
  if (!next_may_go(m, s.write) || in_flight(m, m.cutover->record_write)) return;
  complete_with_others(m);
  auto out = s.machine.step(input_of(m));
  if (out.has_paused)
    m.note(NoteLevel::notice,
           "writes are paused at " + s.machine.record().source.primary.text() + ", and all of it is here");
  if (!out.request.empty()) send_to_source(m, std::move(out.request));
  if (out.write != Write::nothing) write_to_log(m, out.write);
  if (out.wants_offset) m.out.report_wanted = true;
  m.wake_at(out.deadline);
  report_progress(m);
}

void on_request(Machine& m, const NodeId& from, const Request& request) {
  obey(m, request);
  auto report = own_report(m, request.id, request.force && request.goal == Stage::none);
  if (request.goal != Stage::none) m.cutover->takeover.coordinator = {from, request.id, report.reached};
  report.is_demoted = !request.demote_to.empty() && demote(m, request.demote_to);
  send_message(m, from, report);
}

}  // namespace vswim::core::cutover
