#include "sim/cutover/cutover_run.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "sim/cutover/cutover_world.hpp"

namespace vswim::sim {

namespace {

class CutoverRun : CutoverWorld {
 public:
  CutoverRun(const RunSettings& settings, Cluster::Tracer tracer)
      : CutoverWorld(settings, std::move(tracer)) {}

  RunResult run(Duration faults) {
    const Ending ending = draw_ending();
    result_.conditions += std::string(" ") + ending.name;
    cluster_.run_for(seconds(3));
    follow_through_faults(faults);
    if (become_ready()) (this->*ending.run)();
    return with_outcome(std::move(result_), cluster_);
  }

 private:
  struct Ending {
    const char* name;
    void (CutoverRun::*run)();
  };

  Ending draw_ending() {
    const auto file_lot = cluster_.settings().persistence == Persistence::append_only ? rng_.below(10) : 10;
    if (file_lot < 2) return {"restarted", &CutoverRun::take_over_from_restarted_source};
    if (file_lot < 5) return {"stale", &CutoverRun::take_over_with_stale_replicas};
    if (file_lot == 5) return {"both emptied", &CutoverRun::take_over_from_replicas};
    const auto lot = rng_.below(10);
    if (lot < 4) return {"orderly", &CutoverRun::take_over_in_order};
    if (lot < 7) return {"forced", &CutoverRun::take_over_by_force};
    if (lot == 7) return {"orphaned", &CutoverRun::take_over_from_crashed_primary};
    if (lot == 8 && shards_ == 0) return {"replaced", &CutoverRun::take_over_from_replaced_primary};
    return {"emptied", &CutoverRun::take_over_from_emptied_source};
  }

