// The state of one seed with two regions. It is shared by the files of this folder, which hold the events that a seed draws from.
#pragma once

#include <array>

#include "sim/nemesis.hpp"
#include "sim/regions/ledger.hpp"
#include "sim/regions/regions_run.hpp"

namespace vswim::sim {

class RegionsRun {
 public:
  RegionsRun(const RunSettings& settings, Cluster::Tracer tracer)
      : settings_(settings),
        rng_(settings.seed),
        world_(draw_world()),
        cluster_(world_, std::move(tracer)),
        ledger_(cluster_, Rng(rng_.next())) {}

  RunResult go();

 private:
  using Region = std::size_t;
  static constexpr std::array region_names{"east", "west"};
  static Region region_of(NodeIndex node) { return node % 2; }

  bool is_chaotic() const { return settings_.seed % 4 == 0; }
  // An import gives up waiting for a replica after 10 s. These seeds have a delay and a bound beyond that.
  bool has_long_delays() const { return settings_.seed % 8 == 5; }
  bool has_double_faults() const { return settings_.seed % 8 == 6; }
  bool has_hurried_operator() const { return settings_.seed % 8 == 3; }
  bool loses_both_regions() const { return settings_.seed % 16 == 7; }
  bool has_damaged_regions() const { return settings_.seed % 16 == 9; }
  bool has_slow_links() const { return settings_.seed % 16 == 10; }
  bool has_three_voters() const { return settings_.seed % 32 == 26; }
  bool has_untimely_moves() const { return settings_.seed % 32 == 17; }
  bool has_outdated_copies() const { return settings_.seed % 32 == 18; }
  bool has_failing_successors() const { return settings_.seed % 32 == 27; }
  bool has_third_region() const { return settings_.seed % 16 == 15; }
  Duration replication_delay() const { return seconds(has_long_delays() ? 14 : 4); }

  // regions_run.cpp: the course of a run, and the state at rest
  ClusterSettings draw_world();
  void assign_regions(Duration max_age);
  void run_general_faults();
  void run_single_events();
  bool settle(const std::string& event);
  bool is_whole();
  bool is_at_home();
  std::ptrdiff_t served_slots(const std::vector<NodeIndex>& nodes);
  std::vector<NodeIndex> members(const ShardId& shard, Region region);

  // home_events.cpp
  void kill_primary_during_partition(NodeIndex primary);
  void lose_primary(NodeIndex primary);
  void cut_link(NodeIndex primary);
  void move_slot(core::Slot slot);
  void disturb_replica(NodeIndex primary, NodeIndex replica);
  void move_slot_unseen(NodeIndex primary);
  std::uint64_t lease_lapses();
  void stall_disks_soon(Region region);
  void switch_over(NodeIndex primary);
  void interrupt_switchover(NodeIndex primary);
  void lose_new_home(NodeIndex primary);
  void recover_home(const ShardId& shard, Region home);
  void outdate_home(NodeIndex primary);
  void fail_over_on_tolerable_disks(NodeIndex primary);
  void fail_over_on_slow_disks(NodeIndex primary);
  void restore_disks();
  void slow_down_home(NodeIndex primary);
  void restart_home(NodeIndex primary);

  // promotions.cpp
  static core::SlotSet moving_slots_in(std::string_view reply);
  void repeat_while_news_is_late(const std::vector<std::string>& command, Region to);
  void promote(NodeIndex primary);
  void repeat_promotion(NodeIndex primary);
  void promote_beside_busy_primary(NodeIndex primary);
  void restart_chosen_replica(NodeIndex primary);
  std::string promote_with_force_if_needed(NodeIndex coordinator, Region lost);  // It returns the last reply.
  bool promote_until_served(Region to);
  void lose_promoted_region(NodeIndex primary);
  void lose_promoted_region_during_sync(NodeIndex primary);

  // failing_successors.cpp
  std::optional<NodeIndex> promote_beside_cut_off_home(NodeIndex primary);
  void recover_by_advice(NodeIndex asked, const std::string& event);
  void restart_successor(NodeIndex primary);
  void lose_successor(NodeIndex primary);
  void empty_successor(NodeIndex primary);

  // damaged_regions.cpp
  void promote_while_newest_copy_is_down(NodeIndex primary);
  void restart_with_empty_file(NodeIndex node);
  void promote_empty_copies(NodeIndex primary);
  void promote_after_unlogged_move(NodeIndex primary);
  void promote_after_missed_move(NodeIndex primary);
  void open_slot(core::Slot slot);
  void close_open_slots();
  void replace_server(NodeIndex node);
  void forget_promoted_region(NodeIndex primary);
  void rebuild_lost_region(NodeIndex primary);
  void create_cluster_at_lost_address(NodeIndex primary);

  // untimely_moves.cpp
  void switch_over_before_formation();
  void undo_switchover(NodeIndex primary);
  void move_home_to_small_servers(NodeIndex primary);
  // Replication still works.
  void block_bus(const std::vector<NodeIndex>& senders, const std::vector<NodeIndex>& receivers);
  void promote_while_bus_is_blocked(NodeIndex primary);
  void promote_past_stuck_script(NodeIndex primary);

  // third_region.cpp
  void set_region(const std::vector<NodeIndex>& nodes, const char* name);
  std::array<std::vector<NodeIndex>, 2> split_off_third_region(NodeIndex primary);
  bool promote_both(std::array<std::vector<NodeIndex>, 2>& regions, Region lost);
  void promote_two_regions(NodeIndex primary);
  void return_to_unknown_promotion(NodeIndex primary);
  void lose_winner_before_sync(NodeIndex primary);
  void promote_beside_newer_region(NodeIndex primary);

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

}  // namespace vswim::sim
