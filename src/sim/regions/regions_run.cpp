#include "sim/regions/regions_run.hpp"

#include <array>

#include "base/text.hpp"
#include "sim/administrators.hpp"
#include "sim/nemesis.hpp"
#include "sim/regions/ledger.hpp"
#include "sim/workload.hpp"

namespace vswim::sim {

namespace {

using Region = std::size_t;
constexpr std::array region_names{"east", "west"};

Region region_of(NodeIndex node) { return node % 2; }

std::string_view word_after(std::string_view text, std::string_view start) {
  const auto at = text.find(start);
  text.remove_prefix(at == std::string_view::npos ? text.size() : at + start.size());
  return text.substr(0, text.find(' '));
}

class RegionsRun {
 public:
  RegionsRun(const RunSettings& settings, Cluster::Tracer tracer)
      : settings_(settings),
        rng_(settings.seed),
        world_(draw_world()),
        cluster_(world_, std::move(tracer)),
        ledger_(cluster_, Rng(rng_.next())) {}

  RunResult go() {
    if (world_.shards == 0) formed_ = form(cluster_, {world_.slots ? std::vector{4U, 5U} : std::vector{6U}});
    while (cluster_.size() < world_.seeds) cluster_.add_node();
    const Duration max_age = has_long_delays()
                                 ? seconds(20)
                                 : std::array{milliseconds(300), seconds(1), seconds(8)}[rng_.below(3)];
    assign_regions(max_age);
    if (settle("formation")) {
      ledger_.start();
      is_chaotic() ? run_general_faults() : run_single_events();
      if (ledger_.bounded_reads == 0) violate("liveness", "no replica has answered a read");
    }
    RunResult result;
    result.seed = settings_.seed;
    result.conditions = std::string("regions") + (world_.slots ? "" : " set") +
                        (world_.confirms ? " confirmed" : "") + (is_chaotic() ? " chaotic" : "") +
                        (world_.serve_without_majority ? " substitutes" : "") +
                        " age=" + std::to_string(max_age.ms()) + "ms";
    return with_outcome(std::move(result), cluster_);
  }

 private:
  bool is_chaotic() const { return settings_.seed % 4 == 0; }
  // An import gives up waiting for a replica after 10 s. These seeds have a delay and a bound beyond that.
  bool has_long_delays() const { return settings_.seed % 8 == 5; }
  bool has_double_faults() const { return settings_.seed % 8 == 6; }
  bool has_hurried_operator() const { return settings_.seed % 8 == 3; }
  Duration replication_delay() const { return seconds(has_long_delays() ? 14 : 4); }

  ClusterSettings draw_world() {
    ClusterSettings world;
    world.seed = rng_.next();
    world.clock_error_ppm = settings_.clock_error_ppm;
    world.advises_witnesses = true;
    world.tolerated_losses = 2;
    world.confirms = world.needs_replica = rng_.below(2) == 0;
    world.shares_configuration = is_chaotic();
    world.serve_without_majority = !is_chaotic() && settings_.seed % 5 == 2;
    world.slots = rng_.below(4) != 0;
    if (!world.slots || is_chaotic()) return world;
    world.shards = 2;
    world.replicas = 3;
    world.seeds = 8;
    return world;
  }

  void assign_regions(Duration max_age) {
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      sides_[region_of(node)].push_back(node);
      auto& config = cluster_.node(node).config();
      config.region = region_names[region_of(node)];
      config.replica_max_age = max_age;
      cluster_.node(node).reconfigure();
      cluster_.node(node).report_replicas();
      for (NodeIndex other = 0; other < cluster_.size(); ++other) {
        if (region_of(other) != region_of(node))
          cluster_.network().set_distance(node, other, milliseconds(40));
      }
    }
  }

  void run_general_faults() {
    WorkloadRates rates;
    rates.cas = seconds(2);  // Such entries wait for the other region, and would hide rule L14.
    Workload workload(cluster_, formed_, rates, Rng(rng_.next()));
    Operator person(cluster_, formed_, Rng(rng_.next()));
    Nemesis nemesis(cluster_, formed_, person, draw_profile(rng_, world_.lease_ttl), Rng(rng_.next()));
    Administrators administrators(cluster_, Rng(rng_.next()));
    cluster_.run_for(seconds(1));
    workload.start();
    nemesis.start();
    administrators.start();
    person.start(seconds(2));
    for (const auto end = cluster_.now() + settings_.safety; cluster_.now() < end;
         cluster_.run_for(up_to(seconds(20))))
      cluster_.node(any_of(sides_[rng_.below(2)])).command({"REGION", "SWITCHOVER"}, {});
  }

