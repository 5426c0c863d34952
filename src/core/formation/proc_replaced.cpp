// A server that lost its disk comes back as a new one. The old one is gone for good then, and forgotten, so that
// nobody has to type its id.
#include <algorithm>

#include "core/formation/formation.hpp"
#include "core/machine.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration gone_for = seconds(30);  // who only has another address now is back by then

constexpr Duration told_late =
    seconds(10);  // what others say of a lost one may come when its successor is there

// The same name and port; where names are not announced, the same address.
bool same_place(const Machine& m, const contract::Member& a, const contract::Member& b) {
  const auto* one = m.view.info(a.id);
  const auto* other = m.view.info(b.id);
  if (one == nullptr || other == nullptr || one->hostname != other->hostname) return false;
  const bool same_client_address = !one->client_ipv4.empty() && one->client_ipv4 == other->client_ipv4 &&
                                   one->client_port == other->client_port &&
                                   one->client_tls_port == other->client_tls_port;
  if (one->hostname.empty() && !same_client_address) return a.address == b.address;
  return one->port == other->port && (one->port != 0 || one->tls_port == other->tls_port);
}

bool lives(const contract::Member& member) { return member.health == contract::Health::ok; }

// Where nobody has, the shard may have given its slots away, and its servers come back as they were. Forgotten they would
// begin anew, and a majority of such could form a second cluster.
bool others_have_its_data(const Machine& m, const contract::Member& gone) {
  return std::ranges::any_of(m.view.members(), [&](const auto& entry) {
    return lives(entry.second) && entry.second.shard == gone.shard;
  });
}

// When servers are replaced faster than `gone_for`, none of them lives long enough to forget anybody, and the shard would fill up.
Duration patience_with(const Machine& m, const contract::Member& gone) {
  constexpr std::ptrdiff_t failed_members_max = 16;
  const auto failed = std::ranges::count_if(m.view.members_of(gone.shard),
                                            [&](const NodeId& id) { return !m.view.is_alive(id); });
  return failed > failed_members_max ? Duration{} : gone_for;
}

bool is_replaced(const Machine& m, const NodeId& node, Duration patience = gone_for) {
  const auto gone = m.formation.gone_since.find(node);
  return gone != m.formation.gone_since.end() && m.now >= gone->second + patience &&
         successor_of(m, *m.view.member(node));
}

}  // namespace

// Servers may announce a service's name together. So whoever is there now is the only one, and came later.
std::optional<NodeId> successor_of(const Machine& m, const contract::Member& gone) {
  std::optional<NodeId> there;
  for (const auto& [id, member] : m.view.members()) {
    if (!lives(member) || !same_place(m, gone, member)) continue;
    if (there) return std::nullopt;
    there = id;
  }
  if (!there) return std::nullopt;
  const auto linked = m.linked_since.find(*there);
  const auto since = linked == m.linked_since.end() ? m.started : linked->second;
  return gone.heard_at < since + told_late ? there : std::nullopt;
}

void forget_replaced(Machine& m) {
  auto& since = m.formation.gone_since;
  std::map<NodeId, Instant> gone;
  for (const auto& [id, member] : m.view.members()) {
    if (member.health != contract::Health::fail) continue;
    const auto known = since.find(id);
    gone[id] = known == since.end() ? m.now : known->second;
  }
  since = std::move(gone);
  if (!acts_for_cluster(m) || a_node_moves(m)) return;
  for (auto& [id, gone_at] : since) {
    const bool needless =
        m.table.slotless || is_arbiter(m, id) || others_have_its_data(m, *m.view.member(id));
    if (!needless || !is_replaced(m, id, patience_with(m, *m.view.member(id)))) continue;
    gone_at = m.now;  // tried again after as long
    m.note(NoteLevel::notice,
           m.name_of(id) + " has lost its disk, and another server is in its place: forgotten");
    move_node(m, contract::RemoveFromCluster{{}, id, false, false},
              [node = id](Machine& machine, const contract::Completed& done) {
                if (done.outcome == contract::Outcome::ok) delete_node_register(machine, node);
              },
              {});
  }
}

void renew_lost_set(Machine& m) {
  constexpr Duration job_limit = seconds(10);
  const auto shard = m.owner_of(0);
  const auto replaced = [&](const NodeId& node) { return is_replaced(m, node); };
  if (!shard || !std::ranges::all_of(m.view.members_of(*shard), replaced)) return;
  const auto founders = founders_of_set(m, servers_here(m));
  if (founders.empty() || std::ranges::min(founders, {}, &PlacedServer::id).id != m.view.self()) return;
  m.note(NoteLevel::warning,
         "all servers of the set have lost their disks: it begins anew with this server's data");
  SlotJob job;
  job.add.set();
  change_slots(m, std::move(job), job_limit);
}

}  // namespace vswim::core
