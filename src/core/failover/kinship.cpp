#include "core/failover/kinship.hpp"

#include "core/node/local_node.hpp"

namespace vswim::core {

namespace {

bool has_live_primary(const LocalNode& local, const ShardId& shard) {
  const auto node = local.view.primary_of(shard);
  return node && local.view.is_alive(*node);
}

// Returns the strongest related shard of that kind that is `wanted`. A founder that died before it had claimed the slots has left
// a shard that substitutes for nobody.
template <class Wanted>
std::optional<ShardId> strongest(const LocalNode& local, Kin kind, const Wanted& wanted) {
  std::optional<ShardId> first;
  for (const auto& [shard, kin] : local.lineage.kin_of(local.shard())) {
    const auto* meta = local.view.shard(shard);
    if (kin != kind || meta == nullptr || meta->claims.empty() || !std::invoke(wanted, local, shard))
      continue;
    const auto relation = first ? local.lineage.kin(*first, shard) : Kin::ancestor;
    if (relation == Kin::ancestor || relation == Kin::better_rival) first = shard;
  }
  return first;
}

// If the founder of `shard` has failed, a user may have repeated the takeover at another server.
std::optional<ShardId> live_repetition(const LocalNode& local, const ShardId& shard) {
  const auto* failed = local.lineage.founding(shard);
  if (failed == nullptr || local.has_live_member(shard)) return std::nullopt;
  for (const auto& other : local.lineage.takeovers_of(failed->of)) {
    if (local.lineage.founding(other)->attempt > failed->attempt && local.has_live_member(other) &&
        local.view.global().value(successor_key(other)) == nullptr && VSWIM_RULE(takeover_repetition))
      return other;
  }
  return std::nullopt;
}

// If two founders did not know of each other, the register may name the shard that has since dissolved into the other one.
std::optional<ShardId> direct_successor(const LocalNode& local, const ShardId& shard) {
  const auto* text = local.view.global().value(successor_key(shard));
  const auto named = text == nullptr ? std::nullopt : ShardId::parse(*text);
  if (!named || local.view.global().value(successor_key(*named)) != nullptr) return named;
  if (const auto repetition = live_repetition(local, *named)) return repetition;
  if (!local.view.members_of(*named).empty()) return named;
  for (const auto& other : local.lineage.takeovers_of(shard)) {
    if (local.has_live_member(other) && VSWIM_RULE(takeover_survivor)) return other;
  }
  return named;
}

std::optional<ShardId> recorded_successor(const LocalNode& local, const ShardId& shard) {
  constexpr int longest_chain = 100;  // A faulty peer might publish a circle.
  std::optional<ShardId> last;
  for (int i = 0; VSWIM_RULE(heir) && i < longest_chain; ++i) {
    const auto next = direct_successor(local, last.value_or(shard));
    if (!next) return last;
    last = next;
  }
  return std::nullopt;
}

// These are the related shards, and the substitutes of a shard that this one has replaced by a takeover.
std::map<ShardId, Kin> competitors(const LocalNode& local) {
  auto shards = local.lineage.kin_of(local.shard());
  const auto* founding = local.lineage.founding(local.shard());
  if (founding == nullptr || !founding->by_user) return shards;
  for (const auto& [shard, kin] : local.lineage.kin_of(founding->of)) {
    if (kin == Kin::descendant) shards[shard] = Kin::worse_rival;
  }
  return shards;
}

}  // namespace

// A slow command may cost the lease, because the voters change when the partition heals. That does not undo the service before it.
Instant Kinship::last_service() const {
  return s_.served_while_split && now_ <= s_.served_at + settings_.core_stall_limit ? now_ : s_.served_at;
}

// A failover takes a moment without a lease, which does not count as an interruption.
void Kinship::note_service() {
  s_.served_at = last_service();
  s_.served_while_split = false;
  s_.leaseless_since = local_.leased() ? Instant::never() : std::min(s_.leaseless_since, now_);
  if (!local_.leased() || !log_.primaryship() || !view_.is_alive(log_.primaryship()->node)) return;
  if (now_ > s_.served_at + settings_.lease_ttl * 2) s_.served_since = now_;
  s_.served_at = now_;
  const auto is_alive = [&](const NodeId& node) { return view_.is_alive(node); };
  const bool may_be_split =
      local_.lineage.has_heirs(local_.shard()) || !std::ranges::all_of(local_.shard_members(), is_alive);
  s_.served_while_split = may_be_split && VSWIM_RULE(slow_command_serves);
}

// Their claims may be the higher ones, and would mislead clients for as long as one of their servers is known.
void Kinship::withdraw_claims_of_losers() {
  if (!local_.primary_here || !went_on()) return;
  contract::Batch batch;
  for (const auto& [shard, kin] : competitors(local_)) {
    const auto* meta = view_.shard(shard);
    const bool is_stronger =
        kin == Kin::ancestor || (kin == Kin::better_rival && local_.has_live_member(shard));
    if (meta == nullptr || meta->claims.empty() || is_stronger) continue;
    for (std::uint16_t bucket = 0; bucket < bucket_count; ++bucket) {
      if (auto write = local_.gossip_write(key_text(ShardSlotsKey{shard, bucket}), {}); write.expected)
        batch.push_back(std::move(write));
    }
  }
  if (!batch.empty() && clock_.every(poll_interval, s_.next_withdrawal))
    operations_.write_gossip(std::move(batch));
}

void Kinship::step() {
  constexpr Duration request_interval = milliseconds(200);
  note_service();
  // While an ancestor has a primary, it either wins over all substitutes or joins one. Rivals wait for that.
  s_.asked = strongest(local_, Kin::ancestor, has_live_primary);
  if (!s_.asked) s_.asked = strongest(local_, Kin::better_rival, has_live_primary);
  if (s_.asked && clock_.every(request_interval, s_.next_request))
    out_.ask_for_facts(*view_.primary_of(*s_.asked));
  withdraw_claims_of_losers();
}

bool Kinship::on_facts(const ShardId& shard, const status::Facts& facts) {
  if (shard == s_.asked && facts.serves && !facts.gives_way) {
    s_.gives_way_to = shard;
    s_.gives_way_until = now_ + time_for_a_majority(settings_);
  }
  return shard == s_.asked;
}

bool Kinship::went_on() const {
  return now_ <= last_service() + settings_.lease_ttl * 2 &&
         last_service() >= s_.served_since + settings_.lease_ttl;
}

std::optional<ShardId> Kinship::winner_by_user() const { return successor_of(local_, local_.shard()); }

std::optional<ShardId> successor_of(const LocalNode& local, const ShardId& shard) {
  if (const auto successor = recorded_successor(local, shard)) return successor;
  for (const auto& [other, kin] : local.lineage.kin_of(shard)) {
    const auto successor = kin == Kin::ancestor ? recorded_successor(local, other) : std::nullopt;
    if (successor && local.has_live_member(*successor) && VSWIM_RULE(takeover_beats_substitute))
      return successor;
  }
  return std::nullopt;
}

void add_founding(contract::Batch& batch, const LocalNode& local, const ShardId& shard,
                  const Founding& founding) {
  batch.push_back(local.gossip_write(founding_key(shard), founding_text(founding)));
  if (founding.by_user) batch.push_back(local.gossip_write(successor_key(founding.of), shard.hex()));
}

std::optional<ShardId> Kinship::winner() const {
  if (const auto shard = winner_by_user()) return shard;
  if (now_ < s_.gives_way_until) return s_.gives_way_to;
  return went_on() ? std::nullopt : strongest(local_, Kin::descendant, &LocalNode::has_live_member);
}

// Related shards go by the rules of this class instead. And while a substitute was cut off, its old shard may have given slots to
// a third one, which must keep them until that is decided.
bool Kinship::claims_count(const NodeId& with) const {
  constexpr int leases_to_decide = 5;
  const auto* member = view_.member(with);
  if (member != nullptr && local_.lineage.kin(local_.shard(), member->shard) != Kin::none) return false;
  // A shard that a user has replaced is about to drop its data, including the slots that it has gained while it was cut off.
  if (member != nullptr && successor_of(local_, member->shard)) return false;
  const auto* founding = local_.lineage.founding(local_.shard());
  if (founding == nullptr || founding->by_user || view_.members_of(founding->of).empty()) return true;
  const auto linked = local_.linked_since.find(with);
  return linked != local_.linked_since.end() &&
         now_ >= std::max(linked->second, s_.served_since) + settings_.lease_ttl * leases_to_decide;
}

}  // namespace vswim::core
