// Which members and which witnesses vote, chosen together: a pure function of where everybody stands. Advice,
// without effect on safety. placement.cpp asks it, witnesses.cpp gets the seats.
#pragma once

#include <span>
#include <vector>

#include "shard_log/shard_log.hpp"

namespace vswim::shard_log {

struct Contender {
  NodeId node;
  Standing standing;
  bool votes = false;  // already
  friend bool operator==(const Contender&, const Contender&) = default;
};

constexpr std::size_t contending_members_max = 12;  // later ones only learn

struct ChoiceInput {
  std::vector<Contender> members;  // who is there, best first
  std::size_t fixed = 1;           // so many of the first vote in any case: 1 or 2
  std::vector<Contender> others;   // who could be a witness, best first
  bool five = false;               // five votes are wanted; three will do
  friend bool operator==(const ChoiceInput&, const ChoiceInput&) = default;
};

struct VoterChoice {  // both empty: three votes cannot be had
  std::vector<NodeId> members, witnesses;
  friend bool operator==(const VoterChoice&, const VoterChoice&) = default;
};

// Three or five voters, of whom two or more are members. A host or zone is *fatal* if its loss leaves a member,
// and no majority or no voter that can lead. What comes first in this list decides:
//   1. fewest witnesses that lack streams    5. a majority without the primary and witnesses that cost
//   2. fewest fatal hosts, then zones        6. fewest pairs of voters on one host, then in one zone
//   3. five votes                            7. least cost
//   4. most members                          8. fewest new voters, then the first of the lists
// So who was chosen and votes is chosen again, until something better can be had.
VoterChoice choose_voters(const ChoiceInput& input);

// Without those of `others` (best first) whom `depth` better ones can replace, whoever else votes. What is
// left does not grow with the cluster, and with a depth of 3 has the best three witnesses.
std::vector<Contender> shortlist(std::span<const Contender> others, std::span<const Contender> members,
                                 std::size_t depth);

}  // namespace vswim::shard_log
