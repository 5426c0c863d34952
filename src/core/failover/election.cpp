#include "core/failover/election.hpp"

#include "base/assert.hpp"
#include "core/failover/missed_writes.hpp"
#include "core/failover/remote_copies.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

constexpr Duration exchange_timeout = milliseconds(80);
constexpr Duration retry_delay = milliseconds(200);

bool is_lost(const ClusterView& view, const NodeId& node) {
  return view.is_peer(node) ? !view.is_alive(node) : view.has_left(node);
}

Candidate in_sync_candidate(const LocalNode& local, const NodeId& node, std::uint64_t offset) {
  return {node, offset, true, 0, {}, priority_of(local, node)};
}

}  // namespace

// A node that the log has just named was alive to propose that, whatever was known of it before. Its lease is on its way.
void Election::watch_primary() {
  const auto& named = log_.primaryship();
  const bool seems_lost = named && is_lost(view_, named->node);
  if (!seems_lost) s_.trusts_primary_until = Instant::long_ago();
  if (!named || std::exchange(s_.term, named->revision) == named->revision) return;
  uses_.eligibility.end_challenge();
  s_.was_outdated = false;
  if (seems_lost) s_.trusts_primary_until = now_ + settings_.lease_ttl * 2;
}

std::optional<NodeId> Election::lost_primary() const {
  if (!local_.is_replica_role() || view_.member(local_.self()) == nullptr) return std::nullopt;
  const auto& primary = log_.primaryship()->node;
  if (uses_.eligibility.is_challenging() && uses_.eligibility.has_challenged(primary)) return primary;
  if (uses_.relocation.follows_primary() || now_ < s_.trusts_primary_until) return std::nullopt;
  return is_lost(view_, primary) ? std::optional(primary) : std::nullopt;
}

void Election::begin(const NodeId& lost) {
  if (std::exchange(s_.deposed, lost) != lost) {
    s_.turns = 0;
    s_.deposed_at = now_;
    const char* what = view_.is_peer(lost) ? " detected as failed" : " was removed";
    out_.notice("failover: primary " + local_.name_of(lost) +
                (uses_.eligibility.has_challenged(lost) ? " restarted" : what));
  }
  exchange();
}

void Election::exchange() {
  s_.phase =
      Exchanging{now_, clock_.in(copy_.is_as_loaded() ? silence_timeout(local_, true) : exchange_timeout)};
}

// A silent peer counts with the offset that it last published, but only for one turn, so that it cannot block the others.
std::vector<Candidate> Election::rivals(Instant since) const {
  std::vector<Candidate> others;
  for (const auto& peer : local_.shard_members()) {
    // A peer that has just resumed may answer before it is known to be alive.
    const auto* fresh = uses_.offsets.answer(peer, since);
    const bool is_present = peer != local_.self() && (fresh != nullptr || view_.is_alive(peer));
    if (!is_present || is_too_far_to_take_over(local_, peer)) continue;
    const bool is_newer = fresh != nullptr && supersedes(fresh->version, uses_.eligibility.version());
    if (peer == s_.deposed || (log_.in_sync() && !log_.in_sync()->value.nodes.contains(peer) && !is_newer))
      continue;
    const auto term = view_.info(peer) != nullptr ? view_.info(peer)->loaded_reign : 0;
    if (fresh != nullptr && fresh->may_stand)
      others.push_back({peer, fresh->offset, fresh->synced, term, fresh->version, priority_of(local_, peer)});
    if (const auto known = view_.offset(peer); fresh == nullptr && known && known->may_stand && s_.turns == 0)
      others.push_back(in_sync_candidate(local_, peer, known->offset));
  }
  return others;
}

// Whether a listed node may have kept running with the confirmed writes that this one may lack. If this node is not listed, a
// listed one that has restarted also counts, unless it is known to have less. Any holder counts if it has more.
bool Election::another_has_confirmed(Instant since) const {
  if (!VSWIM_RULE(in_sync) || !log_.in_sync() || uses_.confirmed.is_in_memory()) return false;
  return std::ranges::any_of(uses_.confirmed.holders(), [&](const NodeId& node) {
    if (node == s_.deposed) return false;  // It has said that it has restarted.
    const auto* said = uses_.offsets.answer(node, since);
    if (said == nullptr) return true;
    if (can_keep(local_, node) && supersedes(said->version, uses_.eligibility.version())) return true;
    if (!log_.in_sync()->value.nodes.contains(node)) return false;
    if (supersedes(uses_.eligibility.version(), said->version)) return false;
    // Listed replicas that have all just got in sync must not wait for each other.
    if (said->synced) return !(copy_.is_current() && engine_.offset >= said->offset && is_listed(local_));
    const bool has_nothing =
        local_.says(node, &NodeInfo::compares_versions) && !said->may_stand && said->offset == 0;
    return !is_listed(local_) && (said->version.known() || !has_nothing);
  });
}

