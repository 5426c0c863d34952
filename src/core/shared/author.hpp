// Makes the changes that clients ask this node for, one after the other. First every live node checks the new values, and a
// majority of all members has to promise. Then all are told to apply and save them. Nothing changes before the second step.
#pragma once

#include <deque>

#include "core/shared/poll.hpp"
#include "core/shared/reconciler.hpp"

namespace vswim::core::shared {

class Author : Component {
 public:
  Author(Services& services, Store& store, Reconciler& reconciler)
      : Component(services), store_(store), reconciler_(reconciler) {}

  void add(CommandTicket client, Arguments command, bool is_forced, MayChange may_change);
  void on_message(const NodeId& from, const Vote& response);
  void on_message(const NodeId& from, const Applied& response);
  void step();

 private:
  struct Request {
    CommandTicket client = 0;
    Arguments command;
    bool is_forced = false;
    MayChange may_change;
    Instant deadline = Instant::never();  // for new attempts; it counts from the first one
  };
  struct Attempt {
    Prepare change;
    Digest base = 0;  // The values were computed from this document.
    Poll poll;
    std::map<NodeId, Digest> promises{};
    Instant promises_due = Instant::never();
    bool is_committed = false;
    std::size_t acceptances = 0;
    std::map<NodeId, std::string> problems{};
  };
  std::string obstacle() const;
  void begin();
  void step_prepare();
  void commit();
  void step_commit();
  void release();
  void retry();
  void finish(Reply reply);
  bool is_majority(std::size_t nodes) const;
  std::string problems_text();

  Store& store_;
  Reconciler& reconciler_;
  std::deque<Request> requests_;
  std::optional<Attempt> attempt_;  // for the first request
  std::uint64_t highest_number_ = 0;
  Instant retry_at_ = Instant::long_ago();
};

}  // namespace vswim::core::shared
