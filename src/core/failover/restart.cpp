#include "core/failover/restart.hpp"

#include "base/joined.hpp"
#include "core/failover/remote_copies.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

constexpr Duration promise_timeout = seconds(20);
constexpr Duration membership_delay = milliseconds(500);  // before it believes that there is nobody to ask

// Another shard's data counts for nothing. Offsets may have started again since an append-only file of an earlier term was
// written, so such a file outranks no replica that kept running.
EngineReport came_back_with(const LocalNode& local) {
  auto has = local.copy.belongs_to_shard() && !is_still_empty(local) ? local.engine.report : EngineReport{};
  const auto& named = local.log.primaryship();
  if (has.loaded_append_only && !(named && has.loaded.term == named->revision.minor)) has.loaded = {};
  return has;
}

bool has_lost_all(const LocalNode& local) {
  const auto has = came_back_with(local);
  return came_back_empty(has.keys, has.loaded.offset);
}

// It shut down with all its data on disk, in the term that the log still has. Each restart begins a new term, so that what an
// earlier shutdown has saved does not count.
bool has_everything(const LocalNode& local) {
  return local.saved && !has_lost_all(local) &&
         (!VSWIM_RULE(in_sync_saved) ||
          *local.saved == SavedPrimaryship{local.shard(), local.log.primaryship()->revision});
}

}  // namespace

void Restart::on_elected() {
  s_.was_elected = true;
  eligibility_.end_challenge();
}

bool Restart::propose_self(contract::Batch more) {
  const auto then = [this](const auto& done) {
    succeeded(done) ? on_elected() : delay_proposals(retry_delay);
  };
  return proposer_.propose(local_.self(), then, std::move(more));
}

contract::Batch Restart::emptiness_record(bool is_empty) const {
  if (is_empty == log_.went_on_empty().has_value()) return {};
  const auto text = copy_.version().known() ? version_text(copy_.version()) : "unknown";
  return {local_.log_write(empty_key, is_empty ? std::optional(text) : std::nullopt)};
}

bool Restart::renew(bool is_empty) { return may_propose() && propose_self(emptiness_record(is_empty)); }

// The new term keeps a replica from taking over that was asked long ago and has been frozen since.
void Restart::resume(Asking& asking, const char* reason) {
  asking.resumes_because = reason;
  if (!VSWIM_RULE(restart_renews)) return serve();
  // A file without keys may be older than the data of a replica that has not responded.
  const auto is_silent = [&](const NodeId& node) {
    return node != local_.self() && !s_.responses.contains(node);
  };
  const bool is_empty =
      has_lost_all(local_) || (engine_.keys == 0 && std::ranges::any_of(local_.shard_members(), is_silent));
  if (!renew(is_empty)) asking.resumes_because = nullptr;
}

void Restart::serve() {
  if (const auto* asking = std::get_if<Asking>(&s_.phase);
      asking != nullptr && asking->resumes_because != nullptr)
    out_.notice(std::string("restart: resuming as primary: ") + asking->resumes_because);
  s_.phase = Serving{};
}

void Restart::ask(const std::vector<NodeId>& peers) {
  constexpr Duration interval = milliseconds(200);
  if (!clock_.every(interval, s_.next_request)) return;
  const auto has = came_back_with(local_);
  const RestartNotice plain{local_.shard(), has.loaded.offset, has.keys};
  RestartNotice versioned = plain;
  versioned.term = log_.primaryship()->revision.minor;
  // Serving without data makes nothing newer.
  versioned.version = is_still_empty(local_) ? *log_.went_on_empty() : copy_.version();
  if (copy_.version_in_ancestor().known()) {
    versioned.version = copy_.version_in_ancestor();
    versioned.ancestor = copy_.owner().value_or(ShardId{});
  }
  for (const auto& peer : peers) out_.send(peer, accepts_versions(local_, peer) ? versioned : plain);
}

std::set<NodeId> Restart::holders() const {
  return has_everything(local_) ? std::set<NodeId>{} : confirmed_.holders();
}

std::vector<NodeId> Restart::silent_remote_copies() const {
  if (has_everything(local_)) return {};
  return awaited_remote_copies(local_, [&](const NodeId& node) { return !s_.responses.contains(node); });
}

