// Which servers have a set's data: the one that it begins with, and those that may copy it.
#include <algorithm>
#include <iterator>
#include <utility>

#include "core/failover/standing.hpp"
#include "core/machine.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

void tell_once(Machine& m, NoteLevel level, const std::string& text) {
  if (m.set.told != text) m.note(level, text);
  m.set.told = text;
}

// How the files that one server has loaded relate to those of another. Terms only count within one shard.
Age compare_brought(const NodeInfo& one, const NodeInfo& other) {
  if (!one.brought_from.is_nil() && one.brought_from == other.brought_from)
    return compare(one.brought, other.brought);
  const auto without_term = [](const DataVersion& v) { return DataVersion{v.history, 0, v.offset, v.final}; };
  return compare(without_term(one.brought), without_term(other.brought));
}

bool has_all_of(const NodeInfo& one, const NodeInfo& other) {
  const Age age = compare_brought(one, other);
  return age == Age::newer || age == Age::equal;
}

// It is empty if their copies cannot be compared.
std::vector<PlacedServer> with_newest_copy(const Machine& m, const std::vector<PlacedServer>& servers) {
  std::vector<PlacedServer> newest;
  std::ranges::copy_if(servers, std::back_inserter(newest), [&](const PlacedServer& one) {
    return std::ranges::all_of(servers, [&](const PlacedServer& other) {
      return one.id == other.id || has_all_of(*m.view.info(one.id), *m.view.info(other.id));
    });
  });
  return newest;
}

std::vector<PlacedServer> most_preferred(const Machine& m, std::vector<PlacedServer> servers) {
  const auto preference = [&](const PlacedServer& server) { return preference_of(m, server.id); };
  const auto best = preference(*std::ranges::min_element(servers, {}, preference));
  std::erase_if(servers, [&](const PlacedServer& server) { return preference(server) != best; });
  return servers;
}

// If no server finds itself among its seeds, their addresses are translated, and every server counts.
std::size_t seeds_among(const Machine& m, const std::vector<PlacedServer>& servers) {
  const auto named = std::ranges::count_if(servers, [&](const PlacedServer& server) {
    const auto* info = m.view.info(server.id);
    return info == nullptr || !info->is_no_seed;
  });
  return named == 0 ? servers.size() : static_cast<std::size_t>(named);
}

}  // namespace

bool is_arbiter(const Machine& m, const NodeId& node) {
  const auto* info = m.view.info(node);
  return info != nullptr && info->arbiter;
}

bool may_keep_set(const Machine& m, const NodeId& node) {
  const auto* info = m.view.info(node);
  return info != nullptr && info->slotless && !info->arbiter;
}

// A release that knows no sets would hide all databases but one as their primary. A user may have made it a member: it votes.
bool gets_no_data(const Machine& m, const ServerAddress& asker) {
  const auto members = m.table.slotless ? members_at(m, asker, true) : std::vector<NodeId>{};
  return !members.empty() && std::ranges::all_of(members, [&](const NodeId& node) {
    const auto* info = m.view.info(node);
    return info != nullptr && !info->takes_wishes;
  });
}

bool set_forms_itself(const Machine& m) { return m.table.slotless && !cutover::awaits_slots(m); }

bool is_finding_place(const Machine& m) {
  constexpr Duration while_somebody_looks = seconds(30);
  return set_forms_itself(m) && m.now < m.started + while_somebody_looks && m.only_member() &&
         !m.log.slots().owns_any() && !(m.settings.arbiter && every_slot_has_owner(m));
}

std::optional<bool> brings_keys(const Machine& m) {
  const bool has_place = m.log.slots().owns_any() || (cluster_has_slots(m) && !m.only_member());
  if (!set_forms_itself(m) || !m.engine.known || m.engine.report.loading || has_place) return std::nullopt;
  return m.engine.report.keys > 0;
}

// A majority keeps a second set from forming. All are waited for, since the last one may be the one that has the data.
std::vector<PlacedServer> founders_of_set(Machine& m, std::vector<PlacedServer> servers) {
  const auto waits = [&](const std::string& why) {
    tell_once(m, NoteLevel::notice, "the set forms when " + why);
    return std::vector<PlacedServer>{};
  };
  if (m.settings.seeds == Settings::unknown_seeds)
    return waits("the names in swim.seeds have been looked up");
  if (const auto seeds = seeds_among(m, servers); seeds < m.settings.seeds)
    return waits("all " + std::to_string(m.settings.seeds) +
                 " servers of swim.seeds see each other, and this one sees " + std::to_string(seeds) +
                 " of them, itself included");
  if (servers.size() < 2)
    return waits("a second server is there: name both in swim.seeds, or CLUSTER MEET it");
  std::vector<PlacedServer> empty, with_functions, with_keys;
  for (auto& server : servers) {
    const auto* info = m.view.info(server.id);
    if (info != nullptr && !may_keep_set(m, server.id)) continue;
    if (info == nullptr || !info->brings_keys)
      return waits(m.name_of(server.id) + " has told whether it has keys");
    auto& without_keys = info->brings_functions ? with_functions : empty;
    (*info->brings_keys ? with_keys : without_keys).push_back(std::move(server));
  }
  auto newest = with_newest_copy(m, with_keys);
  if (newest.empty() && !with_keys.empty())
    return waits("only one server has keys, and both " + m.name_of(with_keys[0].id) + " and " +
                 m.name_of(with_keys[1].id) +
                 " have some. It is not known which copy is the newest: say FLUSHALL to those whose data is "
                 "not wanted");
  if (with_keys.empty() && with_functions.empty() && empty.empty())
    return waits("a server with swim.slots no is there that is no arbiter");
  m.set.told.clear();
  if (!newest.empty()) return most_preferred(m, std::move(newest));
  return most_preferred(m, with_functions.empty() ? empty : with_functions);
}

bool is_outdated_by_set(const Machine& m) {
  const auto shard = m.owner_of(0);
  const auto primary = shard ? m.view.primary_of(*shard) : std::nullopt;
  const auto* theirs = primary ? m.view.info(*primary) : nullptr;
  const auto* own = m.view.info(m.view.self());
  return theirs != nullptr && own != nullptr && has_all_of(*theirs, *own);
}

void warn_if_arbiter_has_data(Machine& m) {
  if (m.settings.arbiter && m.log.slots().owns_any() && !std::exchange(m.set.warned_of_arbiter, true))
    m.note(NoteLevel::warning, "this server " + std::string(arbiter_with_data));
}

void note_left_out(Machine& m) {
  tell_once(m, NoteLevel::warning,
            "this server has keys that are not the set's, and serves nothing: after FLUSHALL here it becomes "
            "a replica");
}

}  // namespace vswim::core