  void run_single_events() {
    std::vector events{&RegionsRun::lose_primary,     &RegionsRun::cut_link,
                       &RegionsRun::move_slot_unseen, &RegionsRun::move_slot_unseen,
                       &RegionsRun::switch_over,      &RegionsRun::restart_home,
                       &RegionsRun::promote,          &RegionsRun::interrupt_switchover};
    if (has_double_faults())
      events.insert(events.end(),
                    {&RegionsRun::outdate_home, &RegionsRun::repeat_promotion, &RegionsRun::outdate_home,
                     &RegionsRun::repeat_promotion, &RegionsRun::lose_new_home, &RegionsRun::lose_new_home});
    for (const auto end = cluster_.now() + settings_.safety;
         cluster_.now() < end && cluster_.oracle().violations.empty();) {
      began_ = cluster_.now();
      cluster_.run_for(seconds(1) + up_to(seconds(1)));
      const auto primary = ledger_.server_of(ledger_.any_slot());
      primary ? (this->*events[rng_.below(events.size())])(*primary)
              : violate("liveness", "a slot is not served");
    }
  }

  // ---- events ----

  void lose_primary(NodeIndex primary) {
    const ShardId shard = cluster_.shard_of(primary);
    const auto kind = rng_.below(3);
    if (kind == 0) {
      cluster_.crash(primary);
      cluster_.node(primary).say_last_words({});
    } else if (kind == 1) {
      cluster_.stop(primary, seconds(3));
    } else {  // It stays in touch with a replica, for whose copy it must not vouch.
      const NodeIndex companion = any_of(members(shard, 1 - region_of(primary)));
      ledger_.checks_reads = !world_.serve_without_majority;  // That setting allows split brain here.
      cluster_.isolate(primary);
      cluster_.isolate(companion);
      cluster_.mend(primary, companion);
    }
    cluster_.run_for(seconds(4));
    const auto successor = cluster_.primary_of(shard);
    if (!successor || region_of(*successor) != region_of(primary))
      violate("I36", "no replica at home has taken over");
    settle("the loss of a primary");
    ledger_.checks_reads = true;
  }

  void cut_link(NodeIndex /*primary*/) {
    const auto failed = ledger_.failed_writes;
    cluster_.split(sides_[0], sides_[1]);
    cluster_.run_for(up_to(seconds(15)));
    if (settle("a partition") && ledger_.failed_writes != failed)
      violate("I36", "a partition has failed writes at home");
  }

  void move_slot() {
    const core::Slot slot = ledger_.any_slot();
    const auto source = ledger_.server_of(slot);
    for (NodeIndex target = 0; source && target < cluster_.size(); ++target) {
      if (target == source || !cluster_.serves(target)) continue;
      const auto number = std::to_string(slot);
      cluster_.node(*source).command(
          {"MIGRATESLOTS", "SLOTSRANGE", number, number, "NODE", cluster_.node(target).id().hex()}, {});
    }
  }

  // The log and the data reach a replica at different times.
  void disturb_replica(NodeIndex primary, NodeIndex replica) {
    const auto kind = rng_.below(3);
    if (kind == 0)
      return cluster_.network().delay_replication(primary, replica, cluster_.now() + replication_delay());
    if (kind == 1) return cluster_.network().set_extra_loss(primary, replica, 1'000'000);
    // Only the responses to its requests for the primary's position arrive.
    cluster_.network().set_tap([address = cluster_.node(replica).config().bus](const Parcel& parcel) {
      return parcel.to != address || parcel.bytes.find("vc1 position") != std::string::npos;
    });
  }

  void move_slot_unseen(NodeIndex /*primary*/) {
    for (NodeIndex primary = 0; primary < cluster_.size(); ++primary) {
      if (!cluster_.serves(primary)) continue;
      for (const auto replica : members(cluster_.shard_of(primary), 1 - region_of(primary)))
        disturb_replica(primary, replica);
    }
    move_slot();
    cluster_.run_for(replication_delay() + seconds(1));
    if (settle("a slot migration")) ledger_.expect_writes(began_, cluster_.now(), "a slot migration");
  }

