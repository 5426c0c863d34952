// Every command that is treated specially, one entry each: what it is, what is done when it comes by, and when
// and how this module answers it instead of the server. All others are only routed by their keys.
#pragma once

#include "module/filter/special_command.hpp"

namespace vswim::module {

// `in_set`: where clients know nothing of slots.
const SpecialCommand& special_command(Special kind, bool in_set = false);

SpecialCommands all_special_commands();

}  // namespace vswim::module
