// INFO: the server's own, with the cluster put into it, and this module's section swim_*.
#pragma once

#include <memory>
#include <vector>

#include "core/core.hpp"
#include "module/clients/held_clients.hpp"
#include "module/filter/client_table.hpp"
#include "module/filter/filter.hpp"
#include "module/server_api/api.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

class InfoCommand {
 public:
  InfoCommand(const Api& api, Filter& filter, const HeldClients& held, const ClientTable& clients,
              const core::ConfirmationFigures& confirmations, const std::unique_ptr<runtime::Node>& node,
              std::function<std::string()> cluster_info)
      : api_(api),
        filter_(filter),
        held_(held),
        clients_(clients),
        confirmations_(confirmations),
        node_(node),
        cluster_info_(std::move(cluster_info)) {}

  void answer(Ctx* ctx, const std::vector<String*>& words);
  void add_section(InfoCtx* info, bool crash_report) const;
  core::Traffic traffic() const;  // of the bus, since the node's start or CONFIG RESETSTAT
  void reset();

 private:
  core::Traffic bus_traffic() const;  // since the node's start

  const Api& api_;
  Filter& filter_;
  const HeldClients& held_;
  const ClientTable& clients_;
  const core::ConfirmationFigures& confirmations_;
  const std::unique_ptr<runtime::Node>& node_;
  std::function<std::string()> cluster_info_;  // what CLUSTER INFO says
  core::Traffic before_{};                     // CONFIG RESETSTAT
};

}  // namespace vswim::module
