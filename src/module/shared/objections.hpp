// Finds out whether new values from SWIM.ALL would be invalid on this server, lock its administrators out, or stop its replication.
#pragma once

#include "module/config/settings.hpp"
#include "module/shared/own_values.hpp"

namespace vswim::module {

// Returns an empty text if nothing speaks against them. `is_forced` skips the checks of memory, of the replicas' login, of the
// user default, and of what UNSET leaves to the servers' own files.
std::string objection_to(const OwnValues& values, const Settings& settings,
                         const core::shared::Entries& entries, bool is_forced);

}  // namespace vswim::module
