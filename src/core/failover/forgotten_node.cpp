#include "core/failover/forgotten_node.hpp"

#include "core/views/join_review.hpp"

namespace vswim::core {

namespace {

// The register lists the shard's slots. Its key names the shard, so it does not apply after a TAKEOVER.
std::string forgotten_key(const ShardId& shard) { return "forgotten:" + shard.hex(); }

}  // namespace

SlotSet ForgottenNode::slots_of_shard() const {
  const SlotSet slots = log_.slots().owned() | local_.slots_of(local_.shard());
  // The gossip that a restarted node has saved may be older than the first claims of its shard.
  const auto* founding = local_.lineage.founding(local_.shard());
  return slots.none() && !log_.primaryship() && founding != nullptr ? founding->slots : slots;
}

// The provider waits for this write before it saves the node's departure, so it is made even if there are no slots.
void ForgottenNode::on_forgotten(const SlotSet& slots) {
  const auto text = slots.any() ? std::optional(slots_text(slots, slot_count)) : std::nullopt;
  operations_.save_gossip({local_.gossip_write(forgotten_key(local_.shard()), text)});
}

const std::string* ForgottenNode::barred_slots() const {
  const bool is_alone = view_.members().size() == 1 && VSWIM_RULE(forgotten_node);
  return is_alone ? view_.global().value(forgotten_key(local_.shard())) : nullptr;
}

// A cluster that has never heard of this shard has not outranked its claims. So the shard would take the slots as soon as enough of
// its servers had joined to form a quorum. Until then, none of them can read the log and notice the conflict there.
bool ForgottenNode::refuses_join(const contract::JoinReview& review) {
  const auto* slots = barred_slots();
  if (slots == nullptr || knows_shard(review, local_.shard()) || !VSWIM_RULE(forgotten_shard_stays_out))
    return false;
  const auto disputed =
      parse_slot_list(*slots).value_or(SlotSet{}) & slots_claimed_by_others(review, local_.shard());
  if (disputed.none()) return false;
  out_.operate(contract::JoinVerdict{
      review.ticket, false,
      "the shard of the forgotten server would take slots " + slots_text(disputed) +
          " from that cluster: nothing was changed; start the server with an empty folder first"});
  return true;
}

void ForgottenNode::step() {
  if (is_barred()) rights_.lose_lease("the cluster has forgotten this node");
}

void ForgottenNode::tick() {
  if (view_.members().size() > 1) gossip_.delete_register(forgotten_key(local_.shard()));
}

}  // namespace vswim::core
