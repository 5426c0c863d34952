#include "core/failover/eligibility.hpp"

#include "core/failover/failover.hpp"
#include "core/failover/missed_writes.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

// A replica that has only what it loaded from disk gives a lost primary this long to return with its own files.
constexpr Duration return_time = seconds(3);

// The primary has left the shard, and nobody else is in it. So no sync will ever come.
bool is_left_alone(const LocalNode& local) {
  return local.is_replica_role() && !local.view.is_peer(local.log.primaryship()->node) && local.only_member();
}

// Without a majority nobody can be declared failed. But a silent server whose address another one has taken does not come back.
bool is_gone_or_replaced(const LocalNode& local, const NodeId& node) {
  if (local.is_gone(node)) return true;
  const auto& member = *local.view.member(node);
  return member.health != contract::Health::ok && replacement_of(local, member);
}

// The primary is gone, and no member has a copy that counts. A server that has restarted without a majority does not see its log,
// and may never learn more than that the others are suspected.
bool nothing_is_left(const LocalNode& local) {
  const auto& named = local.log.primaryship();
  const auto may_have_copy = [&](const NodeId& node) {
    if (!named) return node != local.self() && local.view.member(node)->health == contract::Health::ok;
    const auto* info = local.view.info(node);
    const bool is_remote_copy = node != local.self() && local.is_remote(node) && info->health == "online";
    return !is_gone_or_replaced(local, node) &&
           (is_remote_copy || local.view.offset(node).value_or(OffsetRegister{}).may_stand);
  };
  return (!named || is_gone_or_replaced(local, named->node)) &&
         std::ranges::none_of(local.shard_members(), may_have_copy);
}

std::string why_not_stand_here(const LocalNode& local, const EngineReport& engine, bool has_copy) {
  if (is_too_far_to_take_over(local, local.self()) && VSWIM_RULE(region_failover))
    return "it is outside of its shard's home region";
  return why_not_stand(engine, has_copy, local.settings);
}

bool was_away(const LocalNode& local) {
  return local.copy.was_away(local.settings.lease_ttl * 2) || has_missed_writes(local);
}

}  // namespace

bool is_too_far_to_take_over(const LocalNode& local, const NodeId& node) {
  const auto& list = local.log.in_sync();
  const auto& named = local.log.primaryship();
  const bool is_beside_primary = named && named->node != node &&
                                 local.region_of(node) == local.region_of(named->node) &&
                                 VSWIM_RULE(region_new_home_replica);
  return local.is_remote(node) && !is_beside_primary && !(list && list->value.nodes.contains(node));
}

bool has_newer_remote_copy(const LocalNode& local, const NodeId& node, const DataVersion& version) {
  if (!local.is_remote(node)) return false;
  // A file from before a promotion has no version in this shard.
  if (!local.copy.version().known()) return version.known();
  return supersedes(version, local.copy.version());
}

std::uint64_t loaded_term(const LocalNode& local) {
  return local.copy.is_as_loaded() && local.engine.report.loaded_append_only ? local.copy.version().term : 0;
}

std::uint64_t candidate_offset(const LocalNode& local) {
  return loaded_term(local) != 0 ? local.copy.version().offset : local.engine.report.offset;
}

// A restarted primary has compared versions with this node before it is challenged.
CopyGrade Eligibility::grade_needed() const {
  if (is_challenging()) return grade_against_restarted(s_.challenge->is_empty);
  if (is_left_alone(local_)) return CopyGrade::contested;
  return now_ >= s_.lost_since + return_time ? CopyGrade::file : CopyGrade::replicated;
}

// The primary went on for a while without this replica, so its files are probably newer. It gets time to come back with them.
bool Eligibility::awaits_newer_primary() const {
  const auto& named = log_.primaryship();
  if (!named || s_.lost_since == Instant::never() || now_ >= s_.lost_since + return_time) return false;
  if (is_challenging() || is_left_alone(local_) || confirmed_.is_in_memory()) return false;
  const auto& unlinked = local_.engine.link_lost_at;
  const auto primary = view_.offset(named->node);
  return unlinked && s_.lost_since > *unlinked + settings_.lease_ttl * 2 && primary &&
         (primary->offset > engine_.offset || primary->history != engine_.history);
}

