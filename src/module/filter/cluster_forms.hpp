// What the words of a CLUSTER command mean, as far as the filter has to know before Core sees them.
#pragma once

#include <string>
#include <string_view>

#include "module/filter/call.hpp"

namespace vswim::module {

// Is it one of CLUSTER's, of whichever release?
bool is_cluster_command(std::string_view subcommand);
// No server has STATUS, READY and EVENTS. Whoever may run CLUSTER INFO may run them, also as SWIM.STATUS and so on.
bool is_status_question(std::string_view subcommand);
// SWIM.FOLLOW and SWIM.REGION, which are needed most when the link to the primary is down.
bool is_recovery_command(std::string_view name);
// Clients ask that to find out whether there is a cluster; operators say the rest to one data set, too.
bool tells_of_cluster(const Arguments& arguments);
// What is wrong with a CLUSTER command before anybody looks at the cluster, or empty.
std::string cluster_refusal(const Arguments& arguments);
bool is_no_one(const Arguments& arguments);  // of CLUSTER REPLICATE

}  // namespace vswim::module
