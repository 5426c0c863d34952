#include "core/data_version.hpp"

#include "base/mutation.hpp"

namespace vswim::core {

namespace {

Age age_by(std::uint64_t own, std::uint64_t other) {
  if (own == other) return Age::equal;
  return own > other ? Age::newer : Age::older;
}

}  // namespace

Age compare(const DataVersion& copy, const DataVersion& other) {
  if (!VSWIM_RULE(newest_copy)) return Age::unknown;
  if (!copy.known() || !other.known() || copy.history.empty() != other.history.empty()) return Age::unknown;
  const bool dumps = !copy.history.empty();
  if (dumps && copy.history == other.history) return age_by(copy.offset, other.offset);
  if (copy.term == 0 || other.term == 0) return Age::unknown;
  // A term has one primary, whose offset keeps growing even if it renames its history.
  return copy.term == other.term ? age_by(copy.offset, other.offset) : age_by(copy.term, other.term);
}

bool supersedes(const DataVersion& copy, const DataVersion& other) {
  return compare(copy, other) == Age::newer && (!copy.history.empty() || copy.term != other.term);
}

}  // namespace vswim::core
