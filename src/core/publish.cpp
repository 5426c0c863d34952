// This node's gossip registers, rewritten whenever they differ from what they are a projection of: settings
// for the node's own, the settled shard log for the shard's (only its leased primary writes those).
#include <algorithm>
#include <optional>

#include "base/mutation.hpp"
#include "base/text.hpp"
#include "core/failover/standing.hpp"
#include "core/machine.hpp"
#include "core/registers/formation.hpp"
#include "core/routing/endpoints.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration reply_limit = seconds(2);

// Under which claim a slot is published as this shard's.
std::optional<ClaimNumber> published_claim(const Machine& m, Slot slot) {
  if (m.claims.yielding[slot]) return std::nullopt;
  const auto& entry = m.log.slots().at(slot);
  if (m.log.slot_right(slot) || (state_owns(entry.state) && !state_serves(entry.state))) return entry.claim;
  const auto& lingering = m.lingering.claims.at(slot);
  return state_owns(lingering.state) ? std::optional(lingering.claim) : std::nullopt;
}

// Slots that wait for their entry to be settled stay as they are `published`: one that comes back from a fence was never gone.
std::vector<ClaimedRange> own_claims(const Machine& m, const std::vector<ClaimedRange>& published) {
  std::vector<ClaimedRange> claims;
  for (const auto& range : stretches(m.log.cuts() | m.lingering.claims.cuts() | cuts_of(m.claims.yielding))) {
    if (m.table.settling[range.first] && VSWIM_RULE(kept_slots)) {
      for (const auto& claimed : claimed_in(published, range)) add_claimed(claims, claimed);
    } else if (const auto claim = published_claim(m, range.first)) {
      add_claimed(claims, {range, *claim});
    }
  }
  return claims;
}

// Text is made only of what differs.
void add_changed_slots(const Machine& m, contract::Batch& batch) {
  static const ShardMeta nothing;
  const auto* found = m.view.shard(m.view.own_shard());
  const auto& published = found != nullptr ? *found : nothing;
  const auto claims = own_claims(m, published.claims);
  if (claims == published.claims) return;
  for (std::uint16_t bucket = 0; bucket < bucket_count; ++bucket) {
    const auto claimed = claimed_in(claims, bucket_range(bucket));
    if (claimed == claimed_in(published.claims, bucket_range(bucket))) continue;
    const auto key = key_text(ShardSlotsKey{m.view.own_shard(), bucket});
    const auto text = claimed.empty() ? std::nullopt : std::optional(claimed_text(claimed));
    batch.push_back({key, text, m.view.global().revision(key)});
  }
}

// All but those of slots.
std::map<std::string, std::string> desired_registers(const Machine& m) {
  std::map<std::string, std::string> desired;
  const auto& self = m.view.self();
  auto info = own_info(m.settings, m.lacks_data());
  info.confirms = m.primary_here && m.log.in_sync();
  info.slotless = m.table.slotless;
  info.brings_keys = brings_keys(m);
  info.brings_functions = info.brings_keys.has_value() && m.engine.report.loaded_functions;
  if (m.table.slotless) {
    info.brought = m.engine.report.loaded;
    if (info.brought.known()) info.brought_from = m.engine.report.loaded_of.value_or(ShardId{});
  }
  info.lacks_room = lacks_room(m);
  info.lacks_link = lacks_link(m);
  info.is_no_seed = m.table.slotless && m.settings.is_no_seed;
  info.loaded_reign = standing_reign(m);
  info.compares_versions = true;
  info.loads_files = m.engine.report.loading;
  if (m.primary_here) info.origin = m.engine.report.origin;
  info.resumed = m.primary_here && cutover::resumed_from_file(m);
  info.deaf = status::is_deaf(m);
  desired[key_text(NodeInfoKey{self})] = node_info_text(info);
  if (!m.primary_here) return desired;
  const auto& shard = m.view.own_shard();
  desired[key_text(ShardPrimaryKey{shard})] = self.hex();
  desired[key_text(ShardEpochKey{shard})] = std::to_string(m.epochs.own);
  if (auto last = status::failover_value(m)) desired[status::failover_key(shard)] = std::move(*last);
  if (is_enabled_as_cluster(m)) desired[published_enabled_key(shard)] = "yes";
  if (const auto dealt = dealt_text(m)) desired[dealt_key(shard)] = *dealt;
  return desired;
}