// This copy may be much older than the one in another region, which the next sync would replace. A user has to choose then,
// even if the link fails meanwhile.
bool Election::another_region_has_more() {
  s_.was_outdated |= uses_.eligibility.may_be_outdated();
  return s_.was_outdated && std::ranges::any_of(local_.shard_members(), [&](const NodeId& peer) {
           const auto* said = uses_.offsets.answer(peer, Instant::long_ago());
           return said != nullptr && has_newer_remote_copy(local_, peer, said->version);
         });
}

// An empty primary waits for a manual failover if the replica with its data may not take over. An outdated copy must not end that
// wait, because it would overwrite that replica.
bool Election::another_has_missed_less(Instant since) const {
  if (!uses_.eligibility.is_challenging_empty_primary() || !is_known_outdated(local_) ||
      !VSWIM_RULE(missed_writes_yields))
    return false;
  if (log_.went_on_empty()) return false;  // The newer copies are those of the empty primary.
  return std::ranges::any_of(local_.shard_members(), [&](const NodeId& peer) {
    const auto* said = uses_.offsets.answer(peer, since);
    return said != nullptr && supersedes(said->version, copy_.version());
  });
}

// A replica waits for better ones for some turns, and then stands itself. The holder of a newer file gets more turns, because it
// first gives the primary 3 s to come back.
void Election::decide(Instant since) {
  constexpr Duration turn_per_rank = milliseconds(250);
  constexpr std::uint32_t most_turns = 8, most_turns_for_file = 24;
  VSWIM_ASSERT(local_.is_replica_role() && !local_.is_stopping(), "only a running replica stands");
  const Candidate self{local_.self(),       candidate_offset(local_),    uses_.eligibility.is_synced(),
                       loaded_term(local_), uses_.eligibility.version(), priority_of(local_, local_.self())};
  const auto others = rivals(since);
  const auto rank = rank_of(self, others);
  const auto has_newer_file = [&](const Candidate& one) {
    return !one.synced && supersedes(one.version, self.version);
  };
  if (rank > 0 &&
      s_.turns < (std::ranges::any_of(others, has_newer_file) ? most_turns_for_file : most_turns)) {
    ++s_.turns;
    s_.phase = Waiting{clock_.in(turn_per_rank * rank)};
  } else if (another_has_confirmed(since) || another_region_has_more() || another_has_missed_less(since) ||
             !propose()) {
    s_.phase = Waiting{clock_.in(retry_delay)};
  } else {
    out_.notice("failover: starting an election for this shard with replication offset " +
                std::to_string(self.offset));
    s_.phase = Proposing{};
  }
}

// A file without keys may be older than the data of the lost primary, which then takes over again if it returns in time.
bool Election::propose() {
  const bool is_empty = copy_.is_as_loaded() && engine_.keys == 0 && VSWIM_RULE(elected_empty);
  auto records = is_empty ? uses_.restart.emptiness_record(true) : contract::Batch{};
  if (VSWIM_RULE(missed_writes_unseen)) records.push_back(unchanged_served_record(local_));
  return uses_.proposer.propose(
      local_.self(), [this](const auto& done) { on_proposed(done); }, std::move(records));
}

void Election::on_proposed(const contract::Completed& done) {
  VSWIM_ASSERT(holds<Proposing>(s_.phase), "an election waits for the outcome of its proposal");
  if (succeeded(done)) {
    uses_.restart.on_elected();
    s_.phase = Idle{};
    return out_.notice("failover: elected, the shard's log names this node primary" + revision_suffix(done));
  }
  uses_.restart.delay_proposals(retry_delay);
  s_.phase = Waiting{clock_.in(retry_delay)};
  if (done.outcome != contract::Outcome::stale)
    out_.notice("failover: no answer from the shard's log yet (" + done.text + "), trying again");
}

