// The id of a slot migration, and the registers that the logs of its two shards keep.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "core/registers/slot_ranges.hpp"

namespace vswim::core {

using JobId = Id<struct JobTag, 20>;

// The id of a migration that no user has asked for begins with zeros. So both shards can tell, also after a failover.
constexpr std::size_t automatic_job_zeros = 4;
inline JobId as_automatic(JobId job) {
  std::fill_n(job.bytes.begin(), automatic_job_zeros, 0);
  return job;
}
inline bool is_automatic(const JobId& job) { return job == as_automatic(job); }

// The registers that both logs keep of a migration. The source's says what is to be given to whom, and exists
// until it is over; the target's what it has taken on, and how that ended.
struct ExportRegister {
  ShardId target;
  SlotSet slots;
  bool fenced = false;
  friend bool operator==(const ExportRegister&, const ExportRegister&) = default;
};
enum class ImportStage : std::uint8_t { taking, done, abandoned };
struct ImportRegister {
  ImportStage stage = ImportStage::taking;
  std::uint64_t session = 0;  // of the newest attempt: its write stops whatever an older one still proposes
  ShardId source;
  SlotSet slots;
  friend bool operator==(const ImportRegister&, const ImportRegister&) = default;
};
std::string export_key(const JobId& job);  // "export:<job>"
std::string import_key(const JobId& job);  // "import:<job>"
std::string export_text(const ExportRegister& reg);
std::string import_text(const ImportRegister& reg);
std::optional<JobId> export_job(std::string_view key);
std::optional<JobId> import_job(std::string_view key);
std::optional<ExportRegister> parse_export(std::string_view text);
std::optional<ImportRegister> parse_import(std::string_view text);

}  // namespace vswim::core
