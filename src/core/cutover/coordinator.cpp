#include "core/cutover/coordinator.hpp"

#include <algorithm>

#include "base/mutation.hpp"

namespace vswim::core::cutover {

namespace {

constexpr Duration poll_timeout = milliseconds(300), poll_interval = milliseconds(50);
// A server that has restarted has to be seen alive and regain its lease before it can offer its copy.
constexpr Duration search_timeout = seconds(3);
constexpr Duration resend_interval =
    milliseconds(5);  // Clients are waiting, and a request may have been lost.

Duration timeout_of(Stage goal) {
  return goal == Stage::prepared ? seconds(3) : goal == Stage::paused ? seconds(1) : seconds(10);
}

Stage stage_after(Stage stage) { return stage == Stage::prepared ? Stage::paused : Stage::complete; }

constexpr const char* how_to_serve_unplaced_keys =
    "make sure that the source stays down, run SWIM.FOLLOW END at every server, give each shard its former "
    "slots with CLUSTER ADDSLOTSRANGE, and restart the other servers";

std::string native_copy_text(const source::NativeServer& server) {
  return "ERR nothing has changed: " + server.address.text() + " does not run this module, and its " +
         std::to_string(server.keys) +
         " keys may include writes that no server here has. To keep them, migrate from that server; if it is "
         "a replica, first promote it with CLUSTER FAILOVER TAKEOVER, or with REPLICAOF NO ONE outside a "
         "cluster. To discard them, stop it and repeat this command";
}

std::string doubt_text(const std::string& successor, const std::string& other) {
  return "ERR nothing has changed: " + other + " may have writes that " + successor +
         " lacks, and it is not known which copy is newer. To discard the first copy, stop its server and "
         "repeat this command. To serve it, " +
         how_to_serve_unplaced_keys;
}

// It is empty unless a running server may have the newest copy, and cannot offer it yet.
std::string unknown_copy_text(const Reports& reports, const Coordinator::Input& in) {
  for (const auto& node : in.members) {
    if (reports.contains(node) ? reports.at(node).is_starting : in.running.contains(node))
      return in.name_of(node) +
             " is still starting or is too busy to answer, and may have the newest copy. Repeat this command "
             "when it is ready, or stop that server";
  }
  if (!in.busy_servers.empty() && VSWIM_RULE(cutover_awaits_script))
    return in.busy_servers.begin()->text() +
           " is running a script and is too busy to answer, but may have the newest copy. Run SCRIPT KILL "
           "there or stop that server, and repeat this command";
  return in.unmet_server;
}

std::string shortfall_text(const Successors& successors, const Reports& reports,
                           const Coordinator::Input& in) {
  const auto text =
      "no server that can take over has a copy of slots " + slots_text(successors.without_copy, 8) + ". ";
  for (const auto& [node, report] : reports) {
    if (!report.error.empty() && !successors.shards.contains(node))
      return text + "Note that " + report.error + ". Then repeat this command";
  }
  const auto has_keys = [&](const Report& report) {
    return report.key_count > 0 &&
           (successors.without_copy.all() || (report.with_keys & successors.without_copy).any());
  };
  const auto has_unplaced_keys = [&](const auto& entry) {
    return entry.second.primary.empty() && !entry.second.follower && has_keys(entry.second);
  };
  if (std::ranges::any_of(reports, has_unplaced_keys))
    return text + "Some servers have keys that they have not copied from this source. To serve those, " +
           how_to_serve_unplaced_keys;
  for (const auto& [node, report] : reports) {
    if (report.follower && has_keys(report))
      return text + in.name_of(node) + " has " + std::to_string(report.key_count) +
             " keys, but is not the follower of its shard. Run CLUSTER FAILOVER TAKEOVER there unless you "
             "have just done so, "
             "and repeat this command in a few seconds. To go on without those keys, stop that server first";
  }
  return text +
         "Start their follower and repeat this command. If a server with a copy is missing from CLUSTER "
         "NODES, run the command there. Or go on without their data: " +
         (successors.without_copy.all() ? "remove swim.follow, restart the servers and create a new cluster"
                                        : "assign them with CLUSTER ADDSLOTSRANGE");
}

}  // namespace

Coordinator::Coordinator(std::uint64_t id, bool force, Instant now)
    : id_(id), force_(force), began_at_(now), phase_(Polling{now + poll_timeout}) {}

Coordinator::Output Coordinator::step(const Input& input) {
  Output out;
  while (auto next = std::visit([&](const auto& phase) { return advance(phase, input, out); }, phase_)) {
    phase_ = std::move(*next);
    next_send_ = input.now;
  }
  return out;
}

void Coordinator::on_report(const NodeId& from, const Report& report) {
  if (report.id != id_) return;
  if (auto* polling = std::get_if<Polling>(&phase_)) polling->reports[from] = report;
  if (auto* advancing = std::get_if<Advancing>(&phase_);
      advancing != nullptr && advancing->reports.contains(from))
    advancing->reports[from] = report;
}

bool Coordinator::is_time_to_send(Instant now, Duration interval, Instant deadline, Output& out) {
  const bool is_due = now >= next_send_;
  if (is_due) next_send_ = now + interval;
  out.deadline = std::min(next_send_, deadline);
  return is_due;
}

std::optional<Coordinator::Phase> Coordinator::advance(const Polling& phase, const Input& in, Output& out) {
  if (in.unserved.none()) return Outcome{};
  auto silent = in.members;
  std::erase_if(silent, [&](const NodeId& node) { return phase.reports.contains(node); });
  if (!silent.empty() && in.now < phase.deadline) {
    if (!is_time_to_send(in.now, poll_interval, phase.deadline, out)) return std::nullopt;
    for (const auto& node : silent) out.requests.emplace_back(node, Request{id_, Stage::none, false, force_});
    return std::nullopt;
  }
  if (const auto obstacle = force_ ? "" : in.find_obstacle(phase.reports); !obstacle.empty())
    return Outcome{"ERR not ready, nothing has changed: " + obstacle, {}};
  const bool may_search = force_ && in.now < began_at_ + search_timeout;
  const auto unknown_copy = force_ ? unknown_copy_text(phase.reports, in) : "";
  // Reading the source takes a timeout for each server that is silent, but it always ends.
  const bool awaits_source = in.awaits_topology && (VSWIM_RULE(cutover_awaits_source) ? force_ : may_search);
  if (awaits_source || (may_search && !unknown_copy.empty())) return Waiting{in.now + poll_interval};
  if (!unknown_copy.empty()) return Outcome{"ERR nothing has changed: " + unknown_copy, {}};
  const auto* native = force_ ? native_server_with_newer_copy(in.unfollowed_servers, phase.reports) : nullptr;
  if (native != nullptr) return Outcome{native_copy_text(*native), {}};
  if (const auto newer = replica_with_newer_copy(phase.reports))
    return Outcome{"ERR nothing has changed: " + in.name_of(*newer) +
                       " has a newer copy than the follower of its slots. Run CLUSTER FAILOVER TAKEOVER "
                       "there. If that is refused, stop that server, and restart the follower with its dump, "
                       "or go on with the older copy. Then repeat this command",
                   {}};
  const Stage goal =
      force_ ? Stage::complete
             : Stage::prepared;  // A forced cutover is never undone, so no shard waits for another.
  Advancing next{goal,
                 in.now + timeout_of(goal),
                 choose_successors(phase.reports, in.source_shards, in.unserved, in.has_address),
                 {}};
  if (const auto& doubt = next.successors.doubt)
    return Outcome{doubt_text(in.name_of(doubt->successor), in.name_of(doubt->other)), {}};
  if (next.successors.without_copy.any()) {
    if (may_search) return Waiting{in.now + poll_timeout};
    next.shortfall = shortfall_text(next.successors, phase.reports, in);
  }
  if (next.successors.shards.empty()) return Outcome{"ERR nothing has changed: " + next.shortfall, {}};
  for (const auto& [node, shard] : next.successors.shards) next.reports[node] = phase.reports.at(node);
  return next;
}

std::optional<Coordinator::Phase> Coordinator::advance(const Waiting& phase, const Input& in, Output& out) {
  if (in.now >= phase.until) return Polling{in.now + poll_timeout};
  out.deadline = phase.until;
  return std::nullopt;
}

std::optional<Coordinator::Phase> Coordinator::advance(const Advancing& phase, const Input& in, Output& out) {
  std::vector<NodeId> pending;
  for (const auto& [node, report] : phase.reports) {
    // An error in an earlier stage may be left over from a former attempt.
    if (phase.goal == Stage::paused && !report.error.empty())
      return abort(phase, "ERR nothing has changed: " + report.error, out);
    if (report.reached < phase.goal) pending.push_back(node);
  }
  const bool is_late = in.now >= phase.deadline;
  if (in.unserved.none() && (pending.empty() || is_late)) return conclude(phase, "");
  if (phase.goal != Stage::complete && pending.empty())
    return Advancing{stage_after(phase.goal), in.now + timeout_of(stage_after(phase.goal)), phase.successors,
                     phase.reports};
  if (phase.goal != Stage::complete && is_late)
    return abort(phase, "ERR not all servers were ready in time, nothing has changed", out);
  if (const auto& missing = phase.successors.without_copy;
      force_ && pending.empty() && missing.any() && (in.unserved & ~missing).none())
    return conclude(phase, "ERR only some slots are served here: " + phase.shortfall);
  if (is_late)
    return conclude(
        phase, "ERR some slots have not been taken over yet; SWIM.FOLLOW shows what they are waiting for");
  if (!is_time_to_send(in.now, resend_interval, phase.deadline, out)) return std::nullopt;
  for (const auto& node : pending) {
    out.requests.emplace_back(node,
                              Request{id_, phase.goal, false, force_, phase.successors.shards.at(node)});
  }
  return std::nullopt;
}

Coordinator::Outcome Coordinator::abort(const Advancing& phase, std::string error, Output& out) const {
  for (const auto& [node, report] : phase.reports)
    out.requests.emplace_back(node, Request{id_, Stage::none, true});
  return conclude(phase, std::move(error));
}

Coordinator::Outcome Coordinator::conclude(const Advancing& phase, std::string error) const {
  Outcome outcome{std::move(error), {}};
  for (const auto& [node, report] : phase.reports) {
    if (report.may_lack_writes) outcome.warnings.push_back(report.loss);
    if (outcome.error.empty() && force_ && report.reached != Stage::complete)
      outcome.warnings.push_back("writes of " + report.primary +
                                 " may be missing: its follower has not reported");
  }
  if (force_ && phase.successors.divided.any())
    outcome.warnings.push_back(
        "slots " + slots_text(phase.successors.divided, 8) +
        " were being migrated and have keys on two servers, of which only one serves them");
  return outcome;
}

}  // namespace vswim::core::cutover
