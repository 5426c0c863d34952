// Runs this shard's part of a cutover (shard_cutover.hpp), and reports on it to the coordinator.
#pragma once

#include "core/cutover/configuration_sync.hpp"
#include "core/cutover/fencing.hpp"
#include "core/services/rights.hpp"

namespace vswim::core::cutover {

class Takeover : Component {
 public:
  struct Uses {
    Rights& rights;
    SourceClient& client;
    const Following& following;
    const Safeguards& safeguards;
    const ConfigurationSync& configuration;
    const Recorder& recorder;
    const Fencing& fencing;
  };
  Takeover(Services& services, Uses uses, ShardCutover& machine)
      : Component(services), uses_(uses), machine_(machine) {}

  std::optional<std::pair<NodeId, Report>>
  step();  // Returns a report of its progress, if the coordinator needs one.
  Report on_request(const NodeId& from, const Request& request);
  void reset();
  bool resumed_from_file() const;  // It is a primary that may lack what it took over.

 private:
  std::string loss_text() const;
  std::string error_of_copy(const std::string& primary) const;
  CopyKind kind_of_copy() const;
  void add_follower_state(const FollowedShard& followed, Report& report) const;
  Report own_report(std::uint64_t id, bool with_slots) const;
  void send_to_source(const ServerAddress& server, ServerCommands commands);
  void on_claimed();
  void write_to_log(ShardCutover::Write what);
  bool source_answers_for(const SlotSet& slots) const;
  bool source_has_failed_over() const;
  void complete_with_others();
  ShardCutover::Input input_of() const;
  void obey(const Request& request);

  struct Subscriber {
    NodeId node;
    std::uint64_t request_id = 0;
    Stage told = Stage::none;
  };
  Uses uses_;
  ShardCutover& machine_;
  struct State {
    Requester requester;
    Ticket write;
    Instant next_own_attempt{};
    std::string loss;  // a sentence about what may be missing since the cutover
    std::optional<Subscriber> coordinator;
  } s_;
};

}  // namespace vswim::core::cutover
