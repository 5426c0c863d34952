#include "core/failover/substitution.hpp"

#include <tuple>

#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

constexpr Duration round_interval = milliseconds(100);
constexpr int rounds_needed = 5;

enum Fitness : std::uint8_t { unfit, loaded, in_sync, primary };

// This is a total order, unlike the comparison of versions, so that servers never wait for each other in a circle. The offset of a
// primary may grow while the responses travel, so its role ranks above the offset.
auto rank_as_substitute(std::uint64_t fitness, const DataVersion& version, std::uint64_t offset) {
  return std::tuple(fitness != unfit, version.term, fitness == primary,
                    version.term == 0 ? 0 : version.offset, fitness, offset);
}

// It goes by gossip, which may be newer than what this node has of the log.
std::optional<NodeId> other_primary(const LocalNode& local) {
  const auto* meta = local.view.shard(local.shard());
  const bool is_other = meta != nullptr && meta->primary && meta->primary != local.self();
  return is_other && local.view.is_peer(*meta->primary) ? meta->primary : std::nullopt;
}

}  // namespace

// A node without data never substitutes, because it would empty those that come back.
std::uint64_t Substitution::fitness() const {
  if (!settings_.serve_without_majority || settings_.arbiter || !local_.engine.is_known()) return unfit;
  if (local_.is_stopping() || !uses_.eligibility.why_not_force().empty()) return unfit;
  const bool is_named = view_.primary_of(local_.shard()) == local_.self();
  const bool has_slots = log_.slots().owns_any() || uses_.policy.slots_to_carry().any();
  if (!has_slots || (!is_named && (settings_.replica_no_failover || local_.is_remote(local_.self()))))
    return unfit;
  return !copy_.is_current() ? loaded : is_named ? primary : in_sync;
}

bool Substitution::has_waited_enough() const {
  constexpr Duration start_of_others = seconds(10);  // after a loss of power
  if (local_.leased() || fitness() == unfit || operations_.is_moving_node() || uses_.kinship.winner())
    return false;
  // A node that was forgotten is alone.
  if (uses_.manual.mode() == ManualFailover::Mode::takeover || local_.alone()) return false;
  if (copy_.is_as_loaded() && !clock_.due(local_.started + start_of_others + settings_.lease_ttl))
    return false;
  return clock_.due(uses_.kinship.leaseless_since() + time_for_a_majority(settings_) -
                    round_interval * rounds_needed);
}

// Others reach the primary, and this node does not. That one may be serving, and clients would be led to both in turn.
bool Substitution::only_link_is_broken(const Poll& poll) const {
  const auto node = other_primary(local_);
  return node && poll.is_heard && view_.member(*node)->health == contract::Health::ok &&
         uses_.offsets.answer(*node, now_ - round_interval * rounds_needed) == nullptr;
}

void Substitution::send_round() {
  constexpr std::size_t most_strangers = 3;
  std::vector<NodeId> strangers;
  for (const auto& [id, member] : view_.members()) {
    if (member.shard != local_.shard() && member.health == contract::Health::ok) strangers.push_back(id);
  }
  for (std::size_t i = 0; i < std::min(most_strangers, strangers.size()); ++i) {
    std::swap(strangers[i], strangers[i + rng_.below(strangers.size() - i)]);
    out_.ask_for_facts(strangers[i]);
  }
  for (const auto& node : local_.shard_members()) {
    if (node != local_.self()) out_.ask_for_facts(node);
  }
  for (const auto& [shard, kin] : local_.lineage.kin_of(local_.shard())) {
    if (const auto founder = view_.primary_of(shard); founder && kin == Kin::descendant)
      out_.ask_for_facts(*founder);
  }
  if (const auto node = other_primary(local_)) out_.send(*node, OffsetQuestion{local_.shard()});
}

void Substitution::ask_unheard() {
  std::erase_if(unheard_, [&](const ShardId& shard) { return view_.members_of(shard).empty(); });
  if (unheard_.empty() || !clock_.every(Kinship::poll_interval, next_roll_call_)) return;
  for (const auto& shard : unheard_) {
    if (const auto node = view_.primary_of(shard); node && view_.is_alive(*node)) out_.ask_for_facts(*node);
  }
}

void Substitution::step() {
  ask_unheard();
  if (!has_waited_enough()) return s_.poll.reset();
  if (!clock_.every(round_interval, s_.next_round)) return;
  if (s_.poll && s_.poll->rounds == rounds_needed) {
    if (const Poll poll = *std::exchange(s_.poll, {}); !poll.is_needless && !only_link_is_broken(poll)) {
      for (const auto& [shard, members] : view_.shards()) {
        if (shard != local_.shard()) unheard_.insert(shard);
      }
      return uses_.founder.found(false);
    }
  }
  if (!s_.poll) s_.poll = Poll{};
  ++s_.poll->rounds;
  send_round();
}

void Substitution::on_facts(const NodeId& from, const status::Facts& facts) {
  const auto& shard = view_.member(from)->shard;
  const bool is_peer = view_.is_peer(from);
  if (s_.poll) s_.poll->is_heard = true;
  out_.invalidate_routing(unheard_.erase(shard) != 0);
  if (uses_.kinship.on_facts(shard, facts) || !s_.poll) return;
  if (!is_peer && local_.lineage.kin(local_.shard(), shard) != Kin::descendant) return;
  // The terms of another shard's log, or those that only one side knows, say nothing.
  const bool by_version = is_peer && accepts_versions(local_, from);
  const auto other =
      rank_as_substitute(facts.fitness, by_version ? facts.version : DataVersion{}, facts.offset);
  const auto own =
      rank_as_substitute(fitness(), by_version ? copy_.version() : DataVersion{}, candidate_offset(local_));
  const bool is_better = other > own || (other == own && from < local_.self());
  // A remote replica never substitutes, but an old file must not replace its copy.
  s_.poll->is_needless |=
      by_version && fitness() == loaded && has_newer_remote_copy(local_, from, facts.version);
  // A founder has a lease for a while before it serves, and claims the slots.
  s_.poll->is_needless |= is_better || (facts.lease_ms > 0 && (is_peer || !facts.serves));
}

}  // namespace vswim::core
