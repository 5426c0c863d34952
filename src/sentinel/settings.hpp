// What the Sentinel port of one server is told.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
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

struct
    User {  // one of the server's ACL users; if it is switched off or missing, it has no password that fits
  bool needs_no_password = false, may_fail_over = false;
  std::vector<std::string> password_hashes;  // SHA-256, in hex
  friend bool operator==(const User&, const User&) = default;
};
using Users = std::map<std::string, User, std::less<>>;

struct Settings {
  core::Settings server;          // its ports, this one among them, and what it announces
  std::vector<std::string> bind;  // numeric addresses; empty: all
  std::string name;
  std::string password;  // empty: none
  std::string reconfig_script;
  bool protected_mode = false;
  std::size_t connections_max = 0;
  std::function<std::optional<Stream>(int socket)> tls{};  // none: the server has none
  std::string primary_file{};  // remembers through a restart which primary the script knows of
  Users users{};               // who may log in, apart from the default user

  bool is_open() const { return password.empty() && users.empty(); }
};

}  // namespace vswim::sentinel
