// The replica's side of CLUSTER FAILOVER. It asks the primary to hold its writes (hand_over.hpp), reaches the offset that it is
// told, and names itself over the revision of the fence. FORCE asks nobody, but the old primary's lease still has to end, or that
// primary has to see the entry. TAKEOVER tries the same, and founds a new shard if the log does not respond (founder.hpp).
#pragma once

#include "core/failover/founder.hpp"
#include "core/failover/switchover_list.hpp"

namespace vswim::core {

class ManualFailover : Component {
 public:
  struct Uses {
    Proposer& proposer;
    const Eligibility& eligibility;
    Restart& restart;
    const Kinship& kinship;
    Founder& founder;
    SwitchoverList& switchover_list;
  };
  enum class Mode : std::uint8_t { planned, force, takeover };
  ManualFailover(Services& services, Uses uses) : Component(services), uses_(uses) {}

  Reply start(Mode mode);
  void on_message(const NodeId& from, const FailoverWish& request);
  void on_message(const NodeId& from, const HandOverOffer& offer);
  void on_message(const NodeId& from, const PromotionRequest& request);
  void on_busy_primary(const NodeId& primary);
  void step();
  void reset() { attempt_.reset(); }

  std::optional<Mode> mode() const;  // There is none unless an attempt is under way.
  // This is true in the first turn as a primary that a user has chosen. As in a native cluster, open slot migrations end then.
  bool was_chosen_by_user() const { return was_chosen_by_user_; }

 private:
  struct Requesting {
    std::optional<HandOverOffer> offer;
    Instant next_request{};
  };
  struct Proposing {};
  struct Forcing {
    std::optional<Instant> takeover_at;
  };
  struct Attempt {
    NodeId primary;  // It is this node itself for a TAKEOVER at a node that is no replica.
    std::uint64_t id = 0;
    Instant deadline;
    std::variant<Requesting, Proposing, Forcing> phase;
    Instant next_check{};
  };
  Reply take_over_alone();
  bool is_awaiting_offer() const;
  bool majority_is_silent() const;
  void catch_up(Requesting& requesting);
  void propose(contract::Batch more = {});
  void on_proposed(const contract::Completed& done);
  void end(const char* warning);

  Uses uses_;
  std::optional<Attempt> attempt_;
  bool was_chosen_by_user_ = false;
};

// A planned failover to a remote replica moves the shard's home, so it needs what a switchover needs. The text is empty if nothing is
// missing, or if this node is not such a replica.
std::string why_not_move_home(const LocalNode& local);

}  // namespace vswim::core
