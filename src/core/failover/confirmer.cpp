#include "core/failover/confirmer.hpp"

#include <iterator>
#include <tuple>

#include "core/failover/confirmed_copy.hpp"

namespace vswim::core {

namespace {

constexpr Duration retry_interval = milliseconds(100), report_interval = milliseconds(2);

bool is_too_far(const LocalNode& local, const NodeId& node) {
  return local.is_remote(node) && VSWIM_RULE(region_confirmations);
}

// Returns the replicas without which nothing is confirmed.
std::set<NodeId> counted(const LocalNode& local) {
  return is_list_paused(local) ? std::set<NodeId>{} : others_listed(local);
}

}  // namespace

void Confirmer::on_feed(const FeedReport& feed) {
  auto& t = s_.term;
  if (feed.wanted) t.wanted_at = now_;
  t.offset = feed.offset;
  t.awaited = std::max(feed.awaited, t.demanded);
  t.alone_counts =
      feed.alone_counts || table_.keeps_arrivals;  // Slots may arrive in a shard without replicas.
  links_.on_followers(feed.replicas);
}

// Leaves out the replicas that clients need not wait for any longer, and adds those that have caught up.
std::set<NodeId> Confirmer::wanted_list() {
  auto& t = s_.term;
  std::set<NodeId> wanted;
  const auto listed = counted(local_);
  std::erase_if(t.behind_since, [&](const auto& entry) { return !listed.contains(entry.first); });
  for (const auto& node : listed) {
    if (!view_.is_peer(node)) continue;
    if (links_.offset_of(node) >= t.awaited) {
      t.behind_since.erase(node);
    } else if (const auto since = t.behind_since.try_emplace(node, now_).first->second;
               !may_be_listed(local_, node) || clock_.due(since + settings_.lease_ttl)) {
      continue;
    }
    wanted.insert(node);
  }
  // Nothing is confirmed while the list is paused, so a returning replica needs more than what is confirmed.
  const auto needed = std::max({*t.first_offset, t.confirmed, is_list_paused(local_) ? t.recent : 0});
  for (const auto& [node, offset] : links_.offsets()) {
    if (!listed.contains(node) && may_be_listed(local_, node) && !is_too_far(local_, node) &&
        offset >= needed)
      wanted.insert(node);
  }
  // If a switchover has left the list as it was, the former home confirms writes until a replica at the new home does.
  const auto is_far = [&](const NodeId& node) { return is_too_far(local_, node); };
  if (!wanted.empty() && (!std::ranges::all_of(wanted, is_far) || clock_.due(t.began + settings_.lease_ttl)))
    std::erase_if(wanted, is_far);
  return wanted;
}

// Under load, a replica is always a little behind what is confirmed without it. So clients wait for it too, for one lease.
void Confirmer::let_join(const std::set<NodeId>& wanted) {
  constexpr int leases_between_attempts = 10;
  auto& t = s_.term;
  if (now_ >= t.sampled_at + settings_.lease_ttl / 2) {
    t.recent = std::exchange(t.sampled, t.offset);
    t.sampled_at = now_;
  }
  if (proposer_.is_busy() || s_.is_in_doubt) return;
  if (now_ >= t.joining_until) t.joining.clear();
  if (now_ < t.joining_until + settings_.lease_ttl * leases_between_attempts) return;
  for (const auto& [node, offset] : links_.offsets()) {
    if (t.recent > 0 && offset >= t.recent && may_be_listed(local_, node) && !is_too_far(local_, node) &&
        !wanted.contains(node))
      t.joining.insert(node);
  }
  if (!t.joining.empty()) t.joining_until = now_ + settings_.lease_ttl;
}

// Live replicas get one lease to catch up, so that the first list has them.
bool Confirmer::may_begin_list(const std::set<NodeId>& wanted, bool is_paused) {
  constexpr Duration after_last_demand = seconds(60);
  auto& t = s_.term;
  const auto is_missing = [&](const NodeId& node) {
    return can_keep(local_, node) && !is_too_far(local_, node) && !wanted.contains(node);
  };
  if (now_ >= t.wanted_at + after_last_demand) return false;
  if (!clock_.due(t.began + settings_.lease_ttl) && std::ranges::any_of(local_.reachable_peers(), is_missing))
    return false;
  t.needs_no_list = is_paused && !s_.is_in_doubt;  // Nothing has been confirmed that could be lost.
  return !t.needs_no_list;
}

void Confirmer::confirm() {
  auto& t = s_.term;
  if (!log_.in_sync() || !log_.is_settled(log_.in_sync()->revision) || s_.is_in_doubt) return;
  if (is_list_paused(local_) && VSWIM_RULE(in_sync_paused)) return;
  auto reached = t.offset;
  for (const auto& node : counted(local_)) reached = std::min(reached, links_.offset_of(node));
  if (VSWIM_UNIT_RULE(in_sync_joining)) {
    for (const auto& node : t.joining) reached = std::min(reached, links_.offset_of(node));
  }
  // A replica that returns with data replaces an empty primary without asking the list, until the log knows of the first key.
  if (log_.went_on_empty() && VSWIM_RULE(in_sync_first_key)) {
    if (engine_.keys > 0) return;
    if (engine_.offset < reached && clock_.every(report_interval, t.next_report)) out_.want_report();
    reached = std::min(reached, engine_.offset);
  }
  t.confirmed = std::max(t.confirmed, reached);
}

// A primary that confirms nothing alone pauses the list while no replica is alive. All listed nodes keep what was confirmed then.
InSyncList Confirmer::next_list(const std::set<NodeId>& wanted) const {
  const auto is_gone = [&](const NodeId& node) { return local_.is_gone(node); };
  const bool is_paused = !s_.term.alone_counts && std::ranges::all_of(wanted, is_gone);
  InSyncList list{is_paused && is_listed(local_) ? log_.in_sync()->value.nodes : wanted, is_paused};
  std::erase_if(list.nodes, [&](const NodeId& node) {
    return !view_.is_peer(node) || (is_too_far(local_, node) && !wanted.contains(node));
  });
  list.nodes.insert(local_.self());
  return list;
}

bool Confirmer::propose(const InSyncList& list) {
  if (!local_.is_named() || log_.primaryship()->fenced) return false;
  auto batch = list_batch(local_, list);
  if (VSWIM_UNIT_RULE(in_sync_renews)) batch.push_back(proposer_.name(local_.self()));
  return proposer_.propose(std::move(batch), [this](const contract::Completed& done) {
    s_.is_in_doubt |= done.outcome == contract::Outcome::unknown;
    if (!succeeded(done) && !s_.is_in_doubt) s_.term.joining.clear();
  });
}

void Confirmer::step() {
  auto& t = s_.term;
  links_.step(t.awaited);
  if (!local_.primary_here) {
    s_.is_in_doubt |= !std::exchange(t, {}).joining.empty();
    return;
  }
  t.needs_no_list = false;
  if (t.offset == 0) return;  // No client has asked for a confirmation.
  // While the stream is empty, no replica can show that it follows.
  if (engine_.offset == 0 && engine_.replicas > 0 && clock_.every(retry_interval, t.next_feed))
    out_.act(FeedReplicas{});
  if (!t.first_offset) std::tie(t.first_offset, t.began) = std::pair(t.offset, now_);
  if (table_.keeps_arrivals) t.wanted_at = now_;
  const auto& logged = log_.in_sync();
  if (const auto revision = logged ? logged->revision : contract::Revision{};
      std::exchange(s_.list_revision, revision) != revision) {
    t.joining.clear();
    t.joining_until = Instant::long_ago();
    s_.is_in_doubt = false;
  }
  confirm();
  const auto wanted = wanted_list();
  let_join(wanted);
  const InSyncList list = next_list(wanted);
  if (logged ? logged->value == list && !s_.is_in_doubt : !may_begin_list(wanted, list.paused)) return;
  if (!propose(list)) return void(clock_.in(retry_interval));
  std::ranges::set_difference(wanted, counted(local_), std::inserter(t.joining, t.joining.end()));
}

bool Confirmer::demand(std::uint64_t offset) {
  if (!VSWIM_RULE(in_sync_arrivals)) return true;
  if (!log_.in_sync()) return !table_.keeps_arrivals;
  if (s_.term.confirmed < offset) s_.term.demanded = offset;
  return s_.term.confirmed >= offset;
}

// This is the size of counted(), without the copy, because it is needed for every confirmed write.
std::optional<std::size_t> Confirmer::in_sync_replicas() const {
  if (!log_.in_sync()) return s_.term.needs_no_list ? std::optional<std::size_t>(0) : std::nullopt;
  const auto& nodes = log_.in_sync()->value.nodes;
  return is_list_paused(local_) ? 0 : nodes.size() - nodes.count(local_.self());
}

std::vector<NodeId> Confirmer::awaited_replicas() const {
  std::vector<NodeId> nodes;
  for (const auto& [node, since] : s_.term.behind_since) nodes.push_back(node);
  return nodes;
}

}  // namespace vswim::core
