// Makes a free server a replica where one is missing. All free servers compute the same plan, and each primary consents to one at a
// time (placement/replica_migration.hpp), so that a shard does not get more than it lacks.
#pragma once

#include "core/formation/newcomer.hpp"

namespace vswim::core {

class Vacancies : Component {
 public:
  Vacancies(Services& services, Relocation& relocation, Policy& policy, const Newcomer& newcomer)
      : Component(services), relocation_(relocation), policy_(policy), newcomer_(newcomer) {}

  void fill();
  void on_message(const NodeId& from, const MoveConsent& consent);
  void reset() { s_ = {}; }

 private:
  std::optional<ShardId> planned_shard();

  Relocation& relocation_;
  Policy& policy_;
  const Newcomer& newcomer_;
  struct State {
    std::optional<MoveQuestion> request;
    std::optional<ShardId> place;
    Instant place_since = Instant::long_ago();
    Instant unplaced_since =
        Instant::never();  // Replicas are missing, and the plan has other servers for them.
  } s_;
};

}  // namespace vswim::core
