#include "core/registers/data_version.hpp"

#include <limits>

#include "base/mutation.hpp"
#include "base/text.hpp"

namespace vswim::core {

namespace {

constexpr std::string_view final_word = "final";

// A term has one primary, whose offset keeps growing even if it renames its history.
bool share_a_stream(const DataVersion& a, const DataVersion& b) {
  return (!a.history.empty() && a.history == b.history) || (a.term != 0 && a.term == b.term);
}

Age age_in_stream(const DataVersion& copy, const DataVersion& other) {
  if (copy.offset > other.offset && !other.final) return Age::newer;
  if (copy.offset < other.offset && !copy.final) return Age::older;
  return Age::equal;
}

Age order_of(const DataVersion& copy, const DataVersion& other) {
  if (!copy.known() || !other.known() || copy.history.empty() != other.history.empty()) return Age::unknown;
  if (share_a_stream(copy, other)) return age_in_stream(copy, other);
  if (copy.term == 0 || other.term == 0) return Age::unknown;
  return copy.term > other.term ? Age::newer : Age::older;
}

}  // namespace

Age compare(const DataVersion& copy, const DataVersion& other, const DataVersion& origin) {
  if (!VSWIM_RULE(newest_copy)) return Age::unknown;
  const Age age = order_of(copy, other);
  const bool went_further = share_a_stream(copy, origin) && order_of(copy, origin) == Age::newer;
  return age == Age::older && went_further ? Age::diverged : age;
}

std::string version_text(const DataVersion& version) {
  std::string text =
      version.history + ':' + std::to_string(version.term) + ':' + std::to_string(version.offset);
  return version.final ? text.append(":").append(final_word) : text;
}

std::optional<DataVersion> parse_version(std::string_view text) {
  constexpr std::size_t history_length_max = 64;
  constexpr std::uint64_t largest = std::numeric_limits<std::int64_t>::max();
  const auto parts = split(text, ':');
  const bool final = parts.size() == 4 && parts[3] == final_word;
  if ((parts.size() != 3 && !final) || !plain_name(parts[0], history_length_max)) return std::nullopt;
  const auto term = parse_number(parts[1], largest);
  const auto offset = parse_number(parts[2], largest);
  if (!term || !offset || *offset == 0) return std::nullopt;
  return DataVersion{std::string(parts[0]), *term, *offset, final};
}

}  // namespace vswim::core
