// The cluster functions of the module API, as guests get them. They behave as those of a native cluster do.
#pragma once

#include "module/loader/substitutes.hpp"

namespace vswim::module {

Substitutes cluster_functions();
// Whether this is the GetContextFlags that reports a cluster.
bool reports_cluster(const void* function);

}  // namespace vswim::module
