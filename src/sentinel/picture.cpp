#include "sentinel/picture.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/mutation.hpp"
#include "base/overloaded.hpp"
#include "base/text.hpp"
#include "core/routing/endpoints.hpp"

namespace vswim::sentinel {

namespace {

std::size_t slots_of(const core::ShardMeta& meta) {
  std::size_t count = 0;
  for (const auto& claimed : meta.claims) count += claimed.range.last - claimed.range.first + 1U;
  return count;
}

std::optional<core::ServerAddress> followed_by(const core::ClusterView& view) {
  const auto* text = view.global().value("node:" + view.self().hex() + ":outside");
  const auto space = text == nullptr ? std::string::npos : text->find(' ');
  if (space == std::string::npos) return std::nullopt;
  const auto host = text->substr(0, space);
  const auto port = parse_number(text->substr(space + 1), 65'535);
  if (!port || !plain_name(host, 255)) return std::nullopt;
  return core::ServerAddress{host, static_cast<std::uint16_t>(*port)};
}

}  // namespace

std::string replica_name(const core::ServerAddress& address) {
  if (address.host.find(':') == std::string::npos) return address.text();
  return "[" + address.host + "]:" + std::to_string(address.port);
}

bool Knowledge::step(const contract::Event& event) {
  const bool changed =
      std::visit(Overloaded{[&](const contract::MembershipChanged& membership) {
                              view_.set_membership(membership);
                              return true;
                            },
                            [&](const contract::GossipUpdated& update) {
                              for (const auto& reg : update.registers) view_.apply(update.scope, reg);
                              return true;
                            },
                            [&](const contract::Reset& reset) {
                              view_.reset(reset.which);
                              view_.set_identity(reset.self, reset.own_shard);
                              if (reset.which == contract::Namespace::global) shard_.reset();
                              return true;
                            },
                            [&](const contract::Heartbeat&) { return !std::exchange(leased_, true); },
                            [&](const contract::ClusterDown&) { return std::exchange(leased_, false); },
                            [](const auto&) { return false; }},
                 event);
  if (changed) find_shard();
  return changed;
}

bool Knowledge::set_seat(const std::optional<Seat>& seat) { return std::exchange(seat_, seat) != seat; }

void Knowledge::set_log(std::vector<contract::Register> committed) {
  std::erase_if(committed,
                [](const auto& reg) { return reg.key.starts_with("slots:"); });  // large, and of no use here
  log_.apply({0, {}, true, std::move(committed)});
}

// After a takeover two shards say that they have all slots: the higher claim counts. A shard stays the set's while none has any.
void Knowledge::find_shard() {
  std::optional<std::pair<core::ClaimNumber, ShardId>> whole;
  bool divided = false;
  for (const auto& [shard, members] : view_.shards()) {
    const auto* meta = view_.shard(shard);
    const auto slots = meta == nullptr ? 0 : slots_of(*meta);
    if (slots == core::slot_count)
      whole = std::max(whole, std::optional(std::pair(meta->claims.front().claim, shard)));
    divided = divided || (slots > 0 && slots < core::slot_count);
  }
  if (whole && !divided) {
    shard_ = whole->second;
  } else if (divided || (shard_ && view_.members_of(*shard_).empty())) {
    shard_.reset();
  }
  followed_ = whole || divided ? std::nullopt : followed_by(view_);
}

Instance Knowledge::instance(const core::Settings& settings, const contract::Member& member) const {
  Instance result;
  result.id = member.id;
  for (const auto family : {ipv4, ipv6})
    result.at[family] = core::sentinel_address_of(view_, settings, member.id, family == ipv6);
  result.down = member.health == contract::Health::fail;
  if (member.id != self()) result.heard_at = member.heard_at;
  if (const auto* info = view_.info(member.id)) {
    result.has_data = info->health == "online";
    const auto primary = view_.primary_of(member.shard);
    const auto* home = primary ? view_.info(*primary) : nullptr;
    result.never_primary =
        info->no_failover || (home != nullptr && core::regions_differ(home->region, info->region));
    result.priority = info->priority;
    result.unannounced = info->unannounced;
  }
  if (const auto offset = view_.offset(member.id)) result.offset = offset->offset;
  return result;
}

void Knowledge::add_primary(const core::Settings& settings, Picture& picture) const {
  if (followed_) {
    picture.primary = Instance{{}, {*followed_, *followed_}};
    picture.promoted = true;
    return;
  }
  const auto told = view_.primary_of(*shard_);
  const auto logged = seat_ ? log_.primaryship() : std::nullopt;
  const auto id = logged ? std::optional(logged->node) : told;
  const auto* member = id ? view_.member(*id) : nullptr;
  if (member == nullptr || view_.info(*id) == nullptr) return;
  picture.primary = instance(settings, *member);
  picture.primary->down |= member->shard != shard_;
  picture.suspected = picture.primary->down || member->health != contract::Health::ok;
  picture.fenced = logged && logged->fenced;
  picture.promoted = id == told;
}

// What a replica says of itself is up to a second old, so it only decides the order: the chosen one judges for itself.
std::optional<NodeId> Knowledge::best_of(const std::vector<Instance>& replicas) const {
  const auto merit = [&](const Instance& replica) {
    const auto offset = view_.offset(replica.id);
    const bool in_sync = seat_ && log_.in_sync() && log_.in_sync()->value.nodes.contains(replica.id);
    const auto& info = *view_.info(replica.id);
    return std::tuple(in_sync, offset && offset->may_stand, !info.lacks_link, -std::int64_t{info.rank()},
                      replica.offset);
  };
  const Instance* best = nullptr;
  for (const auto& replica : replicas) {
    const bool fit = replica.has_data && !replica.never_primary && view_.info(replica.id)->takes_wishes &&
                     view_.member(replica.id)->health == contract::Health::ok;
    if (fit && (best == nullptr || merit(replica) > merit(*best))) best = &replica;
  }
  return best == nullptr ? std::nullopt : std::optional(best->id);
}

// A server without a seat does not know the voters. It assumes that every member votes, except those outside the primary's region.
void Knowledge::count_votes(Picture& picture) const {
  const auto* primary = view_.info(picture.primary->id);
  const auto votes = [&](const NodeId& id) {
    if (seat_) return std::ranges::count(seat_->voters, id) > 0;
    const auto* info = view_.info(id);
    return primary == nullptr || info == nullptr || !core::regions_differ(primary->region, info->region) ||
           !VSWIM_UNIT_RULE(region_arbiter_votes);
  };
  std::size_t voters = 0, alive = 0, beside_primary = 0;
  for (const auto& [id, member] : view_.members()) {
    if (!votes(id)) continue;
    ++voters;
    if (member.health != contract::Health::ok) continue;
    ++alive;
    if (id != picture.primary->id) ++beside_primary;
  }
  picture.quorum = (seat_ ? seat_->voters.size() : voters) / 2 + 1;
  picture.in_touch = seat_ ? seat_->in_touch : alive >= picture.quorum;
  if (picture.primary->id == self() && !leased_) picture.in_touch = false;
  picture.outlives_primary = beside_primary >= picture.quorum;
}

Picture Knowledge::picture(const core::Settings& settings) const {
  Picture result;
  if (shard_ || followed_) add_primary(settings, result);
  if (!result.primary || result.primary->at[ipv4].port == 0)
    return {};  // closed: its clients are to go elsewhere
  for (const auto& [id, member] : view_.members()) {
    const auto* info = view_.info(id);
    if (info == nullptr) continue;
    auto one = instance(settings, member);
    if ((followed_ || member.shard == shard_) && id != result.primary->id && !info->arbiter)
      result.replicas.push_back(one);
    if (id == self() || info->sentinel_port == 0) continue;
    for (auto& address : one.at) address.port = info->sentinel_port;
    result.sentinels.push_back(std::move(one));
  }
  result.heir = best_of(result.replicas);
  if (shard_) result.epoch = view_.epoch_of(*shard_);
  count_votes(result);
  return result;
}

}  // namespace vswim::sentinel
