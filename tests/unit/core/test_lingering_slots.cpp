// Slots that have just left this shard.
#include <catch2/catch_test_macros.hpp>
#include <optional>
#include <string>
#include <vector>

#include "core/core.hpp"
#include "core/messages/migration_messages.hpp"
#include "core/registers/metadata.hpp"
#include "core/views/log_view.hpp"

using namespace vswim;
using namespace vswim::core;

TEST_CASE("clients follow a slot that left for a shard which had it before") {
  Rng rng{3};
  const auto self = rng.id<NodeId>(), other = rng.id<NodeId>();
  const auto shard = rng.id<ShardId>(), target = rng.id<ShardId>();
  const auto job = rng.id<JobId>();
  Instant now = Instant{} + seconds(10);
  SlotKeyCounts counts;
  Core core{Settings{}, counts, now, Rng(4)};
  std::optional<contract::UpdateShardLog> proposed;
  std::uint64_t revision = 0;
  const auto run_for = [&](Duration time) {
    for (const auto end = now + time; now < end; now = now + milliseconds(10)) {
      core.on_engine(now, EngineReport{});
      core.on_timer(now);
      for (const auto& operation : core.take_output().operations) {
        if (const auto* update = std::get_if<contract::UpdateShardLog>(&operation)) proposed = *update;
      }
    }
  };
  const auto log_says = [&](const std::string& key, const std::optional<std::string>& value) {
    const contract::Revision at{0, ++revision, {}};
    core.on_event(now, contract::ShardLogUpdated{1, at, false, {{key, value, at}}});
    core.on_event(now, contract::Settled{1, at});
  };
  const auto gossip_says = [&](const Key& key, const std::string& value) {
    core.on_event(now,
                  contract::GossipUpdated{contract::Scope::global, {{key_text(key), value, {0, 1, {}}}}});
  };

  core.on_event(now, contract::Reset{contract::Namespace::shard, 1, self, shard});
  core.on_event(now, contract::MembershipChanged{self,
                                                 shard,
                                                 {{self, shard, {}, contract::Health::ok, {}, now},
                                                  {other, target, {}, contract::Health::ok, {}, now}}});
  NodeInfo info;
  info.port = 6379;
  info.ip = "10.0.0.1";
  gossip_says(NodeInfoKey{other}, node_info_text(info));
  gossip_says(ShardPrimaryKey{target}, other.hex());
  gossip_says(ShardSlotsKey{target, 0}, "3:0-0");  // of that time
  gossip_says(ShardSlotsKey{shard, 0}, "5:0-0");
  Bucket slots{};
  slots[0] = {SlotState::fenced, 5, target};
  log_says("primaryship", self.hex());
  log_says(slots_key(0), bucket_text(0, slots));
  ExportRegister leaving{target, {}, true};
  leaving.slots.set(0);
  log_says(export_key(job), export_text(leaving));
  core.on_event(now, contract::Heartbeat{now + seconds(60)});
  run_for(seconds(8));  // nobody has more than it, so that the log is to name it anew
  REQUIRE(proposed);
  log_says("primaryship", self.hex());
  core.on_event(now, contract::Completed{proposed->ticket, contract::Outcome::ok, "", {{0, revision, {}}}});
  REQUIRE(core.routing().primary_here);

  proposed.reset();
  core.on_event(now, contract::ReceivedFromCore{other, encode_migration(MigrationDone{target, job})});
  run_for(milliseconds(100));
  REQUIRE(proposed);
  for (const auto& write : proposed->batch) log_says(write.key, write.value);
  run_for(milliseconds(100));
  gossip_says(ShardEpochKey{target}, "7");  // whatever has the table built anew
  run_for(milliseconds(100));
  CHECK_FALSE(core.routing().served[0]);
  const auto owner = core.routing().owner[0];
  REQUIRE(owner != RoutingTable::unowned);
  CHECK(core.routing().routes[owner].shard == target);
}
