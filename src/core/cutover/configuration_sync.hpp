// Gives this server the users of the source before a cutover sends their clients here, and finds out what else will be different.
#pragma once

#include "core/cutover/following.hpp"
#include "core/shared/store.hpp"
#include "core/source/configuration.hpp"

namespace vswim::core::cutover {

class ConfigurationSync : Component {
 public:
  ConfigurationSync(Services& services, SourceClient& client, const Following& following,
                    const ShardCutover& machine, const shared::Store& shared)
      : Component(services), client_(client), following_(following), machine_(machine), shared_(shared) {}

  void step();
  void reset() { s_ = {}; }
  std::vector<std::string> remarks() const;
  std::string obstacle() const;

 private:
  void run_here(ServerCommands commands, SourceClient::Handler handler);
  void on_users_changed(const ServerResponse& response);
  void compare(const ServerAddress& primary, const std::string& run_id,
               const std::vector<Reply>& source_replies, const std::vector<Reply>& own_replies);

  SourceClient& client_;
  const Following& following_;
  const ShardCutover& machine_;
  const shared::Store& shared_;
  struct State {
    Requester requester;
    std::optional<source::ConfigurationDifference> difference;
    std::string source_run_id;
    std::set<std::string> unsaved_users;
  } s_;
};

}  // namespace vswim::core::cutover
