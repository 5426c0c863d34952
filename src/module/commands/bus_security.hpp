// Keeps strangers off the cluster bus: where the secrets come from, CLUSTER KEYRING, and whom a node without a
// secret talks to.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "module/commands/keyring_command.hpp"
#include "module/config/keyring_view.hpp"
#include "module/config/settings.hpp"
#include "module/filter/access.hpp"
#include "module/server_api/api.hpp"
#include "module/server_api/log.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

class BusSecurity {
 public:
  BusSecurity(const Api& api, const Log& log, Settings& settings, Access& access,
              const std::unique_ptr<runtime::Node>& node, std::function<void()> wake)
      : api_(api), log_(log), settings_(settings), access_(access), node_(node), wake_(std::move(wake)) {}

  // Before the node is made; false and what is wrong.
  bool load(std::string& error);
  bool loopback_only() const { return loopback_only_; }
  // What changed goes to the node.
  void apply_keyring();
  void apply_peer_policy();
  // A password may have been set since.
  bool policy_check_due(Instant now) const { return loopback_only_ && now >= next_policy_check_; }

  void answer_keyring(Ctx* ctx, const std::vector<String*>& words);
  KeyringView& keyrings() { return keyrings_; }

 private:
  SecretFile read_secret_file() const;
  bool keeps_to_this_machine();

  const Api& api_;
  const Log& log_;
  Settings& settings_;
  Access& access_;
  const std::unique_ptr<runtime::Node>& node_;
  std::function<void()> wake_;
  KeyringView keyrings_;
  std::string applied_keys_;    // of the keyring that the node has
  bool loopback_only_ = false;  // so does the node
  Instant next_policy_check_{};
};

}  // namespace vswim::module
