// Decides which replicas in other regions a server has to hear from before it becomes the primary with what it has loaded. Those
// replicas cannot take over by themselves, so the next sync would replace their data even if it is newer.
#pragma once

#include <functional>

#include "core/node/local_node.hpp"

namespace vswim::core {

// This includes a member whose region is unknown, because the saved gossip may be too old to name it.
bool may_be_in_another_region(const LocalNode& local, const NodeId& node);

// Returns the remote servers for which this one waits without a timeout. It does so only if it has restarted with no data, or with a
// file that may be of any age.
std::vector<NodeId> awaited_remote_copies(const LocalNode& local,
                                          const std::function<bool(const NodeId&)>& is_silent);

// Returns the log message that explains this wait.
std::string remote_wait_warning(const LocalNode& local, const std::vector<NodeId>& awaited);

}  // namespace vswim::core
