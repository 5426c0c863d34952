#include "shard_log/voter_choice.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>

namespace vswim::shard_log {

namespace {

constexpr std::size_t votes_max = 5, witnesses_max = 3;

using Place = std::uint64_t Standing::*;

bool together(const Contender& a, const Contender& b, Place place) {
  return a.standing.*place != 0 && a.standing.*place == b.standing.*place;
}

struct Shape {
  std::size_t members = 0, witnesses = 0;
  std::size_t votes() const { return members + witnesses; }
};
constexpr std::array<Shape, 6> shapes{{{5, 0}, {4, 1}, {3, 2}, {2, 3}, {3, 0}, {2, 1}}};  // best first

struct Score {  // less is better; in the order of choose_voters
  std::size_t lacking = 0, fatal_hosts = 0, fatal_zones = 0, shape = 0;
  bool falls_with_primaries = false;
  std::size_t host_pairs = 0, zone_pairs = 0, cost = 0, new_voters = 0, ranks = 0;
  friend auto operator<=>(const Score&, const Score&) = default;
};

class Search {
 public:
  Search(const ChoiceInput& input, std::span<const Contender> others) : input_(input), others_(others) {}

  VoterChoice run() {
    for (shape_ = 0; shape_ < shapes.size(); ++shape_) {
      if (shape().votes() == votes_max && !input_.five) continue;
      fill(0, 0);
      if (best_ && best_->lacking + best_->fatal_hosts + best_->fatal_zones == 0) break;
    }
    return choice_;
  }

 private:
  const Shape& shape() const { return shapes[shape_]; }
  const Contender& voter(std::size_t seat) const {
    return seat < shape().members ? input_.members[picked_[seat]] : others_[picked_[seat]];
  }

  // Every way to fill this seat and the later ones: members first, each list in its order.
  void fill(std::size_t seat, std::size_t from) {  // NOLINT(misc-no-recursion): five deep
    if (seat == shape().votes()) return judge();
    auto end =
        seat < shape().members ? std::min(input_.members.size(), contending_members_max) : others_.size();
    if (seat < input_.fixed) end = std::min(end, seat + 1);
    for (auto index = seat == shape().members ? 0 : from; index < end; ++index) {
      picked_[seat] = index;
      fill(seat + 1, index + 1);
    }
  }

  void count(Place place, std::size_t& fatal, std::size_t& pairs) const {
    for (std::size_t seat = 0; seat < shape().votes(); ++seat) {
      const auto with_it = [&](const Contender& other) { return together(voter(seat), other, place); };
      std::size_t before = 0, votes = 0, members = 0;
      for (std::size_t other = 0; other < shape().votes(); ++other) {
        if (!with_it(voter(other))) continue;
        ++votes;
        before += other < seat ? 1 : 0;
        members += other < shape().members ? 1 : 0;
      }
      pairs += before;
      const bool stops = votes > shape().votes() / 2 || members == shape().members;
      if (before == 0 && stops && !std::ranges::all_of(input_.members, with_it)) ++fatal;
    }
  }

  void judge() {
    Score score;
    score.shape = shape_;
    count(&Standing::host, score.fatal_hosts, score.host_pairs);
    count(&Standing::zone, score.fatal_zones, score.zone_pairs);
    std::size_t primaries = 1;
    for (std::size_t seat = 0; seat < shape().votes(); ++seat) {
      const auto& one = voter(seat);
      score.new_voters += one.votes ? 0 : 1;
      score.ranks += picked_[seat];
      if (seat < shape().members) continue;
      score.lacking += one.standing.lacks_streams ? 1 : 0;
      score.cost += one.standing.cost;
      primaries += one.standing.cost > 0 ? 1 : 0;
    }
    score.falls_with_primaries = primaries > shape().votes() / 2;
    if (best_ && score >= *best_) return;
    best_ = score;
    choice_ = {};
    for (std::size_t seat = 0; seat < shape().votes(); ++seat)
      (seat < shape().members ? choice_.members : choice_.witnesses).push_back(voter(seat).node);
  }

  const ChoiceInput& input_;
  std::span<const Contender> others_;
  std::size_t shape_ = 0;
  std::array<std::size_t, votes_max> picked_{};
  std::optional<Score> best_;
  VoterChoice choice_;
};

}  // namespace

VoterChoice choose_voters(const ChoiceInput& input) {
  auto others = input.others;
  std::ranges::stable_sort(others, {}, [](const Contender& one) {
    return std::tuple(one.standing.lacks_streams, one.standing.cost, !one.votes);
  });
  others = shortlist(others, input.members, witnesses_max);
  return Search(input, others).run();
}

// A replacement has the same host, or one that it shares with no member and no other replacement; its zone likewise.
// Each other witness can spoil one replacement by its host and one by its zone.
std::vector<Contender> shortlist(std::span<const Contender> others, std::span<const Contender> members,
                                 std::size_t depth) {
  struct Alone {
    bool on_host = false, in_zone = false;
  };
  std::vector<Contender> kept;
  std::vector<Alone> alone;
  for (const auto& one : others) {
    std::size_t same_both = 0, same_host = 0, same_zone = 0, apart = 0;
    for (std::size_t i = 0; i < kept.size(); ++i) {
      const bool host = kept[i].standing.host == one.standing.host;
      const bool zone = kept[i].standing.zone == one.standing.zone;
      same_both += host && zone ? 1 : 0;
      same_host += host && alone[i].in_zone ? 1 : 0;
      same_zone += zone && alone[i].on_host ? 1 : 0;
      apart += alone[i].on_host && alone[i].in_zone ? 1 : 0;
    }
    if (std::max({same_both, same_host, same_zone, (apart + 1) / 2}) >= depth) continue;
    const auto is_first = [&](Place place) {
      const auto with_it = [&](const Contender& other) { return together(one, other, place); };
      return std::ranges::none_of(members, with_it) && std::ranges::none_of(kept, with_it);
    };
    alone.push_back({is_first(&Standing::host), is_first(&Standing::zone)});
    kept.push_back(one);
  }
  return kept;
}

}  // namespace vswim::shard_log