  void switch_over(NodeIndex primary) {
    const Region to = 1 - region_of(primary);
    const ShardId shard = cluster_.shard_of(primary);
    const auto full_syncs = cluster_.oracle().coverage.full_syncs;
    if (rng_.below(3) == 0) move_slot();
    const auto reply = cluster_.call(any_of(sides_[to]), {"REGION", "SWITCHOVER"}).value_or("no reply");
    if (reply.find("The switchover is complete") == std::string::npos) return violate("liveness", reply);
    if (rng_.below(2) == 0) {  // One shard goes back, so that both regions are homes.
      cluster_.run_for(seconds(1));
      cluster_.call(any_of(members(shard, 1 - to)), {"FAILOVER"});
      cluster_.run_for(seconds(1));
    }
    if (!settle("a switchover")) return;
    ledger_.expect_writes(began_, cluster_.now(), "a switchover");
    if (cluster_.oracle().coverage.full_syncs != full_syncs)
      violate("I37", "a switchover has needed a full sync");
  }

  void interrupt_switchover(NodeIndex primary) {
    const ShardId shard = cluster_.shard_of(primary);
    const NodeIndex successor = any_of(members(shard, 1 - region_of(primary)));
    if (rng_.below(2) == 0) {  // The other replicas in the new home fall behind.
      for (const auto replica : members(shard, region_of(successor))) {
        if (replica == successor) continue;
        for (const auto source : {primary, successor})
          cluster_.network().delay_replication(source, replica, cluster_.now() + seconds(4));
      }
    }
    cluster_.run_for(milliseconds(500));
    const WorldTime confirmed = cluster_.now();
    cluster_.run_for(milliseconds(100));
    cluster_.call(successor, {"FAILOVER"});
    cluster_.run_for(up_to(seconds(1)));
    cluster_.crash(successor);
    cluster_.run_for(seconds(8));
    if (!cluster_.primary_of(shard))
      violate("liveness", "the loss of the successor in a switchover stops its shard");
    if (settle("an interrupted switchover") && world_.confirms)
      ledger_.expect_writes(began_, confirmed, "an interrupted switchover");
  }

