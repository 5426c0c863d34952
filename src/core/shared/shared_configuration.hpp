// SWIM.ALL: the settings, users and functions that all servers of a cluster or set are to have. Failovers do not depend on it.
#pragma once

#include "core/shared/author.hpp"
#include "core/shared/comparison.hpp"
#include "core/shared/voter.hpp"

namespace vswim::core::shared {

class SharedConfiguration : Component {
 public:
  explicit SharedConfiguration(Services& services)
      : Component(services),
        store(services),
        reconciler(services, store),
        voter_(services, store, reconciler),
        author_(services, store, reconciler),
        comparison_(services, store) {}

  void command(const Invocation& call, MayChange may_change);  // The arguments are those after SWIM.ALL.
  void on_message(const NodeId& from, const Message& message);
  void step() { step_all(reconciler, voter_, author_, comparison_); }
  void tick();
  void describe(NodeInfo& info) const;
  // Returns true if it has refused to join a cluster with another document, which would mix the users of both.
  bool refuses_join(const contract::JoinReview& review);

  Store store;
  Reconciler reconciler;

 private:
  std::string listing() const;
  bool should_publish(Digest digest);

  Voter voter_;
  Author author_;
  Comparison comparison_;
  Digest published_digest_ = 0, latest_digest_ = 0;
  Instant stand_in_at_ = Instant::never();
  NoteOnce join_warning_;
};

}  // namespace vswim::core::shared
