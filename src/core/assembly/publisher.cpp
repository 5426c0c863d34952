#include "core/assembly/publisher.hpp"

#include <iterator>

#include "base/text.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::core {

std::optional<ClaimNumber> Publisher::published_claim(Slot slot) const {
  if (parts_.disputes.yielding()[slot]) return std::nullopt;
  const auto& entry = log_.slots().at(slot);
  if (log_.slot_right(slot) || (state_owns(entry.state) && !state_serves(entry.state))) return entry.claim;
  const auto& lingering = parts_.lingering.claims().at(slot);
  return state_owns(lingering.state) ? std::optional(lingering.claim) : std::nullopt;
}

// Slots whose entry is not settled yet stay as they are published, so that one that comes back from a fence was never gone.
void Publisher::add_changed_slots(contract::Batch& batch) const {
  static const ShardMeta nothing;
  const auto* meta = view_.shard(local_.shard());
  const auto& published = (meta != nullptr ? *meta : nothing).claims;
  std::vector<ClaimedRange> claims;
  for (const auto& range :
       stretches(log_.cuts() | parts_.lingering.claims().cuts() | cuts_of(parts_.disputes.yielding()))) {
    if (table_.settling[range.first] && VSWIM_RULE(kept_slots)) {
      for (const auto& claimed : claimed_in(published, range)) add_claimed(claims, claimed);
    } else if (const auto claim = published_claim(range.first)) {
      add_claimed(claims, {range, *claim});
    }
  }
  if (claims == published) return;
  for (std::uint16_t bucket = 0; bucket < bucket_count; ++bucket) {
    const auto claimed = claimed_in(claims, bucket_range(bucket));
    if (claimed == claimed_in(published, bucket_range(bucket))) continue;
    batch.push_back(
        local_.gossip_write(key_text(ShardSlotsKey{local_.shard(), bucket}),
                            claimed.empty() ? std::nullopt : std::optional(claimed_text(claimed))));
  }
}

std::map<std::string, std::string> Publisher::registers_without_slots() const {
  auto info = own_info(settings_, local_.lacks_data());
  parts_.policy.describe(info);
  parts_.shared.describe(info);
  info.confirms = local_.primary_here && log_.in_sync();
  info.awaits = parts_.changes.confirmed.removed_holders();
  info.lacks_room = local_.lacks_room();
  info.lacks_file = engine_.lacks_file;
  info.lacks_link = local_.lacks_link();
  info.loaded_reign = loaded_term(local_);
  info.compares_versions = true;
  info.loads_files = engine_.loading;
  if (local_.primary_here) info.origin = engine_.origin;
  info.resumed = parts_.cutover.takeover.resumed_from_file();
  info.deaf = local_.is_deaf();
  std::map<std::string, std::string> registers{{key_text(NodeInfoKey{local_.self()}), node_info_text(info)}};
  if (!local_.primary_here) return registers;
  registers[key_text(ShardPrimaryKey{local_.shard()})] = local_.self().hex();
  registers[key_text(ShardEpochKey{local_.shard()})] = std::to_string(parts_.epoch.own());
  parts_.changes.record.describe_shard(registers);
  parts_.policy.describe_shard(registers);
  parts_.formation.dealing.describe_shard(registers);
  return registers;
}

void Publisher::step() {
  if (!gossip_.take_due()) return;
  const auto registers = registers_without_slots();
  contract::Batch batch;
  for (const auto& [key, value] : registers) local_.add_if_changed(batch, key, value);
  if (local_.primary_here || parts_.cutover.following.is_settled_without_slots()) add_changed_slots(batch);
  if (local_.primary_here) {
    const auto slots = shard_key(local_.shard(), shard_slots_name);
    const auto stays = [&](const std::string& key) {
      return key.starts_with(slots) || registers.contains(key);
    };
    std::ranges::move(gossip_.deletions(local_.shard(), stays), std::back_inserter(batch));
  }
  if (batch.empty()) return;
  // A node that hears the claims of a substitute must know that it is one, or it would give up its keys for them.
  const auto founding = founding_key(local_.shard());
  if (const auto* text = local_.primary_here ? view_.global().value(founding) : nullptr)
    batch.push_back(local_.gossip_write(founding, *text));
  // If all servers crashed before the first slots were saved, none would know afterwards that this shard has any.
  const bool saves_at_once =
      std::ranges::any_of(batch, [](const auto& one) { return !one.expected && tells_of_slots(one.key); });
  gossip_.publish(std::move(batch), saves_at_once);
}

void Publisher::publish_offset() {
  if (operations_.in_flight(offset_write_) || !local_.engine.is_known() || local_.shard_members().size() < 2)
    return;
  const auto key = key_text(NodeOffsetKey{local_.self()});
  const auto value = offset_text({engine_.offset, parts_.changes.eligibility.would_succeed(),
                                  plain_name(engine_.history, 64) ? engine_.history : ""});
  if (const auto* present = view_.own_gossip().value(key); present == nullptr || *present != value)
    offset_write_ =
        operations_.write_gossip({{key, value, view_.own_gossip().revision(key)}}, contract::Scope::shard);
}

}  // namespace vswim::core
