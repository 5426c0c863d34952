// The queue of changes to this shard's slots. Each change is committed to the shard log, then published, and then acknowledged to
// its client. The keys of slots that are lost for good are dropped only when the log no longer has these slots (rule I21).
#pragma once

#include "core/data/discarded_writes.hpp"

namespace vswim::core {

struct SlotChange {
  Slot slot = 0;
  SlotEntry to;  // A new claim has to outrank `to.claim`. One that the shard holds stays as it is.
  std::vector<SlotState> from;  // The change is refused in any other state.
};

struct SlotJob {
  SlotSet add{}, remove{};
  std::optional<SlotChange> change{};
  std::optional<CommandTicket> client{};
  std::function<void()> then{};  // If it is set, it runs after the commit, and replies to the client.
  bool is_disputed = false;  // It gives way to a higher claim, which has to be compared again before a retry.
  std::optional<ShardId> lost_to{};     // The keys are dropped.
  std::optional<ShardId> moved_to{};    // Keys that are left stay, but none come back from an old file.
  std::uint64_t keys_only_here = 0;     // that no migration has copied to the other shard
  std::optional<Instant> alone_from{};  // Until then it waits for another job, to share a log entry with.
  Instant deadline{};
};

// Where a slot is, by this shard's log and queue and by the routing table.
struct SlotPlace {
  SlotEntry planned;  // in the log, once everything that is queued is done
  std::optional<ShardId> owner{};
  bool elsewhere = false;  // Its owner is another shard.
  bool changes = false;    // A queued job concerns it.
  // CLUSTER MIGRATESLOTS is moving it, so nothing else may change it. Once that `ends`, not even its owner can remove it.
  bool migrates = false, ends = false;
  bool here() const { return state_owns(planned.state); }
};

constexpr std::string_view being_migrated = " is being migrated by CLUSTER MIGRATESLOTS";

class SlotJobs : Component {
 public:
  SlotJobs(Services& services, DiscardedWrites& discarded) : Component(services), discarded_(discarded) {}

  void observe(std::function<void(const SlotJob&)> on_commit) { on_commit_ = std::move(on_commit); }
  void add(SlotJob job, Duration timeout = seconds(10));
  void keep(const SlotSet& slots);  // ADDSLOTS takes back a DELSLOTS of the same transaction.
  void step();
  void drop_lost_keys();  // It runs regularly, because a primary may die before it has dropped them.
  void cancel(const std::string& reason);

  SlotPlace place_of(Slot slot) const;
  SlotSet being_given_up() const;
  bool is_idle() const { return queue_.empty(); }

 private:
  SlotJob take_first();
  void finish(const SlotJob& job);
  std::string why_refused(const SlotJob& job) const;
  contract::Batch batch_of(std::size_t count) const;
  void on_written(const contract::Completed& done);

  DiscardedWrites& discarded_;
  std::function<void(const SlotJob&)> on_commit_;
  std::deque<SlotJob> queue_;
  Ticket write_;
  std::size_t written_ = 0;  // how many jobs that write is for
  ShardId checked_in_;       // The keys were last checked for lost slots in this shard.
};

}  // namespace vswim::core
