#include "core/cutover/follow_command.hpp"

#include "base/joined.hpp"
#include "base/mutation.hpp"
#include "base/text.hpp"
#include "core/node/peers.hpp"
#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core::cutover {

namespace {

constexpr const char* still_has_slots =
    "ERR this cluster still has slots. Run SWIM.FOLLOW TAKEOVER in the other one first; if that was "
    "forced, wait until it has reached and fenced this one, and remove lost servers with CLUSTER FORGET";

Reply reply_of(const Coordinator::Outcome& outcome) {
  const auto warnings = joined(outcome.warnings, ". And ");
  if (!outcome.error.empty())
    return Reply::error(outcome.error + (warnings.empty() ? "" : ". And " + warnings));
  return warnings.empty() ? Reply::ok() : Reply{Reply::Simple{"OK, but " + warnings}};
}

Reply reply_after_cutover(const LocalNode& local) {
  if (has_lost_its_slots(local))
    return Reply::error("ERR this cluster has no slots and follows no other one: see SWIM.FOLLOW DEMOTE");
  return local.leased() ? Reply::ok()
                        : Reply::error("ERR the shard of this server has no majority: see SWIM.STATUS");
}

std::vector<NodeId> silent_members(const LocalNode& local, const Reports& reports) {
  auto nodes = live_members(local);
  std::erase_if(nodes, [&](const NodeId& node) { return reports.contains(node); });
  return nodes;
}

// A server that is down learns of the demotion from the log of its shard, but only if another member has recorded it there.
std::vector<NodeId> undemoted_members(const LocalNode& local, const Reports& reports) {
  const auto is_demoted = [&](const NodeId& node) {
    return reports.contains(node) && reports.at(node).is_demoted;
  };
  auto nodes = live_members(local);
  std::erase_if(nodes, is_demoted);
  const auto is_covered = [&](const NodeId& node) { return is_demoted(node) || is_live(local, node); };
  for (const auto& [shard, members] : local.view.shards()) {
    if (std::ranges::none_of(members, is_covered)) nodes.insert(nodes.end(), members.begin(), members.end());
  }
  return nodes;
}

Reply reply_to_demotion(const LocalNode& local, const std::vector<NodeId>& pending) {
  if (pending.empty()) return Reply::ok();
  if (!unserved_slots(local).all()) return Reply::error(still_has_slots);
  const auto live = std::ranges::find_if(pending, [&](const NodeId& node) { return is_live(local, node); });
  if (live != pending.end())
    return Reply::error("ERR " + local.name_of(*live) +
                        " has not confirmed it. Its shard may lack a majority, or it runs an older "
                        "release: repeat this command");
  return Reply{Reply::Simple{"OK, but " + local.name_of(pending.front()) +
                             " is down, and its shard has not confirmed the demotion. Repeat this command "
                             "when it is back, or remove it with CLUSTER FORGET"}};
}

}  // namespace

std::uint64_t FollowCommand::new_id() { return (rng_.next() >> 2) + 1; }

void FollowCommand::on_message(const NodeId& from, const Message& message) {
  if (view_.member(from) == nullptr) return;
  if (const auto* request = std::get_if<Request>(&message)) {
    auto report = uses_.takeover.on_request(from, *request);
    report.is_demoted = !request->demote_to.empty() && uses_.recorder.demote(request->demote_to);
    return send_message(from, report);
  }
  const auto& report = std::get<Report>(message);
  if (const auto poll = polls_.find(report.id); poll != polls_.end()) poll->second[from] = report;
  if (coordinator_) coordinator_->on_report(from, report);
}

// Sends a request to the `awaited` members until there are none left, or the time is up. Then it replies to the client.
void FollowCommand::poll(const Invocation& call, Request request, Duration timeout, Awaited awaited,
                         std::function<Reply(const Reports&)> reply) {
  constexpr std::size_t most_polls = 100;  // Their clients may have gone.
  constexpr Duration repeat_interval = milliseconds(100);
  if (polls_.size() >= most_polls) polls_.clear();
  request.id = new_id();
  const auto pending = [=, this] { return awaited(local_, polls_[request.id]); };
  auto again = [=, reply = std::move(reply), next = Instant{}, this](const Invocation& kept,
                                                                     bool late) mutable {
    if (clock_.every(repeat_interval, next)) {
      for (const auto& node : pending()) send_message(node, request);
    }
    if (!late && !pending().empty()) return false;
    out_.reply(kept.ticket, reply(polls_[request.id]));
    polls_.erase(request.id);
    return true;
  };
  if (!again(call, !call.caller.can_block)) waits_.keep(call, now_ + timeout, std::move(again));
}

