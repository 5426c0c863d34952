#include "sim/self_forming.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "sim/nemesis.hpp"

namespace vswim::sim {

namespace {

constexpr Duration look = milliseconds(100);  // how often it is judged who serves what
constexpr std::uint64_t machines_max = 9;
constexpr Duration patience = seconds(180);

class Forming {
 public:
  Forming(const RunSettings& settings, Cluster::Tracer tracer)
      : rng_(settings.seed), world_(draw_world(settings)), cluster_(world_, std::move(tracer)) {
    made_.seed = settings.seed;
    profile_ = draw_profile(rng_, world_.lease_ttl);
    made_.conditions = "forming " + std::to_string(world_.shards) + "x" +
                       std::to_string(1 + world_.replicas) + " T=" + std::to_string(world_.lease_ttl.ms()) +
                       "ms " + profile_.name + " loss=" + std::to_string(profile_.weather.loss_ppm);
  }

  RunResult go(Duration faults) {
    cluster_.network().set_weather(profile_.weather);
    while (cluster_.now() < WorldTime{} + faults && !formed_long_ago()) {
      disturb();
      pass(milliseconds(static_cast<std::int64_t>(100 + rng_.below(3'000))));
    }
    calm();
    if (expect("the servers become one whole cluster")) replace_one();
    if (world_.rebalance && made_whole_) grow_and_shrink();
    if (made_whole_) drain();
    return with_outcome(std::move(made_), cluster_);
  }

 private:
  ClusterSettings draw_world(const RunSettings& settings) {
    ClusterSettings world;
    world.seed = rng_.next();
    world.clock_error_ppm = settings.clock_error_ppm;
    world.shards = static_cast<std::int64_t>(1 + rng_.below(4));
    const auto most = std::min<std::uint64_t>(3, machines_max / static_cast<std::uint64_t>(world.shards));
    world.replicas = static_cast<std::int64_t>(rng_.below(most));
    if (world.shards == 1) world.replicas = 1 + static_cast<std::int64_t>(rng_.below(2));
    machines_ = static_cast<std::size_t>(world.shards * (1 + world.replicas));
    world.seeds = static_cast<std::uint32_t>(machines_);
    world.rebalance = settings.seed % 2 == 0;
    world.advises_witnesses = true;
    world.tolerated_losses = settings.seed % 4 < 2 ? 1 : 2;
    return world;
  }

  // The faults go on for a while behind the moment in which everybody has its place.
  bool formed_long_ago() {
    if (!whole()) whole_since_ = cluster_.now();
    return cluster_.now() - whole_since_ > seconds(10);
  }

  NodeIndex any() { return static_cast<NodeIndex>(rng_.below(cluster_.size())); }

  void disturb() {
    const auto lot = rng_.below(10);
    if (cluster_.size() < machines_ && (cluster_.size() == 0 || lot < 4)) {
      cluster_.add_node();
    } else if (lot < 5) {
      cluster_.crash(any());
    } else if (lot < 7) {
      if (const auto node = any(); !cluster_.node(node).alive()) cluster_.restart(node);
    } else if (lot < 8) {
      cut_in_two();
    } else if (lot < 9) {
      cluster_.cut(any(), any());
    } else {
      cluster_.heal();
    }
  }

  void cut_in_two() {
    std::vector<NodeIndex> sides[2];
    for (NodeIndex node = 0; node < cluster_.size(); ++node) sides[rng_.below(2)].push_back(node);
    cluster_.split(sides[0], sides[1]);
  }

  void calm() {
    cluster_.heal();
    cluster_.network().set_weather({});
    while (cluster_.size() < machines_) cluster_.add_node();
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.node(node).alive()) cluster_.restart(node);
    }
  }

  void replace_one() {
    if (world_.replicas == 0) return;  // slots and keys would be lost with it
    pass(seconds(30));                 // until every shard has the voters that it should
    auto node = any();
    while (machines_ == 2 && cluster_.serves(node)) node = any();  // the only voter
    lose_disk(node);
    expect("a server that lost its disk finds a place");
  }

  void lose_disk(NodeIndex node) {
    steady_.clear();
    cluster_.crash(node);
    cluster_.wipe_disk(node);
    pass(seconds(2));
    StartOptions empty;
    empty.with_data = false;
    cluster_.restart(node, empty);
  }

  // Who stays serves its clients all the time.
  void grow_and_shrink() {
    for (NodeIndex node = 0; node < cluster_.size(); ++node) steady_.insert(node);
    const auto of_a_shard = static_cast<std::size_t>(1 + world_.replicas);
    is_growing_undisturbed_ = world_.replicas == 0 || rng_.below(2) == 0;
    for (std::size_t i = 0; i < of_a_shard; ++i) {
      cluster_.add_node();
      pass(milliseconds(static_cast<std::int64_t>(rng_.below(5'000))));
    }
    machines_ += of_a_shard;
    ++world_.shards;
    if (!is_growing_undisturbed_) {
      pass(milliseconds(static_cast<std::int64_t>(rng_.below(12'000))));
      lose_disk(static_cast<NodeIndex>(cluster_.size() - 1 - rng_.below(of_a_shard)));
    }
    if (!expect("more servers are one more shard")) return;
    if (!std::exchange(is_growing_undisturbed_, false))
      pass(seconds(60));  // The lost server is forgotten by then.
    const auto shard = cluster_.shard_of(any());
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (cluster_.shard_of(node) != shard) continue;
      away_.insert(node);
      steady_.erase(node);
    }
    const auto end = [&](NodeIndex node) {
      const auto limit = cluster_.now() + patience;
      while (!cluster_.node(node).may_end() && cluster_.now() < limit) pass(look);
      cluster_.crash(node);
    };
    for (const auto node : away_) {
      pass(milliseconds(static_cast<std::int64_t>(rng_.below(300))));
      cluster_.node(node).shut_down();
      if (away_.size() <= 2) continue;
      end(node);  // together they would take the majority of their votes along
      pass(seconds(5));
    }
    for (const auto node : away_) {
      if (cluster_.node(node).alive()) end(node);
    }
    --world_.shards;
    if (!expect("a shard that ends leaves its slots to the others")) return;
    pass(seconds(static_cast<std::int64_t>(rng_.below(90))));
    for (const auto node : std::exchange(away_, {})) cluster_.restart(node);
    ++world_.shards;
    expect("servers that come back are one more shard");
  }

  // Any servers may be drained: as many as make up some shards, or else as many as are added to replace them.
  void drain() {
    const auto of_a_shard = static_cast<std::size_t>(1 + world_.replicas);
    const auto dissolved = world_.rebalance ? rng_.below(static_cast<std::uint64_t>(world_.shards)) : 0;
    const auto count =
        dissolved != 0 ? dissolved * of_a_shard : 1 + rng_.below(std::min(machines_, of_a_shard + 1));
    while (away_.size() < count) away_.insert(any());
    world_.shards -= static_cast<std::int64_t>(dissolved);
    steady_.clear();
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      cluster_.node(node).config().shards = world_.shards;
      cluster_.node(node).config().drain = away_.contains(node);
      cluster_.node(node).reconfigure();
      steady_.insert(node);
      pass(milliseconds(static_cast<std::int64_t>(rng_.below(200))));
    }
    for (std::size_t i = 0; dissolved == 0 && i < count; ++i) cluster_.add_node();
    if (rng_.below(2) == 0) restart_one_soon();
    if (!expect("drained servers leave their slots and copies to the others")) return;
    pass(seconds(10));
    for (const auto node : away_) steady_.erase(node);
    for (const auto node : away_) cluster_.crash(node);
    pass(seconds(10));
    if (!expect("the cluster does not need drained servers")) return;
    for (const auto node : away_) forgotten_.insert(cluster_.node(node).id());
    // If most of its probes fail, SWIM waits 8 s between them. A server's turn may not come until the end of the next round.
    expect("drained servers that have ended are forgotten", seconds(8) * 2 * std::ssize(away_));
  }

  void restart_one_soon() {
    pass(milliseconds(static_cast<std::int64_t>(rng_.below(20'000))));
    steady_.clear();
    const auto node = any();
    cluster_.crash(node);
    pass(milliseconds(static_cast<std::int64_t>(rng_.below(5'000))));
    cluster_.restart(node);
  }

  bool is_drained(NodeIndex index) {
    const auto shares_its_shard = [&](const auto& member) {
      return member.id != cluster_.node(index).id() && member.shard == cluster_.shard_of(index);
    };
    return std::ranges::count(cluster_.node(index).core().routing().served, true) == 0 &&
           std::ranges::none_of(cluster_.node(index).membership().members, shares_its_shard);
  }

  bool expect(const std::string& what, Duration detection_time = {}) {
    const auto end = cluster_.now() + patience + detection_time + world_.lease_ttl * 20;
    while (!whole() && cluster_.now() < end) pass(seconds(1));
    made_whole_ = whole();
    if (!made_whole_)
      cluster_.oracle().violations.add("liveness", "all", cluster_.now(), what + ": " + missing_);
    return made_whole_;
  }

  bool lacks(std::string what) {
    missing_ = std::move(what);
    return false;
  }

  // Every slot has an owner in everybody's eyes, and every shard its replicas, which follow.
  bool whole() {
    if (cluster_.size() < machines_) return lacks("machines");
    std::map<ShardId, std::int64_t> replicas;
    std::size_t served = 0;
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      auto& node = cluster_.node(index);
      if (node.config().drain && node.alive() && !is_drained(index))
        return lacks(node_name(index) + " still has data");
      if (away_.contains(index)) continue;
      if (!node.alive()) return lacks(node_name(index) + " is down");
      if (std::ranges::any_of(node.membership().members,
                              [&](const auto& one) { return forgotten_.contains(one.id); }))
        return lacks(node_name(index) + " still knows a drained server");
      const auto& owner = node.core().routing().owner;
      if (std::ranges::find(owner, core::RoutingTable::unowned) != owner.end())
        return lacks(node_name(index) + " knows no owner of some slots");
      if (!node.core().routing().cluster_ok) return lacks(node_name(index) + " misses a primary");
      if (cluster_.serves(index)) {
        const auto slots = std::ranges::count(node.core().routing().served, true);
        if (slots == 0) return lacks("a place for " + node_name(index));
        served += static_cast<std::size_t>(slots);
        replicas.try_emplace(cluster_.shard_of(index));
      } else if (node.engine().report(cluster_.now()).link_up) {
        ++replicas[cluster_.shard_of(index)];
      }
    }
    if (std::ssize(replicas) != world_.shards) return lacks(std::to_string(replicas.size()) + " shards");
    if (served != core::slot_count) return lacks(std::to_string(served) + " slots are served");
    for (const auto& [shard, count] : replicas) {
      if (count != world_.replicas) return lacks("replicas of " + short_id(shard));
    }
    return true;
  }

  void pass(Duration duration) {
    const auto end = cluster_.now() + duration;
    while (cluster_.now() < end) {
      cluster_.run_for(std::min(look, end - cluster_.now()));
      judge();
    }
  }

  void judge() {
    for (const auto node : steady_) {
      const auto& routing = cluster_.node(node).core().routing();
      if (!routing.cluster_ok)
        cluster_.oracle().violations.add(
            "liveness", node_name(node), cluster_.now(),
            "refuses its clients while shards come and go: " + routing.down_reason);
    }
    for (NodeIndex a = 0; a < cluster_.size(); ++a) {
      if (is_growing_undisturbed_ && serves_without_its_replicas(a))
        cluster_.oracle().violations.add("copies", node_name(a), cluster_.now(),
                                         "serves slots before its replicas are in sync");
      for (NodeIndex b = 0; b < a && cluster_.serves(a); ++b) {
        if (cluster_.serves(b) && serve_one_slot(a, b))
          cluster_.oracle().violations.add("I24", node_name(a), cluster_.now(),
                                           "serves a slot that " + node_name(b) + " serves");
      }
    }
  }

  bool serves_without_its_replicas(NodeIndex primary) {
    if (!cluster_.serves(primary) || !serve_one_slot(primary, primary)) return false;
    std::int64_t linked = 0;
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (cluster_.node(node).alive() && cluster_.shard_of(node) == cluster_.shard_of(primary) &&
          cluster_.node(node).engine().report(cluster_.now()).link_up)
        ++linked;
    }
    return linked < world_.replicas;
  }

  bool serve_one_slot(NodeIndex a, NodeIndex b) {
    const auto& one = cluster_.node(a).core().routing().served;
    const auto& other = cluster_.node(b).core().routing().served;
    bool both = false;
    for (std::size_t slot = 0; slot < core::slot_count; ++slot) both |= one[slot] && other[slot];
    return both;
  }

  Rng rng_;
  std::size_t machines_ = 0;
  ClusterSettings world_;
  Cluster cluster_;
  Profile profile_;
  RunResult made_;
  WorldTime whole_since_;
  std::string missing_;
  bool made_whole_ = false, is_growing_undisturbed_ = false;
  std::set<NodeId> forgotten_;  // No server may list these as members.
  std::set<NodeIndex> away_;    // on purpose
  std::set<NodeIndex> steady_;  // neither new nor away, while the cluster grows and shrinks
};

}  // namespace

RunResult run_forming_seed(const RunSettings& settings, Cluster::Tracer tracer) {
  return Forming(settings, std::move(tracer)).go(settings.safety);
}

}  // namespace vswim::sim
