#include "core/messages/core_messages.hpp"

#include "base/overloaded.hpp"
#include "base/text.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view prefix = "vc1";
constexpr std::uint64_t number_max = 9'000'000'000'000'000'000;

std::string ranges_of(const SlotSet& slots) {
  const auto text = slots_text(slots, slot_count);
  return text.empty() ? "-" : text;
}

std::string held_text(const std::vector<ClaimedRange>& held) {
  return held.empty() ? "-" : claimed_text(held);
}

std::optional<SlotSet> parse_slots(std::string_view text) {
  SlotSet slots;
  if (text == "-") return slots;
  for (const auto part : split(text, ',')) {
    const auto range = parse_range(part);
    if (!range) return std::nullopt;
    for (std::uint32_t slot = range->first; slot <= range->last; ++slot) slots.set(slot);
  }
  return slots;
}

std::optional<std::vector<ClaimedRange>> parse_held(std::string_view text) {
  std::vector<ClaimedRange> held;
  if (text == "-") return held;
  std::uint32_t next = 0;
  for (const auto part : split(text, ',')) {
    const auto colon = part.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto claim = parse_number(part.substr(0, colon), claim_max);
    const auto range = parse_range(part.substr(colon + 1));
    if (!claim || !range || range->first < next) return std::nullopt;
    held.push_back({*range, *claim});
    next = range->last + 1U;
  }
  return held;
}

std::optional<bool> parse_flag(std::string_view text) {
  if (text == "0") return false;
  if (text == "1") return true;
  return std::nullopt;
}

using Fields = std::vector<std::string_view>;

constexpr std::size_t history_bytes_max = 64, link_bytes_max = 64;

std::optional<CoreMessage> decode_hand_over(std::string_view kind, const ShardId& shard, const Fields& f) {
  const bool request = kind == "handover?" && f.size() == 1;
  const bool offer = kind == "handover" && f.size() == 4;
  const auto attempt = request || offer ? parse_number(f[0], number_max) : std::nullopt;
  if (!attempt) return std::nullopt;
  if (request) return HandOverRequest{shard, *attempt};
  const auto offset = parse_number(f[1], number_max);
  const auto fence = parse_number(f[2], number_max);
  if (!offset || !fence || f[3].empty() || !plain_name(f[3], history_bytes_max)) return std::nullopt;
  return HandOverOffer{shard, *attempt, *offset, *fence, std::string(f[3])};
}

std::optional<CoreMessage> decode_link(std::string_view kind, const ShardId& shard, const Fields& f) {
  if (kind == "link?" && f.empty()) return LinkQuestion{shard};
  if (kind != "link" || f.size() != 3) return std::nullopt;
  const auto offset = parse_number(f[0], number_max);
  if (!offset || !plain_name(f[1], history_bytes_max) || !plain_name(f[2], link_bytes_max))
    return std::nullopt;
  const auto text = [](std::string_view field) { return field == "-" ? std::string() : std::string(field); };
  return LinkAnswer{shard, *offset, text(f[1]), text(f[2])};
}

std::optional<CoreMessage> decode_keys(std::string_view kind, const ShardId& shard, const Fields& f) {
  const bool question = kind == "keys?" && f.size() == 4;
  if (!question && (kind != "keys" || f.size() != 3)) return std::nullopt;
  const auto number = parse_number(f[0], number_max);
  const auto session = parse_number(f[1], number_max);
  const auto flag = parse_flag(f[2]);
  if (!number || !session || !flag) return std::nullopt;
  if (!question) return KeysAnswer{shard, *number, *session, *flag};
  auto keys = parse_moving_keys(f[3]);
  return keys ? std::optional<CoreMessage>(KeysQuestion{shard, *number, *session, *flag, std::move(*keys)})
              : std::nullopt;
}

std::optional<CoreMessage> decode_take(std::string_view kind, const ShardId& shard, const Fields& f) {
  if (kind == "take!" && f.size() == 1) {
    const auto slot = parse_number(f[0], slot_count - 1);
    return slot ? std::optional<CoreMessage>(TakeOffer{shard, static_cast<Slot>(*slot)}) : std::nullopt;
  }
  if (f.size() != 3) return std::nullopt;
  const auto number = parse_number(f[0], number_max);
  if (kind == "take?") {
    const auto slot = parse_number(f[1], slot_count - 1);
    const auto keys = parse_number(f[2], static_cast<std::uint64_t>(KeysLeft::go));
    if (number && slot && keys)
      return TakeQuestion{shard, *number, static_cast<Slot>(*slot), static_cast<KeysLeft>(*keys)};
  }
  if (kind == "take") {
    const auto verdict = parse_number(f[1], static_cast<std::uint64_t>(TakeAnswer::Verdict::busy));
    const auto claim = parse_number(f[2], claim_max);
    if (number && verdict && claim)
      return TakeAnswer{shard, *number, static_cast<TakeAnswer::Verdict>(*verdict), *claim};
  }
  return std::nullopt;
}

