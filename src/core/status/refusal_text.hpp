// Explains the error codes with which a server refuses writes.
#pragma once

#include <string>
#include <string_view>

#include "core/status/cluster_status.hpp"

namespace vswim::core::status {

constexpr std::string_view no_room = "MAXCLIENTS";  // for new clients; those that are connected are served

// The server must have answered. If it has no error code, it has too few replicas for swim.min-sync-replicas.
std::string why_refused(const Node& primary);
// Completes a sentence about a shard whose primary this replica would be. The text is empty if the replica has no problem.
std::string problem_as_primary(const Node& replica);

}  // namespace vswim::core::status
