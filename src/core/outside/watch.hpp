// Looks around in the other cluster, once a second: whoever is named in swim.follow, or was found there, tells its shards, and
// each of their primaries its history and who follows it. Servers that run this module and wait for a place as this one does are
// its companions. A cluster of this module is home if its swim.follow names the same servers, else it is followed like any other.
// A machine without I/O: questions go out, answers come in.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "core/outside/picture.hpp"
#include "core/outside/questions.hpp"

namespace vswim::core {

class OutsideWatch {
 public:
  // What there is to ask now. `number` is raised with every question.
  std::vector<OutsideQuestion> step(Instant now, const std::vector<ServerAddress>& named, const NodeId& self,
                                    std::uint64_t& number);
  bool on_answer(Instant now, const OutsideAnswer& answer);  // true: it was one of its own
  void look_again_after(Instant change);  // The next round begins early if the last one began before this.
  Instant next() const { return phase_ == Phase::resting ? next_round_ : Instant::never(); }

  const std::optional<OutsidePicture>& picture() const { return picture_; }
  const std::map<NodeId, ServerAddress>& companions() const { return companions_; }
  bool is_at(const NodeId& companion, const ServerAddress& at) const;  // also under an announced name
  std::optional<Duration> silence(Instant now) const;  // the age of the picture, if that is out of date
  // Every server that swim.follow names runs this module and has no keys, so there is nothing to follow or to lose.
  bool source_is_gone() const { return source_is_gone_; }
  std::uint64_t rounds() const { return rounds_; }  // that are over
  const std::string& trouble() const { return trouble_; }

 private:
  enum class Phase : std::uint8_t { resting, sources, primaries, servers };
  enum class Asked : std::uint8_t { source, primary, server };
  struct Open {
    Asked what;
    ServerAddress at;
    std::size_t shard = 0;
  };
  void begin(const std::vector<ServerAddress>& named);
  void on_source(const ServerAddress& at, const OutsideAnswer& answer);
  void on_plain_source(const ServerAddress& at, std::string_view info);
  bool note_companion(const ServerAddress& at, const OutsideAnswer& answer);
  bool is_configured_alike(const OutsideAnswer& answer) const;
  void keep_vanished(OutsidePicture& next) const;
  void finish(Instant now);

  std::optional<OutsidePicture> picture_, next_picture_;
  std::deque<ServerAddress> sources_;  // still to be asked in this round
  std::set<ServerAddress> strangers_;  // who follow a primary there: companions, or its own replicas
  std::map<NodeId, ServerAddress> companions_;
  std::map<NodeId, std::set<ServerAddress>> asked_at_;  // the addresses under which companions have answered
  std::set<ServerAddress> empty_companions_;            // in this round
  bool source_is_gone_ = false;
  std::map<std::uint64_t, Open> open_;
  std::optional<ServerAddress> source_;       // who told last
  std::optional<ServerAddress> asked_plain_;  // a primary that its replica named, in this round
  std::vector<ServerAddress> named_;
  NodeId self_;
  std::string trouble_;
  Instant began_{}, next_round_{};
  Phase phase_ = Phase::resting;
  std::uint64_t rounds_ = 0;
};

}  // namespace vswim::core
