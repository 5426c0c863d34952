// What the Sentinel port of one server is told.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/core.hpp"

namespace vswim::sentinel {

struct Stream {   // the bytes of one connection, for who has the sockets; no call blocks
  struct Moved {  // neither: the connection is over
    std::size_t bytes = 0;
    short wait = 0;  // for what poll() tells, before the next try
  };
  std::function<Moved(std::string_view bytes)> send;
  std::function<Moved(char* into, std::size_t size)> receive;
};

struct Settings {
  core::Settings server;          // its ports, this one among them, and what it announces
  std::vector<std::string> bind;  // numeric addresses; empty: all
  std::string name;
  std::string password;  // empty: none
  std::string reconfig_script;
  bool protected_mode = false;
  std::size_t connections_max = 0;
  std::function<std::optional<Stream>(int socket)> tls{};  // none: the server has none
};

}  // namespace vswim::sentinel
