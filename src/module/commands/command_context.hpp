// What the commands that this module answers may use: the module's parts, and a few requests to the host that owns them.
#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "module/clients/blocking.hpp"
#include "module/clients/confirmations.hpp"
#include "module/clients/held_clients.hpp"
#include "module/clients/run_as.hpp"
#include "module/clients/transactions.hpp"
#include "module/clients/waiting_clients.hpp"
#include "module/commands/bus_security.hpp"
#include "module/commands/cluster_command.hpp"
#include "module/commands/cluster_scan.hpp"
#include "module/commands/graceful_end.hpp"
#include "module/commands/info_command.hpp"
#include "module/commands/publications.hpp"
#include "module/config/settings.hpp"
#include "module/filter/access.hpp"
#include "module/filter/client_table.hpp"
#include "module/filter/command_table.hpp"
#include "module/filter/filter.hpp"
#include "module/keyspace/keyspace.hpp"
#include "module/server_api/api.hpp"
#include "module/shared/shared_host.hpp"

namespace vswim::module {

struct CommandContext {
  const Api& api;
  Ctx* ctx;  // the module's own, which lives as long as the server
  const CommandTable& commands;
  ClientTable& clients;
  const core::RoutingTable& routing;
  Keyspace& keyspace;
  Settings& settings;
  BusSecurity& bus_security;
  Access& access;
  Filter& filter;
  RunAs& run_as;
  Transactions& transactions;
  HeldClients& held;
  BlockingCommands& blocking;
  Confirmations& confirmations;
  WaitingClients& waiting;
  ClusterCommands& cluster_commands;
  ClusterScan& cluster_scan;
  InfoCommand& info;
  Publications& publications;
  GracefulEnd& graceful_end;
  SharedHost& shared;

  // Runs before this CLUSTER command, which has to see what was done just before it.
  std::function<void(std::string_view subcommand)> bring_up_to_date;
  std::function<void(std::optional<bool> pause, std::optional<bool> failover)> hold_migrations;
  std::function<void()> reset_statistics;
  // The two steps of MIGRATE (migrate_command.hpp).
  std::function<void(core::CommandTicket, core::MovingKeys, Duration timeout)> name_keys;
  std::function<void(Ctx*, core::CommandTicket, std::vector<String*>& words)> run_named_migrate;
  std::function<void(bool failover_asked)> stop_serving;
  std::function<bool()> abort_shutdown;  // It returns false if no shutdown is being prepared.
  // It passes SWIM.ALL to Core.
  std::function<void(core::CommandTicket, const std::vector<std::string>&, const core::Caller&,
                     core::shared::MayChange)>
      ask_all;
};

}  // namespace vswim::module
