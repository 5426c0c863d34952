// Owns and connects all components. Each is given only those that are declared before it. Status, commands and Core itself use
// their public interfaces through this.
#pragma once

#include "core/formation/formation.hpp"
#include "core/migration/imports.hpp"
#include "core/placement/draining.hpp"
#include "core/placement/emptied_shard.hpp"
#include "core/placement/replica_migration.hpp"
#include "core/placement/witness_advice.hpp"
#include "core/regions/copy_age.hpp"
#include "core/regions/home_record.hpp"
#include "core/regions/position_reporter.hpp"
#include "core/role/role.hpp"
#include "core/role/shutdown.hpp"
#include "core/shared/shared_configuration.hpp"
#include "core/slots/arriving_keys.hpp"
#include "core/slots/leaving_keys.hpp"
#include "core/slots/leftovers.hpp"

namespace vswim::core {

struct Components : Services {
  Components(LocalNode& node, Rng random) : Services(node, random), node_(node) {}

 private:
  LocalNode& node_;

 public:
  EventLog events{*this};
  shared::SharedConfiguration shared{*this};
  Rights rights{*this, node_, events};
  Relocation relocation{*this, rights};
  Policy policy{*this};
  DiscardedWrites discarded{*this, events};
  PrimaryChanges changes{*this, events, rights, relocation, policy, discarded};

  CopyAge copy_age{*this, node_.table.read_bound};
  PositionReporter positions{*this};
  HomeRecord home{*this};

  Lingering lingering{*this};
  SlotJobs slot_jobs{*this, discarded};
  MigrationRecords migrations{*this};
  Exports exports{*this, slot_jobs, lingering, migrations};
  Imports imports{*this, changes.offsets, changes.confirmer, slot_jobs, migrations};
  SlotTaker taker{*this, changes.offsets, slot_jobs};
  SlotGiver giver{*this, changes.offsets, slot_jobs, [this](Slot slot) { return exports.cancel(slot); }};
  Disputes disputes{*this, changes.kinship, slot_jobs, lingering, giver, changes.discarded};
  LeavingKeys leaving_keys{*this, changes.confirmer};
  ArrivingKeys arriving_keys{*this, changes.confirmer};
  Leftovers leftovers{*this};

  ReplicaMigration replica_migration{*this, policy, changes};
  Draining draining{*this, changes};
  EmptiedShard emptied_shard{*this, changes, slot_jobs, taker, lingering};
  WitnessAdvice witness_advice{*this};
  Formation formation{*this, changes, slot_jobs, disputes, exports};
  cutover::Cutover cutover{*this, changes, lingering, formation.newcomer, shared.store};

  ConfigEpoch epoch{*this};
  Role role{*this, node_, {changes, epoch, lingering, migrations, cutover}};
  Shutdown shutdown{*this, node_.shutdown, changes, slot_jobs, formation.rebalance};
};

}  // namespace vswim::core
