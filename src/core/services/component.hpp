// The base of Core's components. A component reads the LocalNode, keeps its own state private, and acts only through the services
// here and the components that its constructor is given. docs/architecture.md has a diagram.
//
// By convention, step() runs after every input, tick() once a second, on_message() takes a message of another Core, and reset()
// runs when this node gets another shard log.
#pragma once

#include "base/overloaded.hpp"
#include "core/services/own_gossip.hpp"

namespace vswim::core {

struct Services {
  Services(const LocalNode& node, Rng random) : local(node), rng(random) {}
  Services(const Services&) = delete;

  const LocalNode& local;
  Rng rng;
  Outbox out;
  Operations operations{local, out};
  Waits waits{local.clock, out};
  OwnGossip gossip{local, out, operations, waits};
};

class Component {
 public:
  explicit Component(Services& services) : services_(services) {}
  Component(const Component&) = delete;  // Callbacks refer to their component.

 private:
  Services& services_;

 protected:
  const LocalNode& local_ = services_.local;
  const Clock& clock_ = local_.clock;
  const Instant& now_ = clock_.now;
  const Settings& settings_ = local_.settings;
  const ClusterView& view_ = local_.view;
  const LogView& log_ = local_.log;
  const RoutingTable& table_ = local_.table;
  const EngineReport& engine_ = local_.engine.report;
  const DataCopy& copy_ = local_.copy;

  Rng& rng_ = services_.rng;
  Outbox& out_ = services_.out;
  Operations& operations_ = services_.operations;
  Waits& waits_ = services_.waits;
  OwnGossip& gossip_ = services_.gossip;
};

inline std::uint64_t draw_session(Rng& rng) { return rng.below(1'000'000'000'000) + 1; }  // It is never 0.

void reset_all(auto&... components) { (components.reset(), ...); }
void step_all(auto&... components) { (components.step(), ...); }
void tick_all(auto&... components) { (components.tick(), ...); }

}  // namespace vswim::core
