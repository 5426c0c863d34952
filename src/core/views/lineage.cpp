#include "core/views/lineage.hpp"

#include <algorithm>
#include <tuple>

#include "core/registers/claims.hpp"
#include "core/registers/record_codec.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view prefix = "takeover:";

namespace founding_record {
using namespace record;
constexpr Format slot_list{[](const SlotSet& slots) { return slots_text(slots, slot_count); },
                           &parse_slot_list};
constexpr std::tuple fields{
    Field{"of", &Founding::of, id<ShardId>, Rule::required},
    Field{"offset", &Founding::offset, number(INT64_MAX), Rule::required},
    Field{"since", &Founding::since_ms, number(INT64_MAX), Rule::required},
    Field{"primary", &Founding::was_primary, flag(), Rule::always},
    Field{"user", &Founding::by_user, flag(), Rule::always},
    Field{"version", &Founding::version, version(), Rule::lenient},
    Field{"slots", &Founding::slots, slot_list, Rule::lenient},
    Field{"enabled", &Founding::is_enabled, flag()},
    Field{"attempt", &Founding::attempt, number(UINT16_MAX), Rule::lenient},
    Field{"claim", &Founding::lowest_claim, number(claim_max), Rule::lenient},
    Field{"superseded", &Founding::superseded, slot_list, Rule::lenient},
    Field{"ceded", &Founding::ceded, Format{&slots_by_shard_text, &parse_slots_by_shard}, Rule::lenient},
    Field{"confirms", &Founding::confirms, flag()}};
}  // namespace founding_record

}  // namespace

std::string founding_key(const ShardId& shard) { return std::string(prefix) + shard.hex(); }

std::string founding_text(const Founding& founding) {
  return record::write(founding, founding_record::fields);
}

std::optional<Founding> parse_founding(std::string_view text) {
  return record::read<Founding>(text, founding_record::fields);
}

void Lineage::apply(std::string_view key, const std::optional<std::string>& value) {
  const auto shard = key.starts_with(prefix) ? ShardId::parse(key.substr(prefix.size())) : std::nullopt;
  if (!shard) return;
  foundings_.erase(*shard);
  if (const auto founding = value ? parse_founding(*value) : std::nullopt) foundings_[*shard] = *founding;
}

const Founding* Lineage::founding(const ShardId& shard) const {
  const auto found = foundings_.find(shard);
  return found == foundings_.end() ? nullptr : &found->second;
}

std::vector<ShardId> Lineage::takeovers_of(const ShardId& shard) const {
  std::vector<ShardId> shards;
  for (const auto& [other, begun] : foundings_) {
    if (begun.by_user && begun.of == shard) shards.push_back(other);
  }
  return shards;
}

bool Lineage::has_heirs(const ShardId& shard) const {
  return std::ranges::any_of(foundings_, [&](const auto& entry) { return entry.second.of == shard; });
}

std::vector<ShardId> Lineage::path(const ShardId& shard, bool through_users) const {
  std::vector<ShardId> shards{shard};
  for (const auto* step = founding(shard); step != nullptr && (through_users || !step->by_user);
       step = founding(step->of)) {
    if (shards.size() > foundings_.size()) return {shard};  // a circle is a peer's nonsense
    shards.push_back(step->of);
  }
  std::ranges::reverse(shards);
  return shards;
}

bool Lineage::descends_from(const ShardId& shard, const ShardId& ancestor) const {
  return shard != ancestor && std::ranges::count(path(shard, true), ancestor) > 0;
}

// Rivals rank as the two substitutes do by which their ways parted, so that three never follow each other in a circle.
Kin Lineage::kin(const ShardId& own, const ShardId& other) const {
  const auto ours = path(own, false), theirs = path(other, false);
  if (own == other || ours.front() != theirs.front()) return Kin::none;
  const auto [we, they] = std::ranges::mismatch(ours, theirs);
  if (we == ours.end()) return Kin::descendant;
  if (they == theirs.end()) return Kin::ancestor;
  const auto rank = [&](const ShardId& shard) {
    const auto& begun = foundings_.at(shard);
    return std::tuple(begun.offset, begun.was_primary, shard);
  };
  return rank(*they) > rank(*we) ? Kin::better_rival : Kin::worse_rival;
}

std::map<ShardId, Kin> Lineage::kin_of(const ShardId& own) const {
  std::map<ShardId, Kin> all;
  if (founding(own) == nullptr && !has_heirs(own)) return all;
  for (const auto& [shard, begun] : foundings_) {
    for (const auto& other : {shard, begun.of}) {
      if (const auto is = kin(own, other); is != Kin::none) all[other] = is;
    }
  }
  return all;
}

const Founding* Lineage::parting(const ShardId& a, const ShardId& b) const {
  const auto one = path(a, true), other = path(b, true);
  if (one.front() != other.front()) return nullptr;
  const auto [here, there] = std::ranges::mismatch(one, other);
  const auto* first = here == one.end() ? nullptr : founding(*here);
  const auto* second = there == other.end() ? nullptr : founding(*there);
  if (first == nullptr || second == nullptr) return first == nullptr ? second : first;
  return second->offset < first->offset ? second : first;
}

}  // namespace vswim::core
