// The settings of this node as they are now: the server's own (server_settings.hpp) and the swim.* ones
// (arguments.hpp), in the forms that Core and the node take.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/core.hpp"
#include "module/config/arguments.hpp"
#include "module/config/server_settings.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/log.hpp"
#include "module/server_api/other_modules.hpp"
#include "runtime/node.hpp"
#include "sentinel/settings.hpp"

namespace vswim::module {

class Settings {
 public:
  Settings(const Api& api, Ctx* ctx, const Log& log, OwnSettings& settings, ServerSettings server,
           std::uint16_t bus_port)
      : own(settings), api_(api), ctx_(ctx), log_(log), server_(std::move(server)), bus_port_(bus_port) {}

  OwnSettings& own;
  const ServerSettings& server() const { return server_; }
  std::uint16_t bus_port() const { return bus_port_; }

  // After CONFIG SET.
  void read_server();
  core::Settings for_core() const;
  runtime::NodeSettings for_node() const;
  Address announced_bus() const;  // ip unset: as it is reached
  std::string state_file() const;
  std::string dump_path() const;
  Duration script_silence() const;  // for Situation

  void check_configuration();  // It logs warnings, and keeps them for SWIM.STATUS.
  // Returns whether that changes what for_core() gives.
  bool set_seed_lookup(const std::optional<runtime::SeedLookup>& lookup) {
    return std::exchange(seed_lookup_, lookup) != lookup;
  }
  void set_sidecar_warning(std::string warning) { sidecar_warning_ = std::move(warning); }
  void set_modules(std::vector<OtherModule> modules) { modules_ = std::move(modules); }
  std::vector<std::string> module_names() const;  // including this module's
  // Returns whether that changes what for_core() or for_node() gives. Other modules may change users unseen, so this asks the server.
  bool read_users();
  // The servers of a shard are configured alike, so a login that this one would refuse does not work at the others either.
  bool replication_login_fails() const { return replication_login_fails_; }
  const sentinel::Users& sentinel_users() const { return sentinel_users_; }

  // Replicas start to sync at once, unless the user has chosen a delay.
  void shorten_sync_delay();
  // CONFIG REWRITE wrote the role of the moment, and the values that this module chose: none is the user's.
  void clean_configuration_file() const;

 private:
  std::string migration_obstacle() const;
  std::string configuration_path() const;
  void keep_backlog() const;
  void prevent_throttling() const;
  void keep_state_in_reach(const std::string& former_directory) const;

  const Api& api_;
  Ctx* ctx_;
  const Log& log_;
  ServerSettings server_;
  std::uint16_t bus_port_;
  std::vector<std::string> warnings_;
  std::string sidecar_warning_;
  std::vector<OtherModule> modules_;
  std::optional<runtime::SeedLookup> seed_lookup_;
  sentinel::Users sentinel_users_;
  bool replication_login_fails_ = false;
  bool chose_sync_delay_ = false;  // not the user
};

}  // namespace vswim::module
