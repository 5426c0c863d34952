// What the Sentinel port of one server is told.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/core.hpp"

namespace vswim::sentinel {

struct Settings {
  core::Settings server;          // its ports, this one among them, and what it announces
  std::vector<std::string> bind;  // numeric addresses; empty: all
  std::string name;
  std::string password;  // empty: none
  std::string reconfig_script;
  bool protected_mode = false;
  std::size_t connections_max = 0;
};

}  // namespace vswim::sentinel
