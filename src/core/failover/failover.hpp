// Who stands for primaryship: eligibility and rank, as pure arithmetic over replication offsets.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "core/core.hpp"
#include "core/engine.hpp"

namespace vswim::core {

struct Candidate {
  NodeId node;
  std::uint64_t offset = 0;
  // In its present life it was in sync with the primary that is replaced: then offsets count the same
  // history. A primary that was deposed and not yet synced may hold a higher offset of writes that nobody
  // else ever saw.
  bool synced = true;
  // Of an append-only file that it loaded, else 0. Offsets may have begun anew between two reigns.
  std::uint64_t reign = 0;
  DataVersion version{};
  std::uint32_t priority = 0;  // 0: its release does not know priorities
  friend bool operator==(const Candidate&, const Candidate&) = default;
};

// A copy that supersedes the other comes first. Otherwise: in sync before others, then the later reign where both tell one, then
// more replicated data, then the lower priority number, then the lower id. The order is the same on every node that sees the same answers.
bool stands_before(const Candidate& a, const Candidate& b);
// How many of the others stand before `self`; 0: the best.
std::uint32_t rank_of(const Candidate& self, const std::vector<Candidate>& others);
// Why not even a user can make this server the primary; empty if a user can. `has_copy`: its copy is good enough for the occasion.
std::string why_unusable(const EngineReport& engine, bool has_copy);
// Why this replica must not become primary by itself; empty when it may.
std::string why_not_stand(const EngineReport& engine, bool has_copy, const Settings& settings);

}  // namespace vswim::core