void FollowCommand::report_command(const Invocation& call, bool json) {
  constexpr Duration timeout = milliseconds(300);
  // With `force` and no goal, the followers also report their slots.
  poll(call, {.force = uses_.following.topology() == nullptr}, timeout, silent_members,
       [json, plain = call.caller.resp < 3, this](const Reports& reports) {
         const auto readiness = uses_.assessor.assess(reports);
         return json ? Reply::bulk(readiness_json(readiness)) : text_reply(readiness_text(readiness), plain);
       });
}

void FollowCommand::takeover_command(const Invocation& call, bool force) {
  constexpr Duration timeout = seconds(20);
  auto again = [force, has_begun = false, this](const Invocation& kept, bool late) mutable {
    auto& running = coordinator_;
    // Until a restarted server sees its log, its saved gossip may list slots that it has lost since.
    const bool is_unsure =
        uses_.following.may_list_former_slots() || (!local_.leased() && !unserved_slots(local_).all());
    if (!has_begun && is_unsure && !late) return false;
    // The server ends all waits when it leaves its source. The client that repeats the command still has to learn of lost writes.
    has_begun |= is_outcome_unread_ && unserved_slots(local_).none() &&
                 (running->outcome() == nullptr || running->outcome()->error.empty());
    if (!has_begun && uses_.following.is_complete()) {
      out_.reply(kept.ticket, reply_after_cutover(local_));
      return true;
    }
    if (!std::exchange(has_begun, true) && (!running || running->outcome() != nullptr)) {
      running.emplace(new_id(), force, now_);
      is_outcome_unread_ = true;
      clock_.wake_at(now_);
    }
    const auto* outcome = running ? running->outcome() : nullptr;
    if (outcome == nullptr && !late) return false;
    is_outcome_unread_ = outcome == nullptr;
    out_.reply(kept.ticket,
               outcome != nullptr
                   ? reply_of(*outcome)
                   : Reply::error("ERR the takeover is still in progress; SWIM.FOLLOW shows how far it is"));
    return true;
  };
  if (!again(call, false)) waits_.keep(call, now_ + timeout, std::move(again));
}

void FollowCommand::demote_command(const Invocation& call) {
  constexpr Duration timeout = seconds(5);
  constexpr std::size_t most_servers = 1'000;
  std::string list;
  for (std::size_t i = 2; i < call.arguments.size(); ++i) list += call.arguments[i] + ",";
  const auto servers = parse_addresses(list).value_or(std::vector<ServerAddress>{});
  if (servers.empty() || servers.size() > most_servers)
    return out_.reply(
        call.ticket,
        Reply::error("ERR DEMOTE takes 1 to 1000 servers of the other cluster, each as host:port"));
  if (!settings_.policy().can_be_demoted) return out_.refuse(call.ticket, "ERR a set cannot be demoted");
  if (log_.slots().owns_any()) return out_.refuse(call.ticket, still_has_slots);
  demoting_client_ = call.ticket;
  poll(call, {.demote_to = servers}, timeout, undemoted_members, [this](const Reports& reports) {
    return reply_to_demotion(local_, undemoted_members(local_, reports));
  });
}

Reply FollowCommand::end_command() {
  if (!machine_.is_idle()) return Reply::error("ERR a takeover is under way");
  uses_.following.set_ended(true);
  out_.invalidate_routing();
  out_.notice("SWIM.FOLLOW END: this server no longer follows or fences another cluster");
  return Reply::ok();
}

Reply FollowCommand::resync_command() {
  if (!uses_.following.is_follower() || uses_.safeguards.why_source_is_refused().empty())
    return Reply::error("ERR this server has not refused the data of its source");
  uses_.safeguards.accept_source();
  out_.warn("SWIM.FOLLOW RESYNC: the data of the source replaces the data of this server");
  return Reply::ok();
}

void FollowCommand::send_message(const NodeId& to, const Message& message) {
  if (to == local_.self()) return on_message(to, message);
  out_.operate(contract::SendToCore{to, encode_message(message, accepts_versions(local_, to))});
}

