#include "sim/run.hpp"

#include <algorithm>
#include <array>

#include "sim/administrators.hpp"
#include "sim/availability.hpp"
#include "sim/formation.hpp"
#include "sim/nemesis.hpp"
#include "sim/operator.hpp"
#include "sim/recovery.hpp"
#include "sim/remedies.hpp"
#include "sim/workload.hpp"

namespace vswim::sim {

namespace {
constexpr std::array lease_ttls{milliseconds(500), seconds(1), seconds(1),
                                seconds(2),        seconds(5), seconds(10)};
constexpr std::uint64_t events_per_second_max = 100'000;  // more means that somebody talks to itself
constexpr Duration slice = milliseconds(200);

// Data nodes of one shard, out of a hundred: small shards are the common and the delicate ones.
constexpr std::array<std::uint32_t, 6> sizes_percent{12, 46, 24, 7, 6, 5};
// Of one seed in so many Cores tell who had better not be a witness.
constexpr std::uint64_t advises_witnesses_every = 8, advised_seed = 5;
// And of one in so many servers are asked to end before they do.
constexpr std::uint64_t shutdowns_every = 4, shutdowns_seed = 3;
// And of one in so many primaries come back with less while no replica can say that it has more.
constexpr std::uint64_t returns_every = 4, returns_seed = 2;
// And of one in so many leases follow how punctual the members are.
constexpr std::uint64_t adaptive_every = 5, adaptive_seed = 1;
constexpr std::uint32_t machines_max = 12;  // more would only be slower

Shape draw_shape(Rng& rng) {
  Shape shape;
  std::uint32_t machines = 0;
  const auto shards = 2 + rng.below(3);
  for (std::uint64_t i = 0; i < shards; ++i) {
    auto lot = rng.below(100);
    std::uint32_t size = 1;
    for (const auto percent : sizes_percent) {
      if (lot < percent) break;
      lot -= percent;
      ++size;
    }
    size = std::min(size, machines_max > machines ? machines_max - machines : 1);
    machines += size;
    shape.data_nodes.push_back(size);
  }
  return shape;
}

Shape draw_set(Rng& rng) {
  Shape shape;
  shape.data_nodes = {2 + static_cast<std::uint32_t>(rng.below(4))};
  return shape;
}

// One seed on its way; the phases share what it has made.
class Run {
 public:
  Run(const RunSettings& settings, Cluster::Tracer tracer)
      : settings_(settings), rng_(settings.seed), tracer_(std::move(tracer)) {}

  RunResult go() {
    ClusterSettings world;
    world.lease_ttl = lease_ttls[rng_.below(lease_ttls.size())];
    world.seed = rng_.next();
    world.clock_error_ppm = settings_.clock_error_ppm;
    world.advises_witnesses = settings_.seed % advises_witnesses_every == advised_seed;
    world.adaptive_lease = settings_.seed % adaptive_every == adaptive_seed;
    world.tolerated_losses = settings_.tolerated_losses;
    world.confirms = settings_.confirms;
    world.needs_replica = settings_.seed % 2 == 0;
    world.persistence = settings_.persistence;
    world.slots = settings_.slots;
    world.shares_configuration = settings_.shares_configuration;
    const Shape shape = settings_.slots ? draw_shape(rng_) : draw_set(rng_);
    Profile profile = draw_profile(rng_, world.lease_ttl);
    if (settings_.at_writes) profile.crashes = profile.changes = profile.traps.crash_at_writes = true;
    profile.returns_with_less = settings_.seed % returns_every == returns_seed || settings_.returns_with_less;
    profile.shutdowns = settings_.seed % shutdowns_every == shutdowns_seed;
    describe(world, shape, profile);
    Cluster cluster(world, tracer_);
    const Formed formed = form(cluster, shape);
    if (formed.ok) {
      WorkloadRates rates;
      rates.moves = settings_.moves;
      Workload workload(cluster, formed, rates, Rng(rng_.next()));
      Operator administrator(cluster, formed, Rng(rng_.next()));
      Nemesis nemesis(cluster, formed, administrator, profile, Rng(rng_.next()));
      Administrators administrators(cluster, Rng(settings_.seed));
      if (world.shares_configuration) administrators.start();
      workload.start();
      nemesis.start();
      administrator.start(seconds(2));
      const bool calm = pass(cluster, settings_.safety);
      cluster.oracle().coverage.group_ms +=
          static_cast<std::uint64_t>(settings_.safety.ms()) * formed.ids.size();
      administrators.stop();
      workload.stop();
      nemesis.stop();
      administrator.stop();
      Recovery recovery(cluster, formed, workload, administrator, Rng(rng_.next()),
                        [&](Duration duration) { return pass(cluster, duration); });
      if (calm) recovery.check();
      check_final(cluster);
      if (world.shares_configuration && cluster.oracle().violations.empty()) administrators.check_at_rest();
      if (cluster.oracle().violations.empty()) check_availability(cluster, formed, Rng(rng_.next()));
      if (cluster.oracle().violations.empty()) check_remedies(cluster, Rng(rng_.next()));
    } else {
      cluster.oracle().violations.add("liveness", "all", cluster.now(), "formation: " + formed.stage);
    }
    return result(cluster);
  }

