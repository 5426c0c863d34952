// This node's part in the changes that any node makes. It promises to one change at a time, and saves that promise before it votes.
// It accepts a change only if it has promised no later one. So of two changes that both succeed, the later has seen the earlier.
#pragma once

#include "core/shared/reconciler.hpp"

namespace vswim::core::shared {

class Voter : Component {
 public:
  Voter(Services& services, Store& store, Reconciler& reconciler)
      : Component(services), store_(store), reconciler_(reconciler) {}

  void on_message(const NodeId& from, const Prepare& request);
  void on_message(const NodeId& from, const Release& request);
  void on_message(const NodeId& from, const Commit& request);
  void step();

 private:
  struct Reservation {
    Prepare change;
    Instant until;
    std::uint64_t revision = 0;  // It has the promise.
    bool owes_vote = true;
  };
  struct Receipt {
    Commit commit;
    bool is_accepted = false, owes_answer = true;
    std::optional<std::uint64_t> revision{};  // It is the first that has all of the author's entries.
  };
  std::string problem_with(const Version& version) const;

  Store& store_;
  Reconciler& reconciler_;
  std::optional<Reservation> reservation_;
  Version last_ended_;                  // A request may arrive after its own Release.
  std::map<NodeId, Receipt> receipts_;  // for the last change of each author
};

}  // namespace vswim::core::shared
