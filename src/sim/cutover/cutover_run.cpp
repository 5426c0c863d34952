#include "sim/cutover/cutover_run.hpp"

#include <algorithm>
#include <utility>

#include "sim/cutover/clients.hpp"
#include "sim/cutover/connections.hpp"
#include "sim/nemesis.hpp"

namespace vswim::sim {

namespace {

constexpr Duration recovery_timeout = seconds(120), time_to_settle = seconds(15);

class CutoverRun {
 public:
  CutoverRun(const RunSettings& settings, Cluster::Tracer tracer)
      : rng_(settings.seed),
        shards_(rng_.below(4)),
        machines_(std::max<std::size_t>(shards_, 1) + rng_.below(shards_ + 3)),
        tracer_(tracer),
        cluster_({.seed = rng_.next(),
                  .clock_error_ppm = settings.clock_error_ppm,
                  .persistence = settings.persistence,
                  .slots = shards_ > 0},
                 std::move(tracer)),
        source_(cluster_, shards_, Rng(rng_.next())),
        clients_(cluster_, source_) {
    connect_to_source(cluster_, source_);
    const auto profile = draw_profile(rng_, cluster_.settings().lease_ttl);
    weather_ = profile.weather;
    result_.seed = settings.seed;
    result_.conditions = "cutover shards=" + std::to_string(shards_) +
                         " servers=" + std::to_string(machines_) + " " + profile.name;
  }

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

  // ---- faults ----

  NodeIndex any_member() { return static_cast<NodeIndex>(rng_.below(cluster_.size())); }
  SourceCluster::Server& any_source() { return source_.servers()[rng_.below(source_.servers().size())]; }
  void run_up_to(std::uint64_t ms) {
    cluster_.run_for(milliseconds(static_cast<std::int64_t>(rng_.below(ms))));
  }
  void tell(const std::string& text) {
    if (tracer_) tracer_(cluster_.now(), 0, "operator: " + text);
  }

