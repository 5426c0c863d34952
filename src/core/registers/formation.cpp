#include "core/registers/formation.hpp"

#include "base/overloaded.hpp"
#include "base/text.hpp"
#include "core/registers/metadata.hpp"

namespace vswim::core {

namespace {
constexpr std::string_view dealt_suffix = ":formation";

std::optional<FormationWord> parse_dealt(std::string_view text) {
  Dealt dealt;
  for (const auto part : split(text, ',')) {
    const auto shard = ShardId::parse(part);
    if (!shard) return std::nullopt;
    dealt.shards.push_back(*shard);
  }
  return dealt;
}
}  // namespace

std::string formation_text(const FormationWord& word) {
  return std::visit(Overloaded{[](const Granted& w) {
                                 return "granted " + w.dealer.hex() + " " + std::to_string(w.number);
                               },
                               [](const Dealt& w) {
                                 std::string text = "dealt";
                                 for (const auto& shard : w.shards)
                                   text += (&shard == w.shards.data() ? " " : ",") + shard.hex();
                                 return text;
                               },
                               [](const Belongs&) { return std::string("belongs"); }},
                    word);
}

std::optional<FormationWord> parse_formation(std::string_view text) {
  const auto fields = split(text, ' ');
  if (fields.size() == 1 && fields[0] == "belongs") return Belongs{};
  if (fields.size() == 2 && fields[0] == "dealt") return parse_dealt(fields[1]);
  if (fields.size() != 3 || fields[0] != "granted") return std::nullopt;
  const auto dealer = ShardId::parse(fields[1]);
  const auto number = parse_number(fields[2]);
  return dealer && number ? std::optional<FormationWord>(Granted{*dealer, *number}) : std::nullopt;
}

std::string dealt_key(const ShardId& dealer) { return shard_key(dealer, dealt_suffix.substr(1)); }

bool tells_of_slots(std::string_view key) {
  if (key.ends_with(dealt_suffix)) return is_core_key(key);
  const auto parsed = parse_key(key);
  return parsed && std::holds_alternative<ShardSlotsKey>(*parsed);
}

}  // namespace vswim::core
