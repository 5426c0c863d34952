// Each server keeps a copy of its shard's two records in gossip, and saves it at once. CLUSTER FAILOVER TAKEOVER begins a new log,
// which gets the records from there. Otherwise a promoted shard would forget its fence, and a demoted one its demotion.
#include <algorithm>
#include <utility>

#include "core/cutover/state.hpp"

namespace vswim::core::cutover {

namespace {

std::string copy_key(const Machine& m) { return "node:" + m.view.self().hex() + ":source"; }

const std::string* saved_copy(const Machine& m) { return m.view.global().value(copy_key(m)); }

SourceRecord saved_record(const Machine& m) {
  return saved_copy(m) == nullptr ? SourceRecord{} : parse_source_record(*saved_copy(m));
}

// Every member gets this text, so long lists are cut. The fence finds further servers by itself.
std::optional<std::string> copy_of_records(const Machine& m) {
  constexpr std::size_t most_servers = 16, longest_slot_list = 1'000;
  const auto* cutover = cutover_record(m);
  const bool has_slots = m.log.slots().owns_any();
  if (source_record(m) == nullptr && (cutover == nullptr || !has_slots)) return std::nullopt;
  auto record = source_record(m) == nullptr ? SourceRecord{} : *source_record(m);
  record.has_served = record.has_served || has_slots;
  for (auto* servers : {&record.servers, &record.retired, &record.unfenced})
    servers->resize(std::min(servers->size(), most_servers));
  if (record.followed && followed_fields(*record.followed).size() > longest_slot_list)
    record.followed.reset();
  return record_text(record) +
         (cutover != nullptr && has_slots ? " fence=" + cutover->source.primary.text() : "");
}

}  // namespace

void publish_record_copy(Machine& m) {
  auto& s = m.cutover->record_copy;
  const std::pair log_state(m.log.namespace_number(), m.log.shown());
  if (!m.leased() || !m.log.primaryship() || s.log_state == log_state || !next_may_go(m, s.write)) return;
  auto wanted = copy_of_records(m);
  const auto* present = saved_copy(m);
  if (present == nullptr ? !wanted : *present == wanted) {
    s.log_state = log_state;
    return;
  }
  s.write = save_gossip(m, {{copy_key(m), std::move(wanted), m.view.global().revision(copy_key(m))}});
}

std::optional<FollowedShard> published_source(const Machine& m) {
  const auto record = saved_record(m);
  return record.has_served ? std::nullopt : record.followed;
}

bool was_demoted(const Machine& m) {
  const auto record = saved_record(m);
  return !record.servers.empty() && !record.has_served && !m.log.slots().owns_any();
}

contract::Batch inherited_records(const Machine& m, const SlotSet& slots) {
  const auto* copy = saved_copy(m);
  if (copy == nullptr) return {};
  contract::Batch batch{record_write(m, SourceRecord::key, record_text(saved_record(m)))};
  if (const auto old_primary = parse_address(field_of(*copy, "fence")); old_primary && slots.any())
    batch.push_back(
        record_write(m, CutoverRecord::key, record_text(CutoverRecord{{*old_primary, slots}, true})));
  return batch;
}

}  // namespace vswim::core::cutover
