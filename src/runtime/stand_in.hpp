// The keeper of a server that has died takes the node's state file and the port of its bus, and votes in its place
// (provider/stand_in.cpp). One file has one lock, so there is one voter. It is in nobody's way, and ends at once
//  - when anybody opens, moves or removes the state file or its lock: a server that starts, or who takes a copy;
//  - when a server with another state file needs the port;
//  - at SIGTERM.
// It may be killed at any moment, as the node itself.
#pragma once

#include "runtime/keeper.hpp"
#include "runtime/node.hpp"

namespace vswim::runtime {

// In the keeper; ends its process. `settings`: of the node's start.
[[noreturn]] void stand_in(NodeSettings settings, const Keeper::Will& will);

// By a server that finds the port of its bus taken. True: a stand-in has it, and was asked to end.
bool dismiss_stand_in(const NodeSettings& settings);

}  // namespace vswim::runtime