bool Eligibility::may_be_outdated() const {
  if (settings_.confirming_replicas > 0 && confirmed_.is_in_memory()) return false;
  if (!VSWIM_RULE(region_outdated)) return copy_.is_as_loaded();
  const Instant behind_since = local_.engine.lag.behind_since();
  if (behind_since != Instant::never() && s_.lost_since > behind_since + tolerated_lag &&
      VSWIM_RULE(region_slow_replica))
    return true;
  const Instant unfed_since = std::min(local_.engine.link_lost_at.value_or(now_), local_.engine.stuck_since);
  return copy_.grade() != CopyGrade::replicated || supersedes(log_.served(), copy_.version()) ||
         s_.lost_since > unfed_since + settings_.lease_ttl * 2;
}

bool Eligibility::copy_counts() const {
  const bool is_alone = is_left_alone(local_);
  if (is_alone && (!engine_.is_replica || !log_.slots().owns_any())) return true;
  if (was_away(local_) && !is_challenging() && !is_alone && !confirmed_.is_in_memory()) return false;
  return copy_.grade() >= grade_needed();
}

std::string Eligibility::why_copy_does_not_count() const {
  return is_challenging() ? why_not_replace_restarted(copy_counts())
                          : why_not_stand_here(local_, engine_, copy_counts());
}

bool Eligibility::has_usable_file() const {
  return why_not_stand_here(local_, engine_, copy_.grade() == CopyGrade::file && !was_away(local_)).empty();
}

// After a restart of the primary, the election decides whether a node that is left out may go ahead. It also does if the primary has
// lost its disk, because the listed replicas then wait for a former holder that has more than they have.
bool Eligibility::lacks_confirmed() const {
  const bool may_be_awaited = log_.former_holders().contains(local_.self()) && log_.primaryship() &&
                              !confirmed_.may_have_data(log_.primaryship()->node);
  return confirmed_.awaits_holder() || (confirmed_.is_left_out() && !is_challenging() && !may_be_awaited);
}

std::string Eligibility::why_not_replace_restarted(bool has_copy) const {
  auto report = engine_;
  report.down_since_ms = 0;  // The two copies are compared, so it does not matter how long the link was down.
  report.sync_in_progress = false;  // That primary will not finish it.
  return why_not_stand_here(local_, report, has_copy);
}

std::string Eligibility::why_not_succeed() const {
  const auto reason = why_copy_does_not_count();
  if (reason.empty() && awaits_newer_primary())
    return "it had no link to the primary, and gives it 3 s to come back";
  if (reason.empty() && lacks_confirmed())
    return "it may lack writes that were confirmed to clients, and a node that has them may come back; "
           "CLUSTER FAILOVER FORCE on this node continues without them";
  if (reason.empty()) return "";
  if (was_away(local_))
    return "it was away while the lost primary served, and lacks the writes of that period";
  if (has_usable_file() && now_ < s_.lost_since + return_time)
    return "it has only the data that it loaded from disk, and gives the primary 3 s to come back";
  return reason;
}

bool Eligibility::would_succeed() const {
  const bool is_lost = s_.lost_since != Instant::never();
  return has_copy() && !(is_lost ? lacks_confirmed() : log_.in_sync() && !confirmed_.is_complete());
}

// A user may rely on a file whose age this node does not know, such as an append-only file that was copied here.
std::string Eligibility::why_not_force() const {
  auto report = engine_;
  // The server would wait for repl-timeout before it gives up a full sync from a lost primary. Its old keys are still there.
  const auto* primary = log_.primaryship() ? view_.member(log_.primaryship()->node) : nullptr;
  report.sync_in_progress &= primary != nullptr && primary->health == contract::Health::ok;
  return why_unusable(report, copy_.grade() != CopyGrade::none || copy_counts());
}

// If nothing is left, TAKEOVER lets the shard begin anew with what this node has.
std::string Eligibility::why_not_take_over() const {
  return engine_.loading || engine_.sync_in_progress || !nothing_is_left(local_) ? why_not_force() : "";
}

}  // namespace vswim::core
