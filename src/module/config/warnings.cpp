#include "module/config/warnings.hpp"

#include <algorithm>
#include <set>

#include "base/text.hpp"

namespace vswim::module {
namespace {

bool has_different_lines(std::string_view file, std::string_view name) {
  std::set<std::vector<std::string_view>> values;
  for (const auto line : split_words(file, "\r\n")) {
    const auto words = split_words(line, " \t\"',;");
    if (!words.empty() && equal_ignoring_case(words.front(), name))
      values.emplace(words.begin() + 1, words.end());
  }
  return values.size() > 1;
}

// Which of this server's other ports the seeds name, if none of them names its client port.
std::string mistaken_port(const OwnSettings& own, std::uint16_t client_port, std::uint16_t bus_port) {
  constexpr std::int64_t usual_sentinel_port = 26'379;
  std::vector<std::pair<std::string, std::uint16_t>> seeds;
  std::string error;
  parse_seeds(own.seeds, seeds, error);
  const auto names = [&](std::int64_t port) {
    return std::ranges::any_of(seeds,
                               [&](const auto& seed) { return seed.second == port + bus_port_offset; });
  };
  if (names(client_port)) return "";
  if (names(bus_port)) return std::to_string(bus_port) + ", which is the port of the cluster bus";
  const auto sentinel_port = own.sentinel_port != 0 ? own.sentinel_port : usual_sentinel_port;
  return names(sentinel_port) ? std::to_string(sentinel_port) + ", which is a Sentinel port" : "";
}

}  // namespace

std::vector<std::string> configuration_warnings(const OwnSettings& own, std::string_view file,
                                                std::uint16_t client_port, std::uint16_t bus_port) {
  std::vector<std::string> warnings;
  if (const auto port = mistaken_port(own, client_port, bus_port); !port.empty())
    warnings.push_back("swim.seeds names port " + port + "; name the ports that clients use, such as " +
                       std::to_string(client_port));
  if (has_different_lines(file, "swim.seeds"))
    warnings.emplace_back(
        "swim.seeds is given more than once, and only the last line counts; put all servers on one line");
  if (std::ranges::any_of(split_words(own.seeds, seed_separators), has_credentials))
    warnings.emplace_back(
        "swim.seeds contains a user or a password, which is not used and which CONFIG GET shows; remove it");
  if (own.sentinel_password.find(" #") != std::string::npos)
    warnings.emplace_back(
        "swim.sentinel-password contains \" #\", so a comment on its line may have become part of the "
        "password");
  if (!own.sidecar.empty() && !own.keeper)
    warnings.emplace_back("swim.sidecar has no effect, because swim.keeper is no");
  if (own.shows_sentinel_password)
    warnings.emplace_back(
        "sentinel-password is given after loadmodule, and this server shows that to every user in HELLO; use "
        "the setting "
        "swim.sentinel-password instead");
  return warnings;
}

}  // namespace vswim::module
