// The two clusters of a simulated cutover, their faults, and the steps of their operator. cutover_run.cpp makes runs of these.
#pragma once

#include <algorithm>
#include <utility>

#include "sim/cutover/clients.hpp"
#include "sim/cutover/connections.hpp"
#include "sim/nemesis.hpp"
#include "sim/run.hpp"

namespace vswim::sim {

struct CutoverWorld {
  static constexpr Duration recovery_timeout = seconds(120), time_to_settle = seconds(15);

  CutoverWorld(const RunSettings& settings, Cluster::Tracer tracer)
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

  // In every fourth seed, the server is shut down instead of killed.
  void stop(NodeIndex member) {
    if (result_.seed % 4 == 3 && cluster_.node(member).alive()) {
      ++cluster_.oracle().coverage.shutdowns;
      cluster_.node(member).shut_down();
      run_up_to(2'500);
      cluster_.node(member).save_all();
    }
    cluster_.crash(member);
  }

  void disturb() {
    switch (const auto lot = rng_.below(10); lot) {
      case 0: return stop(any_member());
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

  // A follower that has loaded an append-only file cannot tell whether the source has lost data meanwhile. Its refusal also
  // holds after it has lost that file.
  void vouch_for_source() {
    const auto status = ask({});
    const auto says = [&](const char* text) { return status.find(text) != std::string::npos; };
    if (!says("of its append-only file") && !says("Its follower has no earlier copy")) return;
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

  // A server may be busy or have just been replaced as a follower. One that tries to join a shard which has just dissolved gives up
  // after 30 s.
  std::string ask_for_forced_takeover() {
    auto reply = ask({"TAKEOVER", "FORCE"});
    const auto has = [&](const char* text) { return reply.find(text) != std::string::npos; };
    for (int tries = 0; tries < 3 && (has("too busy to answer") || has("not been taken over yet")); ++tries) {
      cluster_.run_for(time_to_settle);
      reply = ask({"TAKEOVER", "FORCE"});
    }
    return reply;
  }

  // The reply may name a replica that has to replace its follower first.
  std::string force_takeover() {
    auto reply = ask_for_forced_takeover();
    for (std::size_t round = 0;
         round < cluster_.size() && reply.find("has a newer copy") != std::string::npos; ++round) {
      for (NodeIndex index = 0; index < cluster_.size(); ++index) {
        if (reply.find(" " + cluster_.node(index).config().bus.ip_text() + ":") != std::string::npos &&
            cluster_.call(index, {"FAILOVER", "TAKEOVER"}) != "+OK")
          cluster_.crash(index);
      }
      cluster_.run_for(time_to_settle);
      reply = ask_for_forced_takeover();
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

  Rng rng_;
  std::size_t shards_, machines_;  // Without shards, a set follows a standalone primary.
  Cluster::Tracer tracer_;
  Cluster cluster_;
  SourceCluster source_;
  CutoverClients clients_;
  Weather weather_;
  RunResult result_;
};

}  // namespace vswim::sim
