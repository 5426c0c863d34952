// Answers SWIM.STATUS, SWIM.READY and SWIM.EVENTS. It asks other nodes, and replies after a second at the latest. Each command has one
// round of requests at a time, however many clients ask. A client that comes meanwhile gets the result of the next round.
#pragma once

#include "core/assembly/components.hpp"
#include "core/status/readiness.hpp"
#include "core/status/region_command.hpp"

namespace vswim::core::status {

class Requests : Component {
 public:
  explicit Requests(Components& parts) : Component(parts), parts_(parts) {}

  void status_command(const Invocation& call);
  void ready_command(const Invocation& call);
  void region_command(const Invocation& call) { regions_.run(call); }
  void events_command(const Invocation& call);
  void on_message(const NodeId& from, const Question& request);
  void on_message(const NodeId& from, const Answer& response);
  void step();

 private:
  struct Client {
    CommandTicket ticket = 0;
    bool wants_json = false;
    bool is_plain = false;                      // Its protocol has no text that a terminal prints as it is.
    std::size_t count = EventRing::events_max;  // of events
    bool is_strict = false;
  };
  struct Round {
    std::vector<Client> clients;
    std::uint64_t number = 0;
    std::set<NodeId> silent{};
    Instant began{}, next_request{};
    std::map<NodeId, Facts> facts{};
    std::map<NodeId, ShardId> answered_for{};
    EventRing events{};
  };
  enum class Topic : std::uint8_t { status, readiness, events };
  struct Queue {
    Topic topic = Topic::status;
    std::vector<Client> waiting{};
    std::optional<Round> round{};
  };
  void add(Queue& queue, const Invocation& call, const Client& client);
  void reply(const Queue& queue, const Round& round);
  void ask_moved_nodes_again(Round& round) const;
  void step(Queue& queue);
  std::set<NodeId> audience(Topic topic) const;
  bool is_settling() const;
  Reply readiness(const Cluster& cluster, bool is_strict);

  Components& parts_;
  Queue status_{Topic::status}, readiness_{Topic::readiness}, events_{Topic::events};
  Readiness judge_;
  RegionCommand regions_{parts_};
  std::optional<Instant> loaded_at_;  // or when it started
};

// The response of a node that runs a slow script, if this is a request for its status.
std::optional<contract::SendToCore> busy_answer(const Components& parts, Instant now,
                                                const contract::ReceivedFromCore& received);

}  // namespace vswim::core::status
