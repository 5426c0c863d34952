// The releases of the server on which this module is tested.
#pragma once

#include <algorithm>
#include <array>

#include "module/server_api/api.hpp"

namespace vswim::module {

inline bool is_tested_release(const Api& api) {
  constexpr std::array minor_releases = {0x0800U, 0x0801U, 0x0900U, 0x0901U};
  return std::ranges::count(minor_releases, static_cast<unsigned>(api.GetServerVersion()) >> 8U) > 0;
}

}  // namespace vswim::module
