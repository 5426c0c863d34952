// Answers SWIM.STATUS and SWIM.EVENTS. It asks all nodes that are not FAIL, and replies after a second at the latest. There is one
// round of requests at a time, however many clients ask. A client that comes meanwhile gets the result of the next round.
#pragma once

#include "core/assembly/components.hpp"

namespace vswim::core::status {

class Requests : Component {
 public:
  explicit Requests(Components& parts) : Component(parts), parts_(parts) {}

  void status_command(const Invocation& call);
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
  };
  struct Round {
    std::vector<Client> clients;
    std::uint64_t number = 0;
    std::set<NodeId> silent{};
    Instant deadline{}, next_request{};
    std::map<NodeId, Facts> facts{};
    EventRing events{};
  };
  struct Queue {
    bool is_for_events = false;
    std::vector<Client> waiting{};
    std::optional<Round> round{};
  };
  void add(Queue& queue, const Invocation& call, const Client& client);
  void reply(const Queue& queue, const Round& round);
  void step(Queue& queue);

  Components& parts_;
  Queue status_{false}, events_{true};
};

// The response of a node that runs a slow script, if this is a request for its status.
std::optional<contract::SendToCore> busy_answer(const Components& parts, Instant now,
                                                const contract::ReceivedFromCore& received);

}  // namespace vswim::core::status
