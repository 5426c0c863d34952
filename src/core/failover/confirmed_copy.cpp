#include "core/failover/confirmed_copy.hpp"

#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

FormerHolders former_holders_with(const LocalNode& local, const InSyncList& list) {
  auto holders = local.log.former_holders();
  // Without a term, the version could not be compared with any later history.
  if (const DataVersion last = local.copy.last_write(); last.known() && last.term != 0) {
    for (const auto& node : others_listed(local)) holders[node] = last;
  }
  std::erase_if(holders, [&](const auto& one) {
    return list.nodes.contains(one.first) || !local.view.is_peer(one.first);
  });
  return holders;
}

// Servers may also return with each other's addresses. So the one in its place must not be known to have had a place of its own.
bool has_lost_its_disk(const LocalNode& local, const NodeId& node) {
  const auto* member = local.view.member(node);
  const auto other = member == nullptr ? std::nullopt : replacement_of(local, *member);
  if (!other || other == local.self())
    return false;  // This node cannot tell whether it was in that place before.
  if (!local.view.is_peer(*other)) return is_without_slots(local, *other);
  const auto listed = others_listed(local);
  return !listed.contains(node) || !listed.contains(*other);
}

}  // namespace

// A replica that may never be the primary keeps nothing for a failover.
bool can_keep(const LocalNode& local, const NodeId& node) {
  return local.view.is_peer(node) && !local.says(node, &NodeInfo::no_failover);
}

bool may_be_listed(const LocalNode& local, const NodeId& node) {
  return can_keep(local, node) && !local.is_gone(node);
}

bool is_listed(const LocalNode& local) {
  return local.log.in_sync() && local.log.in_sync()->value.nodes.contains(local.self());
}

std::set<NodeId> others_listed(const LocalNode& local) {
  auto listed = local.log.in_sync() ? local.log.in_sync()->value.nodes : std::set<NodeId>{};
  listed.erase(local.self());
  return listed;
}

// A former home that is no longer listed cannot take over, so the home moves in the same entry. The rules for remote copies then
// protect its data if the new home restarts.
contract::Batch list_batch(const LocalNode& local, const InSyncList& list) {
  contract::Batch batch{local.log_write(in_sync_key, in_sync_text(list))};
  if (const auto former = former_holders_with(local, list); former != local.log.former_holders())
    batch.push_back(local.log_write(
        former_holders_key, former.empty() ? std::nullopt : std::optional(former_holders_text(former))));
  const auto is_at_home = [&](const NodeId& node) { return local.region_of(node) == local.log.home(); };
  if (regions_differ(local.settings.region, local.log.home()) &&
      std::ranges::none_of(list.nodes, is_at_home) && VSWIM_RULE(region_home_follows_list))
    batch.push_back(local.log_write(home_key, local.settings.region));
  return batch;
}

void ConfirmedCopy::watch_disks() {
  contract::Batch records;
  std::erase_if(s_.replaced, [&](const NodeId& node) {
    const bool is_back = view_.member(node) != nullptr && view_.member(node)->health == contract::Health::ok;
    if (is_back) local_.add_if_changed(records, lost_disk_key(local_.shard(), node), std::nullopt);
    return is_back;
  });
  for (const auto& node : local_.shard_members()) {
    if (log_.in_sync() && !view_.is_alive(node) && has_lost_its_disk(local_, node) &&
        s_.replaced.insert(node).second)
      local_.add_if_changed(records, lost_disk_key(local_.shard(), node), "1");
  }
  if (!records.empty()) operations_.save_gossip(std::move(records));
}

// A holder that joins the cluster again looks like a member of this shard until it learns that the shard has removed it.
void ConfirmedCopy::find_removed_holders() {
  constexpr std::size_t most_published = 8;
  const auto& named = log_.primaryship();
  const bool is_down = named && view_.is_peer(local_.self()) &&
                       (local_.is_named() ? !local_.primary_here : local_.is_gone(named->node));
  std::vector<NodeId> removed;
  for (const auto& node : is_down && !is_complete() ? listed_holders() : std::set<NodeId>{}) {
    const bool was_removed = !view_.is_peer(node) || std::ranges::count(s_.removed_holders, node) > 0;
    if (was_removed && removed.size() < most_published) removed.push_back(node);
  }
  gossip_.invalidate(std::exchange(s_.removed_holders, removed) != removed);
}