// A primary that may have lost writes also waits for replicas that seem dead, because they may only be suspended for a moment.
std::vector<NodeId> Restart::whom_to_ask() const {
  const bool has_all_writes =
      has_everything(local_) || came_back_with(local_).loaded.final || !VSWIM_RULE(restart_awaits_failed);
  const auto peers =
      has_all_writes && !has_lost_all(local_) ? local_.reachable_peers() : local_.shard_members();
  auto nodes = holders();
  nodes.insert(peers.begin(), peers.end());
  nodes.insert(view_.may_be_leased().begin(), view_.may_be_leased().end());
  // Servers of a shard that this one has replaced are about to join it, and may have more than this server has loaded.
  for (const auto& node : servers_of_ancestors(local_)) {
    if (view_.is_alive(node)) nodes.insert(node);
  }
  // A member that has left in the meantime may have taken over. It does not respond, so gossip gets time to bring that news.
  for (const auto& node : s_.members_seen) {
    if (is_in_unknown_shard(local_, node) && VSWIM_RULE(region_restart_news)) nodes.insert(node);
  }
  // A remote replica that seems to have failed may only be frozen for a moment. And what it has responded still holds if the link
  // fails.
  for (const auto& node : local_.shard_members()) {
    const bool counts =
        (s_.responses.contains(node) || !has_everything(local_)) && VSWIM_RULE(restart_awaits_failed);
    if (may_be_in_another_region(local_, node) && counts) nodes.insert(node);
  }
  nodes.erase(local_.self());
  return {nodes.begin(), nodes.end()};
}

RestartView Restart::view_of(const Asking& asking, const std::vector<NodeId>& peers) const {
  const auto has = came_back_with(local_);
  const auto keepers = holders();
  const auto is_silent = [&](const NodeId& node) { return !s_.responses.contains(node); };
  const bool awaits_live_peer =
      !has_everything(local_) && std::ranges::any_of(peers, [&](const NodeId& node) {
        return is_silent(node) && view_.is_peer(node) && view_.is_alive(node);
      });
  RestartView view{has.keys,
                   has.loaded.offset,
                   {},
                   static_cast<std::size_t>(std::ranges::count_if(peers, is_silent)),
                   now_ >= asking.since + silence_timeout(local_, awaits_live_peer),
                   VSWIM_RULE(in_sync_restart) && std::ranges::any_of(keepers, is_silent)};
  view.keeper_silent |= !silent_remote_copies().empty();
  for (const auto& peer : peers) {
    if (is_silent(peer)) continue;
    view.answers.push_back(s_.responses.at(peer));
    const bool may_have_deletions = view.answers.back().has_copy && has.keys > 0;
    const bool is_remote = local_.is_remote(peer) || may_be_in_another_region(local_, peer);
    view.remote_has_more |=
        is_remote && (!is_known_empty(peer) || may_have_deletions) && !has_everything(local_);
    // A replica that has promised to stand and has not by now is prevented from it. An empty primary waits for it all the same,
    // and every primary waits for one that has the confirmed writes.
    const auto promise = asking.promised.find(peer);
    const bool is_overdue = promise != asking.promised.end() &&
                            now_ >= promise->second + promise_timeout + settings_.lease_ttl * 4;
    if (is_overdue && view.keys > 0 && !keepers.contains(peer)) view.answers.back().stands = false;
  }
  if (peers.empty() && now_ < asking.since + membership_delay) view.unanswered = 1;
  return view;
}

bool Restart::is_known_empty(const NodeId& peer) const {
  const auto found = s_.responses.find(peer);
  return found != s_.responses.end() && !found->second.stands &&
         !(found->second.has_copy && found->second.keys > 0);
}

// Until the first write, a replica that returns with data takes over instead of being wiped by a sync. The first write begins a
// new term, so that a replica that was asked before cannot take over any more.
void Restart::ask_returning_replicas() {
  if (engine_.keys > 0) return void(log_.primaryship()->fenced || renew(false));
  // A replica may have more after its next start.
  std::erase_if(s_.responses, [&](const auto& one) { return !view_.is_alive(one.first); });
  auto peers = local_.reachable_peers();
  std::erase_if(peers, [&](const NodeId& peer) { return is_known_empty(peer); });
  // A remote replica cannot take over. So this node stops serving instead, unless a user has already overruled that.
  const auto is_remote_copy = [&](const NodeId& peer) {
    return local_.is_remote(peer) && s_.responses.contains(peer);
  };
  if (!s_.stays_down && std::ranges::any_of(peers, is_remote_copy)) {
    s_.was_elected = s_.saw_other_primary = false;
    s_.phase = Waiting{};
  }
  if (!peers.empty()) ask(peers);
}

// A server may be back before the cluster knows that it is alive, so FAIL says nothing here.
bool Restart::would_wipe(const ServerAddress& server) const {
  if (!is_still_empty(local_) || !VSWIM_RULE(wipe)) return false;
  auto suspects = members_at(local_, server, false);
  if (suspects.empty()) suspects = local_.shard_members();  // It may have announced any address.
  // A server may have joined from a replaced shard before gossip has told this node of its move.
  if (members_at(local_, server, true).empty() && VSWIM_RULE(wipe_of_joining_server))
    std::ranges::copy(servers_of_ancestors(local_), std::back_inserter(suspects));
  return std::ranges::any_of(
      suspects, [&](const NodeId& node) { return node != local_.self() && !is_known_empty(node); });
}

