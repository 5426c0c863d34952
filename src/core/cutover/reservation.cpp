#include "core/cutover/reservation.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "core/protocol/reply.hpp"
#include "core/registers/cutover_records.hpp"

namespace vswim::core::cutover {

namespace {

constexpr const char* reserving_name = "swim-takeover";

// The argument is a line of CLIENT LIST.
bool holds_reservation(std::string_view client) {
  constexpr std::uint64_t longest_idle_s = 10;
  return field_of(client, "name") == reserving_name &&
         parse_number(field_of(client, "idle"), longest_idle_s).has_value();
}

}  // namespace

ServerCommands reservation() {
  return {{"CLIENT", "SETNAME", reserving_name}, {"CLIENT", "LIST", "TYPE", "normal"}};
}

bool is_reserved_by_another(const ServerResponse& response) {
  if (!response.is_complete(2)) return false;
  const int own = reply_error(response.replies[0]).empty() ? 1 : 0;
  return std::ranges::count_if(split(reply_text(response.replies[1]), '\n'), holds_reservation) > own;
}

std::vector<std::string> end_of_reservation() { return {"CLIENT", "SETNAME", ""}; }

}  // namespace vswim::core::cutover