void ConfirmedCopy::step() {
  constexpr Duration report_interval = milliseconds(20);
  watch_disks();
  find_removed_holders();
  auto& catch_up = s_.catch_up;
  if (local_.primary_here || !engine_.is_linked() || !copy_.is_current()) {
    s_.has_caught_up = local_.primary_here || (s_.has_caught_up && !engine_.sync_in_progress);
    return catch_up.reset();
  }
  // Without a list, nothing has been confirmed yet.
  s_.has_caught_up |=
      !log_.in_sync() || (catch_up && catch_up->target && engine_.offset >= *catch_up->target);
  if (s_.has_caught_up) return;
  if (!catch_up) catch_up = {now_};
  const auto* primary = offsets_.answer(log_.primaryship()->node, catch_up->linked_at);
  if (primary != nullptr && !catch_up->target) catch_up->target = primary->offset;
  if (!catch_up->target) return void(offsets_.request(catch_up->linked_at));
  if (clock_.every(report_interval, catch_up->next_report)) out_.want_report();
}

// A node that was forgotten may have it. A user who knows better uses FORCE. If that node joins the cluster again, it is alone in a
// shard without slots until it returns to this one.
bool ConfirmedCopy::may_have_data(const NodeId& node) const {
  if (s_.replaced.contains(node)) return false;
  const auto* member = view_.member(node);
  if (member == nullptr)
    return view_.global().value(lost_disk_key(local_.shard(), node)) == nullptr ||
           !VSWIM_RULE(in_sync_lost_disks);
  if (!view_.has_left(node)) return true;
  const bool is_listed_holder = log_.in_sync() && log_.in_sync()->value.nodes.contains(node);
  const bool may_return = view_.is_alive(node) || std::ranges::count(s_.removed_holders, node) > 0;
  return is_listed_holder && may_return && view_.members_of(member->shard).size() == 1 &&
         is_without_slots(local_, node);
}

bool ConfirmedCopy::is_in_memory() const { return is_listed(local_) && s_.has_caught_up; }

bool ConfirmedCopy::is_complete() const {
  const bool was_saved = local_.saved && !local_.saved->own && local_.saved->shard == local_.shard();
  return is_in_memory() ||
         (was_saved && engine_.loaded.known() && copy_.belongs_to_shard() && is_listed(local_));
}

// A shard that went on empty has given up its earlier writes, and its primary confirms no key until the log says that it has data
// again. If that primary had loaded an empty file, an older copy would still undo confirmed deletions. A primary of an older
// release does not keep to this rule.
bool ConfirmedCopy::list_protects_nothing() const {
  const auto& file = log_.went_on_empty();
  return file && log_.primaryship() && (!file->known() || supersedes(copy_.version(), *file)) &&
         VSWIM_RULE(in_sync_given_up) && local_.says(log_.primaryship()->node, &NodeInfo::compares_versions);
}

std::set<NodeId> ConfirmedCopy::listed_holders() const {
  if (list_protects_nothing()) return {};
  auto nodes = others_listed(local_);
  std::erase_if(nodes, [&](const NodeId& node) { return !may_have_data(node); });
  return nodes;
}

std::set<NodeId> ConfirmedCopy::holders() const {
  if (list_protects_nothing()) return {};
  auto nodes = listed_holders();
  // Such a server lacks the latest confirmed writes, but it may have more of them than this one.
  for (const auto& [node, last_write] : log_.former_holders()) {
    if (node != local_.self() && can_keep(local_, node) && !local_.is_remote(node) && may_have_data(node) &&
        !has_reached(copy_.version(), last_write) && VSWIM_RULE(in_sync_former_holder))
      nodes.insert(node);
  }
  return nodes;
}

bool ConfirmedCopy::awaits_holder() const {
  if (!VSWIM_RULE(in_sync) || !log_.in_sync() || is_complete() || list_protects_nothing()) return false;
  const auto may_return = [&](const NodeId& node) { return local_.is_gone(node) && may_have_data(node); };
  return std::ranges::any_of(holders(), may_return) ||
         (log_.primaryship() && may_return(log_.primaryship()->node));
}

bool ConfirmedCopy::is_left_out() const {
  return VSWIM_RULE(in_sync) && !is_listed(local_) && !listed_holders().empty();
}

}  // namespace vswim::core