// A primary may have died since the last round of the monitor, and left its last writes on another server.
void FollowCommand::add_native_servers(Coordinator::Input& input) {
  const auto& monitor = uses_.following.monitor();
  const auto is_replica = [](const source::NativeServer& server) { return server.primary.has_value(); };
  input.unfollowed_servers = uses_.following.unfollowed_servers();
  input.busy_servers = monitor.busy_servers();
  const bool has_others = monitor.native_servers().size() > 1 || !monitor.busy_servers().empty() ||
                          std::ranges::any_of(monitor.native_servers(), is_replica);
  input.awaits_topology =
      !monitor.has_read_since(coordinator_->began_at()) && (monitor.completed_rounds() == 0 || has_others);
  if (input.awaits_topology) uses_.following.read_again_after(coordinator_->began_at());
}

bool FollowCommand::step_coordinator() {
  auto& coordinator = coordinator_;
  if (!coordinator || coordinator->outcome() != nullptr) return false;
  Coordinator::Input input{now_, {}, unserved_slots(local_), {}, [&](const Reports& reports) {
                             const auto missing = uses_.assessor.assess(reports).missing;
                             return missing.empty() ? "" : missing.front();
                           }};
  input.name_of = [&](const NodeId& node) { return local_.name_of(node); };
  input.has_address = [&](const NodeId& node, const std::string& address) {
    return endpoint_of(view_, settings_, node).is_at(address);
  };
  for (std::size_t i = 0;
       uses_.following.topology() != nullptr && i < uses_.following.topology()->shards.size(); ++i)
    input.source_shards.push_back(
        {uses_.following.topology()->shards[i].primary, uses_.following.topology()->shards[i].slots});
  for (const auto& [id, member] : view_.members()) {
    input.members.push_back(id);
    // It may be marked as failed all the same, because a main thread that is loading or blocked loses its lease.
    if (member.answers_probes && VSWIM_RULE(cutover_awaits_busy_server)) input.running.insert(id);
  }
  input.unmet_server = uses_.following.unmet_server_text();
  add_native_servers(input);
  const auto out = coordinator->step(input);
  if (const auto* outcome = coordinator->outcome())
    out_.note(outcome->error.empty() ? NoteLevel::notice : NoteLevel::warning,
              "takeover: " + (outcome->error.empty() ? "every slot is served here" : outcome->error));
  clock_.wake_at(out.deadline);
  for (const auto& [node, request] : out.requests) send_message(node, request);
  return std::ranges::any_of(out.requests, [&](const auto& one) { return one.first == local_.self(); });
}

void FollowCommand::run(const Invocation& call) {
  const auto& words = call.arguments;
  const auto is = [&](const char* name, std::size_t count = 2) {
    return words.size() == count && equal_ignoring_case(words[1], name);
  };
  const auto refuse = [&](const char* text) { out_.refuse(call.ticket, text); };
  const bool force = is("takeover", 3) && equal_ignoring_case(words[2], "force");
  const bool takes_over = is("takeover") || force,
             demotes = words.size() > 1 && equal_ignoring_case(words[1], "demote");
  if (words.size() > 1 && !takes_over && !demotes && !is("json") && !is("end") && !is("resync"))
    return refuse("ERR syntax error, only JSON, TAKEOVER [FORCE], DEMOTE, RESYNC or END may follow FOLLOW");
  if ((takes_over || demotes) && !call.caller.can_block) return refuse(cannot_wait_error);
  if (demotes) return demote_command(call);
  if (uses_.following.source_servers().empty() && !(is("end") && cutover_record(local_) != nullptr))
    return refuse(local_.leased()
                      ? "ERR swim.follow names no other cluster"
                      : "ERR swim.follow names no other cluster, and a demotion is not known until this "
                        "shard has a majority: try again in a few seconds. If the majority is lost, set "
                        "swim.follow and restart this server");
  if (uses_.following.was_ended())
    return refuse("ERR this server has stopped following, because of SWIM.FOLLOW END");
  if (is("end")) return out_.reply(call.ticket, end_command());
  if (is("resync")) return out_.reply(call.ticket, resync_command());
  if (takes_over) return takeover_command(call, force);
  report_command(call, is("json"));
}

}  // namespace vswim::core::cutover
