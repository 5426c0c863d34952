#include "core/cutover/shard_cutover.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/mutation.hpp"
#include "base/overloaded.hpp"
#include "core/cutover/reservation.hpp"
#include "core/cutover/write_block.hpp"
#include "core/protocol/info.hpp"
#include "core/protocol/reply.hpp"

namespace vswim::core::cutover {

namespace {

constexpr const char* pause_ms = "3000";
constexpr Duration certain_pause = milliseconds(2'500);  // The clock of the source may run faster.
constexpr Duration longest_client_wait = seconds(1);
constexpr Duration coordinator_timeout = seconds(5);
constexpr Duration longest_stale_claim = seconds(30);  // A shard withdraws one after 10 s.
constexpr Duration offset_interval = milliseconds(1), inspection_interval = milliseconds(300);

const std::vector<std::string> read_info = {"INFO", "replication", "swim"}, read_nodes = {"CLUSTER", "NODES"};
const ServerCommands inspection = {
    read_nodes, {"INFO", "replication", "swim", "keyspace"}, {"CLUSTER", "INFO"}};
// These fail in any case. The error shows whether the command would be allowed.
const std::vector<std::string> try_deletion = {"CLUSTER", "DELSLOTSRANGE", "1", "0"},
                               try_config_set = {"CONFIG", "SET", "min-replicas-to-write", "-1"};

// The argument holds the replies to the commands of Pausing.
std::string_view error_of_pause(const std::vector<Reply>& replies) {
  const bool is_standalone = source::is_plain(replies[1]);
  const auto tried = reply_error(replies[is_standalone ? 4 : 3]);
  const bool is_forbidden = tried.starts_with("NOPERM") || tried.find("unknown") != std::string_view::npos;
  for (const auto error :
       {reply_error(replies[0]), is_standalone ? "" : reply_error(replies[1]), reply_error(replies[2])}) {
    if (!error.empty()) return error;
  }
  return is_forbidden ? tried : "";
}

// The argument holds the replies to `inspection`.
std::optional<source::ServerState> state_in(const ServerResponse& response) {
  if (!response.is_complete(inspection.size())) return std::nullopt;
  return source::parse_server_state(response.replies[1], response.replies[0]);
}

bool copy_has(DataVersion copy, const DataVersion& last_write) {
  if (!VSWIM_UNIT_RULE(cutover_history)) copy.history = last_write.history;
  return has_reached(copy, last_write);
}

std::nullopt_t wait_until(Instant deadline, ShardCutover::Output& out) {
  out.deadline = deadline;
  return std::nullopt;
}

std::nullopt_t wait_for_offset(Instant now, ShardCutover::Output& out) {
  out.wants_offset = true;
  return wait_until(now + offset_interval, out);
}

}  // namespace

// ---- inputs and outputs ----

void ShardCutover::advance_to(Stage goal, const FollowedShard& source) {
  if (is_idle()) {
    begin(source);
    order_ = {};
  }
  order_.goal = std::max(order_.goal, goal);
}

void ShardCutover::force(const FollowedShard& source, const SlotSet& assignment) {
  advance_to(Stage::complete, source);
  order_.forced_slots = assignment;
}

ShardCutover::Output ShardCutover::step(const Input& input) {
  Output out;
  while (auto next = std::visit([&](const auto& phase) { return advance(phase, input, out); }, phase_)) {
    VSWIM_ASSERT(std::holds_alternative<NoOperation>(operation_), "a phase ends only after its operation");
    phase_ = std::move(*next);
  }
  VSWIM_ASSERT(!record_.is_complete || has_final_copy(), "a shard serves only a copy that is final");
  return out;
}

void ShardCutover::on_response(ServerResponse response) {
  VSWIM_ASSERT(std::holds_alternative<InFlight>(operation_), "a response belongs to a request");
  operation_ = std::move(response);
}

void ShardCutover::on_written(bool committed) {
  VSWIM_ASSERT(std::holds_alternative<InFlight>(operation_), "an outcome belongs to a write");
  operation_ = committed;
}

Stage ShardCutover::reached() const {
  if (holds<Idle, Preparing, Reserving, Releasing, Erasing>(phase_)) return Stage::none;
  if (holds<Prepared, Pausing, CatchingUp>(phase_)) return Stage::prepared;
  return holds<Closing, Recording>(phase_) && record_.is_complete ? Stage::complete : Stage::paused;
}

std::optional<ServerResponse> ShardCutover::call(ServerCommands commands, Output& out) {
  return call(record_.source.primary, std::move(commands), out);
}

std::optional<ServerResponse> ShardCutover::call(const ServerAddress& server, ServerCommands commands,
                                                 Output& out) {
  if (std::holds_alternative<ServerResponse>(operation_))
    return std::get<ServerResponse>(std::exchange(operation_, NoOperation{}));
  if (std::holds_alternative<NoOperation>(std::exchange(operation_, InFlight{}))) {
    out.request = std::move(commands);
    out.server = server;
  }
  return std::nullopt;
}

std::optional<bool> ShardCutover::write(Write what, Output& out) {
  if (std::holds_alternative<bool>(operation_))
    return std::get<bool>(std::exchange(operation_, NoOperation{}));
  if (std::holds_alternative<NoOperation>(std::exchange(operation_, InFlight{}))) out.write = what;
  return std::nullopt;
}

void ShardCutover::begin(const FollowedShard& source) {
  record_ = {source};
  copy_ = Copy::follows;
  source_was_taken_ = has_ended_in_pause_ = false;
  listed_elsewhere_since_ = Instant::never();
  source_peers_.clear();
  error_.clear();
}

void ShardCutover::note_peers(const source::ServerState& state) {
  if (!state.runs_module) return;
  for (auto& server : source::other_servers_of_shard(state)) {
    if (std::ranges::count(source_peers_, server) == 0) source_peers_.push_back(std::move(server));
  }
}

ShardCutover::Phase ShardCutover::finish() {
  order_ = {};
  former_owner_.reset();
  return Idle{};
}

ShardCutover::Phase ShardCutover::fail(const std::string& reason, Phase next) {
  error_ = record_.source.primary.text() + ": " + reason;
  return next;
}

// The source primary cannot hand its slots over, and may never be able to. A forced cutover goes on without it.
ShardCutover::Phase ShardCutover::fail_unless_forced(const std::string& reason, Phase next) {
  return order_.forced_slots ? claim_without_source() : fail(reason, std::move(next));
}

// ---- the part that can be undone ----

ShardCutover::Next ShardCutover::advance(const Idle&, const Input& in, Output&) {
  if (in.logged != nullptr && !in.logged->is_complete && VSWIM_UNIT_RULE(cutover_resumes)) {
    begin(in.logged->source);
    return Inspecting{in.now};
  }
  if (order_.goal == Stage::none) return std::nullopt;
  return Preparing{};
}

ShardCutover::Next ShardCutover::advance(const Preparing&, const Input& in, Output& out) {
  const auto committed = write(Write::record, out);
  if (!committed) return std::nullopt;
  if (!*committed) return Idle{};
  // If other shards have completed the cutover, this one has to follow them in any case.
  if (order_.forced_slots || in.cluster_has_slots) return Prepared{in.now + coordinator_timeout};
  return Reserving{};
}

// If the source does not answer, the next request reports that.
ShardCutover::Next ShardCutover::advance(const Reserving&, const Input& in, Output& out) {
  const auto response = call(reservation(), out);
  if (!response) return std::nullopt;
  return Prepared{in.now + coordinator_timeout,
                  is_reserved_by_another(*response) && VSWIM_UNIT_RULE(cutover_reserves)};
}

ShardCutover::Next ShardCutover::advance(const Prepared& phase, const Input& in, Output& out) {
  if (order_.aborts || in.now >= phase.expires_at) return Releasing{.has_paused = false};
  if (order_.goal < Stage::paused) return wait_until(phase.expires_at, out);
  if (phase.has_rival && !order_.forced_slots)
    return fail("another standby is taking over from it", Releasing{.has_paused = false});
  return Pausing{in.now};
}

ShardCutover::Next ShardCutover::advance(const Pausing& phase, const Input& in, Output& out) {
  const auto response = call({{"CLIENT", "PAUSE", pause_ms, "WRITE"},
                              read_nodes,
                              read_info,
                              try_deletion,
                              try_config_set,
                              {"CLUSTER", "INFO"},
                              {"CLUSTER", "GETSLOTMIGRATIONS"}},
                             out);
  if (!response) return std::nullopt;
  const std::string error(response->error.empty() ? error_of_pause(response->replies) : response->error);
  if (!error.empty()) return fail_unless_forced(error, Releasing{});
  auto state = source::parse_server_state(response->replies[2], response->replies[1]);
  if (!state || !state->position) {
    const std::string reason = "it is no longer a primary";
    return in.source_failed_over ? fail(reason, Releasing{}) : fail_unless_forced(reason, Releasing{});
  }
  note_peers(*state);
  const SlotSet former = source::former_slots_in(reply_text(response->replies[5]));
  state->slots &= ~former;
  state->slots_of_others |= former;
  const auto& slots = record_.source.slots;
  const bool were_deleted = state->slots.none() && (state->slots_of_others & slots).none();
  if (were_deleted && !in.cluster_has_slots && !order_.forced_slots)
    return fail("it has no slots any more, so another standby may have taken over", Releasing{});
  source_was_taken_ = were_deleted && order_.forced_slots;
  // A migration of a source with the module goes on during the pause.
  const bool is_migrating = state->has_open_slots || source::lists_open_migration(response->replies.back());
  if (state->is_standalone || were_deleted || (!is_migrating && state->slots == slots))
    return CatchingUp{{phase.since, {state->is_standalone, state->runs_module}, *state->position}};
  if (order_.forced_slots && state->slots != slots && state->slots.any()) {
    // The copy has the slots that the primary has now, whatever the other servers of the source say.
    record_.source.slots = state->slots;
    return Preparing{};
  }
  return fail_unless_forced("its slots are being moved", Releasing{});
}

bool ShardCutover::has_expired(const Pause& pause, Instant now) const {
  return order_.aborts || now >= pause.since + longest_client_wait;
}

ShardCutover::Next ShardCutover::advance(const CatchingUp& phase, const Input& in, Output& out) {
  out.has_paused = in.is_linked && copy_has(in.copy, phase.pause.last_write);
  if (out.has_paused) return Paused{phase.pause};
  if (!has_expired(phase.pause, in.now)) return wait_for_offset(in.now, out);
  const std::string reason = "its follower here did not catch up in time";
  const bool is_fed = in.is_linked || in.is_syncing;  // A primary without a majority feeds no replica.
  return is_fed ? fail(reason, Releasing{}) : fail_unless_forced(reason, Releasing{});
}

ShardCutover::Next ShardCutover::advance(const Paused& phase, const Input& in, Output& out) const {
  if (has_expired(phase.pause, in.now)) return Releasing{};
  if (order_.goal < Stage::complete) return wait_until(phase.pause.since + longest_client_wait, out);
  return Blocking{{phase.pause.source, phase.pause.source.runs_module}, phase.pause};
}

ShardCutover::Next ShardCutover::advance(const Releasing& phase, const Input& in, Output& out) {
  const auto response = call(phase.has_paused ? ServerCommands{{"CLIENT", "UNPAUSE"}, end_of_reservation()}
                                              : ServerCommands{end_of_reservation()},
                             out);
  if (!response) return std::nullopt;
  if (phase.must_be_confirmed && response->replies.empty() && VSWIM_UNIT_RULE(cutover_unpauses))
    return Inspecting{in.now + inspection_interval};
  return Erasing{};
}

ShardCutover::Next ShardCutover::advance(const Erasing&, const Input& in, Output& out) {
  VSWIM_ASSERT(!in.log_has_slots || !record_.is_complete, "a complete cutover is never undone");
  if (!write(Write::erase_record, out).has_value()) return std::nullopt;
  return finish();  // If the record is still there, the next phase finds it.
}

// ---- the part that goes on whoever dies ----

ShardCutover::Next ShardCutover::advance(const Blocking& phase, const Input& in, Output& out) {
  const auto response =
      call({phase.block.by_deleting_slots ? slot_deletion(record_.source.slots) : endless_pause(), read_info},
           out);
  if (!response) return std::nullopt;
  if (const auto error = response->replies.empty() ? "" : reply_error(response->replies.front());
      !error.empty()) {
    // A primary without a majority cannot delete its slots.
    return fail_unless_forced(std::string(error), Inspecting{in.now + inspection_interval, phase.pause});
  }
  const auto position =
      response->is_complete(2) ? source::primary_position(reply_text(response->replies[1])) : std::nullopt;
  if (!position) return Inspecting{in.now, phase.pause};
  return Draining{phase.block, *position, in.now + longest_client_wait,
                  phase.block.by_deleting_slots ? phase.pause : std::nullopt};
}

ShardCutover::Next ShardCutover::advance(const Draining& phase, const Input& in, Output& out) {
  if (has_final_copy() || copy_has(in.copy, phase.last_write) || !VSWIM_UNIT_RULE(cutover_drains))
    return claim(phase.block, Copy::complete);
  if (in.now < phase.deadline) return wait_for_offset(in.now, out);
  if (order_.forced_slots && !in.is_linked) return claim(phase.block, Copy::incomplete);
  return Inspecting{in.now, phase.pause};  // The source primary may have died since.
}

ShardCutover::Phase ShardCutover::claim(const std::optional<WriteBlock>& block, Copy copy) {
  if (!has_final_copy()) copy_ = source_was_taken_ ? Copy::incomplete : copy;
  error_.clear();
  record_.is_complete = !block || block->by_deleting_slots || !VSWIM_UNIT_RULE(cutover_closes_first);
  return Claiming{block};
}

ShardCutover::Phase ShardCutover::claim_without_source() {
  record_.source.slots = order_.forced_slots.value_or(record_.source.slots);
  return claim(std::nullopt, VSWIM_UNIT_RULE(cutover_reports_loss) ? Copy::incomplete : Copy::complete);
}

ShardCutover::Next ShardCutover::advance(const Claiming& phase, const Input&, Output& out) {
  const auto committed = write(Write::record_and_slots, out);
  if (!committed) return std::nullopt;
  if (!*committed) return phase;
  if (phase.block) return Closing{*phase.block};
  return finish();
}

// If the source cannot serve reads any more, its clients are disconnected only when this shard serves.
ShardCutover::Next ShardCutover::advance(const Closing& phase, const Input& in, Output& out) {
  if (record_.is_complete && !in.serves) return std::nullopt;
  const auto& [kind, has_no_slots] = phase.block;
  const auto slots = has_no_slots ? SlotSet{} : record_.source.slots;
  auto commands =
      kind.runs_module ? close_module_server(slots) : close_native_server(slots, kind.is_standalone);
  // The source may soon be demoted, and a paused server does not apply what it replicates.
  if (kind.runs_module && has_no_slots) commands.push_back({"CLIENT", "UNPAUSE"});
  const auto response = call(std::move(commands), out);
  if (!response) return std::nullopt;
  if (record_.is_complete) return finish();
  if (!response->error.empty()) return Inspecting{in.now};
  record_.is_complete = true;
  return Recording{};
}

ShardCutover::Next ShardCutover::advance(const Recording&, const Input&, Output& out) {
  const auto committed = write(Write::record, out);
  if (!committed) return std::nullopt;
  if (*committed) return finish();
  return Recording{};
}

// ---- when it is not known what has happened at the source ----

ShardCutover::Next ShardCutover::advance(const Inspecting& phase, const Input& in, Output& out) {
  if (in.now < phase.not_before) return wait_until(phase.not_before, out);
  const auto response = call(inspection, out);
  if (!response) return std::nullopt;
  const auto state = state_in(*response);
  if (state) note_peers(*state);
  former_owner_.reset();
  if (state && state->position && (state->slots & record_.source.slots).none()) {
    former_owner_ = FormerOwner{phase.not_before, {}};
    former_owner_->shard.primary = record_.source.primary;
    source::add_primary_info(former_owner_->shard, reply_text(response->replies[1]));
  }
  if (auto next = state ? after_inspection(*state, in) : std::nullopt) return next;
  return after_silence(phase, *response, in);
}

// Returns nothing if the server cannot tell whether its shard has the slots, or is a replica when it is too late to undo the cutover.
ShardCutover::Next ShardCutover::after_inspection(const source::ServerState& state, const Input& in) {
  // The log gets the slots before the source is closed only if that is native. So it has been restarted with the module since.
  if (in.log_has_slots && state.runs_module) return claim_without_source();
  if (!state.knows_own_slots && VSWIM_UNIT_RULE(cutover_distrusts_gossip)) return std::nullopt;
  has_ended_in_pause_ = false;  // It serves again.
  const auto& slots = record_.source.slots;
  const bool may_write = (state.slots & slots).any() && VSWIM_UNIT_RULE(cutover_inspects);
  const bool is_listed_elsewhere = (state.slots_of_others & ~state.slots & slots).any();
  // After a deletion, gossip may list the slots at a shard that had them earlier, until that one withdraws its claim.
  if (!in.log_has_slots && !may_write && is_listed_elsewhere && state.runs_module &&
      VSWIM_UNIT_RULE(cutover_awaits_former_owner)) {
    listed_elsewhere_since_ = std::min(listed_elsewhere_since_, in.now);
    if (in.now < listed_elsewhere_since_ + longest_stale_claim)
      return fail_unless_forced("it has given up its slots, but another shard there lists some of them",
                                Inspecting{in.now + inspection_interval});
  }
  if (!in.log_has_slots && (may_write || is_listed_elsewhere)) return Releasing{true};
  if (!state.position) return std::nullopt;
  const SourceKind kind{state.is_standalone, state.runs_module};
  if (may_write) return Blocking{{kind, false}, std::nullopt};
  return Draining{{kind, true}, *state.position, in.now + longest_client_wait};
}

ShardCutover::Phase ShardCutover::after_silence(const Inspecting& phase, const ServerResponse& response,
                                                const Input& in) {
  if (in.source_failed_over && !in.log_has_slots)
    return fail("another primary of the source now owns its slots", Releasing{});
  // Nothing is lost if the primary has died during the pause, and has no replica that could take its place.
  const auto& pause = phase.pause;
  const bool is_dead = response.refused || !VSWIM_UNIT_RULE(cutover_needs_refusal);
  const bool was_paused =
      pause && (in.now < pause->since + certain_pause || !VSWIM_UNIT_RULE(cutover_pause_ends));
  if (is_dead && was_paused && copy_has(in.copy, pause->last_write) &&
      (!pause->source.runs_module || !VSWIM_UNIT_RULE(cutover_source_failover)))
    return claim(std::nullopt, Copy::complete);
  // A former standby that restarts without slots is a follower again, and feeds no replica.
  const auto state = state_in(response);
  if (was_paused && copy_has(in.copy, pause->last_write))
    has_ended_in_pause_ |=
        is_dead || (state && (!state->position || state->position->history != pause->last_write.history));
  if ((has_ended_in_pause_ || !VSWIM_UNIT_RULE(cutover_ended_in_pause)) && state &&
      info_number(reply_text(response.replies.back()), "swim_gave_up_slots") == 1)
    return claim(std::nullopt, Copy::complete);
  if (in.log_has_slots && response.refused) return claim_without_source();
  const std::string reason =
      state ? "it does not serve, and its shard may still have the slots: wait until that shard has a primary"
            : "it does not answer, and may still have its slots: start it again";
  const bool may_have_successor = !source_peers_.empty() && VSWIM_UNIT_RULE(cutover_finds_successor);
  return fail_unless_forced(
      reason + ", or SWIM.FOLLOW TAKEOVER FORCE goes on without it",
      may_have_successor ? Phase{Searching{pause}} : Inspecting{in.now + inspection_interval, pause});
}

// A successor that has the slots shows in the topology of the source, but one that has none does not.
ShardCutover::Next ShardCutover::advance(const Searching& phase, const Input& in, Output& out) {
  if (phase.index == source_peers_.size()) return Inspecting{in.now + inspection_interval, phase.pause};
  const auto response = call(source_peers_[phase.index], inspection, out);
  if (!response) return std::nullopt;
  const auto state = state_in(*response);
  if (!state || !state->runs_module || !state->knows_own_slots || state->slots.any())
    return Searching{phase.pause, phase.index + 1};
  source::Shard successor;  // The server may also be the primary of another shard by now.
  source::add_primary_info(successor, reply_text(response->replies[1]));
  if (!successor.continues(in.copy.history)) return Searching{phase.pause, phase.index + 1};
  std::swap(record_.source.primary, source_peers_[phase.index]);
  error_.clear();
  return Redirecting{};
}

ShardCutover::Next ShardCutover::advance(const Redirecting&, const Input& in, Output& out) {
  const auto committed = write(Write::record, out);
  if (!committed) return std::nullopt;
  if (*committed) return Inspecting{in.now};
  return Redirecting{};
}

}  // namespace vswim::core::cutover
