#include "core/cutover/takeover.hpp"

#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"

namespace vswim::core::cutover {

namespace {

using Write = ShardCutover::Write;

// An append-only file has no position in the stream, but the module may have recorded one.
DataVersion position_of_copy(const LocalNode& local) {
  const auto& engine = local.engine.report;
  const DataVersion recorded = local.copy.version();
  const bool has_position = local.copy.is_current() || engine.offset > 0 || recorded.known();
  if (engine.loading || engine.sync_in_progress || !has_position) return {};
  return recorded.offset > engine.offset ? source::stream_position(recorded.history, recorded.offset)
                                         : source::stream_position(engine.history, engine.offset);
}

// A set does not count its keys by slot, and assumes that every slot has some.
SlotSet slots_with_keys(const LocalNode& local) {
  return local.engine.report.keys == 0 ? SlotSet{} : with_keys(local, SlotSet().set());
}

// A server without a majority never sees its shard's log. One that was blocked or frozen may have been replaced meanwhile.
bool is_starting(const LocalNode& local) {
  constexpr Duration time_to_see_log = seconds(2);
  const auto& engine = local.engine.report;
  const bool has_just_resumed = !local.leased() && local.clock.now < local.clock.resumed_at + time_to_see_log;
  return !local.engine.is_known() || (has_just_resumed && VSWIM_RULE(cutover_awaits_lease)) ||
         (engine.loading && !engine.sync_in_progress && local.copy.is_as_loaded()) ||
         (!local.log.primaryship() && local.clock.now < local.started + time_to_see_log);
}

// The old primary may have been restarted with the module, and have joined this cluster.
bool is_from_member(const LocalNode& local, const ServerResponse& response) {
  return std::ranges::any_of(response.replies, [&](const Reply& reply) {
    const auto id = source::module_node_id(reply_text(reply));
    return id && local.view.member(*id) != nullptr;
  });
}

// Slots that another shard of this cluster has by now are not taken from it.
contract::Batch claim_of(const LocalNode& local, SlotSet slots) {
  for (const Slot slot : slot_list(slots))
    slots[slot] = local.owner_of(slot).value_or(local.shard()) == local.shard();
  return slot_batch(local, slots,
                    [&](Slot slot, const SlotEntry& entry) { return claimed(local, slot, entry); });
}

}  // namespace

// ---- reports ----

std::string Takeover::loss_text() const {
  const auto& [primary, slots] = machine_.record().source;
  auto text = "writes to slots " + slots_text(slots) + " may be missing: those that " + primary.text() +
              " acknowledged after offset " + std::to_string(engine_.offset);
  if (const auto age = uses_.following.lag(now_)) {
    text += ", within the last " + std::to_string(age->ms()) + " ms";
  } else if (!copy_.is_current()) {
    text += "; its follower has had no link to it since it was started";
  }
  return slots.all() ? text : text + ". Slots that moved to it in that time may lack older keys too";
}

std::string Takeover::error_of_copy(const std::string& primary) const {
  // The coordinator reads this again while writes are paused, so no such key can slip in.
  if (engine_.uses_other_databases)
    return primary + " has keys outside database 0, which this cluster cannot serve: move or delete them";
  if (uses_.safeguards.has_rejected_writes())
    return "the follower of " + primary +
           " could not apply some of its writes. Its log names the commands: load the modules that provide "
           "them, delete its dump, "
           "and restart it";
  if (engine_.lacks_file && VSWIM_RULE(cutover_awaits_file))
    return "the follower of " + primary +
           " is still writing its append-only file, and would restart with older data: wait for that";
  return "";
}

CopyKind Takeover::kind_of_copy() const {
  const bool is_whole = copy_.is_current() || copy_.is_behind() || copy_.is_as_loaded();
  if (uses_.safeguards.another_member_withholds()) return CopyKind::none;
  if (engine_.keys == 0)
    return is_whole && position_of_copy(local_).known() ? CopyKind::ordinary : CopyKind::none;
  if (uses_.safeguards.withholds_copy()) return CopyKind::withheld;
  const bool is_native_file =
      engine_.loaded_append_only && copy_.is_as_loaded() && !position_of_copy(local_).known();
  return is_native_file ? CopyKind::append_only : CopyKind::ordinary;
}

void Takeover::add_follower_state(const FollowedShard& followed, Report& report) const {
  report.primary = followed.primary.text();
  report.is_linked = engine_.is_linked();
  report.lag = uses_.following.lag(now_);
  const auto refusal = uses_.safeguards.why_source_is_refused();
  if (!machine_.is_idle() && !machine_.has_final_copy() && !refusal.empty()) report.error = refusal;
  if (machine_.is_idle()) {
    report.loss = refusal.empty() ? uses_.configuration.obstacle() : refusal;
    // Without that record it could not take over after a restart. The record may still be of a shard that it followed before.
    const auto* record = source_record(local_);
    const bool is_recorded =
        record != nullptr && record->followed && record->followed->slots == followed.slots;
    if (report.loss.empty() && report.is_linked && !is_recorded)
      report.loss =
          "the follower of " + report.primary + " has not yet recorded its source in its shard's log";
  }
  if (report.error.empty() && (report.loss.empty() || uses_.safeguards.has_rejected_writes()))
    report.error = error_of_copy(report.primary);
  if (const auto* shard = uses_.following.followed_shard();
      shard != nullptr && shard->offset > engine_.offset)
    report.bytes_behind = shard->offset - engine_.offset;
}

Report Takeover::own_report(std::uint64_t id, bool with_slots) const {
  Report report{id, uses_.following.shard_has_had_slots() ? Stage::complete : machine_.reached()};
  report.may_lack_writes = !s_.loss.empty();
  report.loss = s_.loss;
  report.notes =
      uses_.following.shard_has_had_slots() ? uses_.fencing.warnings() : uses_.configuration.remarks();
  if (!machine_.is_idle()) report.error = machine_.error();
  if (machine_.is_idle() && !local_.leased() && engine_.keys > 0 && !uses_.following.shard_has_had_slots())
    report.error = "the shard of " + local_.name_of(local_.self()) +
                   " has no majority. If that lasts, start its other servers, or run CLUSTER FAILOVER "
                   "TAKEOVER at this one";
  report.version_in_shard = copy_.version();
  report.is_starting = is_starting(local_);
  if (!local_.is_named() && !uses_.following.shard_has_had_slots()) {
    if (with_slots) report.with_keys = slots_with_keys(local_);
    report.follower = log_.primaryship() ? log_.primaryship()->node : NodeId{};
    report.version = position_of_copy(local_);
    report.key_count = engine_.keys;
  }
  if (!uses_.following.is_follower() || uses_.following.source_is_this_cluster() ||
      uses_.following.place().joins_group)
    return report;
  const auto followed = machine_.is_idle() ? uses_.following.last_followed() : machine_.record().source;
  if (followed) add_follower_state(*followed, report);
  if (uses_.following.place().is_reassigned) {
    report.copy = CopyKind::none;
    return report;
  }
  report.version = position_of_copy(local_);
  report.copy = kind_of_copy();
  report.key_count = engine_.keys;
  if (followed && with_slots) report.slots = followed->slots;
  if (with_slots) report.with_keys = slots_with_keys(local_);
  return report;
}

// ---- the machine's requests and writes ----

void Takeover::send_to_source(const ServerAddress& server, ServerCommands commands) {
  uses_.client.send(s_.requester,
                    {.to = server, .commands = std::move(commands), .lane = ServerRequest::Lane::cutover},
                    [this](const ServerResponse& response) {
                      const ServerResponse gone{response.id, {}, "it now runs this module", true};
                      machine_.on_response(is_from_member(local_, response) ? gone : response);
                    });
}

void Takeover::on_claimed() {
  const auto& [primary, slots] = machine_.record().source;
  out_.notice("slots " + slots_text(slots) + " have come here from " + primary.text());
  if (!s_.loss.empty()) out_.warn(s_.loss);
  uses_.rights.expect_promotion();
  out_.invalidate_routing();
}

void Takeover::write_to_log(ShardCutover::Write what) {
  const auto& record = machine_.record();
  contract::Batch batch;
  if (what == Write::record_and_slots) {
    batch = claim_of(local_, record.source.slots);
    if (machine_.may_lack_writes() && s_.loss.empty()) s_.loss = loss_text();
    SourceRecord remaining{.has_served = true};
    // A new log does not know the generation of the source, and a guess could be too low.
    if (source_record(local_) != nullptr) remaining.generation = generation(local_) + 1;
    // If the cutover is interrupted, the follower has to recognize its source again.
    if (source_record(local_) != nullptr && !record.is_complete)
      remaining.run_id = source_record(local_)->run_id;
    if (machine_.leaves_source_unfenced()) {
      remaining.followed = record.source;
      remaining.servers = uses_.following.demoted_to();
      remaining.unfenced = uses_.following.servers_of_source();
    }
    batch.push_back(local_.log_write(SourceRecord::key, record_text(remaining)));
    // A replica that lacks writes of the source must not take over, just as if it had missed those of a primary.
    if (const auto last = copy_.last_write();
        last.known() && last.term != 0 && VSWIM_RULE(cutover_records_version))
      batch.push_back(local_.log_write(served_key, version_text(last)));
  }
  if (what == Write::erase_record && cutover_record(local_) == nullptr) {
    clock_.wake_at(now_);
    return machine_.on_written(true);
  }
  batch.push_back(local_.log_write(
      CutoverRecord::key, what == Write::erase_record ? std::nullopt : std::optional(record_text(record))));
  s_.write = operations_.write_log(std::move(batch), [what, this](const contract::Completed& done) {
    if (s_.write != done.ticket) return;
    const bool committed = succeeded(done);
    machine_.on_written(committed);
    if (committed && what == Write::record_and_slots) on_claimed();
  });
}

// ---- its inputs ----

bool Takeover::source_answers_for(const SlotSet& slots) const {
  return uses_.following.topology() != nullptr &&
         std::ranges::any_of(uses_.following.topology()->shards, [&](const source::Shard& shard) {
           return shard.answers && (shard.slots & slots).any();
         });
}

// The last topology is kept when the source lists no slots any more. And a primary that does not serve yet lists those of gossip.
bool Takeover::source_has_failed_over() const {
  const auto& followed = machine_.record().source;
  const auto* topology = uses_.following.topology();
  if (topology == nullptr || uses_.following.monitor().has_lost_source()) return false;
  // A topology in which the primary still serves shows no failover. It may be older than the arrival of some of its slots.
  const auto* own = topology->with_primary(followed.primary);
  if (own != nullptr && own->answers && !own->is_resuming) return false;
  return std::ranges::any_of(topology->shards, [&](const source::Shard& shard) {
    return shard.answers && !shard.is_resuming && shard.primary != followed.primary &&
           (shard.slots & followed.slots).any();
  });
}

// Once another shard has taken its slots from the source, the cutover cannot be undone. But if the source serves those slots too,
// it is the source that has taken over from this cluster.
void Takeover::complete_with_others() {
  constexpr Duration attempt_interval = seconds(1);
  const auto* shard = uses_.following.followed_shard();
  if (!uses_.following.primary_to_follow() || shard == nullptr || !local_.cluster_has_slots() ||
      !clock_.every(attempt_interval, s_.next_own_attempt))
    return;
  const SlotSet unserved = unserved_slots(local_);
  if (unserved.all() || (shard->slots & unserved).none() || source_answers_for(~unserved)) return;
  if (!engine_.link_up || uses_.safeguards.has_rejected_writes()) return;
  if (machine_.is_idle())
    out_.notice("other shards have already been taken over, so this server takes over the slots of " +
                shard->primary.text());
  machine_.advance_to(Stage::complete, {shard->primary, shard->slots});
}

ShardCutover::Input Takeover::input_of() const {
  return {.now = now_,
          .copy = source::stream_position(engine_.history, engine_.offset),
          .is_linked = engine_.is_linked(),
          .logged = cutover_record(local_),
          .log_has_slots = cutover_record(local_) != nullptr && log_.slots().owns_any(),
          .serves = local_.primary_here,
          .source_failed_over = !machine_.is_idle() && source_has_failed_over(),
          .cluster_has_slots = !machine_.is_idle() && !unserved_slots(local_).all(),
          .is_syncing = engine_.sync_in_progress};
}

void Takeover::obey(const Request& request) {
  if (request.abort) return machine_.abort();
  if (request.goal == Stage::none ||
      (machine_.is_idle() && (!uses_.following.is_follower() || machine_.has_final_copy() ||
                              uses_.following.source_is_this_cluster())))
    return;
  const auto assignment =
      request.assignment && request.assignment->slots.any() ? request.assignment : std::nullopt;
  auto followed = machine_.is_idle() ? uses_.following.last_followed() : machine_.record().source;
  if (!followed) followed = assignment;
  if (!followed) return;
  if (request.force) return machine_.force(*followed, assignment.value_or(*followed).slots);
  // This server may know of a slot move that the coordinator has not seen, and the new owner may have no follower. The pause
  // compares the coordinator's slots with those that the primary really has, so the cutover is then refused.
  if (assignment && assignment->primary == followed->primary && !local_.cluster_has_slots())
    followed = assignment;
  machine_.advance_to(request.goal, *followed);
}

std::optional<std::pair<NodeId, Report>> Takeover::step() {
  if (!uses_.following.leads_shard()) {  // Whoever is named next finds the record in the log.
    if (!machine_.is_idle()) reset();
    return std::nullopt;
  }
  if (!operations_.may_follow(s_.write) || uses_.recorder.is_writing()) return std::nullopt;
  complete_with_others();
  auto out = machine_.step(input_of());
  if (out.has_paused)
    out_.notice("writes are paused at " + machine_.record().source.primary.text() +
                ", and this server has received all of them");
  if (!out.request.empty()) send_to_source(out.server, std::move(out.request));
  if (out.write != Write::nothing) write_to_log(out.write);
  if (out.wants_offset) out_.want_report();
  clock_.wake_at(out.deadline);
  const Stage reached = uses_.following.shard_has_had_slots() ? Stage::complete : machine_.reached();
  if (!s_.coordinator || std::exchange(s_.coordinator->told, reached) == reached) return std::nullopt;
  return std::pair(s_.coordinator->node, own_report(s_.coordinator->request_id, false));
}

Report Takeover::on_request(const NodeId& from, const Request& request) {
  obey(request);
  auto report = own_report(request.id, request.force && request.goal == Stage::none);
  if (request.goal != Stage::none) s_.coordinator = {from, request.id, report.reached};
  return report;
}

void Takeover::reset() {
  machine_ = {};
  s_ = {};
}

bool Takeover::resumed_from_file() const {
  if (!local_.primary_here) return !settings_.follow.empty() && copy_.is_as_loaded();
  const bool has_every_write = machine_.has_final_copy() && s_.loss.empty();
  return !settings_.follow.empty() && !has_every_write && engine_.loaded.known() &&
         engine_.origin.history == engine_.loaded.history && engine_.origin.offset == engine_.loaded.offset;
}

}  // namespace vswim::core::cutover