// `stays` is asked with a register's key, and with what follows the shard's id in it.
template <class Stays>
void delete_others(const Machine& m, const ShardId& shard, contract::Batch& batch, const Stays& stays) {
  const auto prefix = "shard:" + shard.hex() + ":";
  const auto& live = m.view.global().live();
  for (auto it = live.lower_bound(prefix); it != live.end() && it->first.starts_with(prefix); ++it) {
    if (!stays(it->first, std::string_view(it->first).substr(prefix.size())))
      batch.push_back({it->first, std::nullopt, it->second.revision});
  }
}

}  // namespace

void publish_registers(Machine& m) {
  if (m.view.member(m.view.self()) == nullptr || !next_may_go(m, m.published) || !m.unpublished) return;
  m.unpublished = false;
  const auto desired = desired_registers(m);
  contract::Batch batch;
  for (const auto& [key, value] : desired) {
    const auto* present = m.view.global().value(key);
    if (present == nullptr || *present != value) batch.push_back({key, value, m.view.global().revision(key)});
  }
  if (m.primary_here || cutover::is_settled_without_slots(m)) add_changed_slots(m, batch);
  if (m.primary_here) {
    delete_others(m, m.view.own_shard(), batch, [&](const std::string& key, std::string_view name) {
      return name.starts_with(shard_slots_name) || desired.contains(key);
    });
  }
  if (batch.empty()) return;
  // Who hears the claims of a substitute must know that it is one, or it would give up its keys for them.
  const auto founding = founding_key(m.view.own_shard());
  if (const auto* text = m.primary_here ? m.view.global().value(founding) : nullptr)
    batch.push_back({founding, *text, m.view.global().revision(founding)});
  // If all servers crashed before that was saved, none would know afterwards that this shard has slots.
  const auto is_first_of_slots = [](const contract::Write& write) {
    return !write.expected && tells_of_slots(write.key);
  };
  const bool saves_at_once = std::ranges::any_of(batch, is_first_of_slots);
  m.published = order(m, contract::UpdateGossip{{}, contract::Scope::global, std::move(batch), saves_at_once},
                      [](Machine& machine, const auto&) { machine.unpublished = true; });
}

void reply_when_published(Machine& m, CommandTicket client) {
  wait(m, {client, m.now + reply_limit, [client](Machine& machine, bool late) {
             const bool told = !machine.unpublished && !in_flight(machine, machine.published);
             if (told || late) machine.reply(client, Reply::ok());  // the log has it; gossip follows
             return told || late;
           }});
}

void forget_published(Machine& m) { m.published = {}; }

void publish_offset(Machine& m) {
  if (in_flight(m, m.offset_write) || !m.engine.known || m.view.members_of(m.view.own_shard()).size() < 2)
    return;
  const auto& history = m.engine.report.history;
  const OffsetRegister mine{m.engine.report.offset, would_succeed(m), plain_name(history, 64) ? history : ""};
  const auto key = key_text(NodeOffsetKey{m.view.self()});
  const auto value = offset_text(mine);
  const auto* present = m.view.own_gossip().value(key);
  if (present != nullptr && *present == value) return;
  m.offset_write = write_gossip(m, contract::Scope::shard, {{key, value, m.view.own_gossip().revision(key)}});
}

void delete_shard_registers(Machine& m, const ShardId& shard) {
  contract::Batch batch;
  delete_others(m, shard, batch, [](auto&&...) { return false; });
  const auto dropped = status::dropped_key(shard);
  if (const auto revision = m.view.global().revision(dropped))
    batch.push_back({dropped, std::nullopt, revision});
  if (!batch.empty()) write_gossip(m, contract::Scope::global, std::move(batch));
}

void delete_node_register(Machine& m, const NodeId& node) {
  const auto key = key_text(NodeInfoKey{node});
  const auto revision = m.view.global().revision(key);
  if (revision) write_gossip(m, contract::Scope::global, {{key, std::nullopt, revision}});
}

}  // namespace vswim::core
