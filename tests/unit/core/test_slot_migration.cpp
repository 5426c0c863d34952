// A migration step by step: what its source pulls from its engine and when, and what its target takes.
#include <catch2/catch_test_macros.hpp>

#include "core/machine.hpp"
#include "core/migration/migration_messages.hpp"
#include "core/migration/migration_steps.hpp"
#include "core/registers/slot_table.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

const NodeId giver{{1}}, taker{{2}};
const ShardId shard_of_giver{{1}}, shard_of_taker{{2}};
const JobId its_job{{7}};
constexpr Slot moving = 7;

// The log's word about the job and its slot, settled.
void log_says(Machine& m, std::uint64_t revision, bool fenced) {
  ExportRegister reg{shard_of_taker, {}, fenced};
  reg.slots.set(moving);
  Bucket bucket{};
  bucket[moving] = {fenced ? SlotState::fenced : SlotState::active, 1, fenced ? shard_of_taker : ShardId{}};
  const contract::Revision at{1, revision, {}};
  m.log.apply(
      {1, at, false, {{export_key(its_job), export_text(reg), at}, {"slots:0", bucket_text(0, bucket), at}}});
  m.log.settle({1, at});
}

std::vector<PullExport> pulled(Machine& m) {
  std::vector<PullExport> found;
  for (const auto& action : std::exchange(m.out.actions, {})) {
    if (const auto* pull = std::get_if<PullExport>(&action)) found.push_back(*pull);
  }
  return found;
}

}  // namespace

TEST_CASE("a fence that an earlier attempt had asked for is followed by one more pass") {
  const SlotKeyCounts counts;
  Machine m(Settings{}, counts, Instant{} + seconds(1), Rng(1));
  m.view.set_membership({giver,
                         shard_of_giver,
                         {{giver, shard_of_giver, {}, {}, {}, {}}, {taker, shard_of_taker, {}, {}, {}, {}}}});
  m.primary_here = true;
  m.log.reset(1);
  log_says(m, 1, false);
  step_exports(m);
  on_pull(m, taker, {shard_of_taker, its_job, 99});
  step_exports(m);
  const auto first = pulled(m);
  REQUIRE(first.size() == 1);
  CHECK_FALSE(first[0].behind_fence);
  log_says(m, 2, true);
  step_exports(m);
  on_exported(m, first[0].transfer, {}, true, "");  // of the time before
  step_exports(m);
  const auto next = pulled(m);
  REQUIRE(next.size() == 1);
  CHECK(next[0].behind_fence);
}

TEST_CASE("a migration that ended while its source did not serve goes on for nobody") {
  const SlotKeyCounts counts;
  Machine m(Settings{}, counts, Instant{} + seconds(1), Rng(1));
  m.view.set_membership({giver, shard_of_giver, {{giver, shard_of_giver, {}, {}, {}, {}}}});
  m.log.reset(1);
  const contract::Revision at{1, 1, {}};
  m.log.apply({1, at, false, {{"primaryship", primaryship_text(giver, false), at}}});
  m.log.settle({1, at});
  m.restart.open = true;
  m.table.owner.fill(RoutingTable::unowned);
  MigrationRecord record;
  record.slots.set(moving);
  record.state = "failover-granted";
  m.migrations.records.push_front(record);
  on_lease(m, {m.now + seconds(1), 1});
  update_rights(m);
  REQUIRE(m.primary_here);
  CHECK(m.migrations.records.front().state == "success");
}

TEST_CASE("who keeps keys that a slot left behind does not take a copy over them") {
  SlotKeyCounts counts;
  counts.keys[moving] = 1;
  Machine m(Settings{}, counts, Instant{} + seconds(1), Rng(1));
  m.view.set_membership({taker,
                         shard_of_taker,
                         {{giver, shard_of_giver, {}, {}, {}, {}}, {taker, shard_of_taker, {}, {}, {}, {}}}});
  m.log.reset(1);
  m.primary_here = true;
  SlotSet slots;
  slots.set(moving);
  const auto answers = [&] {
    on_offer(m, giver, {shard_of_giver, its_job, slots});
    return std::exchange(m.out.operations, {});
  };
  const auto refusal = answers();
  REQUIRE(refusal.size() == 1);
  const auto* sent = std::get_if<contract::SendToCore>(&refusal.front());
  REQUIRE(sent != nullptr);
  CHECK(sent->bytes.find("left behind") != std::string::npos);
  SECTION("unless they are about to go") {
    Bucket bucket{};
    bucket[moving] = lost({SlotState::active, 1, {}}, shard_of_giver);
    const contract::Revision at{1, 1, {}};
    m.log.apply({1, at, false, {{"slots:0", bucket_text(0, bucket), at}}});
    CHECK(answers().empty());
  }
  counts.keys[moving] = 0;
  const auto taken = answers();
  REQUIRE(taken.size() == 1);
  CHECK(std::holds_alternative<contract::UpdateShardLog>(taken.front()));
}
