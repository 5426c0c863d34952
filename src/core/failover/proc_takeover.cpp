// CLUSTER FAILOVER TAKEOVER: a user's word that the majority of this shard's voters is gone. The log is asked
// first, as by FORCE. When it gives no answer this node, a replica or the primary itself, leaves it (its seat
// there stays a plain voter) and founds a shard of its own with its data, the heir, in whose log it claims
// the slots above every claim it ever saw: a new epoch for the routing of everybody. Gossip tells whoever is
// left of the old shard, or comes back after all: it serves nothing any more and becomes the heir's replica.
// Who does not hear it, because nobody who knows can be reached, serves on, until the two meet. Who gives way
// tells what it drops. A substitute (proc_substitute.cpp) is founded and followed in the same way.
#include <algorithm>
#include <iterator>

#include "base/mutation.hpp"
#include "core/data/discarded_writes.hpp"
#include "core/failover/takeover.hpp"
#include "core/set/set.hpp"
#include "core/slots/slot_batch.hpp"

namespace vswim::core {

namespace {

// In the global gossip: which shard took this one over.
std::string heir_key(const ShardId& shard) { return "shard:" + shard.hex() + ":heir"; }

bool has_to_wait(const Machine& m) {
  return a_node_moves(m) || m.stands_aside() || !m.engine.known || m.engine.report.loading ||
         m.end.phase != EndState::Phase::idle || m.now < m.own_move.next_try;
}

// Whoever of the old shard is there after all has heard of it, and stopped serving, before this node is
// primary.
void found_shard(Machine& m, const Founding& founding) {
  const auto& own = m.view.own_shard();
  contract::Batch batch{{founding_key(own), founding_text(founding), std::nullopt}};
  const auto key = heir_key(founding.of);
  if (founding.by_user) batch.push_back({key, own.hex(), m.view.global().revision(key)});
  // After a crash, the server needs this to know that its files belong to an ancestor of its shard.
  save_gossip(m, std::move(batch));
  delay_bootstrap(m, m.settings.lease_ttl);
}

std::optional<ShardId> heir_by_a_user(const Machine& m) {
  constexpr int takeovers_max = 100;  // one after the other; a circle would be a peer's nonsense
  std::optional<ShardId> heir;
  for (int i = 0; VSWIM_RULE(heir) && i < takeovers_max; ++i) {
    const auto* text = m.view.global().value(heir_key(heir.value_or(m.view.own_shard())));
    const auto next = text == nullptr ? std::nullopt : ShardId::parse(*text);
    if (!next) return heir;
    heir = next;
  }
  return std::nullopt;
}

// The server's own offset starts again when it loads an append-only file, so versions count where there are any.
std::uint64_t bytes_beyond(const Machine& m, const Founding& parting) {
  const DataVersion own = m.view.own_shard() == parting.of ? m.copy.version() : DataVersion{};
  const Age age = compare(own, parting.version);
  if (age == Age::equal) return 0;
  if (age == Age::newer)
    return own.offset > parting.version.offset ? own.offset - parting.version.offset : own.offset;
  return m.engine.report.offset - std::min(m.engine.report.offset, parting.offset);
}

// What this node has beyond the point where the two shards parted; absent: nothing that it knows of.
std::optional<status::Event> loss_by_following(const Machine& m, const ShardId& heir) {
  const auto* parting = m.takeovers.lineage.parting(m.view.own_shard(), heir);
  const std::uint64_t bytes = parting == nullptr ? 0 : bytes_beyond(m, *parting);
  if (bytes == 0) return std::nullopt;
  auto event = discard_event(m, heir);
  event.bytes = bytes;
  event.since_ms = std::min(parting->since_ms, event.at_ms);
  return event;
}

// The last one of a shard takes along what gossip says of it, unless later shards are related through it.
void forget_shard(Machine& m, const ShardId& shard) {
  const auto key = founding_key(shard);
  const auto revision = m.view.global().revision(key);
  if (revision && !m.takeovers.lineage.has_heirs(shard))
    write_gossip(m, contract::Scope::global, {{key, std::nullopt, revision}});
}

}  // namespace

Duration time_for_a_majority(const Machine& m) { return m.settings.lease_ttl + seconds(1); }

void leave_with_slots(Machine& m, bool by_user) {
  m.takeovers.stays_cluster = is_enabled_as_cluster(m);
  SlotSet taken = m.log.slots().owned();
  // Without a majority a restarted server does not see its log, but a set has only one shard with data.
  if (m.table.slotless && !m.settings.arbiter) taken.set();
  for (std::size_t slot = 0; slot < slot_count; ++slot) {
    const auto owner = m.table.owner[slot];
    if (owner != RoutingTable::unowned && owner == m.table.own_route) taken.set(slot);
  }
  if (cutover::was_demoted(m)) taken.reset();  // Its saved gossip may be older than that.
  const auto slots = "this node founds a shard of its own with the " + std::to_string(taken.count()) +
                     " slots of the old one. ";
  m.note(NoteLevel::warning,
         by_user ? "failover: TAKEOVER without a majority: " + slots +
                       "What is left of that one is to follow; what only it has is lost"
                 : "failover: no majority, and swim.serve-without-majority is set: " + slots +
                       "If that one serves elsewhere, what is written here is dropped when they meet");
  const auto& old = m.view.own_shard();
  const Founding founding{old,
                          m.engine.report.offset,
                          status::unix_ms(m, std::min(m.now, m.substitute.leaseless_since)),
                          m.view.primary_of(old) == m.view.self(),
                          by_user,
                          m.copy.version(),
                          taken,
                          m.takeovers.stays_cluster};
  stand_aside(m, move_node(m, contract::RemoveFromShard{{}, m.view.self()},
                           [founding](Machine& machine, const contract::Completed& done) {
                             if (done.outcome == contract::Outcome::ok) return found_shard(machine, founding);
                             machine.note(NoteLevel::warning, "failover: TAKEOVER failed: " + done.text);
                           },
                           {}));
}

void note_founding(Machine& m, const contract::Register& reg) {
  m.takeovers.lineage.apply(reg.key, reg.value);
}

void forget_foundings(Machine& m) { m.takeovers = {}; }

contract::Batch inherited_registers(const Machine& m) {
  const auto* founding = m.takeovers.lineage.founding(m.view.own_shard());
  if (founding == nullptr) return {};
  auto batch = claim_batch(m, founding->slots);
  if (founding->is_enabled) batch.push_back({std::string(enabled_key), "yes", std::nullopt});
  std::ranges::move(cutover::inherited_records(m, founding->slots), std::back_inserter(batch));
  return batch;
}

std::optional<ShardId> heir_of_own_shard(const Machine& m) {
  const auto heir = heir_by_a_user(m);
  return heir ? heir : stronger_kin(m);
}

void follow_heir(Machine& m) {
  if (m.log.primaryship() && !a_node_moves(m)) m.takeovers.stays_cluster = false;
  const auto heir = heir_of_own_shard(m);
  if (!heir) return;
  const bool by_user = heir_by_a_user(m).has_value();
  on_lease_lost(m, by_user ? "a user has founded another shard in place of this one"
                           : "another shard serves in place of this one");
  // Its founder names itself only while it is the only member.
  const auto* published = m.view.shard(*heir);
  if (has_to_wait(m) || published == nullptr || !published->primary || !m.view.primary_of(*heir)) return;
  m.note(NoteLevel::warning, m.name_of(*heir) +
                                 (by_user ? " was founded in place of this one by CLUSTER FAILOVER TAKEOVER"
                                          : " serves in place of this one (swim.serve-without-majority)") +
                                 ": following it");
  const auto old = m.view.own_shard();
  const auto& named = m.log.primaryship();
  const auto* member = named ? m.view.member(named->node) : nullptr;
  // The whole cluster hears of a loss from one server: the primary, if that is there.
  const bool to_all =
      member == nullptr || member->id == m.view.self() || member->health != contract::Health::ok;
  move_by_itself(m, *heir, [=, loss = loss_by_following(m, *heir), last = m.only_member()](Machine& machine) {
    if (loss) log_discard(machine, *loss);
    if (loss && to_all) publish_discard(machine, *heir, *loss);
    if (last) forget_shard(machine, old);
  });
}

}  // namespace vswim::core
