#include "core/formation/dealing.hpp"

#include "base/assert.hpp"
#include "core/formation/places.hpp"
#include "core/node/source_records.hpp"
#include "core/placement/picture.hpp"

namespace vswim::core {

namespace {

template <class Kind>
const Kind* logged_as(const LogView& log) {
  return log.formation() ? std::get_if<Kind>(&log.formation()->value) : nullptr;
}

std::vector<ShardId> dealt_shards(const LocalNode& local) {
  if (const auto* dealt = logged_as<Dealt>(local.log)) return dealt->shards;
  const auto* granted = logged_as<Granted>(local.log);
  const auto* text = granted == nullptr ? nullptr : local.view.global().value(dealt_key(granted->dealer));
  const auto told = text == nullptr ? std::nullopt : parse_formation(*text);
  return told && holds<Dealt>(*told) ? std::get<Dealt>(*told).shards : std::vector<ShardId>{};
}

// A server that has followed a source itself is free only because a user has ended that.
bool has_joined_standby(const LocalNode& local) {
  const auto follows = [&](const auto& member) { return cutover::keeps_copy_of_source(local, member.first); };
  return cutover::source_record(local) == nullptr && std::ranges::any_of(local.view.members(), follows);
}

}  // namespace

std::size_t Dealing::needed() const {
  return grants_needed(policy_.initial_shards(), static_cast<std::size_t>(settings_.replicas),
                       view_.members().size());
}

bool Dealing::is_campaigning() const {
  return logged_as<Granted>(log_) != nullptr && logged_as<Granted>(log_)->dealer == local_.shard();
}

bool Dealing::has_enough_grants() const {
  return is_campaigning() && s_.campaign && s_.campaign->number == log_.formation()->revision.minor &&
         s_.campaign->grants.size() >= needed();
}

// It expects the present revision, so anything that is written meanwhile wins.
void Dealing::write(const std::optional<FormationWord>& value) {
  if (operations_.in_flight(s_.write)) return;
  const auto text = value ? std::optional(formation_text(*value)) : std::nullopt;
  s_.write = operations_.write_log({local_.log_write(formation_key, text)},
                                   [this](const auto&) { gossip_.invalidate(); });
}

void Dealing::deal(std::vector<PlacedServer> servers) {
  VSWIM_ASSERT(has_enough_grants(), "only a server with a majority of the grants deals");
  const auto& grants = s_.campaign->grants;
  std::erase_if(servers, [&](const auto& one) {
    return !grants.contains(one.id) || local_.says(one.id, &NodeInfo::arbiter) || local_.is_draining(one.id);
  });
  std::partition(servers.begin(), servers.end(), [&](const auto& one) { return one.id == local_.self(); });
  auto shards = choose_primaries(servers, policy_.initial_shards(), settings_.confirming_replicas);
  if (shards.size() < policy_.initial_shards()) return;
  out_.notice(std::to_string(grants.size()) + " servers agree: assigning the slots");
  write(Dealt{std::move(shards)});
}

void Dealing::try_to_deal() {
  constexpr Duration turn = seconds(2);               // of each server that goes before this one
  constexpr Duration straggler_timeout = seconds(3);  // The primaries are better spread over all servers.
  if (has_joined_standby(local_)) {
    s_.quorum_since.reset();
    return s_.standby_warning(out_, NoteLevel::warning,
                              "this cluster is a standby, so this server takes no slots. To give it a copy, "
                              "restart it with swim.follow, or repeat SWIM.FOLLOW DEMOTE");
  }
  const auto servers = healthy_servers(local_);
  const auto founders = policy_.founders(servers, needed());
  if (servers.size() < needed() || founders.empty()) return s_.quorum_since.reset();
  if (!s_.quorum_since) s_.quorum_since = now_;
  if (!log_.formation()) {
    const auto before =
        std::ranges::count_if(servers, [&](const auto& one) { return one.shard < local_.shard(); });
    if (now_ >= *s_.quorum_since + policy_.delay_before_dealing() + turn * before)
      write(Granted{local_.shard(), 0});
    return;
  }
  if (!is_campaigning()) {  // The server that has this one's grant may have given up its campaign.
    if (const auto* given = logged_as<Granted>(log_)) {
      for (const auto& node : view_.members_of(given->dealer))
        out_.send(node, WithdrawnQuestion{given->dealer, given->number});
    }
    return;
  }
  auto& campaign = s_.campaign;
  const auto number = log_.formation()->revision.minor;
  if (!campaign || campaign->number != number) campaign = {number, {local_.self()}};
  for (const auto& server : servers) {
    if (!campaign->grants.contains(server.id))
      out_.send(server.id, DealQuestion{local_.shard(), number, settings_.shards, settings_.replicas});
  }
  if (!has_enough_grants()) return;
  if (!campaign->majority_since) campaign->majority_since = now_;
  const bool has_all =
      campaign->grants.size() >= policy_.initial_shards() * static_cast<std::size_t>(1 + settings_.replicas);
  if ((has_all || now_ >= *campaign->majority_since + straggler_timeout) && !newcomer_.is_looking())
    deal(founders);
}

bool Dealing::may_grant(const DealQuestion& request) const {
  const auto* before = logged_as<Granted>(log_);
  if (before == nullptr) return !log_.formation();
  if (!VSWIM_RULE(grant)) return !is_campaigning();
  // A dealer that asks under a new number has withdrawn the old one.
  if (before->dealer == request.shard) return before->number < request.number;
  // Giving up its own campaign frees the grants that it has got.
  return is_campaigning() && request.shard < before->dealer;
}

void Dealing::on_message(const NodeId& from, const DealQuestion& request) {
  if (!policy_.forms_itself() || !newcomer_.is_free() || local_.cluster_has_slots() ||
      !local_.speaks_for_another(from, request.shard))
    return;
  if (request.shards != settings_.shards || request.replicas != settings_.replicas)
    return s_.settings_warning(out_, NoteLevel::warning,
                               local_.name_of(from) + " has other values of swim.shards and swim.replicas (" +
                                   std::to_string(request.shards) + ", " + std::to_string(request.replicas) +
                                   "), so it does not form a cluster with this server");
  const Granted wanted{request.shard, request.number};
  if (const auto* given = logged_as<Granted>(log_); given != nullptr && *given == wanted)
    return out_.send(from, DealGrant{wanted.dealer, wanted.number});
  if (may_grant(request)) write(wanted);  // It responds when the request is repeated.
}

void Dealing::on_message(const NodeId& from, const DealGrant& grant) {
  if (is_campaigning() && s_.campaign && grant.shard == local_.shard() && grant.number == s_.campaign->number)
    s_.campaign->grants.insert(from);
}

void Dealing::on_message(const NodeId& from, const WithdrawnQuestion& request) {
  if (!local_.primary_here || !local_.leased() || request.shard != local_.shard()) return;
  // If the log has anything but a later grant, this server may have dealt, or may still deal.
  const auto& logged = log_.formation();
  if (!logged || (holds<Granted>(logged->value) && logged->revision.minor > request.number))
    out_.send(from, Withdrawn{request.shard, request.number});
}

void Dealing::on_message(const NodeId& from, const Withdrawn& response) {
  const auto* given = logged_as<Granted>(log_);
  if (given != nullptr && *given == Granted{response.shard, response.number} &&
      local_.speaks_for_another(from, response.shard))
    write(std::nullopt);
}

void Dealing::describe_shard(std::map<std::string, std::string>& registers) const {
  if (const auto* dealt = logged_as<Dealt>(log_))
    registers[dealt_key(local_.shard())] = formation_text(*dealt);
}

// It takes only what the holder of its grant has dealt, and only slots that nobody has ever had.
void Dealing::take_dealt_slots() {
  if (!log_.formation()) return write(Belongs{});
  const auto shards = dealt_shards(local_);
  const auto place = std::ranges::find(shards, local_.shard());
  if (place == shards.end()) return;
  const auto range = dealt_range(static_cast<std::size_t>(place - shards.begin()), shards.size());
  SlotSet slots;
  for (Slot slot = range.first; slot <= range.last; ++slot) slots[slot] = local_.claim_seen(slot) == 0;
  if (slots.none()) return;
  out_.notice("taking the slots " + slots_text(slots) + " as they were assigned");
  jobs_.add({.add = slots});
}

void Dealing::finish() {
  if (local_.primary_here && logged_as<Dealt>(log_) != nullptr && local_.every_slot_has_owner())
    write(Belongs{});
}

}  // namespace vswim::core
