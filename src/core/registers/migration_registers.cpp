#include "core/registers/migration_registers.hpp"

#include <array>

#include "base/text.hpp"

namespace vswim::core {

namespace {

constexpr std::uint64_t largest_session = 18'000'000'000'000'000'000U;
constexpr std::string_view export_prefix = "export:";
constexpr std::string_view import_prefix = "import:";
constexpr std::array<std::string_view, 3> stage_names{"taking", "done", "abandoned"};

}  // namespace

std::string export_key(const JobId& job) { return std::string(export_prefix) + job.hex(); }
std::string import_key(const JobId& job) { return std::string(import_prefix) + job.hex(); }

std::optional<JobId> export_job(std::string_view key) {
  if (!key.starts_with(export_prefix)) return std::nullopt;
  return JobId::parse(key.substr(export_prefix.size()));
}

std::optional<JobId> import_job(std::string_view key) {
  if (!key.starts_with(import_prefix)) return std::nullopt;
  return JobId::parse(key.substr(import_prefix.size()));
}

std::string export_text(const ExportRegister& reg) {
  return reg.target.hex() + " " + slots_text(reg.slots, slot_count) + (reg.fenced ? " fenced" : "");
}

std::string import_text(const ImportRegister& reg) {
  return std::string(stage_names[static_cast<std::size_t>(reg.stage)]) + " " + std::to_string(reg.session) +
         " " + reg.source.hex() + " " + slots_text(reg.slots, slot_count);
}

std::optional<ExportRegister> parse_export(std::string_view text) {
  const auto fields = split(text, ' ');
  if (fields.size() < 2 || fields.size() > 3 || (fields.size() == 3 && fields[2] != "fenced"))
    return std::nullopt;
  const auto target = ShardId::parse(fields[0]);
  const auto slots = parse_slot_list(fields[1]);
  if (!target || !slots) return std::nullopt;
  return ExportRegister{*target, *slots, fields.size() == 3};
}

std::optional<ImportRegister> parse_import(std::string_view text) {
  const auto fields = split(text, ' ');
  if (fields.size() != 4) return std::nullopt;
  const auto stage = std::find(stage_names.begin(), stage_names.end(), fields[0]);
  const auto session = parse_number(fields[1], largest_session);
  const auto source = ShardId::parse(fields[2]);
  const auto slots = parse_slot_list(fields[3]);
  if (stage == stage_names.end() || !session || !source || !slots) return std::nullopt;
  return ImportRegister{static_cast<ImportStage>(stage - stage_names.begin()), *session, *source, *slots};
}

}  // namespace vswim::core
