#include "core/cutover/recorder.hpp"

#include "base/text.hpp"
#include "core/node/slot_batch.hpp"
#include "core/node/source_records.hpp"

namespace vswim::core::cutover {

void Recorder::write(contract::Batch batch) {
  if (operations_.may_follow(write_)) write_ = operations_.write_log(std::move(batch));
}

// With this record the shard can be promoted after a restart, even if the source is gone by then.
void Recorder::record_source() {
  constexpr std::size_t longest_run_id = 64;
  const auto* shard = following_.followed_shard();
  const auto* logged = source_record(local_);
  if (!following_.is_follower() || !following_.leads_shard() || !machine_.is_idle() ||
      following_.source_is_this_cluster())
    return;
  if (shard == nullptr) return;
  // After a failover of the source, the link may still be the one to the old primary. Recording the successor with the run id of
  // that server would make it look as if it had restarted.
  const bool has_reached_it =
      !following_.has_followed_another_than(*shard) || shard->history == engine_.history;
  const bool is_in_step = engine_.link_up && following_.has_copy_of(*shard) && has_reached_it;
  if (!is_in_step && safeguards_.why_source_is_refused().empty()) return;
  SourceRecord wanted{FollowedShard{shard->primary, shard->slots}, following_.demoted_to(),
                      safeguards_.has_rejected_writes(), safeguards_.refused_history()};
  wanted.has_served = !is_in_step && logged != nullptr && logged->has_served;
  if (logged != nullptr) wanted.run_id = logged->run_id;
  if (is_in_step && shard->history == engine_.history && plain_name(shard->run_id, longest_run_id))
    wanted.run_id = shard->run_id;
  // A standalone primary that is refused may have been replaced by the one on record.
  if (!is_in_step && logged != nullptr && logged->followed && following_.topology()->nodes.empty())
    wanted.followed = logged->followed;
  wanted.generation = std::max(generation(local_), following_.topology()->generation);
  if (logged == nullptr || *logged != wanted)
    write({local_.log_write(SourceRecord::key, record_text(wanted))});
}

bool Recorder::demote(const std::vector<ServerAddress>& servers) {
  const auto* logged = source_record(local_);
  const auto* cutover = cutover_record(local_);
  following_.set_ended(false);
  if (logged != nullptr && logged->servers == servers && !logged->has_served && cutover == nullptr)
    return true;
  if (!log_.slots().owns_any()) lingering_.cut_short();
  const bool has_slots = log_.slots().owns_any() || !unserved_slots(local_).all();
  if (has_slots || !following_.leads_shard() || !machine_.is_idle() || !operations_.may_follow(write_))
    return false;
  out_.warn("SWIM.FOLLOW DEMOTE: this shard follows the cluster at " + addresses_text(servers) +
            ", whose data will replace its own");
  contract::Batch batch{local_.log_write(
      SourceRecord::key, record_text(SourceRecord{.servers = servers, .generation = generation(local_)}))};
  if (cutover != nullptr) batch.push_back(local_.log_write(CutoverRecord::key, std::nullopt));
  write_ = operations_.write_log(std::move(batch), [this](const contract::Completed& done) {
    if (succeeded(done)) safeguards_.reset();
  });
  return false;
}

void Recorder::publish_copy() {
  const std::pair log_state(log_.namespace_number(), log_.shown());
  if (!local_.leased() || !log_.primaryship() || copied_ == log_state || !operations_.may_follow(copy_write_))
    return;
  contract::Batch batch;
  local_.add_if_changed(batch, record_copy_key(local_), copy_of_records(local_));
  if (batch.empty()) {
    copied_ = log_state;
  } else {
    copy_write_ = operations_.save_gossip(std::move(batch));
  }
}

}  // namespace vswim::core::cutover
