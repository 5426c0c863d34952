// The first message of a server to its sidecar, which comes with two descriptors: the KeeperMemory, and a pidfd of the
// server. Its fields are separated by zero bytes. The first one names the release, and only that release reads on.
// The sidecar answers with `offer_accepted`, or with the reason why it refuses.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "runtime/node.hpp"

namespace vswim::runtime {

constexpr std::string_view offer_accepted = "attached";

std::string make_offer(const NodeSettings& settings);

// Returns the settings for a stand-in. It refuses unless this process has the server's network namespace and finds the
// very same folder under the server's path: a copy of the state file would lack promises.
std::optional<NodeSettings> accept_offer(std::string_view offer, std::string& refusal);

}  // namespace vswim::runtime
