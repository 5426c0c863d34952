// The module API as guests get it. A module looks up every function by its name, so the loader can give it other functions than the
// server's. They behave as those of a native cluster do.
#pragma once

namespace vswim::module {

// It takes the place of the server's GetApi.
int find_for_guest(const char* name, void* target);
// Whether this is the GetContextFlags that reports a cluster.
bool reports_cluster(const void* function);

}  // namespace vswim::module
