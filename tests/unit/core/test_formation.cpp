#include <algorithm>
#include <catch2/catch_test_macros.hpp>
#include <catch2/generators/catch_generators.hpp>
#include <map>
#include <set>

#include "core/formation/places.hpp"
#include "core/formation/shares.hpp"
#include "core/messages/core_messages.hpp"
#include "core/node/peers.hpp"
#include "core/placement/replica_places.hpp"
#include "core/registers/formation.hpp"

using namespace vswim;
using namespace vswim::core;

namespace {

template <class Id>
Id id_of(std::uint8_t number) {
  Id id;
  id.bytes[0] = number;
  return id;
}

// Server n has shard n.
PlacedServer server(std::uint8_t number, const std::string& host, const std::string& zone = "") {
  return {id_of<NodeId>(number), id_of<ShardId>(number), host, zone};
}

std::map<NodeId, ShardId> choose_replicas(const std::vector<PlacedServer>& free,
                                          const std::vector<PlacedShard>& shards, std::size_t replicas) {
  return plan_replicas({free, shards, {}}, replicas, 1);
}

std::set<std::string> hosts_of(const std::vector<PlacedServer>& servers, const std::vector<ShardId>& shards) {
  std::set<std::string> hosts;
  for (const auto& one : servers) {
    if (std::ranges::find(shards, one.shard) != shards.end()) hosts.insert(one.host);
  }
  return hosts;
}

}  // namespace

TEST_CASE("two dealers would need more servers than there are") {
  for (std::size_t shards = 1; shards < 20; ++shards) {
    for (std::size_t replicas = 0; replicas < 5; ++replicas) {
      const auto servers = shards * (1 + replicas);
      CHECK(2 * grants_needed(shards, replicas, 0) > servers);
      CHECK(grants_needed(shards, replicas, 0) <= std::max<std::size_t>(servers, 2));
      CHECK(grants_needed(shards, replicas, 0) >= shards);
      CHECK(2 * grants_needed(shards, replicas, servers + 3) > servers + 3);
    }
  }
}

