#include "core/migration/migration_records.hpp"

#include "base/note.hpp"

namespace vswim::core {

MigrationRecord& MigrationRecords::of(const JobId& job, bool import) {
  const auto found =
      std::ranges::find_if(records_, [&](const auto& one) { return one.job == job && one.import == import; });
  return found != records_.end()
             ? *found
             : records_.emplace_front(MigrationRecord{job, import, now_s(), now_s(), now_s()});
}

void MigrationRecords::update(const JobId& job, bool import, const std::string& state,
                              const std::string& message) {
  auto& record = of(job, import);
  if (record.over) return;
  record.message = message;
  record.updated_s = now_s();
  record.over = state == "success" || state == "failed" || state == "cancelled";
  if (std::exchange(record.state, state) == state) return;
  out_.note(record.over ? NoteLevel::notice : NoteLevel::info,
            std::string(import ? "import" : "export") + " of slots " + slots_text(record.slots) + " (" +
                job.hex().substr(0, 8) + "): " + state + (message.empty() ? "" : ", " + message));
}

// An export may have ended while this node did not serve. It has failed if its slots are here, unless they have come back since.
void MigrationRecords::on_promotion() {
  for (const auto& record : records_) {
    // After a takeover, the new log does not have the imports of the old one.
    if (record.state == "occurring-on-primary" && !log_.imports().contains(record.job))
      update(record.job, true, (record.slots & ~log_.slots().owned()).none() ? "success" : "failed");
    if (record.import || record.over || log_.exports().contains(record.job)) continue;
    const bool has_stayed =
        (record.slots & log_.slots().owned()).any() && std::ranges::none_of(records_, [&](const auto& other) {
          return other.import && other.created_s >= record.created_s && (other.slots & record.slots).any();
        });
    update(record.job, false, has_stayed ? "failed" : "success", has_stayed ? "the target gave up" : "");
  }
}

void MigrationRecords::on_demotion() {
  for (const auto& record : records_) {
    if (!record.import)
      update(record.job, false, "failed", "Slots are no longer owned by myself: the shard has a new primary");
  }
}

void MigrationRecords::drop_old() {
  std::size_t kept = 0;
  std::erase_if(records_,
                [&](const auto& one) { return one.over && ++kept > settings_.migration_records_max; });
}

}  // namespace vswim::core