  // Half of the servers start with a dump of the source, as in a migration in place.
  void add_server() {
    const auto& replica = any_source();
    cluster_.add_node(replica.engine && rng_.chance(500'000) ? std::optional(replica.engine->image())
                                                             : std::nullopt);
  }

  void cut_from_source(NodeIndex member) {
    for (const auto& server : source_.servers()) cluster_.cut(member, source_.index_of(server));
  }

  void move_a_slot() {
    source_.move_slot(clients_.keys()[rng_.below(clients_.keys().size())], any_source().shard);
  }

  void disturb() {
    switch (const auto lot = rng_.below(10); lot) {
      case 0: return cluster_.crash(any_member());
      case 1:
        return cluster_.restart(
            any_member(),
            {.with_data = rng_.chance(800'000), .exact_data = rng_.chance(500'000), .loading = {}});
      case 2: return cluster_.isolate(any_member());
      case 3: return cut_from_source(any_member());
      case 4: return source_.fail_over(any_source().shard, false);
      case 5: return move_a_slot();
      case 6: return source_.stop(any_source());
      case 7: return source_.start(any_source());
      default: return cluster_.heal();
    }
  }

  void follow_through_faults(Duration faults) {
    cluster_.network().set_weather(weather_);
    const WorldTime end =
        cluster_.now() +
        Duration{static_cast<std::int64_t>(rng_.below(static_cast<std::uint64_t>(faults.ns / 2)))};
    while (cluster_.size() < machines_ || cluster_.now() < end) {
      cluster_.size() == 0 || (cluster_.size() < machines_ && rng_.chance(600'000)) ? add_server()
                                                                                    : disturb();
      run_up_to(rng_.chance(300'000) ? 1 : 3'000);
    }
  }

  void restart_some_members() {
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (rng_.chance(400'000)) cluster_.restart(index);
    }
  }

  void restart_source_cleanly() {
    for (auto& server : source_.servers()) {
      if (!server.engine) continue;
      source_.stop(server);
      source_.start(server);
    }
    cluster_.run_for(time_to_settle);
  }

  void repair_standby() {
    cluster_.heal();
    cluster_.network().set_weather({});
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (!cluster_.node(index).alive()) cluster_.restart(index);
    }
  }

  // ---- the operator ----

  std::string ask(std::vector<std::string> words) {
    NodeIndex index = any_member();
    for (std::size_t tried = 0; tried < cluster_.size() && !cluster_.node(index).alive(); ++tried)
      index = static_cast<NodeIndex>((index + 1) % cluster_.size());
    words.insert(words.begin(), "FOLLOW");
    return cluster_.call(index, std::move(words)).value_or("no reply");
  }

  bool expect(const std::string& what, const std::function<bool()>& holds) {
    if (cluster_.wait_until(holds, recovery_timeout, milliseconds(500))) return true;
    cluster_.oracle().violations.add("liveness", "all", cluster_.now(), what + ": " + ask({}));
    return false;
  }

  // A follower that has missed a failover and a restart cannot tell a standalone successor from a replaced primary.
  void vouch_for_unknown_successor(NodeIndex index) {
    if (shards_ > 0 || !source_.has_failed_over()) return;
    const auto& primary = *source_.owner_of(0)->engine;
    const auto history = cluster_.node(index).engine().report(cluster_.now()).history;
    if (history != primary.report(cluster_.now()).history && history != primary.previous_history())
      cluster_.call(index, {"FOLLOW", "RESYNC"});
  }

  // A follower that has loaded an append-only file cannot tell whether the source has lost data meanwhile.
  void vouch_for_source() {
    if (ask({}).find("of its append-only file") == std::string::npos) return;
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cluster_.call(index, {"FOLLOW", "RESYNC"});
  }

  // The operator stops the native replicas, and waits until every server has its place.
  bool become_ready() {
    tell("repairs everything");
    repair_standby();
    for (auto& server : source_.servers())
      server.announced.any() ? source_.start(server) : source_.stop(server);
    const auto is_placed = [&](NodeIndex index) {
      return cluster_.node(index).membership().members.size() == machines_ &&
             cluster_.node(index).engine().report(cluster_.now()).link_up;
    };
    return expect("the standby becomes ready", [&] {
      for (NodeIndex index = 0; index < cluster_.size(); ++index) vouch_for_unknown_successor(index);
      if (cluster_.settings().persistence == Persistence::append_only) vouch_for_source();
      for (NodeIndex index = 0; index < cluster_.size(); ++index) {
        if (!is_placed(index)) return false;
      }
      return ask({}).starts_with("+READY");
    });
  }

  bool serves_everything() {
    core::SlotSet served;
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (!cluster_.serves(index)) continue;
      for (std::size_t slot = 0; slot < core::slot_count; ++slot)
        served[slot] = served[slot] || cluster_.node(index).core().routing().served[slot];
    }
    return served.all();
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

  void restart_source_from_append_only_files() {
    tell("restarts the source from its append-only files");
    for (auto& server : source_.servers()) {
      if (server.engine) source_.restart_from_append_only_file(server);
    }
  }

  std::vector<NodeIndex> followers() {
    std::vector<NodeIndex> found;
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (is_follower(cluster_.node(index))) found.push_back(index);
    }
    return found;
  }

  std::optional<NodeIndex> replica_of(NodeIndex follower) {
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (index != follower && cluster_.shard_of(index) == cluster_.shard_of(follower)) return index;
    }
    return std::nullopt;
  }

  // A replica is down while the source begins a new history. It returns when its follower is down, before or after the takeover.
  void take_over_with_stale_replicas() {
    cluster_.run_for(time_to_settle);
    const NodeIndex follower = followers().front();
    const auto replica = replica_of(follower);
    if (!replica) return take_over_in_order();
    cluster_.crash(*replica);
    rng_.chance(500'000) ? restart_source_cleanly() : restart_source_from_append_only_files();
    cluster_.run_for(time_to_settle);
    const auto written_once = write_new_keys();
    const bool is_orderly = rng_.chance(500'000) && ask({"TAKEOVER"}) == "+OK";
    for (auto& server : source_.servers()) source_.stop(server);
    tell("stops the follower, and starts its replica");
    cluster_.crash(follower);
    cluster_.restart(*replica);
    run_up_to(15'000);
    repair_standby();
    cluster_.run_for(time_to_settle);
    if (!is_orderly) force_takeover();
    if (!expect("the cluster serves", [&] { return serves_everything(); })) return;
    ++cluster_.oracle().coverage.cutovers;
    clients_.expect(written_once);
  }

  // The source and a follower restart without their data, so only the replicas of that follower have it.
  void take_over_from_replicas() {
    const auto written_once = write_new_keys();
    const NodeIndex follower = followers().front();
    if (!replica_of(follower)) return take_over_in_order();
    tell("restarts the source and a follower without their data");
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cluster_.crash(index);
    for (auto& server : source_.servers()) {
      source_.stop(server);
      server.dump.reset();
      if (server.announced.none()) continue;
      source_.start(server);
      server.serves_from = WorldTime::never();
    }
    cluster_.restart(follower, {.with_data = false, .loading = {}});
    run_up_to(8'000);
    repair_standby();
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

  // The reply may name a replica that has to replace its follower first.
  std::string force_takeover() {
    auto reply = ask({"TAKEOVER", "FORCE"});
    for (std::size_t round = 0;
         round < cluster_.size() && reply.find("has a newer copy") != std::string::npos; ++round) {
      for (NodeIndex index = 0; index < cluster_.size(); ++index) {
        if (reply.find(" " + cluster_.node(index).config().bus.ip_text() + ":") != std::string::npos &&
            cluster_.call(index, {"FAILOVER", "TAKEOVER"}) != "+OK")
          cluster_.crash(index);
      }
      cluster_.run_for(time_to_settle);
      reply = ask({"TAKEOVER", "FORCE"});
    }
    tell("TAKEOVER FORCE: " + reply);
    return reply;
  }

  // A server that restarts right after its first sync may still have the append-only file that it had before the migration.
  bool discard_copy_of_unknown_age(const std::string& reply) {
    if (cluster_.settings().persistence != Persistence::append_only) return false;
    for (NodeIndex index = 0; index < cluster_.size(); ++index) {
      if (reply.find("changed: " + cluster_.node(index).config().bus.ip_text() + ":") == std::string::npos ||
          reply.find("not known which copy is newer") == std::string::npos)
        continue;
      cluster_.crash(index);
      cluster_.run_for(time_to_settle);
      return true;
    }
    return false;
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
    // A follower that tries to join a shard which has just dissolved gives up after 30 s.
    for (int tries = 0; tries < 3 && reply.find("not been taken over yet") != std::string::npos; ++tries)
      reply = force_takeover();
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

  // Only a replica without the module has the last writes of this primary. The operator promotes it if the reply says so.
  void take_over_from_crashed_primary() {
    auto& old = *source_.owner_of(core::key_slot(clients_.keys().front()));
    if (!start_native_replica(old)) return;
    for (NodeIndex index = 0; index < cluster_.size(); ++index) cluster_.cut(index, source_.index_of(old));
    cluster_.run_for(seconds(1));
    if (!crash_without_loss(old)) return;
    cluster_.heal();
    run_up_to(rng_.chance(500'000) ? 1 : 5'000);
    if (force_takeover().find("does not run this module") != std::string::npos) {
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

  bool start_native_replica(SourceCluster::Server& primary) {
    source_.start(source_.partner_of(primary));
    cluster_.run_for(time_to_settle);
    return expect("the native replica has a link",
                  [&] { return source_.partner_of(primary).engine->report(cluster_.now()).link_up; });
  }

  bool crash_without_loss(SourceCluster::Server& primary) {
    primary.paused_until = cluster_.now() + recovery_timeout;
    const bool is_replicated = expect("the native replica catches up", [&] {
      return source_.partner_of(primary).engine->data() == primary.engine->data();
    });
    tell("loses a primary of the source");
    source_.stop(primary);
    return is_replicated;
  }

  // No client overwrites these keys.
  CutoverClients::Values write_new_keys() {
    CutoverClients::Values values;
    for (const auto& key : clients_.keys()) {
      source_.write(*source_.owner_of(core::key_slot(key)), "{" + key + "}once", "1");
      values["{" + key + "}once"] = 1;
    }
    cluster_.run_for(time_to_settle);
    return values;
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

  Rng rng_;
  std::size_t shards_, machines_;  // Without shards, a set follows a standalone primary.
  Cluster::Tracer tracer_;
  Cluster cluster_;
  SourceCluster source_;
  CutoverClients clients_;
  Weather weather_;
  RunResult result_;
};

}  // namespace

RunResult run_cutover_seed(const RunSettings& settings, Cluster::Tracer tracer) {
  return CutoverRun(settings, std::move(tracer)).run(settings.safety);
}

}  // namespace vswim::sim
