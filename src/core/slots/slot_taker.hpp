// The new owner's side of a slot that has moved key by key. On SETSLOT NODE it first asks the owner's primary (slot_giver.hpp),
// which writes HANDED_OVER to its log, stops serving the slot, and only then agrees. The taker writes ACTIVE with a higher claim,
// which makes the owner clear its log (disputes.hpp). So two shards never serve the slot at once. Either side may fail over at any
// step, because the states are in the logs and a repeated request leads to the same result.
#pragma once

#include "core/services/peer_offsets.hpp"
#include "core/slots/slot_jobs.hpp"

namespace vswim::core {

class SlotTaker : Component {
 public:
  SlotTaker(Services& services, PeerOffsets& offsets, SlotJobs& jobs)
      : Component(services), offsets_(offsets), jobs_(jobs) {}

  void take(Slot slot, KeysLeft keys, std::optional<CommandTicket> client);
  // DELSLOTS cannot change the claim of another shard. It only lets ADDSLOTS follow for a while, as valkey-cli --cluster fix does.
  void disown(const SlotSet& slots);
  const SlotSet& disowned() const { return disowned_; }
  void take_disowned(Slot slot, std::optional<CommandTicket> client);
  // Replies when gossip agrees with a client that has named `owner`. With `taken_back`, this shard then takes the slot back.
  void await_owner(CommandTicket client, Slot slot, const ShardId& owner, Duration limit,
                   std::optional<KeysLeft> taken_back = {});
  void on_message(const NodeId& from, const TakeOffer& offer);
  void on_message(const NodeId& from, const TakeAnswer& response);
  void step();
  void reset();
  bool is_idle() const { return takes_.empty(); }
  static constexpr Duration timeout = seconds(5);  // This outlasts a failover of the owner.

 private:
  struct Take {
    Slot slot = 0;
    KeysLeft keys = KeysLeft::refuse;
    std::optional<CommandTicket> client;
    Instant deadline;
    bool is_granted = false;  // It is claimed once a replica has its keys.
  };
  void claim(const Take& take, ClaimNumber above);
  bool ends_without_response(const Take& take);

  PeerOffsets& offsets_;
  SlotJobs& jobs_;
  std::map<std::uint64_t, Take> takes_;  // by the number of their request
  std::uint64_t last_number_ = 0;
  Instant next_request_{}, disowned_until_{};
  SlotSet disowned_;
};

std::string handed_over_text(const ClusterView& view, Slot slot, const ShardId& to);

}  // namespace vswim::core
