// Decides whether this node may become the primary. Each why_not function returns an empty text if it may.
//
//   occasion             what this node needs                                          confirmed writes
//   the primary is lost  a sync since its start; after 3 s, what it loaded from disk   It has all, or nobody else has.
//   FAILOVER FORCE       any copy of this shard                                        They may be lost.
//   FAILOVER TAKEOVER    the same, or nothing if nobody else has more                  They may be lost.
//
// A primary that has restarted asks its replicas by other rules (restart_rule.hpp).
#pragma once

#include "core/failover/confirmed_copy.hpp"

namespace vswim::core {

class Eligibility : Component {
 public:
  Eligibility(Services& services, const ConfirmedCopy& confirmed)
      : Component(services), confirmed_(confirmed) {}

  void set_primary_lost(bool is_lost) {
    s_.lost_since = is_lost ? std::min(s_.lost_since, now_) : Instant::never();
  }
  // The primary has restarted, and this replica has told it that it stands for election.
  void challenge(const NodeId& primary, bool is_empty) {
    s_.challenge = {primary, is_empty, now_ + challenge_time};
  }
  void end_challenge() { s_.challenge.reset(); }
  bool has_challenged(const NodeId& primary) const {
    return s_.challenge && s_.challenge->primary == primary;
  }
  bool is_challenging() const { return s_.challenge && now_ < s_.challenge->until; }
  bool is_challenging_empty_primary() const { return is_challenging() && s_.challenge->is_empty; }
  // The primary has said that it has restarted, and it repeats that until it serves again.
  void on_restart_notice() { s_.primary_waits_until = now_ + challenge_time; }
  bool is_primary_waiting() const { return now_ < s_.primary_waits_until; }
  // The primary has restarted with a file that is newer than this node's copy.
  void concede() { s_.concedes_until = now_ + challenge_time; }
  static constexpr Duration challenge_time = seconds(3);
  void reset() { s_ = {}; }

  std::string why_not_succeed() const;
  std::string why_not_force() const;
  std::string why_not_take_over() const;
  std::string why_not_replace_restarted(bool has_copy) const;
  bool would_succeed() const;    // if the primary were lost now
  bool may_be_outdated() const;  // It may lack more than the last moments of a lost primary.
  bool has_copy() const { return why_copy_does_not_count().empty(); }
  bool has_copy_soon() const {
    return has_copy() || has_usable_file();
  }  // when the primary has had time to return
  // It is unknown for a node that has all confirmed writes in memory, because no other copy may outrank that one. A node that
  // has conceded will not stand, so the others have to learn whether they may go ahead without it.
  DataVersion version() const {
    return confirmed_.is_in_memory() && now_ >= s_.concedes_until ? DataVersion{} : copy_.version();
  }
  bool is_synced() const { return copy_.is_current() || confirmed_.is_in_memory(); }

 private:
  CopyGrade grade_needed() const;
  bool copy_counts() const;
  std::string why_copy_does_not_count() const;
  bool has_usable_file() const;
  bool awaits_newer_primary() const;
  bool lacks_confirmed() const;

  struct Challenge {
    NodeId primary;
    bool is_empty = false;
    Instant until;
  };
  const ConfirmedCopy& confirmed_;
  struct State {
    Instant lost_since = Instant::never();
    std::optional<Challenge> challenge;
    Instant concedes_until = Instant::long_ago(), primary_waits_until = Instant::long_ago();
  } s_;
};

inline CopyGrade grade_against_restarted(bool is_empty) {
  return is_empty ? CopyGrade::unverified : CopyGrade::contested;
}

// These say how new this node's data is, as a Candidate.
std::uint64_t loaded_term(const LocalNode& local);
std::uint64_t candidate_offset(const LocalNode& local);

// A remote replica takes over only during a switchover: if it is in the region of the new primary, or if the log lists it as having
// the confirmed writes.
bool is_too_far_to_take_over(const LocalNode& local, const NodeId& node);
bool has_newer_remote_copy(const LocalNode& local, const NodeId& node, const DataVersion& version);

}  // namespace vswim::core
