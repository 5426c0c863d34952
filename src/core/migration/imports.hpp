// The target's side of an atomic slot migration, which makes the decision.
//
// The log's register import:<job> says `taking` (the slots are TAKING_OVER and not served), `done` (they are ACTIVE under a higher
// claim) or `abandoned` (for good). It is deleted only when the source's settled log no longer has the job, so that a late message
// finds its answer. The copy is kept in the data set without being served. If anything goes wrong with it, it is made again.
#pragma once

#include <tuple>

#include "core/failover/confirmer.hpp"
#include "core/migration/migration_records.hpp"
#include "core/migration/slot_stream.hpp"
#include "core/services/peer_offsets.hpp"
#include "core/slots/slot_jobs.hpp"

namespace vswim::core {

class Imports : Component {
 public:
  Imports(Services& services, PeerOffsets& offsets, Confirmer& confirmer, const SlotJobs& jobs,
          MigrationRecords& records)
      : Component(services), offsets_(offsets), confirmer_(confirmer), slot_jobs_(jobs), records_(records) {}

  void hold_before_activation(bool holds) { holds_before_activation_ = holds; }  // for DEBUG SLOTMIGRATION
  void step(bool ends_inherited);
  void on_imported(TransferId transfer, const std::string& error);
  void on_flushed();
  void on_message(const NodeId& from, const MigrationOffer& offer);
  void on_message(const NodeId& from, const MigrationData& data);
  void on_message(const NodeId& from, const MigrationGone& gone);
  void on_message(const NodeId& from, const MigrationAbandon& request);
  bool has_fence() const;  // The source of one has sent its last byte, and is waiting.

 private:
  struct Idle {};
  struct Claiming {};  // The log is to record the session.
  struct Emptying {};
  struct Copying {
    Instant next_pull;
  };
  struct Replicating {
    Instant deadline;
  };
  struct Activating {};
  struct Attempt {
    std::variant<Idle, Claiming, Emptying, Copying, Replicating, Activating> phase;
    std::uint64_t session = 0;
    Instant heard_at{};
    TransferId transfer = 0;
    bool is_engine_busy = false;
    StreamReceiver stream{};
    std::optional<std::uint64_t> total{};
    std::uint64_t applied = 0, replicated = 0;  // bytes of the stream; the source is told the second
    // Since `mark_at`, the replicas are asked for `mark_offset`, which covers `mark` bytes of the stream.
    std::uint64_t mark = 0, mark_offset = 0;
    Instant mark_at{};
    bool replicas_lag = false;  // They did not get that far in time, and are not awaited any more.
    std::string error{};        // This migration has to fail.
    Instant next_result{}, next_drop{};
    void discard() { std::tie(phase, session) = std::pair(Idle{}, 0U); }  // The next step begins another one.
  };
  struct Job {
    Attempt attempt;
    Ticket write;
    Instant contact_at{};
    std::string end_reason;
  };
  const ImportRegister* logged(const JobId& id) const;
  bool is_settled(const JobId& id) const { return log_.is_settled(log_.imports().at(id).revision); }
  void write(const JobId& id, Job& job, const std::optional<ImportRegister>& reg, contract::Batch batch = {});
  std::optional<std::string> why_refused(const MigrationOffer& offer) const;
  void give_up(const JobId& id, ImportRegister reg, Job& job);
  void step_taking(const JobId& id, const ImportRegister& reg, Job& job);
  void step_ended(const JobId& id, const ImportRegister& reg, Job& job);
  void step_as_replica();
  // import_copy.cpp
  void begin_attempt(const JobId& id, ImportRegister reg, Job& job);
  void acknowledge(const JobId& id, const ImportRegister& reg, const Attempt& attempt);
  std::vector<NodeId> replicas_with_mark(const Attempt& attempt);  // It asks the others for their offsets.
  void follow_replicas(const JobId& id, const ImportRegister& reg, Attempt& attempt);
  void step_copying(const JobId& id, const ImportRegister& reg, Attempt& attempt);
  void activate(const JobId& id, ImportRegister reg, Job& job);
  void step_attempt(const JobId& id, const ImportRegister& reg, Job& job);

  PeerOffsets& offsets_;
  Confirmer& confirmer_;
  const SlotJobs& slot_jobs_;
  MigrationRecords& records_;
  std::map<JobId, Job> jobs_;
  bool holds_before_activation_ = false;
};

}  // namespace vswim::core
