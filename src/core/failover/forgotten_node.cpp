#include "core/failover/forgotten_node.hpp"

namespace vswim::core {

namespace {

// The register names the shard, so it does not apply after a TAKEOVER.
std::string forgotten_key(const ShardId& shard) { return "forgotten:" + shard.hex(); }

}  // namespace

bool ForgottenNode::could_serve() const {
  const bool has_slots = log_.slots().owns_any() || local_.slots_of(local_.shard()).any();
  return has_slots && (local_.only_member() || view_.primary_of(local_.shard()) == local_.self());
}

void ForgottenNode::on_forgotten() {
  operations_.save_gossip({local_.gossip_write(forgotten_key(local_.shard()), local_.self().hex())});
}

bool ForgottenNode::is_barred() const {
  return view_.members().size() == 1 && view_.global().value(forgotten_key(local_.shard())) != nullptr &&
         VSWIM_RULE(forgotten_node);
}

void ForgottenNode::step() {
  if (is_barred()) rights_.lose_lease("the cluster has forgotten this node");
}

void ForgottenNode::tick() {
  if (view_.members().size() > 1) gossip_.delete_register(forgotten_key(local_.shard()));
}

}  // namespace vswim::core
