#include "core/status/region_report.hpp"

#include <algorithm>

#include "core/protocol/json.hpp"
#include "core/slots/slot_tags.hpp"
#include "core/status/advice.hpp"
#include "core/status/region_advice.hpp"
#include "core/status/region_plan.hpp"

namespace vswim::core::status {

namespace {

struct RemoteCopy {
  std::string region;
  const Node* node = nullptr;
  std::uint64_t age_ms() const { return node == nullptr ? 0 : node->facts->age_ms; }  // 0 if it is not known
};

struct ShardCopies {
  const Shard* shard = nullptr;
  std::vector<RemoteCopy> copies{};
};

std::vector<ShardCopies> copies_of_shards(const Cluster& cluster) {
  const auto regions = data_regions(cluster);
  std::vector<ShardCopies> all;
  for (const auto& shard : cluster.shards) {
    if (shard.slots.none()) continue;
    all.push_back({&shard});
    for (const auto& region : regions) {
      if (region != shard.home) all.back().copies.push_back({region, best_copy(shard, region)});
    }
  }
  return all;
}

// It is 0 if the age of any copy is not known. A slot that has just arrived may also lack much older keys.
std::uint64_t recovery_point_ms(const std::vector<ShardCopies>& shards) {
  std::uint64_t oldest = 0;
  for (const auto& one : shards) {
    const auto& slots =
        is_serving(*one.shard) ? one.shard->primary()->facts->complete_slots : one.shard->slots;
    for (const auto& copy : one.copies) {
      if (copy.age_ms() == 0 || (slots & ~copy.node->facts->complete_slots).any()) return 0;
      oldest = std::max(oldest, copy.age_ms());
    }
  }
  return oldest;
}

std::string hash_tag(const Shard& shard) {
  return "{" + slot_tag(static_cast<Slot>(shard.slots._Find_first())) + "}";
}

std::string known_ms(std::uint64_t ms) { return ms == 0 ? "null" : std::to_string(ms); }

std::string copy_text(const Shard& shard, const RemoteCopy& copy) {
  if (std::ranges::count(shard.nodes, copy.region, &Node::region) == 0)
    return "the shard has no replica there";
  if (copy.node == nullptr) return "no server with a usable copy answers";
  const auto lag = lag_of(shard, *copy.node);
  return copy.node->address +
         (copy.age_ms() == 0 ? ", of unknown age"
                             : ", at most " + std::to_string(copy.age_ms()) + " ms old") +
         (lag ? ", " + std::to_string(*lag) + " bytes behind" : "");
}

std::string copy_json(const Shard& shard, const RemoteCopy& copy) {
  const auto lag = copy.node == nullptr ? std::nullopt : lag_of(shard, *copy.node);
  JsonObject json;
  json.text("region", copy.region)
      .raw("address", copy.node == nullptr ? "null" : core::quoted(copy.node->address));
  return json.raw("age_ms", known_ms(copy.age_ms()))
      .raw("lag_bytes", lag ? std::to_string(*lag) : "null")
      .done();
}

std::vector<std::string> switchover_obstacles(const Cluster& cluster, const std::string& own_region) {
  return plan_move(cluster, {"", own_region, {}}).obstacles;
}

}  // namespace

std::string regions_text(const Cluster& cluster, const std::string& own_region) {
  const auto shards = copies_of_shards(cluster);
  const auto rpo_ms = recovery_point_ms(shards);
  std::string text = "This server is in region " + own_region + ". ";
  text += rpo_ms == 0 ? "The RPO is unknown, because not every shard has a complete copy of known age in "
                        "each other region.\n"
                      : "The RPO is " + std::to_string(rpo_ms) +
                            " ms: every region has all writes that are older than that.\n";
  for (const auto& [shard, copies] : shards) {
    text += "\n" + shard_name(cluster, *shard) +
            (cluster.policy.has_one_shard ? "" : ", hash tag " + hash_tag(*shard));
    text += "\n  home " + (shard->home.empty() ? "unknown" : shard->home) + ": ";
    text += is_serving(*shard) ? shard->primary()->address : "no primary answers and serves";
    text += is_serving(*shard) && !votes_at_home(cluster, *shard) ? ", but some votes are still elsewhere\n"
                                                                  : "\n";
    for (const auto& copy : copies)
      text += "  copy in " + copy.region + ": " + copy_text(*shard, copy) + "\n";
  }
  for (const auto& obstacle : switchover_obstacles(cluster, own_region))
    text += "\n- no switchover to here: " + obstacle + ".\n";
  for (const auto& warning : region_warnings(cluster)) text += "\n- warning: " + warning + ".\n";
  return text;
}

std::string regions_json(const Cluster& cluster, const std::string& own_region) {
  const auto shards = copies_of_shards(cluster);
  const auto describe = [&](const ShardCopies& one) {
    const Shard& shard = *one.shard;
    JsonObject json;
    json.text("id", shard.id.hex())
        .text("slots", slots_text(shard.slots, slot_count))
        .text("hash_tag", hash_tag(shard));
    json.text("home", shard.home)
        .raw("primary", is_serving(shard) ? core::quoted(shard.primary()->address) : "null");
    json.flag("votes_at_home", votes_at_home(cluster, shard));
    return json
        .raw("copies", array_of(one.copies, [&](const RemoteCopy& copy) { return copy_json(shard, copy); }))
        .done();
  };
  JsonObject json;
  json.text("region", own_region)
      .raw("rpo_ms", known_ms(recovery_point_ms(shards)))
      .raw("shards", array_of(shards, describe));
  json.raw("switchover_obstacles", array_of(switchover_obstacles(cluster, own_region), quoted));
  return json.raw("warnings", array_of(region_warnings(cluster), quoted)).done();
}

}  // namespace vswim::core::status
