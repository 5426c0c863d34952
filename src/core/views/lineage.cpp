#include "core/views/lineage.hpp"

#include <algorithm>
#include <limits>
#include <tuple>

#include "base/text.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view prefix = "takeover:";
constexpr std::uint64_t number_max = std::numeric_limits<std::int64_t>::max();

// A name that this version does not know is passed over.
std::optional<Founding> parse_founding(std::string_view text) {
  std::map<std::string_view, std::string_view> fields;
  for (const auto field : split(text, ' ')) {
    const auto equals = field.find('=');
    if (equals == std::string_view::npos) return std::nullopt;
    fields[field.substr(0, equals)] = field.substr(equals + 1);
  }
  const auto of = ShardId::parse(fields["of"]);
  const auto offset = parse_number(fields["offset"], number_max);
  const auto since = parse_number(fields["since"], number_max);
  if (!of || !offset || !since) return std::nullopt;
  return Founding{*of,
                  *offset,
                  static_cast<std::int64_t>(*since),
                  fields["primary"] == "1",
                  fields["user"] == "1",
                  parse_version(fields["version"]).value_or(DataVersion{}),
                  parse_slot_list(fields["slots"]).value_or(SlotSet{}),
                  fields["enabled"] == "1"};
}

}  // namespace

std::string founding_key(const ShardId& shard) { return std::string(prefix) + shard.hex(); }

std::string founding_text(const Founding& founding) {
  return "of=" + founding.of.hex() + " offset=" + std::to_string(founding.offset) +
         " since=" + std::to_string(std::max<std::int64_t>(founding.since_ms, 0)) +
         " primary=" + (founding.was_primary ? "1" : "0") + " user=" + (founding.by_user ? "1" : "0") +
         (founding.version.known() ? " version=" + version_text(founding.version) : "") +
         (founding.slots.any() ? " slots=" + slots_text(founding.slots, slot_count) : "") +
         (founding.is_enabled ? " enabled=1" : "");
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
