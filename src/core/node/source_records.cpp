#include "core/node/source_records.hpp"

#include "base/text.hpp"

namespace vswim::core::cutover {

namespace {

std::string key_of(const NodeId& node) { return "node:" + node.hex() + ":source"; }

std::string_view published_text(const LocalNode& local, const NodeId& node) {
  const auto* copy = local.view.global().value(key_of(node));
  return copy == nullptr ? std::string_view{} : *copy;
}

SourceRecord saved_record(const LocalNode& local) {
  return parse_source_record(published_text(local, local.self()));
}

}  // namespace

const CutoverRecord* cutover_record(const LocalNode& local) {
  return local.log.cutover() ? &local.log.cutover()->value : nullptr;
}

const CutoverRecord* open_cutover(const LocalNode& local) {
  const auto* record = cutover_record(local);
  return record != nullptr && !record->is_complete ? record : nullptr;
}

const SourceRecord* source_record(const LocalNode& local) {
  return local.log.source() ? &local.log.source()->value : nullptr;
}

std::uint64_t generation(const LocalNode& local) {
  return local.log.source() ? local.log.source()->value.generation : 0;
}

std::string record_copy_key(const LocalNode& local) { return key_of(local.self()); }

// Every member gets this text, so long lists are cut. The fence finds further servers by itself.
std::optional<std::string> copy_of_records(const LocalNode& local) {
  constexpr std::size_t most_servers = 16, longest_slot_list = 1'000;
  const bool has_slots = local.log.slots().owns_any();
  const auto* cutover = has_slots ? cutover_record(local) : nullptr;
  if (source_record(local) == nullptr && cutover == nullptr) return std::nullopt;
  auto record = source_record(local) == nullptr ? SourceRecord{} : *source_record(local);
  record.has_served = record.has_served || has_slots;
  for (auto* servers : {&record.servers, &record.retired, &record.unfenced})
    servers->resize(std::min(servers->size(), most_servers));
  if (record.followed && followed_fields(*record.followed).size() > longest_slot_list)
    record.followed.reset();
  return record_text(record) + (cutover != nullptr ? " fence=" + cutover->source.primary.text() : "");
}

std::optional<FollowedShard> published_source(const LocalNode& local) {
  const auto record = saved_record(local);
  return record.has_served ? std::nullopt : record.followed;
}

bool was_demoted(const LocalNode& local) {
  const auto record = saved_record(local);
  return !record.servers.empty() && !record.has_served && !local.log.slots().owns_any();
}

bool keeps_copy_of_source(const LocalNode& local, const NodeId& node) {
  const auto record = parse_source_record(published_text(local, node));
  return !record.has_served && (record.followed || !record.servers.empty());
}

contract::Batch records_with_fence_of(const LocalNode& local, const NodeId& node, const SlotSet& slots) {
  const auto text = published_text(local, node);
  const auto old_primary = parse_address(field_of(text, "fence"));
  if (!old_primary || open_cutover(local) != nullptr) return {};
  const SourceRecord theirs = parse_source_record(text);
  const auto* own_fence = cutover_record(local);
  const SourceRecord logged = source_record(local) == nullptr ? SourceRecord{} : *source_record(local);
  SourceRecord wanted = logged;
  const auto add = [&](const ServerAddress& server) {
    const auto lists = [&](const auto& servers) { return std::ranges::count(servers, server) > 0; };
    if (!lists(theirs.retired) && !lists(wanted.retired) && !lists(wanted.unfenced))
      wanted.unfenced.push_back(server);
  };
  std::ranges::for_each(theirs.unfenced, add);
  if (own_fence != nullptr && own_fence->source.primary != *old_primary) add(*old_primary);
  if (own_fence != nullptr && wanted == logged) return {};
  if (own_fence == nullptr) wanted.retired = theirs.retired;
  wanted.has_served = true;
  wanted.generation = std::max(wanted.generation, theirs.generation);
  contract::Batch batch{local.log_write(SourceRecord::key, record_text(wanted))};
  if (own_fence == nullptr)
    batch.push_back(
        local.log_write(CutoverRecord::key, record_text(CutoverRecord{{*old_primary, slots}, true})));
  return batch;
}

contract::Batch inherited_records(const LocalNode& local, const SlotSet& slots) {
  const auto* copy = local.view.global().value(record_copy_key(local));
  if (copy == nullptr) return {};
  contract::Batch batch{local.log_write(SourceRecord::key, record_text(saved_record(local)))};
  if (const auto primary = parse_address(field_of(*copy, "fence")); primary && slots.any())
    batch.push_back(local.log_write(CutoverRecord::key, record_text(CutoverRecord{{*primary, slots}, true})));
  return batch;
}

}  // namespace vswim::core::cutover
