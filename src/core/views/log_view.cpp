#include "core/views/log_view.hpp"

#include <algorithm>
#include <utility>

#include "base/mutation.hpp"
#include "base/text.hpp"

namespace vswim::core {

namespace {
constexpr std::string_view fenced_suffix = ":FENCED";
constexpr std::string_view slots_prefix = "slots:";

bool names_slots(const std::string& key) { return key.rfind(slots_prefix, 0) == 0; }

template <class Value>
bool apply_migration(std::map<JobId, Logged<Value>>& jobs, const JobId& job, const contract::Register& reg,
                     std::optional<Value> (*parse)(std::string_view)) {
  jobs.erase(job);
  const auto value = reg.value ? parse(*reg.value) : std::nullopt;
  if (value) jobs.emplace(job, Logged<Value>{*value, reg.revision});
  return value.has_value() || !reg.value;
}
}  // namespace

std::string primaryship_text(const NodeId& node, bool fenced) {
  return node.hex() + (fenced ? std::string(fenced_suffix) : "");
}

std::string slots_key(std::uint16_t bucket) { return std::string(slots_prefix) + std::to_string(bucket); }

void LogView::reset(std::uint64_t namespace_number) {
  *this = LogView();
  namespace_number_ = namespace_number;
}

void LogView::follow_namespace(std::uint64_t number) {
  if (number != namespace_number_) reset(number);
  seen_ = true;
}

bool LogView::concerns_rights(const contract::ShardLogUpdated& update) const {
  return update.snapshot || update.namespace_number != namespace_number_ ||
         std::any_of(update.registers.begin(), update.registers.end(), [](const contract::Register& reg) {
           return reg.key == primaryship_key || reg.key == enabled_key || reg.key == leftover_key ||
                  names_slots(reg.key) || import_job(reg.key);
         });
}

bool LogView::apply(const contract::ShardLogUpdated& update) {
  follow_namespace(update.namespace_number);
  waiting_ = true;
  if (update.snapshot) {  // the whole map; and rights count as new (rule L4b)
    lapse();
    registers_.clear();
    exports_.clear();
    imports_.clear();
    formation_.reset();
    in_sync_.reset();
    former_holders_.clear();
    went_on_empty_.reset();
    served_ = {};
    home_.clear();
    leftover_.reset();
    moving_keys_.reset();
    cutover_.reset();
    source_.reset();
    primaryship_.reset();
    slots_.clear();
    fresh_.reset();
    bucket_revision_.fill({});
  }
  bool understood = true;
  for (const auto& reg : update.registers) understood = apply_register(reg) && understood;
  if (shown_.minor <= update.revision.minor) shown_ = update.revision;
  return understood;
}

bool LogView::apply_register(const contract::Register& reg) {
  if (reg.value) {
    registers_[reg.key] = reg.revision;
  } else {
    registers_.erase(reg.key);
  }
  if (reg.key == primaryship_key) return apply_primaryship(reg);
  if (reg.key == formation_key) {
    formation_.reset();
    // What a later version says here is no leave to form another cluster.
    if (reg.value) formation_ = {parse_formation(*reg.value).value_or(Belongs{}), reg.revision};
    return true;
  }
  if (reg.key == in_sync_key) {
    in_sync_.reset();
    // What a later version says here is no leave to become primary.
    if (reg.value) in_sync_ = {parse_in_sync(*reg.value).value_or(InSyncList{}), reg.revision};
    return true;
  }
  if (reg.key == empty_key) {
    went_on_empty_.reset();
    if (reg.value) went_on_empty_ = parse_version(*reg.value).value_or(DataVersion{});
    return true;
  }
  if (reg.key == former_holders_key) former_holders_ = parse_former_holders(reg.value.value_or(""));
  if (reg.key == home_key) home_ = reg.value.value_or("");
  if (reg.key == leftover_key) leftover_ = parse_slot_list(reg.value.value_or("")).value_or(SlotSet{});
  if (reg.key == served_key) {
    served_ = parse_version(reg.value.value_or("")).value_or(DataVersion{});
    return true;
  }
  if (reg.key == moving_keys_key) {
    moving_keys_.reset();
    const auto keys = reg.value ? parse_moving_keys(*reg.value) : std::nullopt;
    if (keys) moving_keys_ = {*keys, reg.revision};
    return keys || !reg.value;
  }
  if (reg.key == cutover::CutoverRecord::key) {
    cutover_.reset();
    const auto record = reg.value ? cutover::parse_cutover_record(*reg.value) : std::nullopt;
    if (record) cutover_ = {*record, reg.revision};
    return record || !reg.value;
  }
  if (reg.key == cutover::SourceRecord::key) {
    source_.reset();
    if (reg.value) source_ = {cutover::parse_source_record(*reg.value), reg.revision};
    return true;
  }
  if (const auto job = export_job(reg.key)) return apply_migration(exports_, *job, reg, parse_export);
  if (const auto job = import_job(reg.key)) return apply_migration(imports_, *job, reg, parse_import);
  if (names_slots(reg.key)) {
    const auto bucket = parse_number(std::string_view(reg.key).substr(slots_prefix.size()), bucket_count - 1);
    return bucket && apply_bucket(static_cast<std::uint16_t>(*bucket), reg);
  }
  return true;
}

bool LogView::apply_primaryship(const contract::Register& reg) {
  const auto before = std::exchange(primaryship_, std::nullopt);
  if (reg.value) {
    std::string_view text = *reg.value;
    const bool fenced = text.size() > fenced_suffix.size() &&
                        text.substr(text.size() - fenced_suffix.size()) == fenced_suffix;
    if (fenced) text.remove_suffix(fenced_suffix.size());
    if (const auto node = NodeId::parse(text)) primaryship_ = Primaryship{*node, fenced, reg.revision};
    if (before && primaryship_) {
      if (before->node == primaryship_->node)
        primaryship_->handed_over_by = before->handed_over_by;
      else if (before->fenced)
        primaryship_->handed_over_by = before->node;
    }
  }
  // Left in place by a revision that was shown one by one: the right stays without waiting again.
  if (!primaryship_ || primaryship_->node != taken_by_) primary_taken_ = false;
  return primaryship_.has_value() || !reg.value;
}

void LogView::note_takers(std::uint16_t bucket, const std::optional<Bucket>& entries) {
  const auto* before = slots_.bucket(bucket);
  if (before == nullptr) return;
  for (std::uint16_t i = 0; i < bucket_slots; ++i) {
    const auto& was = (*before)[i];
    const auto is = entries ? (*entries)[i] : SlotEntry{};
    if (!state_owns(was.state) || state_owns(is.state)) continue;
    const bool promised = was.state == SlotState::handed_over || was.state == SlotState::fenced;
    last_taker_.reset();
    if (is_lost(is) || promised) last_taker_ = is_lost(is) ? is.peer : was.peer;
  }
}

bool LogView::apply_bucket(std::uint16_t bucket, const contract::Register& reg) {
  const auto entries = reg.value ? parse_bucket(bucket, *reg.value) : std::nullopt;
  note_takers(bucket, entries);
  slots_.set_bucket(bucket, entries);
  bucket_revision_[bucket] = reg.revision;
  fresh_.set(bucket);
  for (std::uint16_t i = 0; i < bucket_slots; ++i) {
    auto& seen = claims_seen_[bucket_first(bucket) + std::size_t{i}];
    if (entries) seen = std::max(seen, (*entries)[i].claim);
    if (!entries || !state_serves((*entries)[i].state)) {
      slots_taken_.reset(bucket_first(bucket) + std::size_t{i});
    }
  }
  return entries.has_value() || !reg.value;
}

void LogView::settle(const contract::Settled& settled) {
  follow_namespace(settled.namespace_number);
  waiting_ = true;
  if (settled.revision.minor > settled_) settled_ = settled.revision.minor;
}

void LogView::lapse() {
  primary_taken_ = false;
  taken_by_.reset();
  slots_taken_.reset();
  fresh_.set();
  waiting_ = true;
}

bool LogView::is_settled(const contract::Revision& revision) const {
  if (VSWIM_RULE(l4b)) return revision.minor <= settled_;
  return true;
}

bool LogView::take_up(const NodeId& self) {
  if (!waiting_) return false;
  waiting_ = false;
  const bool named = primaryship_ && primaryship_->node == self;
  if (named && !primary_taken_ && is_settled(primaryship_->revision)) {
    primary_taken_ = true;
    taken_by_ = self;
  }
  if (fresh_.none()) return false;
  bool taken = false;
  for (std::uint16_t b = 0; b < bucket_count; ++b) {
    if (!fresh_[b] || !is_settled(bucket_revision_[b])) continue;
    fresh_.reset(b);
    taken = take_up_bucket(b) || taken;
  }
  return taken;
}

bool LogView::take_up_bucket(std::uint16_t bucket) {
  const auto* entries = slots_.bucket(bucket);
  if (entries == nullptr) return false;
  bool taken = false;
  for (std::uint16_t i = 0; i < bucket_slots; ++i) {
    const auto slot = bucket_first(bucket) + std::size_t{i};
    if (!state_serves((*entries)[i].state) || slots_taken_[slot]) continue;
    slots_taken_.set(slot);
    taken = true;
  }
  return taken;
}

std::optional<contract::Revision> LogView::revision(const std::string& key) const {
  const auto found = registers_.find(key);
  return found == registers_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace vswim::core
