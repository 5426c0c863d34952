// The source's side of an atomic slot migration (docs/architecture.md, "Moving slots").
//
// The log's register export:<job> exists from CLUSTER MIGRATESLOTS until the migration is over, and it alone decides. What this
// class remembers may be lost, because a new primary begins another attempt. Before the fence, the source may end the migration by
// deleting the register. After it, only the target's committed decision ends it: either the slots leave this log and their keys are
// dropped, or they become ACTIVE again. Nothing is acted on before it is settled.
#pragma once

#include "core/migration/export_copy.hpp"
#include "core/migration/migration_records.hpp"
#include "core/slots/lingering.hpp"
#include "core/slots/slot_jobs.hpp"

namespace vswim::core {

struct SlotGift {
  SlotSet slots;
  ShardId to;
  bool automatic = false;  // No user has asked for it, so it must not evict keys.
};

class Exports : Component {
 public:
  Exports(Services& services, SlotJobs& jobs, Lingering& lingering, MigrationRecords& records)
      : Component(services), slot_jobs_(jobs), lingering_(lingering), records_(records) {}

  Ticket begin(const std::vector<SlotGift>& gifts, std::optional<CommandTicket> client);
  void cancel_all(const Invocation& call);
  bool cancel(Slot slot);  // Returns false if the slot is not being exported, or is fenced.
  void hold_before_fence(bool holds) { holds_before_fence_ = holds; }  // for DEBUG SLOTMIGRATION
  void step(bool ends_inherited);

  void on_exported(TransferId transfer, const std::vector<MovedKey>& keys, bool is_over,
                   const std::string& error);
  void on_flushed();
  void on_message(const NodeId& from, const MigrationPull& pull);
  void on_message(const NodeId& from, const MigrationAck& ack);
  void on_message(const NodeId& from, const MigrationRefusal& refusal);
  void on_message(const NodeId& from, const MigrationAbandoned& response);
  void on_message(const NodeId& from, const MigrationDone& done);

  Instant heard_at(const JobId& id) const { return jobs_.contains(id) ? jobs_.at(id).heard_at : Instant{}; }
  bool has_fence() const;

 private:
  static constexpr Duration longest_fence = seconds(10);
  struct Fence {
    Instant since;
    std::uint64_t abandon_nonce = 0;  // It is 0 until the target is asked to give up.
    Instant next_abandon{};
  };
  struct Job {
    Instant progress_at, heard_at;
    Ticket write{};
    Instant next_offer{};
    NodeId puller{};
    std::optional<ExportCopy> copy{};  // the current attempt
    std::optional<Fence> fence{};
    Duration fence_timeout{};
    std::string end_reason{};  // It is empty unless the migration is to fail.
    bool is_cancelled = false;
    bool is_abandoning() const { return fence && fence->abandon_nonce != 0; }
    void fail(const std::string& reason) { end_reason = end_reason.empty() ? reason : end_reason; }
  };
  std::pair<const ExportRegister*, Job*> addressed(const NodeId& from, const ShardId& shard, const JobId& id,
                                                   bool tells_gone);
  void end_attempt(Job& job);
  void close(const JobId& id, Job& job, contract::Batch batch = {});
  void offer(const JobId& id, const ExportRegister& reg, Job& job);
  void step_open(const JobId& id, const ExportRegister& reg, Job& job);
  void step_fenced(const JobId& id, const ExportRegister& reg, Job& job);
  void end_pass(Job& job);
  bool try_enter_burst(ExportCopy& copy);
  void pull(const JobId& id, const ExportRegister& reg, Job& job, bool is_settled);
  void send(const JobId& id, const ExportRegister& reg, Job& job, bool is_settled);
  void copy(const JobId& id, const ExportRegister& reg, Job& job, bool is_settled);
  void finish(const JobId& id, Job& job);

  SlotJobs& slot_jobs_;
  Lingering& lingering_;
  MigrationRecords& records_;
  std::map<JobId, Job> jobs_;
  bool holds_before_fence_ = false;
  std::int64_t budget_ = 0;  // bytes that may be sent now, if the bandwidth is limited
  Instant budget_at_{};
};

}  // namespace vswim::core
