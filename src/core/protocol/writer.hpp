// Writes replies in RESP2 or RESP3, and commands.
#pragma once

#include <string>
#include <vector>

#include "core/protocol/reply.hpp"

namespace vswim::core {

void write_reply(std::string& out, const Reply& reply, bool resp3);
void write_push(std::string& out, const Reply::Array& items, bool resp3);
void write_no_array(std::string& out, bool resp3);

std::string command_bytes(const std::vector<std::string>& words);

}  // namespace vswim::core
