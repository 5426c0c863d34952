#include "core/node/peers.hpp"
#include "core/node/slot_batch.hpp"
#include "core/policy/policy.hpp"

namespace vswim::core {

namespace {

// Compares the files that two servers have loaded. Terms only count within one shard.
bool has_all_of(const NodeInfo* one, const NodeInfo* other) {
  if (one == nullptr || other == nullptr) return false;
  const bool is_same_shard = !one->brought_from.is_nil() && one->brought_from == other->brought_from;
  const auto comparable = [&](const DataVersion& v) {
    return is_same_shard ? v : DataVersion{v.history, 0, v.offset, v.final};
  };
  const Age age = compare(comparable(one->brought), comparable(other->brought));
  return age == Age::newer || age == Age::equal;
}

// It is empty if their copies cannot be compared.
std::vector<PlacedServer> with_newest_copy(const ClusterView& view,
                                           const std::vector<PlacedServer>& servers) {
  auto newest = servers;
  std::erase_if(newest, [&](const PlacedServer& one) {
    return std::ranges::any_of(servers, [&](const PlacedServer& other) {
      return one.id != other.id && !has_all_of(view.info(one.id), view.info(other.id));
    });
  });
  return newest;
}

std::vector<PlacedServer> most_preferred(const LocalNode& local, std::vector<PlacedServer> servers) {
  const auto preference = [&](const PlacedServer& server) { return preference_of(local, server.id); };
  const auto best = preference(*std::ranges::min_element(servers, {}, preference));
  std::erase_if(servers, [&](const PlacedServer& server) { return preference(server) != best; });
  return servers;
}

// If no server finds itself among its seeds, their addresses are translated, and every server counts.
std::size_t seeds_among(const LocalNode& local, const std::vector<PlacedServer>& servers) {
  const auto is_seed = [&](const PlacedServer& one) { return !local.says(one.id, &NodeInfo::is_no_seed); };
  const auto named = std::ranges::count_if(servers, is_seed);
  return named == 0 ? servers.size() : static_cast<std::size_t>(named);
}

bool may_keep_set(const LocalNode& local, const NodeId& node) {
  return local.says(node, &NodeInfo::slotless) && !local.says(node, &NodeInfo::arbiter);
}

}  // namespace

void Policy::report_obstacle(NoteLevel level, const std::string& text) {
  if (std::exchange(s_.obstacle, text) != text) out_.note(level, text);
}

std::vector<PlacedServer> Policy::founders(std::vector<PlacedServer> servers, std::size_t grants_needed) {
  if (is_set()) return founders_of_set(std::move(servers));
  if (std::exchange(s_.servers_reported, servers.size()) != servers.size())
    out_.notice("a cluster of " + std::to_string(initial_shards()) +
                " shards forms: " + std::to_string(servers.size()) + " servers are here, " +
                std::to_string(grants_needed) + " have to agree");
  return servers;
}

// A majority would keep a second set from forming. But all seeds are awaited, because the last one may have the data.
std::vector<PlacedServer> Policy::founders_of_set(std::vector<PlacedServer> servers) {
  const auto waits = [&](const std::string& condition) {
    report_obstacle(NoteLevel::notice, "the set forms when " + condition);
    return std::vector<PlacedServer>{};
  };
  if (settings_.seeds == Settings::unknown_seeds) return waits("the names in swim.seeds have been looked up");
  if (const auto seeds = seeds_among(local_, servers); seeds < settings_.seeds)
    return waits("all " + std::to_string(settings_.seeds) +
                 " servers of swim.seeds see each other, and this one sees " + std::to_string(seeds) +
                 " of them, itself included");
  if (servers.size() < 2)
    return waits("a second server has joined; name both in swim.seeds, or use CLUSTER MEET");
  std::vector<PlacedServer> empty, with_functions, with_keys;
  for (auto& server : servers) {
    const auto* info = view_.info(server.id);
    if (info != nullptr && !may_keep_set(local_, server.id)) continue;
    if (info == nullptr || !info->brings_keys)
      return waits(local_.name_of(server.id) + " has reported whether it has keys");
    auto& without_keys = info->brings_functions ? with_functions : empty;
    (*info->brings_keys ? with_keys : without_keys).push_back(std::move(server));
  }
  auto newest = with_newest_copy(view_, with_keys);
  if (newest.empty() && !with_keys.empty())
    return waits(
        "only one server has keys. At present both " + local_.name_of(with_keys[0].id) + " and " +
        local_.name_of(with_keys[1].id) +
        " have keys, and it is not known which copy is the newest: run FLUSHALL on the servers whose "
        "data you do not need");
  if (with_keys.empty() && with_functions.empty() && empty.empty())
    return waits("a server with swim.slots no has joined that is not an arbiter");
  s_.obstacle.clear();
  return most_preferred(local_, !newest.empty() ? newest : with_functions.empty() ? empty : with_functions);
}

// A single seed does not say how many servers a set has. The others may be serving it already, and get time to invite this one.
Duration Policy::delay_before_dealing() const {
  return is_set() && settings_.seeds == 1 ? seconds(6) : Duration{};
}

bool Policy::is_finding_place() const {
  constexpr Duration after_start = seconds(30);
  return is_set() && forms_itself() && now_ < local_.started + after_start && local_.only_member() &&
         !log_.slots().owns_any() && !(settings_.arbiter && local_.every_slot_has_owner());
}

// A server with keys may join a set only if the primary has started from the same data, or from a newer version of it.
std::optional<ShardId> Policy::shard_for_free_server(
    const std::function<std::optional<ShardId>()>& in_cluster) {
  if (!is_set()) return in_cluster();
  const auto shard = local_.owner_of(0);
  const auto primary = shard ? view_.primary_of(*shard) : std::nullopt;
  if (engine_.keys == 0 || (primary && has_all_of(view_.info(*primary), view_.info(local_.self()))))
    return shard;
  report_obstacle(NoteLevel::warning,
                  "this server has keys that are not the set's, so it serves nothing; to discard them and "
                  "make it a replica, run FLUSHALL on this server only");
  return std::nullopt;
}

bool Policy::accepts_replica(const NodeId& node, bool in_cluster) const {
  return is_set() ? may_keep_set(local_, node) : in_cluster;
}

// A release that knows no sets would hide all databases but one if it became the primary. It may be a member, but only votes.
bool Policy::withholds_data_from(const ServerAddress& server) const {
  const auto members = is_set() ? members_at(local_, server, true) : std::vector<NodeId>{};
  return !members.empty() && std::ranges::all_of(members, [&](const NodeId& node) {
    return view_.info(node) != nullptr && !local_.says(node, &NodeInfo::takes_wishes);
  });
}

// Without a majority a restarted server does not see its log, but a set has only one shard with data. Until the cutover of a
// migration, the slots belong to the source.
SlotSet Policy::slots_to_carry() const {
  const bool awaits_cutover = !settings_.follow.empty() && !local_.cluster_has_slots();
  if (is_set() && !settings_.arbiter && !awaits_cutover) return SlotSet().set();
  return log_.slots().owned() | local_.slots_of(local_.shard());
}

void Policy::tick() {
  if (settings_.arbiter && log_.slots().owns_any())
    s_.arbiter_warning(out_, NoteLevel::warning, "this server " + std::string(arbiter_with_data));
}

}  // namespace vswim::core
