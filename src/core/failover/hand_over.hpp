// The primary's side of a planned failover. It writes primaryship=<itself>:FENCED, holds its clients' writes once its log shows
// that, and then tells the replica its final offset. Either the replica names itself over that revision, or this node writes itself
// back. The log accepts only one of the two. FENCED takes no right away, so after a crash at any step there is still one primary,
// which acknowledges no write until it has written itself back or has been replaced.
#pragma once

#include "core/failover/initiator.hpp"
#include "core/failover/proposer.hpp"
#include "core/services/component.hpp"

namespace vswim::core {

class HandOver : Component {
 public:
  HandOver(Services& services, Proposer& proposer, const Initiator& initiator)
      : Component(services), proposer_(proposer), initiator_(initiator) {}

  void on_message(const NodeId& from, const HandOverRequest& request);
  void on_report();
  void step();
  // Another node may be named at any moment. So writes are held until the log names that node, or this one again.
  void doubt_primaryship() { s_.is_in_doubt = true; }
  bool holds_writes() const;
  bool is_idle() const { return holds<Idle>(s_.phase); }
  void reset() { s_ = {}; }

 private:
  enum class Writes : std::uint8_t {
    flowing,
    held,
    counted
  };  // They are counted when the engine has reported since.
  struct Idle {};
  struct Attempt {
    NodeId successor;
    std::uint64_t id = 0;
    Instant deadline, heard_at;
    std::optional<std::uint64_t> fence{};  // the revision of FENCED, once it is committed
    Writes writes = Writes::flowing;
    Instant held_at{};
  };
  struct Reverting {
    Instant retry_at;
  };
  bool is_fenced() const { return local_.is_named() && log_.primaryship()->fenced; }
  std::string why_given_up(const Attempt& attempt) const;
  void offer(const Attempt& attempt);
  void on_fenced(const contract::Completed& done);
  void revert(const std::string& reason);

  Proposer& proposer_;
  const Initiator& initiator_;
  struct State {
    std::variant<Idle, Attempt, Reverting> phase;
    bool is_in_doubt = false;
  } s_;
};

}  // namespace vswim::core
