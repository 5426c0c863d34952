#include "core/registers/cutover_records.hpp"

#include "base/text.hpp"

namespace vswim::core::cutover {

namespace {

constexpr std::string_view begun_word = "TAKING", complete_word = "TAKEN";

std::optional<FollowedShard> parse_shard(std::string_view address, std::string_view slot_list) {
  const auto primary = parse_address(address);
  const auto slots = parse_slot_list(slot_list);
  if (!primary || !slots) return std::nullopt;
  return FollowedShard{*primary, *slots};
}

}  // namespace

std::string record_text(const CutoverRecord& record) {
  const auto& [primary, slots] = record.source;
  return std::string(record.is_complete ? complete_word : begun_word) + " " + primary.host + " " +
         std::to_string(primary.port) + " " + slots_text(slots, slot_count);
}

std::optional<CutoverRecord> parse_cutover_record(std::string_view text) {
  const auto words = split(text, ' ');
  if (words.size() != 4 || (words[0] != begun_word && words[0] != complete_word)) return std::nullopt;
  const auto shard = parse_shard(std::string(words[1]) + ":" + std::string(words[2]), words[3]);
  if (!shard) return std::nullopt;
  return CutoverRecord{*shard, words[0] == complete_word};
}

std::string record_text(const SourceRecord& record) {
  return "servers=" + addresses_text(record.servers) +
         (record.followed ? followed_fields(*record.followed) : "") +
         (record.has_rejected_writes ? " rejected=1" : "") + " refused=" + record.refused_history +
         " retired=" + addresses_text(record.retired) + (record.has_served ? " served=1" : "") +
         " generation=" + std::to_string(record.generation) + " unfenced=" + addresses_text(record.unfenced) +
         " run=" + record.run_id;
}

SourceRecord parse_source_record(std::string_view text) {
  const auto addresses = [&](std::string_view name) {
    return parse_addresses(field_of(text, name)).value_or(std::vector<ServerAddress>{});
  };
  return {parse_followed_fields(text),
          addresses("servers"),
          field_of(text, "rejected") == "1",
          std::string(field_of(text, "refused")),
          addresses("retired"),
          field_of(text, "served") == "1",
          parse_number(field_of(text, "generation"), UINT32_MAX).value_or(0),
          addresses("unfenced"),
          std::string(field_of(text, "run"))};
}

std::string followed_fields(const FollowedShard& followed) {
  return " primary=" + followed.primary.text() + " slots=" + slots_text(followed.slots, slot_count);
}

std::optional<FollowedShard> parse_followed_fields(std::string_view fields) {
  return parse_shard(field_of(fields, "primary"), field_of(fields, "slots"));
}

}  // namespace vswim::core::cutover
