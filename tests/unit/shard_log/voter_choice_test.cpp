// Claims about the choice of voters: by example, and against trying every set.
#include "shard_log/voter_choice.hpp"

#include <algorithm>
#include <bit>
#include <catch2/catch_test_macros.hpp>
#include <sstream>

using namespace vswim;
using namespace vswim::shard_log;

namespace {

Contender contender(std::size_t number, const Standing& standing) {
  Contender one{{}, standing};
  one.node.bytes[0] = static_cast<std::uint8_t>(number);
  one.node.bytes[1] = static_cast<std::uint8_t>(number >> 8);
  return one;
}

// "a1 b1" are two servers, on the first hosts of the zones a and b. Gives the voters in the same words.
std::string chosen(const std::string& members, const std::string& others, bool five = true) {
  ChoiceInput input;
  input.five = five;
  std::vector<std::string> names;
  for (const auto& [text, list] : {std::pair(members, &input.members), std::pair(others, &input.others)}) {
    std::istringstream words(text);
    for (std::string word; words >> word; names.push_back(word))
      list->push_back(contender(names.size(), {hash64(word), hash64(word.substr(0, 1))}));
  }
  const auto choice = choose_voters(input);
  std::string text;
  for (const auto& node : choice.members) text += names[node.bytes[0]] + " ";
  text += "+";
  for (const auto& node : choice.witnesses) text += " " + names[node.bytes[0]];
  return text;
}

constexpr std::uint64_t hosts_max = 7, zones_max = 4;

ChoiceInput drawn(Rng& rng) {
  const auto hosts = 1 + rng.below(hosts_max), zones = rng.below(zones_max + 1);
  const bool hosts_in_zones = rng.below(3) != 0;
  ChoiceInput input;
  const auto members = 2 + rng.below(rng.below(2) == 0 ? 2 : 6), all = members + rng.below(15 - members);
  for (std::size_t i = 0; i < all; ++i) {
    const auto host = 1 + rng.below(hosts);
    const auto zone = zones == 0 ? 0 : hosts_in_zones ? 1 + host % zones : rng.below(zones + 1);
    auto one = contender(i, {host, zone, static_cast<std::uint8_t>(rng.below(2))});
    one.votes = rng.below(4) == 0;
    (i < members ? input.members : input.others).push_back(one);
  }
  input.fixed = 1 + rng.below(2);
  input.five = rng.below(4) != 0;
  return input;
}

// Of the voters whose numbers are the bits of `set`, by losing each place in turn: fatal hosts, fatal zones,
// missing votes, witnesses, whether it falls with the primaries.
std::array<int, 5> faults_of(const ChoiceInput& input, unsigned set) {
  const unsigned members = (1U << input.members.size()) - 1;
  std::array<unsigned, hosts_max + 1> hosts{};
  std::array<unsigned, zones_max + 1> zones{};
  unsigned primaries = 1;
  for (const auto* list : {&input.members, &input.others}) {
    for (const auto& one : *list) {
      const unsigned bit = 1U << one.node.bytes[0];
      hosts.at(one.standing.host) |= bit;
      if (one.standing.zone != 0) zones.at(one.standing.zone) |= bit;
      if (one.standing.cost > 0) primaries |= bit & ~members;
    }
  }
  const auto fatal = [&](unsigned lost) {
    const bool goes_on = 2 * std::popcount(set & ~lost) > std::popcount(set) && (set & members & ~lost) != 0;
    return (members & ~lost) != 0 && !goes_on;
  };
  return {static_cast<int>(std::ranges::count_if(hosts, fatal)),
          static_cast<int>(std::ranges::count_if(zones, fatal)), 5 - std::popcount(set),
          std::popcount(set & ~members), fatal(primaries) ? 1 : 0};
}

unsigned set_of(const VoterChoice& choice) {
  unsigned set = 0;
  for (const auto& list : {choice.members, choice.witnesses}) {
    for (const auto& node : list) set |= 1U << node.bytes[0];
  }
  return set;
}

bool is_allowed(const ChoiceInput& input, unsigned set) {
  const unsigned fixed = (1U << input.fixed) - 1, members = (1U << input.members.size()) - 1;
  const auto votes = std::popcount(set);
  return (votes == 3 || (votes == 5 && input.five)) && (set & fixed) == fixed &&
         std::popcount(set & members) >= 2;
}

}  // namespace

TEST_CASE("no host and no zone has most votes, where that can be had") {
  CHECK(chosen("a1 b1", "c1 c2 c3 a2") == "a1 b1 + c1 c2 a2");
  CHECK(chosen("a1 b1", "c1 c2 c3") == "a1 b1 + c1");  // five would be worse
  CHECK(chosen("a1 a1 b1", "a1 b1 c1") == "a1 a1 b1 + b1 c1");
  CHECK(chosen("a1 a1 b1", "c1") == "a1 b1 + c1");
  CHECK(chosen("a1 a2 b1 c1", "", false) == "a1 b1 c1 +");
  CHECK(chosen("a1 a2 b1 b2", "a3 c1") == "a1 a2 b1 b2 + c1");
  CHECK(chosen("a1 a2 a3 b1 b2", "c1") == "a1 a2 b1 b2 + c1");
  CHECK(chosen("a1 a2 a3 a4 b1 b2 c1", "c2") == "a1 a2 b1 b2 c1 +");
  CHECK(chosen("a1 a1", "a1 a1 a1 a1") == "a1 a1 + a1 a1 a1");
  CHECK(chosen("a1 b1", "") == "+");
  CHECK(chosen("a1", "b1 c1") == "+");
}

TEST_CASE("no set of voters is better than the chosen one, which is chosen again on the way to it") {
  for (std::uint64_t seed = 1; seed <= 3'000; ++seed) {
    INFO("seed " << seed);
    Rng rng(seed);
    auto input = drawn(rng);
    std::optional<std::array<int, 5>> best;
    for (unsigned set = 0; set < 1U << (input.members.size() + input.others.size()); ++set) {
      if (!is_allowed(input, set)) continue;
      const auto faults = faults_of(input, set);
      if (!best || faults < *best) best = faults;
    }
    const auto set = set_of(choose_voters(input));
    REQUIRE(best.has_value() == (set != 0));
    if (!best) continue;
    REQUIRE(is_allowed(input, set));
    REQUIRE(faults_of(input, set) == *best);
    for (auto* list : {&input.members, &input.others}) {
      for (auto& one : *list) {
        one.votes = (set >> one.node.bytes[0] & 1U) != 0;
        REQUIRE(set_of(choose_voters(input)) == set);
      }
    }
  }
}

TEST_CASE("the shortlist does not grow with the cluster, and keeps the only server of a third zone") {
  const std::vector members{contender(0, {1, 1}), contender(1, {2, 2})};
  std::vector<Contender> others;
  for (std::size_t i = 2; i < 10'000; ++i) others.push_back(contender(i, {1 + i % 1'000, 1 + i % 2}));
  others.push_back(contender(10'000, {5'000, 3}));
  const auto kept = shortlist(others, members, 3);
  CHECK(kept.size() <= 13);  // three on each member's host, three more in each zone
  CHECK(kept.back() == others.back());
}
