// SWIM.FOLLOW and its subcommands, and the messages that they exchange with the other members.
#pragma once

#include "core/cutover/coordinator.hpp"
#include "core/cutover/readiness.hpp"
#include "core/cutover/takeover.hpp"

namespace vswim::core::cutover {

class FollowCommand : Component {
 public:
  struct Uses {
    Following& following;
    Safeguards& safeguards;
    Recorder& recorder;
    Takeover& takeover;
    const Assessor& assessor;
  };
  FollowCommand(Services& services, Uses uses, const ShardCutover& machine)
      : Component(services), uses_(uses), machine_(machine) {}

  void run(const Invocation& call);
  void on_message(const NodeId& from, const Message& message);
  void send_message(const NodeId& to, const Message& message);
  bool step_coordinator();  // Returns true if it has sent a request to this server itself.
  bool client_waits_for_demotion() const { return out_.has_client(demoting_client_); }
  void reset() { is_outcome_unread_ = false; }

 private:
  using Awaited = std::vector<NodeId> (*)(const LocalNode&, const Reports&);

  std::uint64_t new_id();
  void poll(const Invocation& call, Request request, Duration timeout, Awaited awaited,
            std::function<Reply(const Reports&)> reply);
  void report_command(const Invocation& call, bool json);
  void takeover_command(const Invocation& call, bool force);
  void demote_command(const Invocation& call);
  void add_native_servers(Coordinator::Input& input);
  Reply end_command();
  Reply resync_command();

  Uses uses_;
  const ShardCutover& machine_;
  std::optional<Coordinator> coordinator_;
  bool is_outcome_unread_ = false;  // No client has received the outcome of the coordinator.
  std::map<std::uint64_t, Reports> polls_;
  std::optional<CommandTicket> demoting_client_;
};

}  // namespace vswim::core::cutover