void Election::step() {
  const auto lost = lost_primary();
  uses_.eligibility.set_primary_lost(lost.has_value());
  if (!lost) s_.deposed.reset();
  bool may_stand = lost && local_.engine.is_known() && !local_.is_stopping();
  if (may_stand) {
    const auto obstacle = uses_.eligibility.why_not_succeed();
    if (std::exchange(s_.obstacle, obstacle) != obstacle && !obstacle.empty())
      out_.warn("failover: this replica is not eligible for promotion: " + obstacle);
    may_stand = obstacle.empty() && !uses_.last_writes.are_arriving();
  }
  if (holds<Proposing>(s_.phase)) return;  // The proposal may still be committed.
  if (!may_stand) return void(s_.phase = Idle{});
  if (is_idle()) begin(*lost);
  if (const auto* waiting = std::get_if<Waiting>(&s_.phase); waiting != nullptr && clock_.due(waiting->until))
    exchange();
  auto* exchanging = std::get_if<Exchanging>(&s_.phase);
  if (exchanging == nullptr) return;
  const Instant since = exchanging->since;
  if ((copy_.is_as_loaded() || is_known_outdated(local_)) && peer_is_loading_files(local_))
    exchanging->deadline = clock_.in(silence_timeout(local_, true));
  // Replicas with more data may seem to have failed because this one was cut off, or because they are frozen for a moment.
  const Instant last_deadline =
      std::max(since + settings_.lease_ttl * 2, s_.deposed_at + silence_timeout(local_, false));
  const auto is_silent = [&](const NodeId& peer) {
    return peer != local_.self() && peer != s_.deposed && uses_.offsets.answer(peer, since) == nullptr;
  };
  const auto is_awaited = [&](const NodeId& peer) {
    if (!is_silent(peer)) return false;
    const bool may_have_more = local_.is_remote(peer)
                                   ? uses_.eligibility.may_be_outdated()
                                   : is_known_outdated(local_) && VSWIM_RULE(missed_writes_election);
    if (!may_have_more && is_too_far_to_take_over(local_, peer)) return false;
    const Duration round_trip = regions_differ(settings_.region, local_.region_of(peer))
                                    ? contract::max_region_round_trip(settings_.lease_ttl)
                                    : Duration{};
    return (view_.is_alive(peer) && !clock_.due(exchanging->deadline + round_trip)) ||
           (may_have_more && !clock_.due(last_deadline));
  };
  // A primary that has left may have joined a successor of this shard. Writes here would then be lost.
  const bool awaits_news = is_in_unknown_shard(local_, *lost) && VSWIM_RULE(region_election_news) &&
                           !clock_.due(s_.deposed_at + settings_.lease_ttl);
  if (!awaits_news && std::ranges::none_of(local_.shard_members(), is_awaited)) {
    const auto remote = awaited_remote_copies(local_, is_silent);
    if (remote.empty()) return decide(since);
    exchanging->waiting_note(out_, NoteLevel::warning, "failover: " + remote_wait_warning(local_, remote));
  }
  uses_.offsets.request(since);
}

void Election::advise_rank() {
  constexpr std::uint32_t never = 1'000;
  if (!local_.engine.is_known() || view_.member(local_.self()) == nullptr) return;
  std::uint32_t rank = never;
  // A server that has started as a primary is likely to resume, so it should not be the last to lead the log.
  const bool is_ready = copy_.grade() == CopyGrade::replicated || !engine_.is_replica;
  if (local_.heads_shard()) {
    rank =
        local_.holds_writes_to_stop() ? 1 : 0;  // One that is about to stop must not become the only voter.
  } else if (why_not_stand(engine_, is_ready, settings_).empty() && !local_.is_remote(local_.self())) {
    std::vector<Candidate> others;
    for (const auto& peer : local_.shard_members()) {
      const auto known = view_.offset(peer);
      const bool is_primary = log_.primaryship() && log_.primaryship()->node == peer;
      if (peer != local_.self() && known && known->may_stand && !is_primary)
        others.push_back(in_sync_candidate(local_, peer, known->offset));
    }
    // It uses its published offset, so that all members compute the same order.
    const auto own = view_.offset(local_.self());
    rank = 1 + rank_of(in_sync_candidate(local_, local_.self(), own ? own->offset : engine_.offset), others);
  }
  if (std::exchange(s_.advised_rank, rank) != rank) out_.operate(contract::StandFirst{rank});
}

}  // namespace vswim::core
