// Who is reached by one of datagrams and streams only: a firewall, a port map that was made for one of the
// two. Found by use, and by an empty packet now and then: by stream to those whose votes count and to a
// member at random, dead ones too, so that who has lost its datagrams is heard of. One failure is no proof,
// for it may be a restart: the next try decides.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/note.hpp"
#include "base/rng.hpp"
#include "swim/swim.hpp"

namespace vswim::provider {

class Paths {
 public:
  void stream_failed(const Address& to) { failed_.push_back(to); }
  void heard_by_stream(Instant now, const swim::MemberView& member);
  void heard_by_datagram() { quiet_reviews_ = streams_since_ = 0; }

  struct Review {
    std::vector<Address> try_streams;  // an empty packet each, by stream
    std::vector<Note> notes;
    bool changed = false;  // what the functions below say
  };
  // Once a second. `voters`: of the logs that this node leads.
  Review review(Instant now, const swim::Swim& members, std::span<const NodeId> voters);

  bool lacks_streams(const NodeId& node) const;
  std::string without_streams() const;    // ids, by commas
  std::string without_datagrams() const;  // this node's own, if it gets none

 private:
  struct Trouble {    // with streams to who is alive
    swim::Life life;  // Failures from before a restart or a partition say nothing about a firewall.
    Instant failed_at{}, tried_at{};
    int failures = 0;
    bool named = false;
  };
  struct Voice {  // by streams, of who is dead for all that datagrams tell
    Instant first{}, last{};
    bool named = false;
  };
  void review_own_datagrams(const swim::Swim& members, Review& review);
  void find_failed(Instant now, const swim::Swim& members);
  void review_streams(Instant now, const swim::Swim& members, Review& review);
  void review_datagrams(Instant now, const swim::Swim& members, Review& review);
  void try_now_and_then(Instant now, const swim::Swim& members, std::span<const NodeId> voters,
                        Review& review);

  std::vector<Address> failed_;  // since the last review
  std::map<NodeId, Trouble> streams_;
  std::map<NodeId, Voice> datagrams_;
  std::map<NodeId, Instant> voters_tried_;
  int quiet_reviews_ = 0;       // since the last datagram: a process that was stopped has made none
  int streams_since_ = 0;       // packets by them, from members
  std::optional<NodeId> deaf_;  // this node, while streams come and no datagrams
  Instant next_random_{};
  std::optional<Rng> rng_;  // of the node's id: others draw for others
};

}  // namespace vswim::provider
