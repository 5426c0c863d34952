// Tells clients and modules apart where the module API cannot. The server's contexts begin with pointers to their module and their
// client. That layout is not part of the API, so the pointers are only compared and never followed, and whoever uses them checks
// the layout first.
#pragma once

#include <cstddef>
#include <cstring>

#include "module/server_api/api.hpp"

namespace vswim::module {

inline const void* pointer_in(const void* context, std::size_t offset) {
  const void* pointer = nullptr;
  std::memcpy(static_cast<void*>(&pointer), static_cast<const char*>(context) + offset, sizeof(pointer));
  return pointer;
}

inline const void* module_address(const Ctx* ctx) { return pointer_in(ctx, sizeof(void*)); }
inline const void* client_address(const Ctx* ctx) { return pointer_in(ctx, 2 * sizeof(void*)); }
inline const void* client_address(const FilterCtx* filter) {
  return pointer_in(filter, sizeof(void*) + 2 * sizeof(int));
}

}  // namespace vswim::module