  // A promoted server has the only complete copy until its replicas have caught up, as any primary has. So that one is spared.
  void strike_during_takeover() {
    const NodeIndex victim = any_member();
    const auto lot = rng_.below(5);
    if (cluster_.node(victim).engine().role() == EngineRole::primary) return;
    tell("strikes " + node_name(victim) + " with fault " + std::to_string(lot));
    if (lot == 0) cluster_.crash(victim);
    if (lot == 1) cut_from_source(victim);
    if (lot == 2) cluster_.pause_main(victim, milliseconds(static_cast<std::int64_t>(rng_.below(4'000))));
    if (lot == 3) cluster_.isolate(victim);
  }

  void take_over_in_order() {
    tell("TAKEOVER");
    cluster_.node(any_member()).command({"FOLLOW", "TAKEOVER"}, {});
    cluster_.run_for(microseconds(static_cast<std::int64_t>(rng_.below(30'000))));
    strike_during_takeover();
    run_up_to(8'000);
    repair_standby();
    if (!expect("the takeover completes",
                [&] { return serves_everything() || (ask({"TAKEOVER"}) == "+OK" && serves_everything()); }))
      return;
    ++cluster_.oracle().coverage.cutovers;
    clients_.expect(clients_.acknowledged());
    cluster_.run_for(time_to_settle);
    if (shards_ == 0)
      return;  // A standalone primary serves at once when it is started, of which the tool warns.
    tell("restarts an old primary as it was");
    auto& old = *source_.owner_of(0);
    source_.stop(old);
    source_.start(old);
    cluster_.run_for(seconds(5));
  }

  std::vector<NodeIndex> other_replicas(NodeIndex follower, NodeIndex replica) {
    std::vector<NodeIndex> others;
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (index != follower && index != replica && cluster_.shard_of(index) == cluster_.shard_of(follower))
        others.push_back(index);
    }
    return others;
  }

  // A replica is down while the source begins a new history. It returns when its follower is down, before or after the takeover.
  void take_over_with_stale_replicas() {
    cluster_.run_for(time_to_settle);
    const NodeIndex follower = followers().front();
    const auto replica = replica_of(follower);
    if (!replica) return take_over_in_order();
    cluster_.crash(*replica);
    const auto others = other_replicas(follower, *replica);
    const bool loses_all_replicas = result_.seed % 3 == 0;  // The follower may then have no quorum.
    if (loses_all_replicas) std::ranges::for_each(others, [&](NodeIndex other) { cluster_.crash(other); });
    rng_.chance(500'000) ? restart_source_cleanly() : restart_source_from_append_only_files();
    cluster_.run_for(time_to_settle);
    const auto written_once = write_new_keys();
    const bool is_orderly = rng_.chance(500'000) && ask({"TAKEOVER"}) == "+OK";
    for (auto& server : source_.servers()) source_.stop(server);
    tell("stops the follower, and starts its replica");
    cluster_.crash(follower);
    // The others keep their votes, but have no current copy, so that the shard can elect a stale replica.
    if (rng_.chance(700'000) || loses_all_replicas) {
      for (const NodeIndex other : others)
        cluster_.restart(other, {.with_data = loses_all_replicas, .exact_data = false, .loading = {}});
    }
    cluster_.restart(*replica);
    run_up_to(15'000);
    repair_standby();
    cluster_.run_for(time_to_settle);
    if (!is_orderly && rng_.chance(500'000)) {
      tell("blocks the main thread of the former follower");
      cluster_.pause_main(follower, seconds(20));  // It loses its lease after half of that.
      run_up_to(16'000);
    }
    if (!is_orderly) force_takeover();
    if (!expect("the cluster serves", [&] { return serves_everything(); })) return;
    ++cluster_.oracle().coverage.cutovers;
    clients_.expect(written_once);
  }

  // The source and a follower restart without their data, so that perhaps only one replica has it. That one later restarts too.
  void take_over_from_replicas() {
    const auto written_once = write_new_keys();
    const NodeIndex follower = followers().front();
    const auto holder = replica_of(follower);
    if (!holder) return take_over_in_order();
    tell("restarts the source and a follower without their data");
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cluster_.crash(index);
    for (auto& server : source_.servers()) {
      source_.stop(server);
      server.dump.reset();
      if (server.announced.none()) continue;
      source_.start(server);
      server.serves_from = WorldTime::never();
    }
    const bool is_holder_late = rng_.chance(500'000);
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (cluster_.shard_of(index) != cluster_.shard_of(follower)) cluster_.restart(index);
      if (cluster_.node(index).alive() || index == *holder) continue;
      const bool loads_slowly = index != follower && !is_holder_late;
      cluster_.restart(index, {.with_data = loads_slowly, .loading = seconds(loads_slowly ? 4 : 0)});
    }
    run_up_to(is_holder_late ? 15'000 : 1);
    cluster_.restart(*holder);
    cluster_.run_for(time_to_settle);
    cluster_.crash(*holder);
    run_up_to(10'000);
    cluster_.restart(*holder);
    take_over_from_outdated_source(written_once);
  }

  // The offsets of the source begin anew, and the followers sync with it. Their replicas may still have old files, with higher
  // offsets, when all servers restart after the takeover.
  void take_over_from_restarted_source() {
    cluster_.run_for(time_to_settle);
    restart_source_from_append_only_files();
    run_up_to(8'000);
    if (!expect("the takeover completes",
                [&] { return serves_everything() || (ask({"TAKEOVER"}) == "+OK" && serves_everything()); }))
      return;
    ++cluster_.oracle().coverage.cutovers;
    run_up_to(3'000);
    tell("restarts all servers");
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cluster_.crash(index);
    repair_standby();
    if (expect("the cluster serves again", [&] { return serves_everything(); }))
      clients_.expect(clients_.acknowledged());
  }

  void take_over_by_force() {
    tell("starts the native replicas");
    for (auto& server : source_.servers()) source_.start(server);
    cluster_.run_for(seconds(3));
    const NodeIndex outcast = any_member();
    if (rng_.chance(500'000)) {  // A spare takes the place of this server, whose copy grows old.
      const bool takes_its_shard = rng_.chance(700'000);
      for (NodeIndex index = 0; index < cluster_.size(); ++index) {
        if (index != outcast && (!takes_its_shard || cluster_.node(index).membership().own_shard !=
                                                         cluster_.node(outcast).membership().own_shard))
          continue;
        cluster_.isolate(index);
        cut_from_source(index);
      }
      run_up_to(10'000);
      for (const auto& server : source_.servers()) {
        if (server.is_primary()) cluster_.add_node(server.engine->image());
      }
      run_up_to(25'000);
    }
    move_a_slot();
    run_up_to(1'000);
    tell("loses touch with the source");
    cluster_.heal();
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cut_from_source(index);
    cluster_.run_for(seconds(1));
    restart_some_members();
    cluster_.run_for(time_to_settle);
    auto newest = clients_.newest_at_followers();
    clients_.allow_two_writers(true);
    auto reply = force_takeover();
    while (discard_copy_of_unknown_age(reply)) {
      newest = clients_.newest_at_followers();
      reply = force_takeover();
    }
    if (!reply.starts_with("+OK, but writes") &&
        reply.find("no server that can take over has a copy") == std::string::npos)
      cluster_.oracle().violations.add("liveness", "all", cluster_.now(),
                                       "a forced takeover replies " + reply);
    if (!reply.starts_with("+OK") ||
        !expect("the forced takeover completes", [&] { return serves_everything(); }))
      return;
    ++cluster_.oracle().coverage.cutovers;
    if (reply.find("keys on two servers") == std::string::npos) clients_.expect(newest);
    let_source_return();
  }

  // The source restarts empty or from an old dump, and its clients then write enough keys to make it look whole.
  void take_over_from_emptied_source() {
    cluster_.run_for(seconds(3));
    const bool has_dumps = rng_.chance(500'000);
    std::map<std::string, std::optional<EngineImage>> dumps;
    for (const auto& server : source_.servers()) {
      if (has_dumps && server.engine) dumps[server.id] = server.engine->image();
    }
    if (rng_.chance(500'000)) restart_source_cleanly();  // The dumps are then of an earlier history.
    const auto written_once = write_new_keys();
    restart_some_members();
    tell(has_dumps ? "restarts the source from old dumps" : "restarts the source without its data");
    const bool begins_new_append_only_file = !has_dumps && rng_.chance(500'000);
    for (auto& server : source_.servers()) {
      source_.stop(server);
      server.dump = dumps[server.id];
      server.has_append_only_file = false;
      if (server.announced.none()) continue;
      source_.start(server);
      server.has_append_only_file = begins_new_append_only_file;
      server.serves_from = cluster_.now() + seconds(5);
    }
    take_over_from_outdated_source(written_once);
  }

  // The old primary returns while its successor is down, and writes past the followers' offset before they see it.
  void take_over_from_replaced_primary() {
    auto& old = *source_.owner_of(0);
    if (!start_native_replica(old) || !crash_without_loss(old)) return;
    source_.fail_over(old.shard, true);
    cluster_.run_for(time_to_settle);
    const auto written_once = write_new_keys();
    auto& successor = *source_.owner_of(0);
    const auto offset = successor.engine->report(cluster_.now()).offset;
    tell("restarts the replaced primary");
    source_.stop(successor);
    old.announced = std::exchange(successor.announced, {});
    source_.start(old);
    while (old.engine->report(cluster_.now()).offset <= offset) source_.write(old, "filler", "1");
    take_over_from_outdated_source(written_once);
  }

  // They accept no more writes, and their followers have all earlier ones.
  void silence_primaries_except(const SourceCluster::Server& spared) {
    const auto is_silenced = [&](const SourceCluster::Server& server) {
      return &server != &spared && server.is_primary();
    };
    for (auto& server : source_.servers()) {
      if (is_silenced(server)) server.paused_until = WorldTime::never();
    }
    cluster_.run_for(seconds(3));
    for (const auto& server : source_.servers()) {
      for (NodeIndex index = 0; index < cluster_.size() && is_silenced(server); ++index)
        cluster_.cut(index, source_.index_of(server));
    }
  }

  // Only a replica without the module has the last writes of this primary. The operator promotes it if the reply says so.
  void take_over_from_crashed_primary() {
    auto& old = *source_.owner_of(core::key_slot(clients_.keys().front()));
    if (!start_native_replica(old)) return;
    const bool loses_all_machines = rng_.chance(500'000);
    if (loses_all_machines) silence_primaries_except(old);
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cluster_.cut(index, source_.index_of(old));
    cluster_.run_for(seconds(1));
    if (!crash_without_loss(old)) return;
    if (!loses_all_machines) cluster_.heal();
    if (rng_.chance(300'000)) source_.partner_of(old).busy_until = cluster_.now() + seconds(25);
    run_up_to(rng_.chance(500'000) ? 1 : 5'000);
    const auto reply = force_takeover();
    cluster_.heal();
    if (reply.find("does not run this module") != std::string::npos) {
      for (auto& server : source_.servers()) server.paused_until = {};
      source_.fail_over(old.shard, true);
      if (rng_.chance(500'000)) return take_over_from_restarted_successor(source_.partner_of(old));
      if (become_ready()) take_over_in_order();
    } else if (expect("the forced takeover completes", [&] { return serves_everything(); })) {
      clients_.expect(clients_.acknowledged());
    }
  }

  // The promoted replica accepts writes that no follower receives, and is then restarted with the module.
  void take_over_from_restarted_successor(SourceCluster::Server& successor) {
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cut_from_source(index);
    run_up_to(3'000);
    tell("restarts the promoted replica with the module");
    const auto& config = cluster_.node(cluster_.add_node(successor.engine->image())).config();
    source_.stop(successor);
    cluster_.heal();
    // Here, swim.follow lists only the source, which may have no server left to introduce the new member.
    cluster_.call(0, {"MEET", config.bus.ip_text(), std::to_string(config.client_port),
                      std::to_string(config.bus.port)});
    cluster_.run_for(time_to_settle);
    if (force_takeover().find("not known which copy is newer") == std::string::npos &&
        expect("the forced takeover completes", [&] { return serves_everything(); }))
      clients_.expect(clients_.acknowledged());
  }

  // The followers may notice the restart of the source only while a cutover is under way.
  void take_over_from_outdated_source(const CutoverClients::Values& written_once) {
    const WorldTime settled_at = cluster_.now() + time_to_settle;
    for (const bool is_hurried = rng_.chance(300'000); cluster_.now() < settled_at; run_up_to(100)) {
      if (is_hurried) ask({"TAKEOVER"});
    }
    restart_some_members();
    cluster_.run_for(time_to_settle);
    for (auto& server : source_.servers()) source_.stop(server);
    run_up_to(3'000);
    force_takeover();
    if (!expect("the forced takeover completes", [&] { return serves_everything(); })) return;
    ++cluster_.oracle().coverage.cutovers;
    clients_.expect(written_once);
  }

  void let_source_return() {
    const std::size_t shard = any_source().shard;
    for (auto& server : source_.servers()) {
      if (server.shard == shard && server.is_primary()) source_.stop(server);
    }
    source_.fail_over(shard, true);
    tell("reaches the source again");
    cluster_.heal();
    cluster_.run_for(time_to_settle);
    clients_.allow_two_writers(false);
    cluster_.run_for(seconds(1));
  }
};

}  // namespace

RunResult run_cutover_seed(const RunSettings& settings, Cluster::Tracer tracer) {
  return CutoverRun(settings, std::move(tracer)).run(settings.safety);
}

}  // namespace vswim::sim