void Restart::step() {
  if (may_serve() || local_.is_replica_role()) {
    s_.members_seen.clear();
  } else {
    s_.members_seen.insert(local_.shard_members().begin(), local_.shard_members().end());
  }
  if (!local_.is_named()) {
    s_.saw_other_primary |= local_.is_replica_role();
    s_.phase = Waiting{};
    return s_.responses.clear();
  }
  if (may_serve()) return log_.went_on_empty() ? ask_returning_replicas() : void();
  // A log that is replayed names other primaries on the way. This node has their data only if it was in sync with one.
  if (s_.was_elected || (s_.saw_other_primary && copy_.is_current())) return serve();
  auto* asking = std::get_if<Asking>(&s_.phase);
  if (proposer_.is_busy()) {  // Its completion tells whether this process has written the register.
    if (asking != nullptr && asking->resumes_because == nullptr) s_.phase = Waiting{};
    return;
  }
  // The log has not accepted the new term.
  if (asking != nullptr && std::exchange(asking->resumes_because, nullptr) != nullptr) s_.next_request = now_;
  if (!local_.leased() || !local_.engine.is_known() || engine_.loading) return void(s_.phase = Waiting{});
  if (asking == nullptr) {
    asking = &s_.phase.emplace<Asking>(Asking{now_});
    s_.next_request = now_;
    s_.responses.clear();
    out_.notice("restart: this node was primary, asking its replicas before it serves again");
  }
  step_asking(*asking);
}

void Restart::step_asking(Asking& asking) {
  // The timeouts count from the moment at which every replica is able to respond.
  if (peer_is_loading_files(local_) && !has_everything(local_)) {
    asking.since = now_;
    asking.promised.clear();
    asking.loading_note(out_, NoteLevel::notice,
                        "restart: waiting for a replica that is loading its files, which may be newer. "
                        "CLUSTER FAILOVER FORCE on this node ends the wait");
  }
  const auto peers = whom_to_ask();
  ask(peers);
  const auto view = view_of(asking, peers);
  if (view.keeper_silent) {  // The replicas wait for that holder too.
    for (auto& [node, promised_at] : asking.promised) promised_at = now_;
  }
  const auto verdict = judge_restart(view);
  if (verdict == RestartVerdict::resume)
    return resume(asking, s_.responses.empty() ? "no replica answers" : "no replica is taking over");
  if (verdict == RestartVerdict::stay_down && !std::exchange(s_.stays_down, true))
    out_.warn(view.remote_has_more
                  ? "restart: a replica in another region has newer data, so the shard stays down. CLUSTER "
                    "FAILOVER FORCE at that replica keeps its data, and at this server discards it"
                  : "restart: this node came back empty and the replica that has the data may not take over "
                    "automatically, so the shard stays down; fail over to that replica manually");
  if (verdict == RestartVerdict::wait && view.keeper_silent && view.patience_over)
    asking.waiting_note(out_, NoteLevel::warning, "restart: " + wait_warning());
}

std::string Restart::wait_warning() const {
  if (const auto remote = silent_remote_copies(); !remote.empty()) return remote_wait_warning(local_, remote);
  return "waiting for " +
         joined(awaited_holders(), ", ", [&](const NodeId& node) { return local_.name_of(node); }) +
         ", which may have writes that were confirmed to clients and that this node lacks. "
         "To serve without them, run the command that SWIM.STATUS prints, which names the running server "
         "with the newest data";
}

bool Restart::resume_by_force() {
  auto* asking = std::get_if<Asking>(&s_.phase);
  if (asking == nullptr || local_.is_replica_role() || !local_.leased()) return false;
  resume(*asking, "forced by a user");
  return true;
}

void Restart::on_message(const NodeId& from, const RestartAnswer& response) {
  auto* asking = std::get_if<Asking>(&s_.phase);
  if ((asking == nullptr && !log_.went_on_empty()) || !local_.speaks_for_own(from, response.shard)) return;
  s_.responses[from] = response;
  if (asking != nullptr && response.stands) asking->promised.try_emplace(from, now_);
}

std::vector<NodeId> Restart::awaited_holders() const {
  std::vector<NodeId> nodes;
  for (const auto& node : holds<Asking>(s_.phase) ? confirmed_.holders() : std::set<NodeId>{}) {
    const auto response = s_.responses.find(node);
    if (response == s_.responses.end() || (response->second.stands && !view_.is_alive(node)))
      nodes.push_back(node);
  }
  return nodes;
}

const char* Restart::state_text() const {
  return holds<Asking>(s_.phase) ? "asking-replicas" : s_.stays_down ? "stays-down" : "done";
}

}  // namespace vswim::core
