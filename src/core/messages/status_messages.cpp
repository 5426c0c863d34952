#include "core/messages/status_messages.hpp"

#include <algorithm>
#include <array>

#include "base/overloaded.hpp"
#include "core/messages/core_messages.hpp"
#include "core/registers/record_codec.hpp"

namespace vswim::core::status {

namespace {

constexpr std::string_view question_kind = "vc1 status? ", events_question_kind = "vc1 events? ",
                           answer_kind = "vc1 status ", events_kind = "vc1 events ";
constexpr std::array<std::string_view, 3> roles = {"data", "witness", "learner"};  // VoterRole

std::string voter_text(const Voter& voter) {
  return voter.node.hex() + ":" + std::string(roles[static_cast<std::size_t>(voter.role)]) +
         (voter.answers ? ":answers" : ":silent");
}

std::string move_text(const Move& move) {
  return move.to.hex() + ":" + move.state + ":" + std::to_string(move.bytes_left) + ":" + move.slots;
}

std::string seen_text(const Seen& seen) {
  const auto known = [](const auto& number) { return number ? std::to_string(*number) : "-"; };
  return seen.node.hex() + ":" + known(seen.silent_ms) + ":" + known(seen.offset);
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
  return Seen{*node, parse_number(parts[1]), parse_number(parts[2])};
}

std::optional<Move> parse_move(std::string_view text) {
  const auto parts = split(text, ':');
  if (parts.size() != 4 || !plain_name(parts[1], 32)) return std::nullopt;
  const auto to = ShardId::parse(parts[0]);
  const auto bytes = parse_number(parts[2]);
  const bool slots = parts[3].find_first_not_of("0123456789-,.") == std::string_view::npos;
  if (!to || !bytes || !slots) return std::nullopt;
  return Move{*to, std::string(parts[3]), std::string(parts[1]), *bytes};
}

std::optional<SlotSet> parse_some_slots(std::string_view text) {
  SlotSet slots;
  for (const auto part : split(text, ',')) {  // The last one is "..." if there are more.
    if (const auto range = parse_range(part)) add_range(slots, *range);
  }
  return slots;
}

namespace fact_record {
using namespace record;
constexpr auto word = plain_text(32);
constexpr auto nodes = list_of(id<NodeId>);
constexpr auto voters = list_of(Format{&voter_text, &parse_voter});
constexpr Format some_slots{[](const SlotSet& slots) { return slots_text(slots, slot_ranges_max); },
                            &parse_some_slots};
constexpr Format all_slots{[](const SlotSet& slots) { return slots_text(slots, slot_count); },
                           &parse_some_slots};
constexpr std::tuple fields{Field{"offset", &Facts::offset, number(), Rule::always},
                            Field{"lease", &Facts::lease_ms, number(), Rule::always},
                            Field{"serves", &Facts::serves, flag()},
                            Field{"in-sync", &Facts::in_sync, flag()},
                            Field{"loading", &Facts::loading, flag()},
                            Field{"syncing", &Facts::syncing, flag()},
                            Field{"stalled", &Facts::stalled, flag()},
                            Field{"leads", &Facts::leads, flag()},
                            Field{"majority", &Facts::majority, flag()},
                            Field{"refuses-writes", &Facts::refuses_writes, flag()},
                            Field{"gives-way", &Facts::gives_way, flag()},
                            Field{"follows", &Facts::follows, flag()},
                            Field{"orphan", &Facts::is_orphan, flag()},
                            Field{"resuming", &Facts::waits_to_resume, flag()},
                            Field{"shared-unconfirmed", &Facts::shared_is_unconfirmed, flag()},
                            Field{"shared-failed", &Facts::shared_has_failed, flag()},
                            Field{"shared-ignored", &Facts::ignores_managed_users, flag()},
                            Field{"users", &Facts::user_fingerprint, number()},
                            Field{"libraries", &Facts::library_fingerprint, number()},
                            Field{"settings", &Facts::setting_fingerprint, number()},
                            Field{"refusal", &Facts::refusal, word, Rule::lenient},
                            Field{"outage", &Facts::outage, word, Rule::lenient},
                            Field{"voters", &Facts::voters, voters},
                            Field{"moves", &Facts::moves, list_of(Format{&move_text, &parse_move}, ";")},
                            Field{"heirs", &Facts::heirs, nodes},
                            Field{"lacks-tcp", &Facts::lacks_tcp, nodes},
                            Field{"lacks-udp", &Facts::lacks_udp, nodes},
                            Field{"foreign-seed", &Facts::foreign_seed, any_text(), Rule::lenient},
                            Field{"keeps", &Facts::keeps, some_slots},
                            Field{"keys", &Facts::keys, number()},
                            Field{"follow-lag", &Facts::follow_lag_ms, number()},
                            Field{"needs", &Facts::replicas_needed, number()},
                            Field{"confirming", &Facts::confirming_replicas, number()},
                            Field{"fitness", &Facts::fitness, number()},
                            Field{"version", &Facts::version, version(), Rule::lenient},
                            Field{"age", &Facts::age_ms, number()},
                            Field{"complete", &Facts::complete_slots, all_slots},
                            Field{"leaving", &Facts::leaving_slots, all_slots},
                            Field{"arriving", &Facts::arriving_slots, all_slots},
                            Field{"occupied", &Facts::occupied_slots, all_slots},
                            Field{"leftover", &Facts::leftover_slots, all_slots},
                            Field{"unchanged", &Facts::unchanged_ms, number()},
                            Field{"outlasted", &Facts::outlasted_bus, flag()},
                            Field{"home", &Facts::home, word, Rule::lenient},
                            Field{"copy", &Facts::has_copy, flag()},
                            Field{"evicts", &Facts::would_evict, flag()},
                            Field{"awaits-remote", &Facts::awaits_remote_copy, flag()},
                            Field{"empty", &Facts::doubtful_slots, all_slots},
                            Field{"copied", &Facts::copied_slots, all_slots},
                            Field{"emptied", &Facts::emptied_slots, all_slots},
                            Field{"may-lead", &Facts::may_be_primary, flag()},
                            Field{"awaits", &Facts::awaits, nodes},
                            Field{"seen", &Facts::seen, list_of(Format{&seen_text, &parse_seen})}};
}  // namespace fact_record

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
  return fact_record::voters.parse(text);
}

std::string encode_status(const Message& message) {
  return std::visit(Overloaded{[](const Question& question) {
                                 return std::string(question.events ? events_question_kind : question_kind) +
                                        std::to_string(question.number);
                               },
                               [](const Answer& answer) {
                                 const auto number = std::to_string(answer.number);
                                 if (const auto* facts = std::get_if<Facts>(&answer.told))
                                   return std::string(answer_kind) + number + " " +
                                          record::write(*facts, fact_record::fields);
                                 const auto& events = std::get<std::vector<Event>>(answer.told);
                                 return std::string(events_kind) + number + "\n" +
                                        joined(events, "\n", encode_event);
                               }},
                    message);
}

std::optional<Message> decode_status(std::string_view bytes) {
  if (bytes.size() > core_message_bytes_max) return std::nullopt;
  for (const auto kind : {question_kind, events_question_kind}) {
    if (!bytes.starts_with(kind)) continue;
    const auto number = parse_number(bytes.substr(kind.size()));
    return number ? std::optional<Message>(Question{*number, kind == events_question_kind}) : std::nullopt;
  }
  for (const auto kind : {answer_kind, events_kind}) {
    if (!bytes.starts_with(kind)) continue;
    bytes.remove_prefix(kind.size());
    const auto end = bytes.find(kind == answer_kind ? ' ' : '\n');
    const auto number = parse_number(bytes.substr(0, end));
    if (!number || end == std::string_view::npos) return std::nullopt;
    const auto rest = bytes.substr(end + 1);
    if (kind == events_kind) return Answer{*number, parse_events(rest)};
    auto facts = record::read<Facts>(rest, fact_record::fields);
    return facts ? std::optional<Message>(Answer{*number, std::move(*facts)}) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace vswim::core::status