std::optional<CoreMessage> decode_dealing(std::string_view kind, const ShardId& shard, const Fields& f) {
  const auto number = f.empty() ? std::nullopt : parse_number(f[0], number_max);
  if (!number) return std::nullopt;
  if (kind == "deal?" && f.size() == 3) {
    const auto shards = parse_number(f[1], slot_count);
    const auto replicas = parse_number(f[2], slot_count);
    if (!shards || !replicas) return std::nullopt;
    return DealQuestion{shard, *number, static_cast<std::int64_t>(*shards),
                        static_cast<std::int64_t>(*replicas)};
  }
  if (f.size() != 1) return std::nullopt;
  if (kind == "deal") return DealGrant{shard, *number};
  if (kind == "withdrawn?") return WithdrawnQuestion{shard, *number};
  if (kind == "withdrawn") return Withdrawn{shard, *number};
  return std::nullopt;
}

// A known version follows the first `count` fields.
std::optional<DataVersion> version_after(const Fields& f, std::size_t count) {
  if (f.size() == count) return DataVersion{};
  return f.size() == count + 1 ? parse_version(f[count]) : std::nullopt;
}

std::optional<CoreMessage> decode_restart_notice(const ShardId& shard, const Fields& f) {
  const auto ancestor = f.size() == 4 ? ShardId::parse(f[3]) : ShardId{};
  const auto version = f.size() == 4 ? parse_version(f[2]) : version_after(f, 2);
  if (!version || !ancestor) return std::nullopt;
  const auto loaded = parse_number(f[0], number_max);
  const auto keys = parse_number(f[1], number_max);
  if (!loaded || !keys) return std::nullopt;
  return RestartNotice{shard, *loaded, *keys, *version, *ancestor};
}

std::optional<CoreMessage> decode_offset_answer(const ShardId& shard, const Fields& f) {
  const auto version = version_after(f, 3);
  if (!version) return std::nullopt;
  const auto offset = parse_number(f[0], number_max);
  const auto stand = parse_flag(f[1]);
  const auto synced = parse_flag(f[2]);
  if (!offset || !stand || !synced) return std::nullopt;
  return OffsetAnswer{shard, *offset, *stand, *synced, *version};
}

std::string version_field(const DataVersion& version) {
  return version.known() ? " " + version_text(version) : "";
}

std::optional<CoreMessage> decode_numbers(std::string_view kind, const ShardId& shard, const Fields& f) {
  if (kind == "offset?" && f.empty()) return OffsetQuestion{shard};
  if (kind == "offset") return decode_offset_answer(shard, f);
  if ((kind == "move?" || kind == "move") && f.size() == 1) {
    const auto number = parse_number(f[0], number_max);
    if (!number) return std::nullopt;
    if (kind == "move?") return MoveQuestion{shard, *number};
    return MoveConsent{shard, *number};
  }
  if (kind == "restart?") return decode_restart_notice(shard, f);
  if (kind == "restart" && f.size() == 4) {
    const auto stands = parse_flag(f[0]);
    const auto offset = parse_number(f[1], number_max);
    const auto keys = parse_number(f[2], number_max);
    const auto synced = parse_flag(f[3]);
    if (stands && offset && keys && synced) return RestartAnswer{shard, *stands, *offset, *keys, *synced};
  }
  if (kind == "handover?" || kind == "handover") return decode_hand_over(kind, shard, f);
  if (kind == "failover!" && f.empty()) return FailoverWish{shard};
  if (kind == "link?" || kind == "link") return decode_link(kind, shard, f);
  if (kind.starts_with("keys")) return decode_keys(kind, shard, f);
  if (kind.starts_with("deal") || kind.starts_with("withdrawn")) return decode_dealing(kind, shard, f);
  return decode_take(kind, shard, f);
}

}  // namespace

