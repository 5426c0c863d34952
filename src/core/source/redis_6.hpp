// Redis 6.2 lacks some forms of the commands that a migration sends: INFO, CONFIG GET and CONFIG SET take one item each, and
// there is no CLUSTER DELSLOTSRANGE. These pure functions hide that from the rest of the migration.
#pragma once

#include <string>
#include <vector>

#include "core/protocol/reply.hpp"
#include "core/source/requests.hpp"

namespace vswim::core {

bool is_redis_6(const Reply& hello);
// One or more commands that together have the same effect there.
ServerCommands for_redis_6(const std::vector<std::string>& command);
// The reply that a later server gives to the original command. `replies` must not be empty.
Reply combined(std::vector<Reply> replies);

}  // namespace vswim::core
