// Checks that keep a migration from losing data when a server restarts at a bad moment or with files from an earlier attempt.
// Each one stops this server, keeps what it has, and says what the operator can do.
#pragma once

#include "core/cutover/following.hpp"

namespace vswim::core::cutover {

class Safeguards : Component {
 public:
  Safeguards(Services& services, Restart& restart, Following& following, const ShardCutover& machine)
      : Component(services), restart_(restart), following_(following), machine_(machine) {}

  void step();
  void accept_source() { s_.accepts_source = true; }  // for SWIM.FOLLOW RESYNC
  void reset() { s_ = {}; }

  bool may_connect_to_source();
  bool has_stale_state_file();  // This is also true while it cannot be ruled out.
  bool keeps_newer_copy(const ShardId& place);
  bool awaits_first_topology() const;
  bool has_rejected_writes() const;
  bool withholds_copy() const { return !refused_history().empty() && !s_.accepts_source; }
  bool another_member_withholds() const;
  std::string refused_history() const;
  std::string why_source_is_refused() const;  // It is empty if the source is not refused.

 private:
  void warn_once(const std::string& text);
  const source::Shard* former_owner() const;
  const source::Shard* source_shard() const;
  bool was_running_at_last_write(const source::Shard& shard) const;
  std::uint64_t keys_to_compare(const source::Shard& shard) const;
  bool has_restarted(const source::Shard& shard) const;
  bool may_be_outdated(const source::Shard& shard) const;
  bool would_lose_data(const source::Shard& shard) const;
  bool source_is_sound();
  bool sends_unloadable_dump();
  bool accepts_any_source() const;
  bool needs_new_term() const;
  bool may_have_run_without_module() const;
  void note_rejected_writes();

  Restart& restart_;
  Following& following_;
  const ShardCutover& machine_;
  struct State {
    Instant linked_at = Instant::long_ago();  // when the link to the source was last seen up
    bool has_held_lease = false;
    bool accepts_source = false;
    bool has_copied_anew = false;  // since the server last rejected a write
    std::string refused_history;   // of a source primary that has come back without its data
    std::string last_warning;
  } s_;
};

// It is empty if the source can be read.
std::string why_source_is_unreadable(const LocalNode& local, const source::Shard& shard);

}  // namespace vswim::core::cutover
