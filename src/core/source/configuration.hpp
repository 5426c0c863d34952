// Compares this server with the source in what replication does not copy: users and settings. It also looks for keys in other
// databases than 0, which are copied but which a cluster cannot serve.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "core/protocol/reply.hpp"
#include "core/source/requests.hpp"

namespace vswim::core::source {

using Users = std::map<std::string, std::vector<std::string>>;  // The values are their ACL rules.

ServerCommands configuration_commands();  // They are sent to both servers.

struct ConfigurationDifference {
  ServerCommands user_changes;       // These commands bring the users of this server up to date.
  Users source_users;                // They are empty if they could not be read.
  bool has_acl_file = false;         // on this server
  std::vector<std::string> remarks;  // sentences about what will be different after a cutover
  std::string obstacle;              // a sentence about what a cutover would lose, or nothing
};

// `earlier` holds the users of the source at the last comparison. A user who was the same on both servers then follows the changes
// at the source, and is deleted with it. Other users that exist here are never touched, nor is the default user.
ConfigurationDifference compare_configuration(const std::string& source,
                                              const std::vector<Reply>& source_replies,
                                              const std::vector<Reply>& own_replies,
                                              const Users& earlier = {});

}  // namespace vswim::core::source
