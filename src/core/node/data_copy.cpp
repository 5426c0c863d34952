#include "core/node/data_copy.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/mutation.hpp"

namespace vswim::core {

void DataCopy::enter(State next) {
  VSWIM_ASSERT(next != State::loaded, "only a restart brings back what was loaded");
  VSWIM_ASSERT(next != State::deposed || state_ == State::primary, "only a primary can be deposed");
  VSWIM_ASSERT(next != State::behind || is_current(), "only a current copy can fall behind");
  state_ = next;
  VSWIM_ASSERT(owner_.has_value(), "a copy that has changed has an owner");
  VSWIM_ASSERT(!is_intact() || owner_ == shard_, "an intact copy belongs to the server's shard");
}

void DataCopy::track_writes(const EngineReport& report) {
  const bool may_have_write = report.offset < offset_ || report.offset >= offset_ + shortest_write_bytes;
  if (may_have_write || !is_intact()) last_write_ = report.version;
  if (report.version.history == last_write_.history) quiet_until_ = report.version.offset;
}

void DataCopy::on_report(const EngineReport& report) {
  const auto remember = [this] {
    const DataVersion own = version();
    if (is_primary() || !own.known() || own == before_sync_) return;
    if (!supersedes(previous_, own)) previous_ = version_at_last_write();
    if (!supersedes(before_sync_, own)) before_sync_ = own;
  };
  // A full sync may have begun, or even ended, since the last report.
  if (!report.link_up || !is_current()) remember();
  // A sync that loads from its socket blocks the server, so it may have removed the keys and failed between two reports.
  const bool was_emptied = has_keys_ && report.keys == 0 && !report.link_up && report.offset <= offset_;
  track_writes(report);
  has_keys_ = report.keys > 0;
  if (!has_keys_) brought_.reset();
  offset_ = std::max<std::uint64_t>(report.offset, 1);  // A replica without a primary reports at least 1.
  loaded_ = report.loaded;
  live_ = report.version;
  if (is_as_loaded()) owner_ = report.loaded_of;
  if (report.is_replica && (report.sync_in_progress || was_emptied) && is_intact()) enter(State::incomplete);
  if (!report.link_up)
    remember();  // Once the link is up, the report describes what the new primary has sent.
}

void DataCopy::on_shard(const ShardId& shard) {
  if (first_shard_.is_nil()) first_shard_ = shard;
  if (shard == shard_) return;
  if (belongs_to_shard()) before_move_ = version();
  shard_ = shard;
  previous_ = before_sync_ = {};
  if (is_unchanged_copy_of(shard)) {
    owner_ = shard;
    before_sync_ = brought_->version;
  }
  brought_.reset();
  if (is_intact()) enter(State::incomplete);
}

void DataCopy::on_serving() {
  if (owner_ && owner_ != shard_) brought_ = {*owner_, is_as_loaded() ? loaded_ : before_move_};
  owner_ = shard_;
  previous_ = before_sync_ = {};
  enter(State::primary);
}

void DataCopy::on_in_sync() {
  owner_ = shard_;
  brought_.reset();
  before_sync_ = {};
  enter(State::in_sync);
}

void DataCopy::on_new_primary(bool handed_over) {
  if (!is_current()) return;
  previous_ = version_at_last_write();
  before_sync_ = version();
  enter(is_primary() && !handed_over ? State::deposed : State::behind);
}

void DataCopy::on_primary_named(Instant now) {
  if (!is_as_loaded()) primary_named_at_ = now;
}

void DataCopy::on_up_to_date(Instant lease_end) {
  primary_named_at_.reset();
  informed_until_ = std::max(informed_until_, lease_end);
}

bool DataCopy::was_away(Duration limit) const {
  return VSWIM_RULE(absence) && primary_named_at_ && *primary_named_at_ > informed_until_ + limit;
}

bool DataCopy::is_unchanged_copy_of(const ShardId& shard) const {
  return is_primary() && brought_ && brought_->owner == shard && brought_->version.known();
}

// A later history would not prove it, because a primary that restarts without its data begins one too.
bool DataCopy::is_contained_in(const ShardId& shard, const DataVersion& version) const {
  return is_unchanged_copy_of(shard) && version.history == brought_->version.history &&
         version.offset >= brought_->version.offset;
}

bool DataCopy::belongs_to_shard() const {
  if (is_as_loaded() && !VSWIM_RULE(loaded_of)) return true;
  return owner_.value_or(first_shard_) == shard_;
}

CopyGrade DataCopy::grade() const {
  // A copy from before the takeover is better than nothing.
  if (!is_intact() && of_ancestor_ && has_keys_) return CopyGrade::unverified;
  if (!belongs_to_shard()) return CopyGrade::none;
  if (is_intact()) return state_ == State::deposed ? CopyGrade::contested : CopyGrade::replicated;
  const DataVersion own = version();
  if (!own.known()) return has_keys_ ? CopyGrade::unverified : CopyGrade::none;
  if (!is_as_loaded() || !loaded_.known()) return CopyGrade::contested;
  // An empty file counts only if its history and term are on record. Otherwise the server may have been emptied on purpose.
  return has_keys_ || (!own.history.empty() && own.term != 0) ? CopyGrade::file : CopyGrade::unverified;
}

DataVersion DataCopy::version() const {
  if (!belongs_to_shard()) return {};
  if (is_intact()) return live_;
  if (is_as_loaded() && loaded_.known()) return loaded_;
  // A full sync that is interrupted leaves either the old keys or none.
  return has_keys_ ? before_sync_ : DataVersion{};
}

DataVersion DataCopy::version_at_last_write() const {
  const DataVersion own = version();
  return is_intact() && own.history == last_write_.history && last_write_.known() &&
                 VSWIM_RULE(region_ignores_pings)
             ? DataVersion{own.history, own.term, last_write_.offset}
             : own;
}

DataVersion DataCopy::last_write() const {
  if (last_write_.term == 0 || last_write_.history == version().history) return version_at_last_write();
  return {last_write_.history, last_write_.term, last_write_.offset};
}

bool DataCopy::has_same_writes(const DataVersion& other) const {
  return is_intact() && last_write_.known() && other.history == last_write_.history &&
         other.offset >= last_write_.offset && other.offset <= quiet_until_ &&
         VSWIM_RULE(region_ignores_pings);
}

DataVersion DataCopy::version_in_ancestor() const {
  if (is_intact() || !of_ancestor_ || !has_keys_) return {};
  return is_as_loaded() ? loaded_ : before_move_;
}

}  // namespace vswim::core
