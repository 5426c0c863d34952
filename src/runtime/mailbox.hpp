// The only thing the owner's (main) thread and the node thread share: operations one way, events and notes
// the other, and copies of what the owner may ask at any time. One mutex, held for the moment of a push or a
// swap.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/note.hpp"
#include "contract/lease_word.hpp"
#include "contract/types.hpp"
#include "runtime/event_queue.hpp"
#include "runtime/seed_lookup.hpp"

namespace vswim::runtime {

using InfoFields = std::vector<std::pair<std::string, std::string>>;

// How many Resets of each namespace the owner had acknowledged when it submitted: a write that was decided before a
// Reset must not meet a revision of the new namespace that happens to look like the old one.
using ResetCounts = std::array<std::uint64_t, 2>;  // indexed by contract::Namespace

struct SubmittedOperation {
  contract::Operation operation;
  ResetCounts resets_seen{};
};

class Mailbox {
 public:
  // `wake` is called, outside the lock, when something starts to wait for the owner. `lease`, if given, is
  // told of every event before it waits; nobody is woken for a renewal, which that has told already.
  Mailbox(std::size_t events_max, std::size_t operations_max, std::function<void()> wake,
          contract::LeaseWord* lease = nullptr);

  // ---- owner's thread ----
  // True when the node thread has to be woken, which a Pulse is not worth. A full queue answers the operation
  // itself: it never happened.
  bool submit(contract::Operation operation);
  // Whether so many more operations leave half of the queue free.
  bool has_room_for(std::size_t operations) const;
  std::vector<contract::Event> drain_events();
  // The owner has reached this event. Until then, its writes to that namespace are refused as stale.
  void acknowledge(const contract::Reset& reset);
  std::vector<contract::Event> take_events_if(bool (*wanted)(const contract::Event&));
  std::vector<Note> drain_notes();
  std::optional<SeedLookup> seed_lookup() const;
  NodeId node_id() const;
  ShardId shard_id() const;
  InfoFields info() const;

  // ---- node thread ----
  std::vector<SubmittedOperation> take_operations();
  // False: more waits than can be kept, the owner has stopped reading.
  bool post(std::vector<contract::Event> events, std::vector<Note> notes);
  // Whether an operation was decided before a Reset of the namespace it speaks of.
  bool overtaken_by_reset(const SubmittedOperation& submitted) const;
  void publish_identity(const NodeId& node, const ShardId& shard);
  void publish_info(InfoFields info);
  void publish_seed_lookup(SeedLookup lookup);

 private:
  mutable std::mutex mutex_;
  const std::size_t operations_max_;
  const std::function<void()> wake_;
  contract::LeaseWord* const lease_;
  EventQueue events_;
  std::vector<Note> notes_;
  std::uint64_t notes_lost_ = 0;
  std::vector<SubmittedOperation> operations_;
  bool owner_woken_ = false, node_woken_ = false;  // since they last took what waits
  ResetCounts resets_posted_{};
  ResetCounts resets_acknowledged_{};
  NodeId node_;
  ShardId shard_;
  InfoFields info_;
  std::optional<SeedLookup> seed_lookup_;
};

}  // namespace vswim::runtime
