// Owns the components of a cluster or set that forms itself. Fresh servers look for each other at their seeds, agree on one that
// deals out the slots, and become replicas where one is missing.
#pragma once

#include "core/formation/dealing.hpp"
#include "core/formation/rebalance.hpp"
#include "core/formation/replacements.hpp"
#include "core/formation/vacancies.hpp"

namespace vswim::core {

struct Formation {
  Services& services;
  PrimaryChanges& changes;
  SlotJobs& jobs;
  Disputes& disputes;
  Exports& exports;

  Newcomer newcomer{services, changes, jobs, disputes};
  Dealing dealing{services, changes.policy, newcomer, jobs};
  Vacancies vacancies{services, changes.relocation, changes.policy, newcomer};
  Replacements replacements{services, changes.policy, jobs};
  Rebalance rebalance{services, changes, exports};

  void tick();
  void reset() { reset_all(newcomer, dealing, vacancies, replacements, rebalance); }
};

}  // namespace vswim::core