  // The new home crashes during a switchover. It either restarts with older files, or stays down.
  void lose_new_home(NodeIndex primary) {
    const ShardId shard = cluster_.shard_of(primary);
    const Region to = 1 - region_of(primary);
    const auto new_home = members(shard, to);
    const WorldTime asked = cluster_.now();
    const bool restarts = rng_.below(2) == 0;
    const auto is_served = [&] {
      return served_slots(sides_[0]) + served_slots(sides_[1]) == core::slot_count;
    };
    ledger_.checks_reads = restarts;
    cluster_.call(any_of(new_home), {"FAILOVER"});
    cluster_.run_for(up_to(milliseconds(1'500)));
    for (const auto node : restarts ? new_home : sides_[to]) cluster_.crash(node);
    if (restarts) {
      for (const auto node : new_home) cluster_.restart(node, {.exact_data = false, .loading = {}});
    }
    cluster_.run_for(seconds(15));
    if (!is_served() && restarts) cluster_.call(primary, {"FAILOVER", "FORCE"});
    if (!is_served() && !restarts) cluster_.call(primary, {"REGION", "PROMOTE", "FROM", region_names[to]});
    if (!cluster_.wait_until(is_served, seconds(8)))
      violate("liveness", "the former home cannot take over again");
    if (settle("the loss of a new home")) ledger_.expect_writes(began_, asked, "the loss of a new home");
    ledger_.checks_reads = true;
  }

  // If the shard waits, its operator chooses the remote copy.
  void recover_home(const ShardId& shard, Region home) {
    if (cluster_.wait_until([&] { return cluster_.primary_of(shard).has_value(); }, seconds(8))) {
      if (region_of(*cluster_.primary_of(shard)) != home)
        violate("I36", "a failover has left the home region");
      return;
    }
    if (has_double_faults()) {
      cluster_.split(sides_[0], sides_[1]);
      cluster_.run_for(up_to(seconds(15)));
      cluster_.heal();
      cluster_.run_for(seconds(5));
    }
    cluster_.call(any_of(members(shard, 1 - home)), {"FAILOVER", "FORCE"});
  }

  // The primary fails after only its remote replicas have received its writes for a while.
  void outdate_home(NodeIndex primary) {
    const ShardId shard = cluster_.shard_of(primary);
    for (const auto replica : members(shard, region_of(primary)))
      cluster_.network().delay_replication(primary, replica, cluster_.now() + seconds(12));
    cluster_.run_for(seconds(7));
    const WorldTime replicated = cluster_.now();
    cluster_.run_for(seconds(1));
    cluster_.crash(primary);
    if (rng_.below(2) == 0)
      cluster_.restart(primary, {.with_data = false, .exact_data = false, .loading = {}});
    recover_home(shard, region_of(primary));
    cluster_.run_for(seconds(2));
    if (settle("an outdated home")) ledger_.expect_writes(began_, replicated, "an outdated home");
  }

  // The first successor crashes before others join it, and returns after another one has been promoted.
  void repeat_promotion(NodeIndex primary) {
    const Region lost = region_of(primary);
    const ShardId shard = cluster_.shard_of(primary);
    const auto copies = members(shard, 1 - lost);
    const std::vector<std::string> command{"REGION", "PROMOTE", "FROM", region_names[lost]};
    const auto has_left = [&](NodeIndex node) { return cluster_.shard_of(node) != shard; };
    ledger_.checks_reads = false;
    for (const auto node : sides_[lost]) cluster_.crash(node);
    cluster_.call(any_of(copies), command);
    if (!cluster_.wait_until([&] { return std::ranges::any_of(copies, has_left); }, seconds(8)))
      return violate("liveness", "no replica is promoted");
    const NodeIndex first = *std::ranges::find_if(copies, has_left),
                    other = *std::ranges::find_if_not(copies, has_left);
    const bool has_served = rng_.below(3) == 0;
    if (has_served) {  // The others learn of its slots only after its death.
      for (const auto node : copies) {
        if (node != first) cluster_.stop(node, seconds(2));
      }
    }
    cluster_.run_for(has_served ? milliseconds(1'900) : up_to(milliseconds(600)));
    cluster_.crash(first);
    if (rng_.below(3) == 0) {  // It returns at once instead, without its data.
      cluster_.restart(first, {.with_data = false, .exact_data = false, .loading = {}});
      cluster_.run_for(seconds(15));
      if (settle("an interrupted promotion"))
        ledger_.expect_writes(began_, began_ + milliseconds(500), "an interrupted promotion");
      return void(ledger_.checks_reads = true);
    }
    cluster_.run_for(seconds(has_served ? 30 : 10));
    const WorldTime repeated = cluster_.now();
    cluster_.call(other, command);
    cluster_.run_for(seconds(8));
    if (served_slots(sides_[1 - lost]) != core::slot_count)
      violate("liveness", "slots stay down after a repeated promotion");
    cluster_.restart(first);
    cluster_.run_for(seconds(5));
    const WorldTime returned = cluster_.now();
    if (settle("a repeated promotion")) ledger_.expect_writes(repeated, returned, "a repeated promotion");
    ledger_.checks_reads = true;
  }

  // The servers of a shard's home come back with older files.
  void restart_home(NodeIndex primary) {
    const ShardId shard = cluster_.shard_of(primary);
    const auto home = members(shard, region_of(primary));
    const WorldTime crashed = cluster_.now();
    for (const auto node : home) cluster_.crash(node);
    cluster_.run_for(milliseconds(100) + up_to(seconds(2)));
    StartOptions older;
    older.exact_data = false;
    for (const auto node : home) cluster_.restart(node, older);
    recover_home(shard, region_of(primary));
    if (settle("a restart of the home")) ledger_.expect_writes(began_, crashed, "a restart of the home");
  }

  // Large gossip goes to only three servers, which may all be in the lost region.
  void repeat_while_news_is_late(const std::vector<std::string>& command, Region to) {
    cluster_.network().set_tap([](const Parcel& parcel) { return !parcel.stream; });
    for (int round = 0; round < 10; ++round) {
      cluster_.node(any_of(sides_[to])).command(command, {});
      cluster_.run_for(milliseconds(500));
      if (served_slots(sides_[to]) > core::slot_count)
        violate("I20", "a repeated promotion has made a second primary");
    }
    cluster_.network().set_tap({});
  }

  void promote(NodeIndex primary) {
    const Region lost = region_of(primary), to = 1 - lost;
    if (rng_.below(2) == 0) {
      for (const auto replica : members(cluster_.shard_of(primary), to)) cluster_.cut(primary, replica);
    }
    if (rng_.below(4) != 0) move_slot();
    cluster_.run_for(up_to(rng_.below(2) == 0 ? milliseconds(600) : seconds(3)));
    ledger_.checks_reads = false;
    cluster_.split(sides_[0], sides_[1]);
    // The checker of confirmed writes does not allow for a region that keeps confirming them after it has been replaced.
    if (world_.confirms || rng_.below(2) == 0) {
      for (const auto node : sides_[lost]) cluster_.crash(node);
    }
    cluster_.run_for(up_to(seconds(3)));
    const std::vector<std::string> command{"REGION", "PROMOTE", "FROM", region_names[lost]};
    const NodeIndex coordinator = any_of(sides_[to]);
    const auto asked = cluster_.now();
    const auto reply = cluster_.call(coordinator, command).value_or("no reply");
    const auto since_ms = parse_integer(word_after(reply, "Unix time "));
    if (!since_ms) return violate("liveness", reply);
    const WorldTime since =
        asked + (Instant{} + milliseconds(*since_ms) - cluster_.node(coordinator).clock().read(asked));
    if (has_hurried_operator()) repeat_while_news_is_late(command, to);
    if (rng_.below(2) == 0) {
      cluster_.run_for(up_to(seconds(4)));
      cluster_.node(any_of(sides_[to])).command(command, {});
    }
    const auto serve_all = [&] { return served_slots(sides_[to]) >= core::slot_count; };
    if (!cluster_.wait_until(serve_all, seconds(8)))
      return violate("liveness", "slots stay down after: " + reply);
    if (served_slots(sides_[to]) > core::slot_count)
      violate("I20", "two promoted shards serve the same slot");
    cluster_.run_for(up_to(seconds(5)));
    if (!settle("a promotion")) return;
    ledger_.expect_writes(began_, since, "a promotion",
                          core::parse_slot_list(word_after(reply, "Slots ")).value_or(core::SlotSet{}));
    cluster_.run_for(seconds(1));
    ledger_.checks_reads = true;
  }

  // ---- the state at rest ----

  bool settle(const std::string& event) {
    cluster_.heal();
    cluster_.network().set_tap({});
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.node(node).alive()) cluster_.restart(node);
    }
    WorldTime whole_since = cluster_.now();
    const auto stays_whole = [&] {
      if (!is_whole() || !is_at_home()) whole_since = cluster_.now();
      return cluster_.now() >= whole_since + seconds(2);
    };
    if (cluster_.wait_until(stays_whole, seconds(90), milliseconds(250))) return true;
    const auto status = cluster_.call(0, {"STATUS"}).value_or("");
    is_whole() ? violate("I36", "votes or confirmations are not at home after " + event)
               : violate("liveness", "after " + event + ": " + status);
    return false;
  }

  bool is_whole() {
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      auto& node = cluster_.node(index);
      const auto is_healthy = [](const contract::Member& one) { return one.health == contract::Health::ok; };
      const auto& table = node.core().routing();
      if (!std::ranges::all_of(node.membership().members, is_healthy) || table.copies.any()) return false;
      if (members(cluster_.shard_of(index), 1 - region_of(index)).size() < 2) return false;
      if (!cluster_.serves(index) &&
          (node.clock_now() >= table.read_bound.until || node.clock_now() >= table.lease_until))
        return false;
    }
    return served_slots(sides_[0]) + served_slots(sides_[1]) == core::slot_count;
  }

  bool is_at_home() {
    for (NodeIndex primary = 0; primary < cluster_.size(); ++primary) {
      if (!cluster_.serves(primary)) continue;
      std::set<NodeId> needed;
      for (const auto& voter : cluster_.node(primary).provider().own_seat()->configuration().voters) {
        if (voter.role != shard_log::Role::learner) needed.insert(voter.node);
      }
      if (needed.size() < 3) return false;
      needed.merge(cluster_.oracle().named_in_sync(cluster_.shard_of(primary)));
      for (const auto node : sides_[1 - region_of(primary)]) {
        if (needed.contains(cluster_.node(node).id())) return false;
      }
    }
    return true;
  }

  std::ptrdiff_t served_slots(const std::vector<NodeIndex>& nodes) {
    std::ptrdiff_t count = 0;
    for (const auto node : nodes)
      count +=
          cluster_.serves(node) ? std::ranges::count(cluster_.node(node).core().routing().served, true) : 0;
    return count;
  }

  std::vector<NodeIndex> members(const ShardId& shard, Region region) {
    auto nodes = sides_[region];
    std::erase_if(nodes, [&](NodeIndex node) { return cluster_.shard_of(node) != shard; });
    return nodes;
  }

  NodeIndex any_of(const std::vector<NodeIndex>& nodes) { return nodes[rng_.below(nodes.size())]; }
  Duration up_to(Duration longest) {
    return {static_cast<std::int64_t>(rng_.below(static_cast<std::uint64_t>(longest.ns)))};
  }
  void violate(const char* invariant, const std::string& text) {
    cluster_.oracle().violations.add(invariant, "all", cluster_.now(), text);
  }

  RunSettings settings_;
  Rng rng_;
  ClusterSettings world_;
  Cluster cluster_;
  Ledger ledger_;
  Formed formed_;
  std::array<std::vector<NodeIndex>, 2> sides_;
  WorldTime began_;  // shortly before the present event
};

}  // namespace

RunResult run_regions_seed(const RunSettings& settings, Cluster::Tracer tracer) {
  return RegionsRun(settings, std::move(tracer)).go();
}

}  // namespace vswim::sim
