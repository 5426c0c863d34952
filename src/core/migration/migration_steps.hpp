// The two halves of a slot migration as the rest of Core calls them.
#pragma once

#include <string>
#include <vector>

#include "core/machine.hpp"

namespace vswim::core {

// ---- proc_slot_export.cpp ----
void step_exports(Machine& m);
// To a new primary: where the slots are of a migration that ended while this node did not serve tells how, or that they
// came back since.
void tell_ended_meanwhile(Machine& m);
void tell_that_another_has_them(Machine& m);  // whom this node follows from now on
void on_exported(Machine& m, TransferId transfer, const std::vector<MovedKey>& keys, bool over,
                 const std::string& error);
void on_export_flushed(Machine& m);
void on_pull(Machine& m, const NodeId& from, const MigrationPull& pull);
void on_ack(Machine& m, const NodeId& from, const MigrationAck& ack);
void on_target_refusal(Machine& m, const NodeId& from, const MigrationRefusal& refusal);
void on_abandoned(Machine& m, const NodeId& from, const MigrationAbandoned& answer);
void on_done(Machine& m, const NodeId& from, const MigrationDone& done);
// Of a slot that is taken away by BUMPEPOCH, as natively; false when it is the target's to decide, or there
// is none.
bool end_open_export(Machine& m, Slot slot);

// ---- migration_records.cpp ----
TransferId next_transfer(Machine& m);  // of what the engine is to write for another shard

// ---- proc_slot_import.cpp ----
void step_imports(Machine& m);
void on_imported(Machine& m, TransferId transfer, const std::string& error);
void on_offer(Machine& m, const NodeId& from, const MigrationOffer& offer);
void on_data(Machine& m, const NodeId& from, const MigrationData& data);
void on_gone(Machine& m, const NodeId& from, const MigrationGone& gone);
void on_abandon(Machine& m, const NodeId& from, const MigrationAbandon& question);
void on_import_flushed(Machine& m);
bool an_import_is_open(const Machine& m);
bool flushes_wait(const Machine& m);

void end_inherited(Machine& m, bool by_hand);  // who becomes primary by hand ends what it finds

// ---- migration_records.cpp ----
MigrationRecord& migration_record(Machine& m, const JobId& job, bool import);
void tell_migration(Machine& m, const JobId& job, bool import, const std::string& state,
                    const std::string& message);
void acknowledge_migration(Machine& m, const JobId& job, bool import);
void drop_old_records(Machine& m);

// ---- commands_migrations.cpp ----
struct SlotGift {
  SlotSet slots;
  ShardId to;
  bool automatic = false;  // No user has asked for it, so it must not evict keys.
};
// Each becomes a migration of this shard's; `client` hears whether they have begun.
Ticket announce_exports(Machine& m, const std::vector<SlotGift>& gifts, std::optional<CommandTicket> client);

}  // namespace vswim::core
