// The owner's side of a slot that has moved key by key (slot_taker.hpp). It promises the slot in its log, and then says so. A slot
// that still has keys is not given away, unless the operator has asked for that with BUMPEPOCH or DELSLOTS.
#pragma once

#include "core/node/slot_batch.hpp"
#include "core/services/peer_offsets.hpp"
#include "core/slots/slot_jobs.hpp"

namespace vswim::core {

class SlotGiver : Component {
 public:
  // `cancel_export` ends an atomic migration of the slot, and returns false if there is none or it is too late.
  SlotGiver(Services& services, PeerOffsets& offsets, SlotJobs& jobs, std::function<bool(Slot)> cancel_export)
      : Component(services), offsets_(offsets), jobs_(jobs), cancel_export_(std::move(cancel_export)) {}

  void give(Slot slot, const ShardId& to, std::optional<CommandTicket> client) {
    hand_over(slot, to, client, std::nullopt);
  }
  void on_message(const NodeId& from, const TakeQuestion& request);
  void on_new_routing();
  void step();
  void reset() { s_ = {}; }

  const SlotSet& given_with_keys() const {
    return s_.with_keys;
  }                                   // Their keys are dropped once the taker has the slots.
  bool is_stranded(Slot slot) const;  // It was promised, and nobody has taken it.

 private:
  using Verdict = TakeAnswer::Verdict;
  struct Requester {
    NodeId node;
    TakeQuestion request;
  };
  void hand_over(Slot slot, const ShardId& to, std::optional<CommandTicket> client,
                 const std::optional<Requester>& by);
  void respond(const Requester& to, Verdict verdict);
  void grant(const Requester& to);

  PeerOffsets& offsets_;
  SlotJobs& jobs_;
  std::function<bool(Slot)> cancel_export_;
  struct State {
    std::map<Slot, Instant> promised_at;
    SlotSet with_keys;
    Instant next_offer{};
  } s_;
};

}  // namespace vswim::core