 private:
  void describe(const ClusterSettings& world, const Shape& shape, const Profile& profile) {
    conditions_ = "T=" + std::to_string(world.lease_ttl.ms()) +
                  (world.adaptive_lease ? "ms adaptive" : "ms") + " shards=";
    for (const auto count : shape.data_nodes) conditions_ += std::to_string(count) + ",";
    conditions_ +=
        " " + profile.name + (profile.crashes ? " crashes" : "") + (profile.shutdowns ? " shutdowns" : "") +
        (profile.cuts ? " cuts" : "") + (profile.pauses ? " pauses" : "") + (profile.disks ? " disks" : "") +
        (profile.changes ? " changes" : "") + (profile.returns_with_less ? " returns-with-less" : "") +
        (profile.outsiders ? " outsiders" : "") + (profile.traps.crash_at_writes ? " at-writes" : "") +
        " loss=" + std::to_string(profile.weather.loss_ppm);
  }

  // False when a loop of events that never ends was found.
  bool pass(Cluster& cluster, Duration duration) {
    const WorldTime end = cluster.now() + duration;
    while (cluster.now() < end) {
      const auto before = cluster.scheduler().executed();
      const WorldTime until = std::min(end, cluster.now() + slice);
      while (cluster.scheduler().run_one(until)) {
        if (cluster.scheduler().executed() - before <= events_per_second_max) continue;
        cluster.oracle().violations.add("spin", "all", cluster.now(), "more events than a second can hold");
        return false;
      }
    }
    return true;
  }

  static void check_final(Cluster& cluster) {
    for (NodeIndex index = 0; index < cluster.size(); ++index) {
      auto& node = cluster.node(index);
      if (!node.alive()) continue;
      const auto* seat = node.provider().own_seat();
      if (seat == nullptr) continue;
      cluster.oracle().commits.check_final(cluster.now(), index, node.provider().shard_id(),
                                           seat->status().committed, seat->registers());
    }
  }

  RunResult result(Cluster& cluster) const {
    RunResult made;
    made.seed = settings_.seed;
    made.conditions = conditions_;
    return with_outcome(std::move(made), cluster);
  }

  RunSettings settings_;
  Rng rng_;
  Cluster::Tracer tracer_;
  std::string conditions_;
};
}  // namespace

RunResult with_outcome(RunResult result, Cluster& cluster) {
  result.violations = cluster.oracle().violations;
  result.coverage = cluster.oracle().coverage;
  result.hash = cluster.oracle().hash();
  result.events = cluster.scheduler().executed();
  result.virtual_time = cluster.now() - WorldTime{};
  return result;
}

RunResult run_shard_seed(const RunSettings& settings, Cluster::Tracer tracer) {
  return Run(settings, std::move(tracer)).go();
}

}  // namespace vswim::sim
