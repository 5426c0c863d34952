#include "core/cutover/successors.hpp"

#include <algorithm>
#include <string>
#include <tuple>

#include "base/mutation.hpp"
#include "core/failover/failover.hpp"
#include "core/source/server_state.hpp"

namespace vswim::core::cutover {

namespace {

using Entry = const Reports::value_type*;

bool ranks_before(Entry a, Entry b) {
  const auto precedence = [](Entry one) {
    const auto& report = one->second;
    return std::tuple(report.reached != Stage::none, report.copy == CopyKind::withheld,
                      report.copy != CopyKind::none);
  };
  const auto candidate = [](Entry one) {
    const auto& [node, report] = *one;
    if (!VSWIM_RULE(cutover_newest_copy)) return Candidate{node};
    return Candidate{node, report.version.offset, report.is_linked, 0, report.version};
  };
  return precedence(a) != precedence(b) ? precedence(a) > precedence(b)
                                        : stands_before(candidate(a), candidate(b));
}

// A server that has restarted while the source was gone may not know its primary. Its history shows whose copy it has.
std::string primary_of(const Report& report, const Reports& reports) {
  if (!report.primary.empty() || !report.version.known() || report.follower) return report.primary;
  const auto same = std::ranges::find_if(reports, [&](const auto& other) {
    return !other.second.primary.empty() && other.second.version.history == report.version.history;
  });
  return same == reports.end() ? "" : same->second.primary;
}

// The old primary appended each write before it sent it. Its file has no version, but it has all that another file can have.
// Its dump may be of a later history, but a restart from a dump continues the offset.
Entry old_primary_with_newer_file(const Report& follower, const Reports& reports,
                                  const HasAddress& has_address) {
  if (!has_address || follower.lag || follower.reached != Stage::none || follower.copy == CopyKind::withheld)
    return nullptr;
  const auto found = std::ranges::find_if(reports, [&](const auto& entry) {
    const auto& [node, report] = entry;
    const bool is_later = report.copy == CopyKind::ordinary && follower.version.known() &&
                          report.version.offset > follower.version.offset;
    return (is_later || report.copy == CopyKind::append_only) && report.key_count * 2 >= follower.key_count &&
           has_address(node, follower.primary);
  });
  return found == reports.end() ? nullptr : &*found;
}

struct Choice {
  Entry best = nullptr;
  SlotSet listed;  // The source, or the log of a follower, has these slots for this primary.
  SlotSet assigned;
};

using Choices = std::multimap<ServerAddress, Choice>;

// If the source was created anew with fewer shards, several followers hold back from one primary, each with other slots.
void add_other_withheld_copies(const Reports& reports, Choices& choices) {
  SlotSet chosen;
  for (const auto& [primary, choice] : choices) chosen |= choice.best->second.with_keys;
  std::vector<Entry> withheld;
  for (const auto& entry : reports) {
    if (entry.second.copy == CopyKind::withheld && entry.second.with_keys.any()) withheld.push_back(&entry);
  }
  std::ranges::sort(withheld, ranks_before);
  for (const Entry entry : withheld) {
    const auto primary = parse_address(entry->second.primary);
    if (!primary || (entry->second.with_keys & chosen).any()) continue;
    chosen |= entry->second.with_keys;
    choices.emplace(*primary, Choice{entry, {}, {}});
  }
}

// A replica that got the module only after the source was gone knows neither its primary nor the other shards.
void add_unplaced_copies(const Reports& reports, const std::vector<FollowedShard>& source_shards,
                         Choices& choices) {
  for (const auto& shard : source_shards) {
    if (choices.contains(shard.primary)) continue;
    Entry best = nullptr;
    for (const auto& entry : reports) {
      const auto& report = entry.second;
      const bool fits = primary_of(report, reports).empty() && !report.follower && report.with_keys.any() &&
                        (report.with_keys & ~shard.slots).none();
      if (fits && (best == nullptr || ranks_before(&entry, best))) best = &entry;
    }
    if (best != nullptr) choices.emplace(shard.primary, Choice{best, {}, {}});
  }
}

// The source may have failed over to a server that got the module only afterwards, so neither its key count nor its offset shows
// that its copy is older. Only the old primary's own file may be discarded without a version. Only FORCE asks for the slots of keys.
Entry unranked_member_with_other_writes(const Reports::value_type& chosen, const Reports& reports,
                                        const Choices& choices, const HasAddress& has_address) {
  const Report& successor = chosen.second;
  if (successor.is_linked || successor.reached != Stage::none || !VSWIM_RULE(cutover_unplaced_copy))
    return nullptr;
  const auto found = std::ranges::find_if(reports, [&](const auto& entry) {
    const auto& [node, other] = entry;
    // A file without a version is known to be older only than the copy of its own primary.
    const auto primary = primary_of(other, reports);
    const bool is_ranked = !primary.empty() && (other.copy != CopyKind::append_only ||
                                                (has_address && has_address(chosen.first, primary)));
    if (is_ranked || other.follower || other.key_count == 0) return false;
    const bool overlaps = other.with_keys.none() || (other.with_keys & successor.with_keys).any();
    const bool is_chosen =
        std::ranges::any_of(choices, [&](const auto& one) { return one.second.best == &entry; });
    const bool is_old_file = !other.version.known() && other.key_count <= successor.key_count &&
                             has_address && has_address(node, successor.primary);
    return overlaps && !is_chosen && !is_old_file && !has_reached(successor.version, other.version);
  });
  return found == reports.end() ? nullptr : &*found;
}

// A primary that has answered a moment ago will say which slots it has.
bool is_in_touch(const Report& report) { return report.is_linked && report.lag && *report.lag < seconds(1); }

bool is_ahead_of_its_follower(const Report& replica, const Report& follower) {
  if (follower.is_linked || follower.reached != Stage::none) return false;
  return follower.copy == CopyKind::none || supersedes(replica.version, follower.version) ||
         (supersedes(replica.version_in_shard, follower.version_in_shard) &&
          VSWIM_RULE(cutover_compares_terms));
}

// A follower that has lost its disk returns in a new shard, and may copy a source that has lost its data too. Only FORCE asks for
// the slots of keys.
bool is_ahead_of_other_followers(const Report& replica, const Reports& reports) {
  bool has_rival = false;
  for (const auto& [node, other] : reports) {
    if ((replica.with_keys.any() ? other.slots & replica.with_keys : other.slots).none()) continue;
    const bool has_less = other.key_count * 2 < replica.key_count ||
                          (!other.is_linked && supersedes(replica.version, other.version));
    if (!has_less || other.reached != Stage::none) return false;
    has_rival = true;
  }
  return has_rival;
}

}  // namespace

std::optional<NodeId> replica_with_newer_copy(const Reports& reports) {
  for (const auto& [node, replica] : reports) {
    if (!replica.follower || replica.key_count == 0) continue;
    const auto follower = reports.find(*replica.follower);
    if (follower == reports.end() ? is_ahead_of_other_followers(replica, reports)
                                  : is_ahead_of_its_follower(replica, follower->second))
      return node;
  }
  return std::nullopt;
}

const source::NativeServer* native_server_with_newer_copy(const std::vector<source::NativeServer>& servers,
                                                          const Reports& reports) {
  const source::NativeServer* newest = nullptr;
  for (const auto& server : servers) {
    const auto position = source::stream_position(server.history, server.offset);
    // A replica without the module has copied the source that a follower refuses.
    const auto is_as_good = [&](const Reports::value_type& entry) {
      const auto& report = entry.second;
      return has_reached(report.version, position) ||
             (report.copy == CopyKind::withheld && report.version.history != position.history &&
              server.primary && parse_address(report.primary) == server.primary);
    };
    if (server.keys == 0 || std::ranges::any_of(reports, is_as_good) || !VSWIM_RULE(cutover_native_copy))
      continue;
    if (newest == nullptr || server.offset > newest->offset) newest = &server;
  }
  return newest;
}

Successors choose_successors(const Reports& reports, const std::vector<FollowedShard>& source_shards,
                             const SlotSet& unserved, const HasAddress& has_address) {
  Choices choices;
  for (const auto& entry : reports) {
    const auto primary = parse_address(primary_of(entry.second, reports));
    if (!primary) continue;
    const auto known = choices.find(*primary);
    auto& choice = (known == choices.end() ? choices.emplace(*primary, Choice{}) : known)->second;
    if (choice.best == nullptr || ranks_before(&entry, choice.best)) choice.best = &entry;
    choice.listed |= entry.second.slots;
  }
  std::erase_if(choices, [](const auto& one) {
    return one.second.best->second.copy == CopyKind::none && one.second.best->second.reached == Stage::none;
  });
  for (auto& [primary, choice] : choices) {
    if (const auto newer = old_primary_with_newer_file(choice.best->second, reports, has_address))
      choice.best = newer;
  }
  add_unplaced_copies(reports, source_shards, choices);
  for (const auto& shard : source_shards) {
    if (const auto found = choices.find(shard.primary); found != choices.end())
      found->second.listed |= shard.slots;
  }
  add_other_withheld_copies(reports, choices);
  Successors result;
  result.without_copy = unserved;
  const auto assign = [&](const auto& wanted_by) {
    for (auto& [primary, choice] : choices) {
      choice.assigned |= wanted_by(choice, choice.best->second) & result.without_copy;
      result.without_copy &= ~choice.assigned;
    }
  };
  assign([](const Choice&, const Report& report) { return is_in_touch(report) ? report.slots : SlotSet{}; });
  assign([](const Choice& choice, const Report& report) { return choice.listed & report.with_keys; });
  if (VSWIM_RULE(cutover_follows_keys))
    assign([](const Choice&, const Report& report) { return report.with_keys; });
  assign([](const Choice& choice, const Report&) { return choice.listed; });
  SlotSet with_keys;
  for (const auto& [primary, choice] : choices) {
    const auto& [node, report] = *choice.best;
    result.divided |= with_keys & report.with_keys & unserved;
    with_keys |= report.with_keys;
    if (const auto other = unranked_member_with_other_writes(*choice.best, reports, choices, has_address))
      result.doubt = {node, other->first};
    if (choice.assigned.any() || choice.listed.none()) result.shards[node] = {primary, choice.assigned};
  }
  return result;
}

}  // namespace vswim::core::cutover