TEST_CASE("every slot is dealt once") {
  for (const std::size_t shards : {1, 2, 3, 7, 1'000}) {
    std::size_t next = 0;
    for (std::size_t i = 0; i < shards; ++i) {
      const auto range = dealt_range(i, shards);
      CHECK(range.first == next);
      CHECK(range.last >= range.first);
      next = range.last + std::size_t{1};
    }
    CHECK(next == slot_count);
  }
}

TEST_CASE("primaries are spread over hosts, then over zones, and the dealer is one") {
  const std::vector<PlacedServer> servers = {server(9, "c", "z2"), server(1, "a", "z1"),
                                             server(2, "a", "z1"), server(3, "b", "z1"),
                                             server(4, "b", "z1"), server(5, "c", "z2")};
  const auto three = choose_primaries(servers, 3);
  CHECK(three.front() == id_of<ShardId>(9));
  CHECK(hosts_of(servers, three).size() == 3);
  CHECK(choose_primaries(servers, 7).size() == 6);  // nobody serves two shards
  const std::vector<PlacedServer> apart = {server(1, "a", "z1"), server(2, "b", "z1"), server(3, "c", "z2")};
  CHECK(choose_primaries(apart, 2) == std::vector{id_of<ShardId>(1), id_of<ShardId>(3)});
}

TEST_CASE("no replica beside its primary, where that can be had for all") {
  const std::vector<PlacedShard> shards = {{id_of<ShardId>(1), {server(1, "a")}},
                                           {id_of<ShardId>(2), {server(2, "b")}},
                                           {id_of<ShardId>(3), {server(3, "c")}}};
  const std::vector<PlacedServer> free = {server(4, "a"), server(5, "b"), server(6, "c")};
  const auto chosen = choose_replicas(free, shards, 1);
  REQUIRE(chosen.size() == 3);
  std::set<ShardId> taken;
  for (const auto& one : free) {
    const auto shard = chosen.at(one.id);
    taken.insert(shard);
    const auto place = std::ranges::find(shards, shard, &PlacedShard::shard);
    CHECK(place->members.front().host != one.host);
  }
  CHECK(taken.size() == 3);
}

TEST_CASE("replicas go where none is, and nowhere when none is missing") {
  const std::vector<PlacedShard> shards = {{id_of<ShardId>(1), {server(1, "a"), server(7, "b")}},
                                           {id_of<ShardId>(2), {server(2, "b")}}};
  CHECK(choose_replicas({server(4, "a")}, shards, 1) ==
        std::map<NodeId, ShardId>{{id_of<NodeId>(4), id_of<ShardId>(2)}});
  CHECK(choose_replicas({server(4, "a"), server(5, "a")}, shards, 1).size() == 1);
  CHECK(choose_replicas({server(4, "a"), server(5, "a"), server(6, "a")}, shards, 2).size() == 3);
  CHECK(choose_replicas({server(4, "a")}, shards, 0).empty());
  const auto& other_zone = choose_replicas({server(4, "c", "z1"), server(5, "d", "z2")},
                                           {{id_of<ShardId>(1), {server(1, "a", "z1")}}}, 1);
  CHECK(other_zone == std::map<NodeId, ShardId>{{id_of<NodeId>(5), id_of<ShardId>(1)}});
}

TEST_CASE("what a log says of the forming of a cluster") {
  const FormationWord words[] = {Granted{id_of<ShardId>(3), 17},
                                 Dealt{{id_of<ShardId>(1), id_of<ShardId>(2)}}, Belongs{}};
  for (const auto& word : words) CHECK(parse_formation(formation_text(word)) == word);
  for (const auto* text : {"", "granted", "granted x 1", "dealt", "dealt x", "dealt ,", "belongs here"})
    CHECK_FALSE(parse_formation(text));
  const auto shard = id_of<ShardId>(5);
  CHECK(tells_of_slots(dealt_key(shard)));
  CHECK(tells_of_slots("shard:" + shard.hex() + ":slots:3"));
  CHECK_FALSE(tells_of_slots("shard:" + shard.hex() + ":primary"));
  CHECK_FALSE(tells_of_slots("test:formation"));
}

TEST_CASE("messages of dealers") {
  const auto shard = id_of<ShardId>(5);
  const auto asked = decode(encode(DealQuestion{shard, 7, 3, 1}));
  REQUIRE(asked);
  const auto& question = std::get<DealQuestion>(*asked);
  CHECK((question.shard == shard && question.number == 7 && question.shards == 3 && question.replicas == 1));
  CHECK(std::get<DealGrant>(*decode(encode(DealGrant{shard, 8}))).number == 8);
  CHECK(std::get<WithdrawnQuestion>(*decode(encode(WithdrawnQuestion{shard, 9}))).number == 9);
  CHECK(std::get<Withdrawn>(*decode(encode(Withdrawn{shard, 10}))).number == 10);
  const std::pair<std::string, std::string> broken[] = {{"deal?", ""},    {"deal?", " 1 2"},
                                                        {"deal", ""},     {"deal", " 1 2"},
                                                        {"dealer", " 1"}, {"withdrawn?", " x"}};
  for (const auto& [kind, rest] : broken) CHECK_FALSE(decode("vc1 " + kind + " " + shard.hex() + rest));
}

namespace {

using Shares = std::map<ShardId, SlotSet>;

std::vector<ShardSlots> listed(const Shares& shares, const std::set<ShardId>& without = {}) {
  std::vector<ShardSlots> shards;
  for (const auto& [shard, slots] : shares) {
    if (!without.contains(shard)) shards.push_back({shard, slots});
  }
  return shards;
}

Shares dealt(std::uint8_t shards) {
  Shares shares;
  for (std::uint8_t i = 0; i < shards; ++i) {
    const auto range = dealt_range(i, shards);
    for (std::uint32_t slot = range.first; slot <= range.last; ++slot) shares[id_of<ShardId>(i)].set(slot);
  }
  return shares;
}

void carry_out(Shares& shares, const SlotMove& move) {
  REQUIRE((shares[move.from] & move.slots) == move.slots);
  shares[move.from] &= ~move.slots;
  shares[move.to] |= move.slots;
}

std::size_t spread(const Shares& shares, const std::set<ShardId>& without = {}) {
  std::size_t least = slot_count, most = 0;
  for (const auto& [shard, slots] : shares) {
    if (without.contains(shard)) continue;
    least = std::min(least, slots.count());
    most = std::max(most, slots.count());
  }
  return most - least;
}

}  // namespace

TEST_CASE("slots stay where every shard has its share") {
  for (const std::uint8_t shards : {1, 2, 3, 7, 200})
    CHECK(plan_slot_moves(listed(dealt(shards)), {}).empty());
  auto shares = dealt(4);
  carry_out(shares, {id_of<ShardId>(0), id_of<ShardId>(1), SlotSet(0xff)});  // 8 of 4 096
  CHECK(plan_slot_moves(listed(shares), {}).empty());
}

TEST_CASE("new shards get equal shares, in whatever order the others give") {
  for (const std::size_t first : {0, 1, 2}) {
    auto shares = dealt(3);
    for (const std::uint8_t newcomer : {9, 10}) shares[id_of<ShardId>(newcomer)];
    std::size_t moved = 0;
    for (std::uint8_t turn = 0; turn < 3; ++turn) {  // each plans when the ones before it have given
      const auto giver = id_of<ShardId>(static_cast<std::uint8_t>((first + turn) % 3));
      for (const auto& move : plan_slot_moves(listed(shares), {})) {
        if (move.from != giver) continue;
        moved += move.slots.count();
        carry_out(shares, move);
      }
    }
    CHECK(spread(shares) <= 1);
    CHECK(moved <= slot_count * 2 / 5 + 1);
  }
}

TEST_CASE("a shard that leaves gives everything away, evenly") {
  auto shares = dealt(4);
  const std::set leaver{id_of<ShardId>(2)};
  const auto left = shares[*leaver.begin()];
  for (const auto& move : plan_slot_moves(listed(shares, leaver), {{*leaver.begin(), left}}))
    carry_out(shares, move);
  CHECK(shares[*leaver.begin()].none());
  CHECK(spread(shares, leaver) <= 1);
  CHECK(plan_slot_moves({}, {{*leaver.begin(), left}}).empty());
}

TEST_CASE("a leaver makes one move for each shard, even if gossip still lists its slots elsewhere") {
  auto shares = dealt(4);
  const std::set leaver{id_of<ShardId>(2)};
  auto gossip = shares;
  gossip[id_of<ShardId>(0)] |= shares[*leaver.begin()] & (shares[id_of<ShardId>(1)] << 1'000);
  const auto moves = plan_slot_moves(listed(gossip, leaver), {{*leaver.begin(), shares[*leaver.begin()]}});
  CHECK(moves.size() == 3);
  for (const auto& move : moves) carry_out(shares, move);
  CHECK(spread(shares, leaver) <= 1);
}

TEST_CASE("a server has the place of a lost one when it came later and nobody else announces that name") {
  const SlotKeyCounts counts;
  const auto at = [](int s) { return Instant{} + seconds(s); };
  LocalNode local(Settings{}, counts, at(1));
  contract::MembershipChanged view{id_of<NodeId>(1), id_of<ShardId>(1), {}};
  const auto add = [&](std::uint8_t number, const std::string& hostname) -> contract::Member& {
    NodeInfo info;
    info.port = 6379;
    info.hostname = hostname;
    local.view.apply(contract::Scope::global,
                     {key_text(NodeInfoKey{id_of<NodeId>(number)}), node_info_text(info), {}});
    auto& member = view.members.emplace_back();
    member.id = id_of<NodeId>(number);
    member.shard = id_of<ShardId>(number);
    member.heard_at = at(1);
    return member;
  };
  const auto look = [&](int second) {
    local.clock.now = at(second);
    local.set_membership(view);
    return replacement_of(local, *local.view.member(id_of<NodeId>(2))).has_value();
  };
  add(1, "a.example");
  const std::string name = GENERATE("b.example", "a.example");  // of its own, or everybody's
  add(2, name);
  add(3, name == "b.example" ? "c.example" : name);
  look(1);
  view.members[1].heard_at = at(10);
  view.members[1].health = contract::Health::fail;
  CHECK_FALSE(look(50));
  add(4, name);
  CHECK(look(60) == (name == "b.example"));
}

TEST_CASE("of servers that speak TLS alone, one on another port has nobody's place") {
  const SlotKeyCounts counts;
  LocalNode local(Settings{}, counts, Instant{} + seconds(1));
  contract::MembershipChanged view{id_of<NodeId>(1), id_of<ShardId>(1), {}};
  const std::uint16_t lost_port = 6379, new_port = GENERATE(6379, 6380);
  for (const std::uint8_t number : {1, 2, 3}) {
    NodeInfo info;
    info.tls_port = number == 3 ? new_port : lost_port;
    info.hostname = number == 1 ? "a.example" : "b.example";
    local.view.apply(contract::Scope::global,
                     {key_text(NodeInfoKey{id_of<NodeId>(number)}), node_info_text(info), {}});
    const auto health = number == 2 ? contract::Health::fail : contract::Health::ok;
    view.members.push_back({id_of<NodeId>(number), id_of<ShardId>(number), {}, health, {}, local.clock.now});
  }
  local.set_membership(view);
  CHECK(replacement_of(local, view.members[1]).has_value() == (new_port == lost_port));
}

TEST_CASE("a server that was there before has nobody's place") {
  const SlotKeyCounts counts;
  LocalNode local(Settings{}, counts, Instant{} + seconds(1));
  contract::MembershipChanged view{id_of<NodeId>(1), id_of<ShardId>(1), {}};
  for (const std::uint8_t number : {1, 2, 3}) {
    NodeInfo info;
    info.port = 6379;
    info.hostname = number == 1 ? "a.example" : "b.example";
    local.view.apply(contract::Scope::global,
                     {key_text(NodeInfoKey{id_of<NodeId>(number)}), node_info_text(info), {}});
    view.members.push_back(
        {id_of<NodeId>(number), id_of<ShardId>(number), {}, contract::Health::ok, {}, local.clock.now});
  }
  local.set_membership(view);
  local.clock.now = Instant{} + seconds(60);
  view.members[1].health = contract::Health::fail;
  view.members[1].heard_at = Instant{} + seconds(20);
  local.view.set_membership(view);
  CHECK_FALSE(replacement_of(local, view.members[1]));
}
