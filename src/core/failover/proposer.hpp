// Writes entries that name the shard's primary. Only one of them is in flight at a time.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core {

class Proposer : Component {
 public:
  using Component::Component;

  // Returns false if another proposal is in flight. `more` is written in the same entry.
  bool propose(const NodeId& primary, Then then, contract::Batch more = {}, bool is_fenced = false) {
    more.insert(more.begin(), name(primary, is_fenced));
    return propose(std::move(more), std::move(then));
  }
  bool propose(contract::Batch batch, Then then) {
    if (is_busy()) return false;
    write_ = operations_.write_log(std::move(batch), [this, then = std::move(then)](const auto& done) {
      if (write_ == done.ticket) then(done);  // Otherwise it was made in a former shard.
    });
    return true;
  }
  contract::Write name(const NodeId& primary, bool is_fenced = false) const {
    return local_.log_write("primaryship", primaryship_text(primary, is_fenced));
  }
  bool is_busy() const { return operations_.in_flight(write_); }
  void reset() { write_ = {}; }

 private:
  Ticket write_;
};

inline std::string revision_suffix(const contract::Completed& done) {
  return done.revision ? " (revision " + done.revision->text() + ")" : "";
}

}  // namespace vswim::core
