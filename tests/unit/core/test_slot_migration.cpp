// A migration step by step: what its source pulls from its engine and when, and what its target takes.
#include <catch2/catch_test_macros.hpp>

#include "core/migration/exports.hpp"
#include "core/migration/imports.hpp"
#include "one_node.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

const NodeId giver{{1}}, taker{{2}};
const ShardId shard_of_giver{{1}}, shard_of_taker{{2}};
const JobId its_job{{7}};
constexpr Slot moving = 7;

struct MigratingPrimary : testing::OneNode {
  MigratingPrimary(const NodeId& self, const ShardId& shard) {
    node.set_membership(
        {self, shard, {{giver, shard_of_giver, {}, {}, {}, {}}, {taker, shard_of_taker, {}, {}, {}, {}}}});
    node.log.reset(1);
    node.primary_here = true;
  }
  void commit_export(std::uint64_t revision, bool fenced) {
    Bucket bucket{};
    bucket[moving] = {fenced ? SlotState::fenced : SlotState::active, 1, fenced ? shard_of_taker : ShardId{}};
    commit(revision, {{export_key(its_job), export_text({shard_of_taker, SlotSet().set(moving), fenced})},
                      {"slots:0", bucket_text(0, bucket)}});
  }
  std::vector<PullExport> pulled() {
    std::vector<PullExport> found;
    for (const auto& action : services.out.take().actions) {
      if (const auto* pull = std::get_if<PullExport>(&action)) found.push_back(*pull);
    }
    return found;
  }

  EventLog events{services};
  DiscardedWrites discarded{services, events};
  SlotJobs jobs{services, discarded};
  MigrationRecords records{services};
};

}  // namespace

TEST_CASE("a fence that an earlier attempt had asked for is followed by one more pass") {
  MigratingPrimary source(giver, shard_of_giver);
  Lingering lingering(source.services);
  Exports exports(source.services, source.jobs, lingering, source.records);
  source.commit_export(1, false);
  exports.step(false);
  exports.on_message(taker, MigrationPull{shard_of_taker, its_job, 99});
  exports.step(false);
  const auto first = source.pulled();
  REQUIRE(first.size() == 1);
  CHECK_FALSE(first[0].behind_fence);
  source.commit_export(2, true);
  exports.step(false);
  exports.on_exported(first[0].transfer, {}, true, "");  // of the time before
  exports.step(false);
  const auto next = source.pulled();
  REQUIRE(next.size() == 1);
  CHECK(next[0].behind_fence);
}

TEST_CASE("a migration that ended while its source did not serve goes on for nobody") {
  MigratingPrimary source(giver, shard_of_giver);
  source.records.of(its_job, false).slots.set(moving);
  source.records.update(its_job, false, "failover-granted");
  source.records.on_promotion();
  CHECK(source.records.all().front().state == "success");
}

TEST_CASE("who keeps keys that a slot left behind does not take a copy over them") {
  MigratingPrimary target(taker, shard_of_taker);
  target.counts.keys[moving] = 1;
  PeerOffsets offsets(target.services);
  Proposer proposer(target.services);
  ReplicaLinks links(target.services);
  Confirmer confirmer(target.services, proposer, links);
  Imports imports(target.services, offsets, confirmer, target.jobs, target.records);
  const auto answers = [&] {
    imports.on_message(giver, MigrationOffer{shard_of_giver, its_job, SlotSet().set(moving)});
    return target.services.out.take().operations;
  };
  const auto refusal = answers();
  REQUIRE(refusal.size() == 1);
  const auto* sent = std::get_if<contract::SendToCore>(&refusal.front());
  REQUIRE(sent != nullptr);
  CHECK(sent->bytes.find("leftover keys") != std::string::npos);
  SECTION("unless they are about to go") {
    Bucket bucket{};
    bucket[moving] = lost({SlotState::active, 1, {}}, shard_of_giver);
    target.commit(1, {{"slots:0", bucket_text(0, bucket)}});
    CHECK(answers().empty());
  }
  target.counts.keys[moving] = 0;
  const auto taken = answers();
  REQUIRE(taken.size() == 1);
  CHECK(std::holds_alternative<contract::UpdateShardLog>(taken.front()));
}
