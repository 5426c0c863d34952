// The commands that stop a primary of the source cluster from serving.
#pragma once

#include <string>
#include <vector>

#include "core/registers/slot_ranges.hpp"
#include "core/source/requests.hpp"

namespace vswim::core::cutover {

// Clients see no error, and the server's slot map stays whole, which client libraries need.
std::vector<std::string> endless_pause();
// On a server with the module this is written to the shard's log, so it also binds the replicas.
std::vector<std::string> slot_deletion(const SlotSet& slots);

// These make the server's clients look for another one. `slots` are those that it still has.
//
// A native server closes its ports and stays paused, so that nothing is added to its history and it can return as a replica without
// a full sync. A server with the module stays reachable, for SWIM.FOLLOW DEMOTE.
ServerCommands close_native_server(const SlotSet& slots, bool is_standalone);
ServerCommands close_module_server(const SlotSet& slots);

}  // namespace vswim::core::cutover
