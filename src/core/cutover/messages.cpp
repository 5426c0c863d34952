#include "core/cutover/messages.hpp"

#include <algorithm>
#include <limits>

#include "base/text.hpp"
#include "core/registers/metadata.hpp"
#include "core/source/server_state.hpp"

namespace vswim::core::cutover {

namespace {

constexpr std::string_view request_prefix = "vc1 outside? ", report_prefix = "vc1 outside ",
                           fields_prefix = "vc1 cutover";
constexpr std::uint64_t largest_value = std::numeric_limits<std::int64_t>::max();
constexpr std::size_t longest_sentence = 500, longest_address = 270, most_notes = 32;

std::string number_word(std::uint64_t value) { return " " + std::to_string(value); }
std::string flag_word(bool value) { return value ? " 1" : " 0"; }

std::string one_line(std::string_view text) {
  std::string line(text.substr(0, longest_sentence));
  std::ranges::replace_if(
      line, [](char c) { return c < ' ' || c >= '\x7f'; }, ' ');
  return line;
}

// Reads words from the front of a text, and remembers whether all of them were well formed.
class Words {
 public:
  explicit Words(std::string_view text) : rest_(text) {}

  std::string_view word() {
    const auto found = rest_.substr(0, rest_.find(' '));
    rest_.remove_prefix(std::min(found.size() + 1, rest_.size()));
    is_valid_ = is_valid_ && !found.empty();
    return found;
  }
  std::uint64_t number(std::uint64_t largest = largest_value) {
    const auto parsed = parse_number(word(), largest);
    is_valid_ = is_valid_ && parsed.has_value();
    return parsed.value_or(0);
  }
  bool flag() { return number(1) == 1; }
  Stage stage() { return static_cast<Stage>(number(static_cast<std::uint64_t>(Stage::complete))); }
  std::string_view rest() const { return rest_; }
  bool is_valid() const { return is_valid_; }

 private:
  std::string_view rest_;
  bool is_valid_ = true;
};

std::string body_of(const Request& request) {
  return std::string(request_prefix) + std::to_string(request.id) +
         number_word(static_cast<std::uint64_t>(request.goal)) + flag_word(request.abort) +
         flag_word(request.force);
}

std::string fields_of(const Request& request) {
  return " demote=" + addresses_text(request.demote_to) +
         (request.assignment ? followed_fields(*request.assignment) : "");
}

std::optional<Message> decode_request(Words words, std::string_view fields) {
  Request request{words.number(), words.stage(), words.flag(), words.flag()};
  if (!words.is_valid() || !words.rest().empty()) return std::nullopt;
  request.assignment = parse_followed_fields(fields);
  request.demote_to = parse_addresses(field_of(fields, "demote")).value_or(std::vector<ServerAddress>{});
  return request;
}

std::string body_of(const Report& report) {
  auto text = std::string(report_prefix) + std::to_string(report.id) +
              number_word(static_cast<std::uint64_t>(report.reached)) + flag_word(report.is_linked) +
              number_word(report.bytes_behind) + flag_word(report.may_lack_writes) + " " +
              (report.primary.empty() ? "-" : report.primary) + " " + one_line(report.error) + '\n' +
              one_line(report.loss);
  for (std::size_t i = 0; i < std::min(report.notes.size(), most_notes); ++i)
    text += '\n' + one_line(report.notes[i]);
  return text;
}

std::string fields_of(const Report& report) {
  return " lag=" + (report.lag ? std::to_string(report.lag->ms()) : "") +
         " version=" + (report.version.known() ? version_text(report.version) : "") +
         " slots=" + slots_text(report.slots, slot_count) +
         " keys=" + slots_text(report.with_keys, slot_count) +
         " copy=" + std::to_string(static_cast<int>(report.copy)) +
         " count=" + std::to_string(report.key_count) +
         (report.follower ? " follower=" + report.follower->hex() : "") +
         (report.is_demoted ? " demoted=1" : "") + (report.is_starting ? " starting=1" : "") +
         (report.version_in_shard.known() ? " dated=" + version_text(report.version_in_shard) : "");
}

std::optional<Message> decode_report(Words words, std::string_view fields) {
  constexpr std::uint64_t longest_lag_ms = 1'000'000'000'000;
  Report report{words.number(), words.stage(), words.flag(),
                words.number(), words.flag(),  std::string(words.word())};
  if (!words.is_valid() || !plain_name(report.primary, longest_address) ||
      words.rest().size() > (longest_sentence + 1) * (most_notes + 2))
    return std::nullopt;
  if (report.primary == "-") report.primary.clear();
  auto lines = split(words.rest(), '\n');
  lines.resize(std::max<std::size_t>(lines.size(), 2));
  report.error = one_line(lines[0]);
  report.loss = one_line(lines[1]);
  for (std::size_t i = 2; i < lines.size(); ++i) report.notes.push_back(one_line(lines[i]));
  if (const auto ms = parse_number(field_of(fields, "lag"), longest_lag_ms))
    report.lag = milliseconds(static_cast<std::int64_t>(*ms));
  report.version = parse_version(field_of(fields, "version")).value_or(DataVersion{});
  report.slots = parse_slot_list(field_of(fields, "slots")).value_or(SlotSet{});
  report.with_keys = parse_slot_list(field_of(fields, "keys")).value_or(SlotSet{});
  report.copy = static_cast<CopyKind>(
      parse_number(field_of(fields, "copy"), static_cast<std::uint64_t>(CopyKind::withheld)).value_or(0));
  report.key_count = parse_number(field_of(fields, "count"), largest_value).value_or(0);
  report.follower = NodeId::parse(field_of(fields, "follower"));
  report.is_demoted = field_of(fields, "demoted") == "1";
  report.is_starting = field_of(fields, "starting") == "1";
  report.version_in_shard = parse_version(field_of(fields, "dated")).value_or(DataVersion{});
  return report;
}

}  // namespace

std::string encode_message(const Message& message, bool with_further_fields) {
  return std::visit(
      [&](const auto& one) {
        return (with_further_fields ? std::string(fields_prefix) + fields_of(one) + '\n' : "") + body_of(one);
      },
      message);
}

std::optional<Message> decode_message(std::string_view bytes) {
  const auto fields = bytes.substr(0, bytes.starts_with(fields_prefix) ? bytes.find('\n') : 0);
  if (!fields.empty()) bytes.remove_prefix(std::min(fields.size() + 1, bytes.size()));
  if (bytes.starts_with(request_prefix))
    return decode_request(Words(bytes.substr(request_prefix.size())), fields);
  if (bytes.starts_with(report_prefix))
    return decode_report(Words(bytes.substr(report_prefix.size())), fields);
  return std::nullopt;
}

}  // namespace vswim::core::cutover
