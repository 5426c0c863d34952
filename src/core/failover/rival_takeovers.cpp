#include "core/failover/rival_takeovers.hpp"

#include <tuple>

#include "core/failover/kinship.hpp"

namespace vswim::core {

namespace {

// Returns the shards that healthy servers have founded for a user, and that have not given way. The intent counts too, because the
// record of a founding may be too large for a datagram and then arrives later.
std::map<ShardId, Founding> live_takeovers(const LocalNode& local) {
  std::map<ShardId, Founding> takeovers;
  for (const auto& [id, member] : local.view.members()) {
    if (member.health != contract::Health::ok) continue;
    const auto* recorded = local.lineage.founding(member.shard);
    const auto founding = recorded != nullptr ? std::optional(*recorded) : intent_of(local, id);
    if (founding && founding->by_user && founding->of != member.shard && !successor_of(local, member.shard))
      takeovers.emplace(member.shard, *founding);
  }
  return takeovers;
}

// After the loss of a region, SWIM may have too few servers left to confirm a suspicion, and then takes long to declare a failure.
bool may_have_running_member(const LocalNode& local, const ShardId& shard) {
  constexpr Duration longest_suspicion = seconds(5);
  return std::ranges::any_of(local.view.members_of(shard), [&](const NodeId& node) {
    const auto& member = *local.view.member(node);
    return member.health == contract::Health::ok ||
           (member.health == contract::Health::pfail &&
            local.clock.now < member.suspected_at + longest_suspicion);
  });
}

// The record of a founding may arrive before the news that its founder has left the old shard.
bool may_have_unseen_founder(const LocalNode& local, const ShardId& shard, const ShardId& old) {
  const auto is_running = [&](const NodeId& node) {
    return node != local.self() && local.view.member(node)->health == contract::Health::ok;
  };
  return local.view.members_of(shard).empty() &&
         std::ranges::any_of(local.view.members_of(old), is_running) && VSWIM_RULE(takeover_unseen_founder);
}

}  // namespace

std::string intent_key(const NodeId& node) { return "takeover-by:" + node.hex(); }

std::optional<Founding> intent_of(const LocalNode& local, const NodeId& node) {
  const auto* text = local.view.global().value(intent_key(node));
  return text == nullptr ? std::nullopt : parse_founding(*text);
}

bool has_published_primary(const LocalNode& local, const ShardId& shard) {
  const auto* published = local.view.shard(shard);
  return published != nullptr && published->primary;
}

std::set<ShardId> replaced_shards(const LocalNode& local) {
  std::set<ShardId> replaced;
  for (const auto& [shard, members] : local.view.shards()) {
    const auto successor = successor_of(local, shard);
    if (successor && may_have_running_member(local, *successor)) replaced.insert(shard);
  }
  for (const auto& [shard, founding] : live_takeovers(local)) {
    if (VSWIM_RULE(region_promotes_once)) replaced.insert(founding.of);
  }
  return replaced;
}

std::uint32_t next_attempt(const LocalNode& local, const ShardId& old) {
  std::uint32_t attempt = 0;
  const auto live = live_takeovers(local);
  for (const auto& shard : local.lineage.takeovers_of(old)) {
    const bool is_concurrent = (live.contains(shard) || may_have_unseen_founder(local, shard, old)) &&
                               !has_published_primary(local, shard) && VSWIM_RULE(takeover_same_attempt);
    attempt = std::max(attempt, local.lineage.founding(shard)->attempt + (is_concurrent ? 0 : 1));
  }
  return attempt;
}

std::uint32_t claim_lead(const LocalNode& local, const Founding& own) {
  // A region that is cut off can still move its slots, even to shards that this side has never heard of. Each move raises a claim.
  constexpr std::uint32_t unseen_moves = 1'000;
  const bool may_be_promotion = own.by_user && !local.settings.region.empty();
  return own.attempt + (may_be_promotion && VSWIM_RULE(takeover_claim_lead) ? unseen_moves : 0);
}

// The wall clock only decides which of two takeovers wins. Exactly one does, however wrong the clocks are.
ClaimNumber lowest_claim(const LocalNode& local, const ShardId& old, std::uint64_t unix_ms) {
  if (local.settings.region.empty() || !VSWIM_RULE(region_one_winner)) return 0;
  ClaimNumber claim = std::min(unix_ms, claim_max / 2);
  for (const auto& shard : local.lineage.takeovers_of(old))
    claim = std::max(claim, next_claim(local.lineage.founding(shard)->lowest_claim));
  return claim;
}

bool are_rival_takeovers(const LocalNode& local, const ShardId& a, const ShardId& b) {
  const auto is_apart = [&](const ShardId& one, const ShardId& other) {
    const auto* founding = local.lineage.founding(one);
    return founding != nullptr && founding->by_user && !local.lineage.descends_from(one, other);
  };
  return is_apart(a, b) && is_apart(b, a) && local.lineage.parting(a, b) != nullptr;
}

bool is_outranked(const LocalNode& local, const Founding& own) {
  const auto rank = [](const ShardId& shard, const Founding& one) {
    return std::tuple(one.attempt, one.version.term, one.version.offset, shard);
  };
  return std::ranges::any_of(live_takeovers(local), [&](const auto& rival) {
    return rival.second.of == own.of && rank(rival.first, rival.second) > rank(local.shard(), own);
  });
}

std::optional<ShardId> repeated_takeover(const LocalNode& local, const Founding& own) {
  for (const auto& shard : local.lineage.takeovers_of(own.of)) {
    const bool has_served = has_published_primary(local, shard) || local.lineage.has_heirs(shard);
    if (shard != local.shard() && has_served && local.lineage.founding(shard)->attempt >= own.attempt)
      return shard;
  }
  return std::nullopt;
}

const Founding* yielded_founding(const LocalNode& local) {
  const bool has_served = local.log.primaryship() || has_published_primary(local, local.shard());
  return !has_served && successor_of(local, local.shard()) ? local.lineage.founding(local.shard()) : nullptr;
}

SlotSet slots_gone_elsewhere(const LocalNode& local) {
  SlotSet gone;
  const auto successor = successor_of(local, local.shard());
  if (!successor || !VSWIM_RULE(takeover_spares_other_shards)) return gone;
  for (const auto& [shard, slots] : local.slots_by_shard()) {
    if (shard != local.shard() && shard != successor &&
        local.lineage.parting(local.shard(), shard) == nullptr)
      gone |= slots;
  }
  return gone;
}

DataVersion version_for_takeover(const LocalNode& local) {
  return yielded_founding(local) != nullptr ? local.copy.version_in_ancestor() : local.copy.version();
}

}  // namespace vswim::core
