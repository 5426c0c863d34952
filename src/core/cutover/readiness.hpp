// What SWIM.FOLLOW reports: whether a cutover would succeed now, what it still needs, and which server follows which primary.
#pragma once

#include "core/cutover/placing.hpp"
#include "core/cutover/successors.hpp"

namespace vswim::core::cutover {

struct Readiness {
  struct Row {
    std::string slots, primary;
    std::string follower{};  // It is empty if nobody follows that primary.
    bool is_linked = false;
    std::uint64_t bytes_behind = 0;
    std::optional<Duration> lag{};
  };
  bool is_complete = false;
  Duration silence{};                // of the source
  std::vector<std::string> missing;  // sentences about what a cutover still needs
  std::vector<std::string> notes;    // sentences about what will be different afterwards
  std::vector<Row> rows;
};

struct Standby {
  bool source_answers = false;
  SlotSet unfollowed;  // No server here copies these slots.
};

class Assessor : Component {
 public:
  Assessor(Services& services, const Following& following, const Placing& placing)
      : Component(services), following_(following), placing_(placing) {}
  Readiness assess(const Reports& reports) const;
  std::optional<Standby> standby() const;  // There is none unless this cluster follows another one.

 private:
  void add_source(const Reports& reports, const source::Topology& source, Readiness& result) const;

  const Following& following_;
  const Placing& placing_;
};

std::string readiness_text(const Readiness& readiness);
std::string readiness_json(const Readiness& readiness);

}  // namespace vswim::core::cutover
