// Makes sure that exactly one server deals out the slots of a new cluster. The dealer needs grants from a majority. A server commits
// its grant to its own log before it sends it, and grants nobody else until the dealer's log proves that the grant will never be
// used. So a server that has dealt keeps a majority for ever. No clock decides, because a server may freeze before its write.
#pragma once

#include "core/formation/newcomer.hpp"

namespace vswim::core {

class Dealing : Component {
 public:
  Dealing(Services& services, Policy& policy, const Newcomer& newcomer, SlotJobs& jobs)
      : Component(services), policy_(policy), newcomer_(newcomer), jobs_(jobs) {}

  void try_to_deal();
  void take_dealt_slots();
  void finish();
  void on_message(const NodeId& from, const DealQuestion& request);
  void on_message(const NodeId& from, const DealGrant& grant);
  void on_message(const NodeId& from, const WithdrawnQuestion& request);
  void on_message(const NodeId& from, const Withdrawn& response);
  void reset() { s_ = {}; }

  bool is_about_to_deal() const { return s_.quorum_since && has_enough_grants(); }
  void describe_shard(std::map<std::string, std::string>& registers) const;

 private:
  struct Campaign {
    std::uint64_t number = 0;
    std::set<NodeId> grants;
    std::optional<Instant> majority_since{};
  };
  std::size_t needed() const;
  bool is_campaigning() const;
  bool has_enough_grants() const;
  bool may_grant(const DealQuestion& request) const;
  void write(const std::optional<FormationWord>& value);
  void deal(std::vector<PlacedServer> servers);

  Policy& policy_;
  const Newcomer& newcomer_;
  SlotJobs& jobs_;
  struct State {
    Ticket write;
    std::optional<Instant> quorum_since;  // As many servers are here as have to agree.
    std::optional<Campaign> campaign;
    NoteOnce settings_warning, standby_warning;
  } s_;
};

}  // namespace vswim::core