std::string encode(const CoreMessage& message) {
  const auto line = [](const char* kind, const ShardId& shard, const std::string& rest) {
    return std::string(prefix) + " " + kind + " " + shard.hex() + (rest.empty() ? "" : " " + rest);
  };
  const auto number = [](std::uint64_t n) { return std::to_string(n); };
  return std::visit(
      Overloaded{
          [&](const OffsetQuestion& m) { return line("offset?", m.shard, ""); },
          [&](const OffsetAnswer& m) {
            return line("offset", m.shard,
                        number(m.offset) + (m.may_stand ? " 1" : " 0") + (m.synced ? " 1" : " 0") +
                            version_field(m.version));
          },
          [&](const RestartNotice& m) {
            return line("restart?", m.shard,
                        number(m.loaded_offset) + " " + number(m.keys) + version_field(m.version) +
                            (m.ancestor.is_nil() ? "" : " " + m.ancestor.hex()));
          },
          [&](const RestartAnswer& m) {
            return line("restart", m.shard,
                        std::string(m.stands ? "1 " : "0 ") + number(m.offset) + " " + number(m.keys) +
                            (m.has_copy ? " 1" : " 0"));
          },
          [&](const ClaimQuestion& m) { return line("claim?", m.shard, ranges_of(m.slots)); },
          [&](const ClaimAnswer& m) { return line("claim", m.shard, held_text(m.held)); },
          [&](const HandOverRequest& m) { return line("handover?", m.shard, number(m.attempt)); },
          [&](const HandOverOffer& m) {
            return line("handover", m.shard,
                        number(m.attempt) + " " + number(m.offset) + " " + number(m.fence) + " " + m.history);
          },
          [&](const TakeQuestion& m) {
            return line(
                "take?", m.shard,
                number(m.number) + " " + number(m.slot) + " " + number(static_cast<std::uint64_t>(m.keys)));
          },
          [&](const TakeAnswer& m) {
            return line("take", m.shard,
                        number(m.number) + " " + number(static_cast<std::uint64_t>(m.verdict)) + " " +
                            number(m.claim));
          },
          [&](const TakeOffer& m) { return line("take!", m.shard, number(m.slot)); },
          [&](const MoveQuestion& m) { return line("move?", m.shard, number(m.number)); },
          [&](const MoveConsent& m) { return line("move", m.shard, number(m.number)); },
          [&](const DealQuestion& m) {
            return line("deal?", m.shard,
                        number(m.number) + " " + std::to_string(m.shards) + " " + std::to_string(m.replicas));
          },
          [&](const DealGrant& m) { return line("deal", m.shard, number(m.number)); },
          [&](const WithdrawnQuestion& m) { return line("withdrawn?", m.shard, number(m.number)); },
          [&](const Withdrawn& m) { return line("withdrawn", m.shard, number(m.number)); },
          [&](const FailoverWish& m) { return line("failover!", m.shard, ""); },
          [&](const LinkQuestion& m) { return line("link?", m.shard, ""); },
          [&](const LinkAnswer& m) {
            const auto text = [](const std::string& field) { return field.empty() ? "-" : field; };
            return line("link", m.shard, number(m.offset) + " " + text(m.history) + " " + text(m.link));
          },
          [&](const KeysQuestion& m) {
            return line("keys?", m.shard,
                        number(m.number) + " " + number(m.session) + (m.recalled ? " 1 " : " 0 ") +
                            moving_keys_text(m.keys));
          },
          [&](const KeysAnswer& m) {
            return line("keys", m.shard,
                        number(m.number) + " " + number(m.session) + (m.dropped ? " 1" : " 0"));
          }},
      message);
}

std::optional<CoreMessage> decode(std::string_view bytes) {
  if (bytes.size() > core_message_bytes_max) return std::nullopt;
  auto fields = split(bytes, ' ');
  if (fields.size() < 3 || fields[0] != prefix) return std::nullopt;
  const auto kind = fields[1];
  const auto shard = ShardId::parse(fields[2]);
  if (!shard) return std::nullopt;
  fields.erase(fields.begin(), fields.begin() + 3);
  if (kind == "claim?" && fields.size() == 1) {
    const auto slots = parse_slots(fields[0]);
    return slots ? std::optional<CoreMessage>(ClaimQuestion{*shard, *slots}) : std::nullopt;
  }
  if (kind == "claim" && fields.size() == 1) {
    auto held = parse_held(fields[0]);
    return held ? std::optional<CoreMessage>(ClaimAnswer{*shard, std::move(*held)}) : std::nullopt;
  }
  return decode_numbers(kind, *shard, fields);
}

}  // namespace vswim::core
