// What SWIM.FOLLOW reports: whether a cutover would succeed now, what it still needs, and which server follows which primary.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "core/cutover/cutover.hpp"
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

Readiness assess(const Machine& m, const Reports& reports);
std::string readiness_text(const Readiness& readiness);
std::string readiness_json(const Readiness& readiness);

}  // namespace vswim::core::cutover
