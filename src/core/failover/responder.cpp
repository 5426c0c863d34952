#include "core/failover/responder.hpp"

#include "core/failover/restart.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

void Responder::step() {
  if (last_writes_.are_arriving()) return;
  for (const auto& node : std::exchange(s_.deferred, {})) on_message(node, OffsetQuestion{local_.shard()});
}

void Responder::on_message(const NodeId& from, const OffsetQuestion& request) {
  // A server that still loads its files, or has not seen the log since, must not be taken for one without data.
  const bool is_loading_files = engine_.loading && !engine_.sync_in_progress && copy_.is_as_loaded();
  const bool awaits_log = !log_.primaryship() && copy_.grade() != CopyGrade::none;
  if (!local_.speaks_for_own(from, request.shard) || !local_.engine.is_known() || is_loading_files ||
      awaits_log)
    return;
  if (last_writes_.are_arriving()) return void(s_.deferred.insert(from));
  const bool is_rival = local_.is_replica_role() && log_.primaryship()->node != from;
  if (is_rival) s_.asked_by_rival_at = now_;
  if (local_.is_replica_role() && !is_rival && !local_.is_stopping()) asked_by_primary_at_ = now_;
  // What was loaded counts among replicas, even if only the asker knows yet that the primary is lost. A primary compares the
  // response with its own stream. Only a replica without any data tells another one the offset 0.
  const std::uint64_t least = copy_.grade() == CopyGrade::none ? 0 : 1;
  const auto offset = is_rival ? std::max(candidate_offset(local_), least) : engine_.offset;
  DataVersion version;
  if (local_.is_replica_role() && accepts_versions(local_, from))
    version = is_rival ? eligibility_.version() : copy_.version();
  // A newer remote copy stops the election, which pings alone must not do.
  if (is_rival && version.known() && local_.is_remote(local_.self())) version = copy_.version_at_last_write();
  const bool may_stand =
      !local_.is_stopping() && (is_rival ? eligibility_.has_copy_soon() : eligibility_.has_copy());
  out_.send(from, OffsetAnswer{request.shard, std::max(offset, confirmer_.produced()), may_stand,
                               eligibility_.is_synced(), version});
}

void Responder::on_message(const NodeId& from, const RestartNotice& received) {
  const auto& named = log_.primaryship();
  if (!local_.speaks_for_own(from, received.shard) || !named || named->node != from) return;
  // The primary has resumed since it sent this notice, and may have accepted writes.
  if (received.term != 0 && received.term < named->revision.minor && VSWIM_RULE(restart_notice_term)) return;
  if (!local_.engine.is_known() || engine_.loading) return;
  eligibility_.on_restart_notice();
  // The copy of an ancestor can be compared only with another copy of the same shard.
  const bool has_same_ancestor = !received.ancestor.is_nil() && copy_.owner() == received.ancestor;
  const DataVersion version = has_same_ancestor ? copy_.version_in_ancestor() : copy_.version();
  RestartNotice notice = received;
  if (!received.ancestor.is_nil() && !has_same_ancestor) notice.version = {};
  const bool is_empty = came_back_empty(notice.keys, notice.loaded_offset);
  // A remote replica cannot take over in case of doubt, so it must not keep a primary with a complete file from resuming.
  const RestartRival own{version, engine_.offset, engine_.keys,
                         eligibility_.is_synced() && !local_.is_remote(local_.self()),
                         confirmed_.is_complete() && !supersedes(log_.served(), version)};
  const bool counts = copy_.grade() >= grade_against_restarted(is_empty);
  const bool differs_only_by_pings =
      local_.is_remote(local_.self()) && !is_empty && copy_.has_same_writes(notice.version);
  const Age age = differs_only_by_pings ? Age::equal : age_beside_primary(own, notice.version);
  const bool has_more = age == Age::newer || (is_empty && version.known());
  const auto holders = confirmed_.holders();
  const bool awaits_holder = (confirmed_.awaits_holder() || (confirmed_.is_left_out() && !has_more)) &&
                             holders.size() > holders.count(from);
  const bool defers = awaits_holder || local_.is_stopping();
  const bool is_eligible = !is_still_empty(local_) && eligibility_.why_not_replace_restarted(counts).empty();
  // A copy without keys has no reason to replace an empty primary, unless an older copy with keys would do so otherwise.
  const bool competes = is_empty && version.known() && age != Age::older &&
                        now_ < s_.asked_by_rival_at + Eligibility::challenge_time;
  const bool would_stand = is_eligible && (stands_after_restart(own, notice) || competes);
  // A newer copy stands once the holder or this server has returned. Until then the primary must not resume.
  const bool promises = would_stand && (!defers || (has_more && VSWIM_RULE(in_sync_promise)));
  const bool is_superseded = age == Age::older || age == Age::equal;  // The primary may replace such a copy.
  out_.send(from, RestartAnswer{notice.shard, promises, own.offset, own.keys, counts && !is_superseded});
  if (age == Age::older && VSWIM_RULE(in_sync_concedes)) eligibility_.concede();
  if (would_stand && !defers) eligibility_.challenge(from, is_empty);
}

}  // namespace vswim::core
