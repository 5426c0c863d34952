// A verdict in words: what is so, and what to do about it. For who is woken at three in the morning.
#pragma once

#include <string>

#include "core/status/verdict.hpp"
#include "core/status/waiting.hpp"

namespace vswim::core::status {

std::string summary(const Cluster& cluster, const Verdict& verdict);  // one line
std::string what(const Cluster& cluster, const Finding& finding);     // one sentence
std::string command_of(const Waiting& waiting);                       // to paste
std::string remedy(const Cluster& cluster, const Finding& finding);   // one sentence, or a command
std::string shard_name(const Cluster& cluster, const Shard& shard);   // "shard 2 (slots 5461-10922)"
std::string slots_shown(const SlotSet& slots);
std::string start_again(const std::string& nodes);  // the advice to restart these servers

// The valkey-cli command line that runs this command on that server.
std::string at(const Node& node, const std::string& command);
const Node& contact(const Cluster& cluster);  // any server that tools can be pointed at

}  // namespace vswim::core::status
