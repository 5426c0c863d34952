// What CLUSTER GETSLOTMIGRATIONS shows: every migration in which this node has had a part. No decision depends on it.
#pragma once

#include <deque>

#include "core/services/component.hpp"

namespace vswim::core {

struct MigrationRecord {
  JobId job;
  bool import = false;
  std::int64_t created_s = 0, updated_s = 0, acknowledged_s = 0;  // Unix time
  SlotSet slots{};
  NodeId source{}, target{};
  std::string state{}, message{};
  std::uint64_t remaining_bytes = 0;
  bool over = false;
  bool failed_over = false;  // The target has, meanwhile.
};

class MigrationRecords : Component {
 public:
  using Component::Component;

  MigrationRecord& of(const JobId& job, bool import);  // It adds the record if there is none.
  void update(const JobId& job, bool import, const std::string& state, const std::string& message = "");
  void acknowledge(const JobId& job, bool import) { of(job, import).acknowledged_s = now_s(); }
  void on_promotion();
  void on_demotion();
  void drop_old();
  const std::deque<MigrationRecord>& all() const { return records_; }  // newest first

 private:
  std::int64_t now_s() const { return local_.unix_ms(now_) / 1'000; }
  std::deque<MigrationRecord> records_;
};

}  // namespace vswim::core
