// Keeps two standbys from taking over from one primary at the same time. They may be unable to reach each other, so they meet at
// the source: each gives its connection a certain name, and then looks for another connection with that name. At least one of
// them sees the other and gives way. A reservation ends with its connection, or when that has been idle for 10 s.
#pragma once

#include <string>
#include <vector>

#include "core/source/requests.hpp"

namespace vswim::core::cutover {

ServerCommands reservation();
bool is_reserved_by_another(const ServerResponse& response);  // to reservation()
std::vector<std::string> end_of_reservation();

}  // namespace vswim::core::cutover
