// Keeps the shards in step during a cutover, so that nothing changes for good before every shard is ready for that. The server at
// which SWIM.FOLLOW TAKEOVER was run is the coordinator. This machine does no I/O.
//
// Safety does not depend on the coordinator. If it dies, pauses expire by themselves, and once one shard has its slots the others
// complete the cutover on their own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/cutover/messages.hpp"
#include "core/cutover/successors.hpp"

namespace vswim::core::cutover {

class Coordinator {
 public:
  struct Input {
    Instant now;
    std::vector<NodeId> members;  // including the failed ones, which may have restarted a moment ago
    SlotSet unserved;             // These slots have no owner in this cluster yet.
    std::vector<FollowedShard> source_shards;
    std::function<std::string(const Reports&)>
        find_obstacle;  // It returns an empty text if a cutover would succeed.
    HasAddress has_address{};
    std::function<std::string(const NodeId&)> name_of = &NodeId::hex;
    std::vector<source::NativeServer> unfollowed_servers{};
    std::set<ServerAddress> busy_servers{};  // of the source; they do not tell how new their copies are
    bool awaits_topology = false;            // The source has not been read since this cutover began.
    std::set<NodeId> running{};  // A forced cutover does not go ahead without the reports of these members.
    std::string unmet_server{};  // a sentence about one that belongs to this cluster, and has not joined it
  };
  struct Output {
    std::vector<std::pair<NodeId, Request>> requests;
    Instant deadline = Instant::never();
  };
  struct Outcome {
    std::string error;                  // It is empty after a success.
    std::vector<std::string> warnings;  // about writes that may be missing
  };

  Coordinator(std::uint64_t id, bool force, Instant now);

  Output step(const Input& input);
  void on_report(const NodeId& from, const Report& report);
  std::uint64_t id() const { return id_; }
  Instant began_at() const { return began_at_; }
  const Outcome* outcome() const {
    return std::get_if<Outcome>(&phase_);
  }  // It is null until the cutover has ended.

 private:
  struct Polling {
    Instant deadline;
    Reports reports{};
  };
  // A better copy may turn up, on a server that is starting or at the source. The members are polled again afterwards.
  struct Waiting {
    Instant until;
  };
  struct Advancing {
    Stage goal;
    Instant deadline;
    Successors successors;
    Reports reports;          // of the successors
    std::string shortfall{};  // why a forced cutover leaves some slots unserved
  };
  using Phase = std::variant<Polling, Waiting, Advancing, Outcome>;

  std::optional<Phase> advance(const Polling& phase, const Input& in, Output& out);
  static std::optional<Phase> advance(const Waiting& phase, const Input& in, Output& out);
  std::optional<Phase> advance(const Advancing& phase, const Input& in, Output& out);
  static std::optional<Phase> advance(const Outcome&, const Input&, Output&) { return std::nullopt; }
  Outcome abort(const Advancing& phase, std::string error, Output& out) const;
  Outcome conclude(const Advancing& phase, std::string error) const;
  bool is_time_to_send(Instant now, Duration interval, Instant deadline, Output& out);

  std::uint64_t id_;
  bool force_;
  Instant began_at_;
  Phase phase_;
  Instant next_send_ = Instant::long_ago();
};

}  // namespace vswim::core::cutover
