// Turns what this node knows from gossip, and what the nodes have said about themselves, into one Cluster.
#pragma once

#include "core/assembly/components.hpp"
#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

Facts own_facts(const Components& c);
Cluster gather(const Components& c, const std::map<NodeId, Facts>& facts, bool asked);
// The value of swim_automatic_failover. `log` is what the provider says about it.
std::string automatic_failover(const LocalNode& local, const std::string& log);

}  // namespace vswim::core::status
