// Answers SWIM.ALL DIFF: it asks every live node for its settings, users and libraries, and shows those that differ.
#pragma once

#include "core/shared/poll.hpp"
#include "core/shared/store.hpp"

namespace vswim::core::shared {

class Comparison : Component {
 public:
  Comparison(Services& services, const Store& store) : Component(services), store_(store) {}

  void add(const Invocation& call) { waiting_.push_back({call.ticket, call.caller.resp < 3}); }
  void on_message(const NodeId& from, const Describe& request);
  void on_message(const NodeId& from, const Description& response);
  void step();

 private:
  struct Client {
    CommandTicket ticket = 0;
    bool is_plain = false;
  };
  using Groups = std::map<std::string, std::vector<NodeId>>;  // the nodes that have each value
  struct Round {
    std::vector<Client> clients;
    std::uint64_t salt = 0;
    Poll poll;
    std::vector<NodeId> described{}, lagging{};
    std::map<Name, Groups> values{}, problems{};
  };
  std::string names_of(const std::vector<NodeId>& nodes) const;
  std::string difference(const Name& name, Groups groups) const;
  std::string report() const;

  const Store& store_;
  std::vector<Client> waiting_;  // They get the result of the next round.
  std::optional<Round> round_;
};

}  // namespace vswim::core::shared
