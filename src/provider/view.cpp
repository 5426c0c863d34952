// SWIM's statuses and the shard's leases -> the contract's membership; evidence to the others; witness
// candidates.
#include <algorithm>
#include <array>

#include "base/hash.hpp"
#include "provider/state.hpp"
#include "provider/witness_candidates.hpp"
#include "shard_log/quorum.hpp"

namespace vswim::provider {

namespace {
constexpr Duration evidence_interval = milliseconds(900);  // a little below the idle tick that repeats it
constexpr Duration evidence_horizon = seconds(4);          // several repetitions may be lost

constexpr Duration proofs_interval = seconds(5);

const char* role_text(shard_log::Role role) {
  return role == shard_log::Role::data ? ":data" : role == shard_log::Role::witness ? ":witness" : ":learner";
}

bool down(swim::Status status) { return status == swim::Status::dead || status == swim::Status::left; }

// Of what is told of a member, proofs of life aside, and of those before it.
std::uint64_t digest_of(const contract::Member& member, std::uint64_t before) {
  std::array<char, 20 + 20 + 16 + 4> bytes;  // of every member at every view: no allocation
  auto at = std::copy(member.id.bytes.begin(), member.id.bytes.end(), bytes.begin());
  at = std::copy(member.shard.bytes.begin(), member.shard.bytes.end(), at);
  at = std::copy(member.address.ip.begin(), member.address.ip.end(), at);
  *at++ = static_cast<char>(member.address.port >> 8);
  *at++ = static_cast<char>(member.address.port & 0xff);
  *at++ = static_cast<char>(member.health);
  *at = static_cast<char>(member.answers_probes);
  return hash64({bytes.data(), bytes.size()}, before);
}
}  // namespace

// For half of its lease.
bool Provider::State::is_silent(Instant now, const swim::MemberView& view) const {
  const auto* seat = own_seat();
  const auto lease = seat == nullptr ? settings.shard_log.lease_ttl : seat->lease_of(view.record.id, now);
  return view.heard_at + lease / 2 <= now;
}

// Null also after long without a word: whoever would say it has not been heard, and the peer may be leased again.
const PeerLeaseState* Provider::State::ended_lease(Instant now, const NodeId& node) const {
  const auto lease = peer_leases.find(node);
  if (lease == peer_leases.end() || !lease->second.ended) return nullptr;
  const auto horizon = std::max(evidence_horizon, settings.shard_log.lease_ttl * 3);
  return lease->second.asserted + horizon > now ? &lease->second : nullptr;
}

// Members by this shard's log, and none by SWIM: they have left without its word, or came while this node was away.
std::vector<NodeId> Provider::State::members_by_log_only() const {
  std::vector<NodeId> nodes;
  const auto* seat = own_seat();
  if (seat == nullptr) return nodes;
  for (const auto& voter : seat->configuration().voters) {
    if (voter.role == shard_log::Role::witness) continue;
    const auto view = swim->find(voter.node);
    if (!view || view->record.shard != record.membership.shard) nodes.push_back(voter.node);
  }
  return nodes;
}

// Inside a shard leases alone say FAIL (rule L10), SWIM says PFAIL; across shards SWIM and evidence say both.
// A lease that ended while its holder still talks is a node that starts or stalls: FAIL only after 2 T, or a
// restart of everything would be a storm of failovers.
contract::Health Provider::State::health_of(Instant now, const swim::MemberView& view) const {
  if (view.record.id == record.node) return contract::Health::ok;
  const auto status = view.record.status;
  if (view.record.shard == record.membership.shard) {
    if (const auto* lease = ended_lease(now, view.record.id)) {
      const bool still_proven = lease->asserted + evidence_interval * 3 > now;
      if (status == swim::Status::left || has_died(view.record) || is_silent(now, view) ||
          (still_proven && lease->since + settings.shard_log.lease_ttl * 2 <= now)) {
        return contract::Health::fail;
      }
    }
    return status == swim::Status::alive ? contract::Health::ok : contract::Health::pfail;
  }
  if (down(status)) return contract::Health::fail;
  return status == swim::Status::suspect ? contract::Health::pfail : contract::Health::ok;
}

void Provider::State::publish_view(Instant now, const std::vector<swim::MemberView>& views) {
  std::vector<contract::Member> members;
  members.reserve(views.size());
  for (const auto& view : views) {
    if (view.record.status == swim::Status::forgotten) continue;
    contract::Member member;
    member.id = view.record.id;
    member.shard = view.record.shard;
    member.address = view.record.id == record.node ? self_address : view.record.address;
    member.health = health_of(now, view);
    member.suspected_at = member.health == contract::Health::ok ? Instant{} : view.changed_at;
    member.heard_at = std::max(view.heard_at, Instant{});  // known from the disk only: never
    member.answers_probes = view.record.status == swim::Status::alive && !has_died(view.record);
    members.push_back(member);
  }
  std::uint64_t digest = 0;
  for (const auto& member : members) digest = digest_of(member, digest);
  auto may_be_leased = members_by_log_only();
  std::erase_if(may_be_leased, [&](const NodeId& node) { return ended_lease(now, node) != nullptr; });
  for (const auto& node : may_be_leased) digest = hash64(node.hex(), digest);
  // Proofs of life alone are no change worth a callback more often than once in five seconds.
  if (digest == shown_digest && now - shown_at < proofs_interval) return;
  shown_digest = digest;
  shown_at = now;
  emit(contract::MembershipChanged{record.node, record.membership.shard, std::move(members),
                                   std::move(may_be_leased)});
}

void Provider::State::on_peer_lease(Instant now, const NodeId& node, bool ended) {
  auto& lease = peer_leases[node];
  if (lease.ended != ended) lease = {ended, now, now};
  lease.asserted = now;
  view_dirty = true;
  const auto* seat = own_seat();
  if (seat == nullptr || !seat->leads()) return;
  tell_evidence(node, ended);
  if (ended) accuse(now, node);
}

void Provider::State::tell_evidence(const NodeId& node, bool ended) {
  for (const auto& peer : shard_members(record.membership.shard)) {
    const auto address = address_of(peer);
    if (peer == record.node || !address) continue;
    send_control(*address, wire::LeaseEvidence{record.membership.shard, node, ended}, true);
  }
}

// A FORGET that is cut short between the seat and the tombstone leaves a member that has no seat: no voter's
// lease tells of it, so its absence does. SWIM, which alone is not believed inside a shard, has to agree.
void Provider::State::judge_unseated(Instant now) {
  auto* seat = own_seat();
  if (seat == nullptr || !seat->leads()) return;
  // The common case, and the walk below costs as much as there are members.
  if (swim->count(swim::Status::dead) + swim->count(swim::Status::left) == 0) return;
  for (const auto& node : swim->in_shard(record.membership.shard)) {
    const auto view = swim->find(node);
    if (!view || node == record.node || !down(view->record.status)) continue;
    const auto known = peer_leases.find(node);
    if (known != peer_leases.end() && known->second.ended) continue;
    seat->judge_absent(now, node);
  }
}

// A datagram may be lost and a leader may go: what was proven is told again while it holds, and whoever hears
// it no more of a member that is alive lets go of it.
void Provider::State::repeat_evidence(Instant now) {
  const auto* seat = own_seat();
  // A leader whose own deadline has passed proves nothing any more: another may grant by now (rule L10).
  if (seat == nullptr || !seat->leads() || seat->leader_deadline() <= now) return;
  for (auto& [node, lease] : peer_leases) {
    const bool news = lease.ended || lease.since + evidence_horizon * 2 > now;
    if (!news || lease.asserted + evidence_interval > now) continue;
    const auto view = swim->find(node);
    const auto* voter = shard_log::find_voter(seat->configuration(), node);
    const bool by_swim = view && view->record.shard == record.membership.shard;
    if (!by_swim && (voter == nullptr || voter->role == shard_log::Role::witness)) continue;
    lease.asserted = now;
    tell_evidence(node, lease.ended);
  }
}

// From the leader of our shard, about a member of our shard: the same proof, second hand.
void Provider::State::on_lease_evidence(Instant now, const NodeId& sender,
                                        const wire::LeaseEvidence& evidence) {
  const auto* seat = own_seat();
  if (seat == nullptr || evidence.shard != record.membership.shard || seat->leader() != sender) return;
  auto& lease = peer_leases[evidence.node];
  if (lease.ended != evidence.ended) lease = {evidence.ended, now, now};
  lease.asserted = now;
  view_dirty = true;
}

// Shard evidence for everybody: this life of the node is over. Only of a node that is silent as well.
void Provider::State::accuse(Instant now, const NodeId& node) {
  const auto view = swim->find(node);
  if (!view || node == record.node || !is_silent(now, *view)) return;
  if (view->record.status == swim::Status::alive || view->record.status == swim::Status::suspect) {
    swim->confirm_dead(now, node, view->record.life);
  }
}

std::vector<NodeId> Provider::State::shard_members(const ShardId& shard) const {
  auto nodes = swim->in_shard(shard);
  std::erase_if(nodes, [&](const auto& node) { return down(swim->find(node)->record.status); });
  return nodes;
}

// Witnesses come from other shards. The leader chooses them (shard_log/voter_choice.hpp) by where all stand.
void Provider::State::refresh_policies(Instant now, const std::vector<swim::MemberView>& views) {
  const auto contender = [&](const swim::MemberView& view) {
    const auto& id = view.record.id;
    std::array<char, 16> ip{};
    std::ranges::copy((id == record.node ? self_address : view.record.address).ip, ip.begin());
    const auto said = witness_costs.find(id);
    const auto advice = said == witness_costs.end() ? contract::WitnessCost{} : said->second;
    return shard_log::Contender{
        id, {hash64({ip.data(), ip.size()}), advice.zone, advice.cost, paths.lacks_streams(id)}};
  };
  std::vector<NodeId> dead;
  std::set<NodeId> alive_to_others;
  for (const auto& view : views) {
    if (health_of(now, view) != contract::Health::fail && !down(view.record.status)) continue;
    dead.push_back(view.record.id);
    if (view.record.status == swim::Status::alive) alive_to_others.insert(view.record.id);
  }
  std::set<NodeId> remote;
  for (const auto& [node, advice] : witness_costs) {
    if (advice.is_remote) remote.insert(node);
  }
  if (auto* seat = own_seat()) seat->set_remote(remote);
  for (auto& [shard, seat] : seats) {
    auto gone = dead;  // also for who may lead next: since when counts then
    std::vector<NodeId> elsewhere;
    for (const auto& voter : seat.configuration().voters) {
      const auto view = swim->find(voter.node);
      if (!view) gone.push_back(voter.node);  // forgotten, or left by RESET
      const bool moved = !view || swim::left_by_reset(view->record) ||
                         (view->record.status == swim::Status::alive && view->record.shard != shard);
      if (moved && voter.role != shard_log::Role::witness) elsewhere.push_back(voter.node);
    }
    seat.set_dead(now, std::move(gone), alive_to_others);
    if (!seat.leads()) continue;
    std::vector<shard_log::Contender> members, others;
    shard_log::WitnessCandidates ordered;
    for (const auto& view : views) {
      const auto one = contender(view);
      const auto* voter = shard_log::find_voter(seat.configuration(), one.node);
      const bool member = view.record.shard == shard || one.node == record.node;
      if (member || voter != nullptr) ordered.standings[one.node] = one.standing;
      if (member) {
        members.push_back(one);
      } else if (view.record.status == swim::Status::alive && !one.standing.lacks_streams &&
                 !remote.contains(one.node)) {
        others.push_back(one);
      }
    }
    for (const auto& one : best_candidates(shard, others, members)) {
      ordered.nodes.push_back(one.node);
      ordered.standings[one.node] = one.standing;
    }
    seat.set_witness_candidates(now, std::move(ordered));
    seat.set_elsewhere(now, std::move(elsewhere));
  }
}

// Of this shard's log. Its leader knows who answers, the others what SWIM says. A witness that cannot be told
// everything does not count.
std::vector<NodeId> Provider::State::silent_voters(Instant now) const {
  const auto& seat = *own_seat();
  std::vector<NodeId> silent;
  for (const auto& voter : seat.configuration().voters) {
    const auto answers = [&] {
      if (voter.node == record.node) return true;
      if (voter.role == shard_log::Role::witness && paths.lacks_streams(voter.node)) return false;
      if (seat.leads()) return seat.answers(voter.node, now);
      const auto view = swim->find(voter.node);
      return view && !down(view->record.status);
    };
    if (!answers()) silent.push_back(voter.node);
  }
  return silent;
}

// Would the shard's log find another leader if it lost this one?
bool Provider::State::log_outlives_leader(const std::vector<NodeId>& silent) const {
  const auto& seat = *own_seat();
  std::size_t left = 0;
  bool heir = false;
  for (const auto& voter : seat.configuration().voters) {
    if (!shard_log::counts(voter) || voter.node == seat.leader()) continue;
    const bool alive = std::ranges::find(silent, voter.node) == silent.end();
    left += alive ? 1 : 0;
    heir = heir || (alive && voter.role == shard_log::Role::data);
  }
  return heir && left >= shard_log::quorum_of(seat.configuration());
}

void Provider::State::publish_status(Instant now) {
  const auto* seat = own_seat();
  if (seat == nullptr) return;
  auto silent = silent_voters(now);
  ShownStatus status{
      seat->leader(), seat->configuration(),   seat->has_majority_contact(), log_outlives_leader(silent),
      seats.size(),   paths.without_streams(), paths.without_datagrams(),    foreign_seed(now)};
  if (status == last_status && silent == told_silent) return;
  told_silent = std::move(silent);
  std::size_t data = 0;
  std::size_t learners = 0;
  std::string witnesses, voters;
  for (const auto& voter : status.configuration.voters) {
    const bool answers = std::ranges::find(told_silent, voter.node) == told_silent.end();
    voters.append(voters.empty() ? "" : ",").append(voter.node.hex()).append(role_text(voter.role));
    voters += answers ? ":answers" : ":silent";
    if (voter.role == shard_log::Role::data) ++data;
    if (voter.role == shard_log::Role::learner) ++learners;
    if (voter.role != shard_log::Role::witness) continue;
    witnesses += (witnesses.empty() ? "" : ",") + voter.node.hex();
  }
  std::vector<std::pair<std::string, std::string>> fields;
  fields.emplace_back("swim_shard_leader", status.leader ? status.leader->hex() : "");
  fields.emplace_back("swim_shard_epoch", std::to_string(status.configuration.epoch.value));
  fields.emplace_back("swim_shard_data_voters", std::to_string(data));
  fields.emplace_back("swim_shard_witnesses", witnesses);
  fields.emplace_back("swim_shard_voters", voters);
  fields.emplace_back("swim_shard_majority", status.majority ? "yes" : "no");
  fields.emplace_back("swim_automatic_failover", !status.majority         ? "no: the shard has no majority"
                                                 : status.outlives_leader ? "yes"
                                                 : data + learners == 1   ? "no: the shard has no replica"
                                                 : data == 1 ? "no: no node of another shard can be a witness"
                                                             : "no: too few voters would be left");
  fields.emplace_back("swim_seats", std::to_string(status.seats));
  fields.emplace_back("swim_not_reached_by_tcp", status.without_streams);
  fields.emplace_back("swim_not_reached_by_udp", status.without_datagrams);
  fields.emplace_back("swim_seed_in_other_cluster", status.foreign_seed);
  last_status = std::move(status);
  emit(contract::ProviderStatus{std::move(fields)});
}

}  // namespace vswim::provider
