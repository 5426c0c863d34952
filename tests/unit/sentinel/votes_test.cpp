// A server without a seat in the set's log has to estimate whether it is in touch with a quorum.
#include <catch2/catch_test_macros.hpp>
#include <set>
#include <string>
#include <vector>

#include "core/registers/metadata.hpp"
#include "sentinel/picture.hpp"

namespace vswim::sentinel {
namespace {

// The first server is the primary, and the last one is an arbiter, whose picture this returns.
Picture picture_of_arbiter(const std::vector<std::string>& regions, const std::set<std::size_t>& failed) {
  const ShardId set{{1}}, own{{2}};
  contract::MembershipChanged membership;
  contract::GossipUpdated gossip;
  const auto publish = [&](const core::Key& key, const std::string& value) {
    gossip.registers.push_back({core::key_text(key), value, {}});
  };
  for (std::size_t i = 0; i < regions.size(); ++i) {
    const NodeId id{{static_cast<std::uint8_t>(i + 1)}};
    core::NodeInfo info;
    info.port = 6379;
    info.region = regions[i];
    info.arbiter = i + 1 == regions.size();
    publish(core::NodeInfoKey{id}, core::node_info_text(info));
    membership.members.push_back({id, info.arbiter ? own : set, Address::v4(10, 0, 0, 1, 16379),
                                  failed.contains(i) ? contract::Health::fail : contract::Health::ok});
  }
  membership.self = membership.members.back().id;
  membership.own_shard = own;
  publish(core::ShardPrimaryKey{set}, membership.members.front().id.hex());
  for (std::uint16_t bucket = 0; bucket < core::bucket_count; ++bucket)
    publish(core::ShardSlotsKey{set, bucket}, core::claimed_text({{core::bucket_range(bucket), 1}}));
  Knowledge knowledge;
  knowledge.step(membership);
  knowledge.step(gossip);
  auto picture = knowledge.picture({});
  REQUIRE(picture.primary);
  return picture;
}

}  // namespace

TEST_CASE("an arbiter counts only the votes in the primary's region") {
  const std::vector<std::string> regions{"east", "east", "east", "west", "west", "west", "west"};
  CHECK(picture_of_arbiter(regions, {}).quorum == 2);
  CHECK_FALSE(picture_of_arbiter(regions, {0, 1, 2}).in_touch);
  CHECK(picture_of_arbiter(regions, {1, 3, 4, 5}).in_touch);
  CHECK(picture_of_arbiter(std::vector<std::string>(7), {0, 1, 2}).in_touch);
}

}  // namespace vswim::sentinel
