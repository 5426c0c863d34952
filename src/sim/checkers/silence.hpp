// I15: silence after a start. A seat that came back from its file may have supported the ballot that it promised
// last. While somebody leads that ballot it promises and supports no other, itself included, before the largest T
// it ever promised has passed since the start, in the oracle's time. And each promise of that time says that
// leases may run until then. That is the exact bound: what it supported in its former life began before the start
// and cannot carry a leader for longer than T of true time, whatever the clocks did (rule L2's T(1-drift) on a
// clock that is slow by as much); the seat itself waits T(1+drift), which a fast clock makes T and nothing makes
// less. Fed with what a starting node finds in its file, with every message it sends meanwhile, and with all seats.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/overloaded.hpp"
#include "sim/checkers/seat_files.hpp"
#include "wire/packet.hpp"
#include "wire/shard_log_codec.hpp"

namespace vswim::sim {

class Silence : public SeatFileReader {
 public:
  explicit Silence(Violations& violations) : violations_(&violations) {}

  void on_recovered(WorldTime now, NodeIndex node, const std::map<ShardId, SeatFile>& seats) override {
    if (silent_.size() <= node) silent_.resize(node + 1);
    auto& own = silent_[node];
    own = {};
    for (const auto& [shard, seat] : seats) {
      if (seat.ttl_max.ns == 0) continue;
      own.seats[shard] = {seat.uuid, seat.promised, now + seat.ttl_max - rounding};
      own.until = std::max(own.until, now + seat.ttl_max);
    }
  }
  // A seat under a new uuid owes nothing.
  void on_opened(WorldTime, NodeIndex node, const ShardId& shard, const VoterUuid&) override {
    if (node < silent_.size()) silent_[node].seats.erase(shard);
  }
  bool listens(WorldTime now, NodeIndex node) const {
    return node < silent_.size() && now < silent_[node].until;
  }
  void on_sent(WorldTime now, NodeIndex node, std::string_view bytes) {
    if (!listens(now, node)) return;
    const auto decoded = wire::decode(bytes);
    if (decoded.error != wire::DecodeError::none) return;
    for (const auto& part : decoded.packet.small_log) on_message(now, node, part.shard, part.message);
    for (const auto& part : decoded.packet.shard_log) {
      if (const auto message = wire::decode_message(part.payload))
        on_message(now, node, part.shard, *message);
    }
  }
  void on_message(WorldTime now, NodeIndex node, const ShardId& shard, const shard_log::Message& message) {
    const auto owed = owed_by(now, node, shard);
    if (!owed) return;
    const auto speaks = [&](bool as_voter, const auto& said, const char* what) {
      const bool another = said.ballot != owed->ballot && is_led(shard, owed->ballot);
      if (as_voter && said.voter == owed->uuid && another) broken(now, node, shard, *owed, what);
    };
    std::visit(
        Overloaded{
            [&](const shard_log::Appended& said) { speaks(said.supports, said, "supports a leader"); },
            [&](const shard_log::PreVoted& said) { speaks(said.granted, said, "grants a pre-vote"); },
            [&](const shard_log::Promised& said) {
              speaks(true, said, "promises");
              if (said.voter == owed->uuid && now + said.released < owed->until)
                broken(now, node, shard, *owed, "promises, and tells of no leases");
            },
            [&](const shard_log::Installed& said) { speaks(said.supports, said, "supports an installer"); },
            [&](const shard_log::Prepare&) {
              if (is_led(shard, owed->ballot)) broken(now, node, shard, *owed, "promises itself");
            },
            [](const auto&) {},
        },
        message);
  }
  void on_leading(WorldTime now, NodeIndex node, const ShardId& shard) {
    const auto owed = owed_by(now, node, shard);
    if (owed && is_led(shard, owed->ballot)) broken(now, node, shard, *owed, "leads");
  }
  // That this node leads; round 0: none.
  void on_ballot(NodeIndex node, const ShardId& shard, const shard_log::Ballot& ballot) {
    led_[shard][node] = ballot;
  }
  void on_gone(NodeIndex node) {
    for (auto& [shard, ballots] : led_) ballots.erase(node);
  }

 private:
  static constexpr Duration rounding = microseconds(1);
  struct Owed {
    VoterUuid uuid;
    shard_log::Ballot ballot;
    WorldTime until;
  };
  struct NodeSilence {
    WorldTime until;
    std::map<ShardId, Owed> seats;
  };
  std::optional<Owed> owed_by(WorldTime now, NodeIndex node, const ShardId& shard) const {
    if (!listens(now, node)) return std::nullopt;
    const auto found = silent_[node].seats.find(shard);
    if (found == silent_[node].seats.end() || now >= found->second.until) return std::nullopt;
    return found->second;
  }
  bool is_led(const ShardId& shard, const shard_log::Ballot& ballot) {
    return ballot.round != 0 &&
           std::ranges::any_of(led_[shard], [&](const auto& led) { return led.second == ballot; });
  }
  void broken(WorldTime now, NodeIndex node, const ShardId& shard, const Owed& owed, const char* what) {
    violations_->add("I15", node_name(node), now,
                     std::string(what) + " in shard " + short_id(shard) + ", silent for " +
                         std::to_string((owed.until - now).ns / 1'000) + " us more");
  }

  Violations* violations_;
  std::vector<NodeSilence> silent_;
  std::map<ShardId, std::map<NodeIndex, shard_log::Ballot>> led_;
};

}  // namespace vswim::sim
