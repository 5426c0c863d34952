#include "core/messages/status_messages.hpp"

#include <algorithm>
#include <array>

#include "base/overloaded.hpp"
#include "base/text.hpp"
#include "core/messages/core_messages.hpp"

namespace vswim::core::status {

namespace {

constexpr std::string_view question_kind = "vc1 status? ", events_question_kind = "vc1 events? ",
                           answer_kind = "vc1 status ", events_kind = "vc1 events ";
constexpr std::uint64_t number_max = 9'000'000'000'000'000'000;
constexpr std::size_t word_bytes_max = 32;
constexpr std::array<std::string_view, 3> roles = {"data", "witness", "learner"};  // VoterRole

struct Flag {
  std::string_view name;
  bool Facts::*value;
};
constexpr std::array flags = {
    Flag{"serves", &Facts::serves},       Flag{"in-sync", &Facts::in_sync},
    Flag{"loading", &Facts::loading},     Flag{"syncing", &Facts::syncing},
    Flag{"stalled", &Facts::stalled},     Flag{"leads", &Facts::leads},
    Flag{"majority", &Facts::majority},   Flag{"refuses-writes", &Facts::refuses_writes},
    Flag{"gives-way", &Facts::gives_way}, Flag{"follows", &Facts::follows}};
constexpr std::array counts = {
    std::pair("keys", &Facts::keys), std::pair("follow-lag", &Facts::follow_lag_ms),
    std::pair("needs", &Facts::replicas_needed), std::pair("confirming", &Facts::confirming_replicas),
    std::pair("fitness", &Facts::fitness)};

template <class Items, class Text>
std::string joined(const Items& items, char separator, const Text& text) {
  std::string all;
  for (const auto& item : items) {
    if (!all.empty()) all += separator;
    all += text(item);
  }
  return all;
}

std::string facts_text(const Facts& facts) {
  std::string text = "offset=" + std::to_string(facts.offset) + " lease=" + std::to_string(facts.lease_ms);
  for (const auto& flag : flags) {
    if (facts.*flag.value) text.append(" ").append(flag.name).append("=1");
  }
  const auto add = [&](const char* name, const std::string& value) {
    if (!value.empty()) text += std::string(" ") + name + "=" + value;
  };
  add("refusal", facts.refusal);
  add("outage", facts.outage);
  add("voters", joined(facts.voters, ',', [](const Voter& voter) {
        return voter.node.hex() + ":" + std::string(roles[static_cast<std::size_t>(voter.role)]) +
               (voter.answers ? ":answers" : ":silent");
      }));
  add("moves", joined(facts.moves, ';', [](const Move& move) {
        return move.to.hex() + ":" + move.state + ":" + std::to_string(move.bytes_left) + ":" + move.slots;
      }));
  const auto hex = [](const NodeId& node) { return node.hex(); };
  add("heirs", joined(facts.heirs, ',', hex));
  add("lacks-tcp", joined(facts.lacks_tcp, ',', hex));
  add("lacks-udp", joined(facts.lacks_udp, ',', hex));
  add("keeps", slots_text(facts.keeps, slot_ranges_max));
  for (const auto& [name, field] : counts) add(name, facts.*field == 0 ? "" : std::to_string(facts.*field));
  add("version", facts.version.known() ? version_text(facts.version) : "");
  add("awaits", joined(facts.awaits, ',', hex));
  add("seen", joined(facts.seen, ',', [](const Seen& seen) {
        const auto known = [](const auto& number) { return number ? std::to_string(*number) : "-"; };
        return seen.node.hex() + ":" + known(seen.silent_ms) + ":" + known(seen.offset);
      }));
  return text;
}

std::optional<Voter> parse_voter(std::string_view text) {
  const auto parts = split(text, ':');
  const auto node = parts.size() == 3 ? NodeId::parse(parts[0]) : std::nullopt;
  const auto role = node ? std::ranges::find(roles, parts[1]) : roles.end();
  if (role == roles.end()) return std::nullopt;
  return Voter{*node, static_cast<VoterRole>(role - roles.begin()), parts[2] == "answers"};
}

std::optional<Seen> parse_seen(std::string_view text) {
  const auto parts = split(text, ':');
  const auto node = parts.size() >= 3 ? NodeId::parse(parts[0]) : std::nullopt;
  if (!node) return std::nullopt;
  return Seen{*node, parse_number(parts[1], number_max), parse_number(parts[2], number_max)};
}

std::optional<Move> parse_move(std::string_view text) {
  const auto parts = split(text, ':');
  if (parts.size() != 4 || !plain_name(parts[1], 32)) return std::nullopt;
  const auto to = ShardId::parse(parts[0]);
  const auto bytes = parse_number(parts[2], number_max);
  const bool slots = parts[3].find_first_not_of("0123456789-,.") == std::string_view::npos;
  if (!to || !bytes || !slots) return std::nullopt;
  return Move{*to, std::string(parts[3]), std::string(parts[1]), *bytes};
}

template <class Value, class Parse>
bool take_list(std::vector<Value>& to, std::string_view text, char separator, const Parse& parse) {
  for (const auto part : split(text, separator)) {
    const auto value = parse(part);
    if (!value) return false;
    to.push_back(*value);
  }
  return true;
}

bool take_field(Facts& facts, std::string_view name, std::string_view value) {
  const auto number = [&](std::uint64_t& to) {
    const auto parsed = parse_number(value, number_max);
    if (parsed) to = *parsed;
    return parsed.has_value();
  };
  for (const auto& flag : flags) {
    if (name == flag.name) facts.*flag.value = value == "1";
  }
  const auto word = [&](std::string& to) {
    if (plain_name(value, word_bytes_max)) to = value;
    return true;
  };
  if (name == "refusal") return word(facts.refusal);
  if (name == "outage") return word(facts.outage);
  if (name == "offset") return number(facts.offset);
  if (name == "lease") return number(facts.lease_ms);
  for (const auto& [known, field] : counts) {
    if (name == known) return number(facts.*field);
  }
  if (name == "version") facts.version = parse_version(value).value_or(DataVersion{});
  if (name == "seen") return take_list(facts.seen, value, ',', parse_seen);
  if (name == "voters") return take_list(facts.voters, value, ',', parse_voter);
  const auto ids = [&](std::vector<NodeId>& to) {
    return take_list(to, value, ',', [](auto text) { return NodeId::parse(text); });
  };
  if (name == "awaits") return ids(facts.awaits);
  if (name == "heirs") return ids(facts.heirs);
  if (name == "lacks-tcp") return ids(facts.lacks_tcp);
  if (name == "lacks-udp") return ids(facts.lacks_udp);
  if (name == "moves") return take_list(facts.moves, value, ';', parse_move);
  if (name == "keeps") {
    for (const auto part : split(value, ',')) {  // the last one may be "...": there are more
      if (const auto range = parse_range(part)) add_range(facts.keeps, *range);
    }
  }
  return true;
}

std::optional<Facts> parse_facts(std::string_view text) {
  Facts facts;
  for (const auto field : split(text, ' ')) {
    const auto equals = field.find('=');
    if (equals == std::string_view::npos) return std::nullopt;
    if (!take_field(facts, field.substr(0, equals), field.substr(equals + 1))) return std::nullopt;
  }
  return facts;
}

std::vector<Event> parse_events(std::string_view text) {
  std::vector<Event> events;
  for (const auto line : split(text, '\n')) {
    auto event = decode_event(line);
    if (event) events.push_back(std::move(*event));  // of a later version, else
  }
  return events;
}

}  // namespace

std::optional<std::vector<Voter>> parse_voters(std::string_view text) {
  std::vector<Voter> voters;
  return take_list(voters, text, ',', parse_voter) ? std::optional(std::move(voters)) : std::nullopt;
}

std::string encode_status(const Message& message) {
  return std::visit(Overloaded{[](const Question& question) {
                                 return std::string(question.events ? events_question_kind : question_kind) +
                                        std::to_string(question.number);
                               },
                               [](const Answer& answer) {
                                 const auto number = std::to_string(answer.number);
                                 if (const auto* facts = std::get_if<Facts>(&answer.told))
                                   return std::string(answer_kind) + number + " " + facts_text(*facts);
                                 const auto& events = std::get<std::vector<Event>>(answer.told);
                                 return std::string(events_kind) + number + "\n" +
                                        joined(events, '\n', encode_event);
                               }},
                    message);
}

std::optional<Message> decode_status(std::string_view bytes) {
  if (bytes.size() > core_message_bytes_max) return std::nullopt;
  for (const auto kind : {question_kind, events_question_kind}) {
    if (!bytes.starts_with(kind)) continue;
    const auto number = parse_number(bytes.substr(kind.size()), number_max);
    return number ? std::optional<Message>(Question{*number, kind == events_question_kind}) : std::nullopt;
  }
  for (const auto kind : {answer_kind, events_kind}) {
    if (!bytes.starts_with(kind)) continue;
    bytes.remove_prefix(kind.size());
    const auto end = bytes.find(kind == answer_kind ? ' ' : '\n');
    const auto number = parse_number(bytes.substr(0, end), number_max);
    if (!number || end == std::string_view::npos) return std::nullopt;
    const auto rest = bytes.substr(end + 1);
    if (kind == events_kind) return Answer{*number, parse_events(rest)};
    auto facts = parse_facts(rest);
    return facts ? std::optional<Message>(Answer{*number, std::move(*facts)}) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace vswim::core::status
