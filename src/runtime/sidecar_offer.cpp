#include "runtime/sidecar_offer.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>

#include "base/text.hpp"
#include "runtime/keeper_memory.hpp"
#include "wire/version.hpp"

namespace vswim::runtime {

namespace {

enum Field : std::uint8_t {
  release,
  network,
  folder,
  directory,
  state_file,
  bind,
  bus_port,
  announced_ip,
  announced_port,
  cluster_name,
  lease_ttl_ms,
  adaptive_lease,
  stall_limit_ms,
  tolerated_losses,
  field_count
};

std::string this_release() {
  const auto text = [](wire::Version version) {
    return std::to_string(version.major) + "." + std::to_string(version.minor);
  };
  return VSWIM_VERSION "/" + text(wire::packet_version()) + "/" + text(wire::file_version()) + "/" +
         std::to_string(KeeperMemory::format);
}

// It is the same under every mount, and empty if there is no such file.
std::string identity_of(const std::string& path) {
  struct stat found {};
  if (::stat(path.c_str(), &found) != 0) return "";
  return std::to_string(found.st_dev) + ":" + std::to_string(found.st_ino);
}

std::string this_network() { return identity_of("/proc/self/ns/net"); }

// The state file may be a link, or may not exist yet.
std::string state_folder(const NodeSettings& settings) {
  std::error_code ignored;
  const auto path = std::filesystem::path(settings.directory) / settings.state_file;
  return std::filesystem::weakly_canonical(path, ignored).parent_path();
}

std::optional<NodeSettings> settings_in(const std::vector<std::string_view>& fields) {
  if (fields.size() != field_count) return std::nullopt;
  bool valid = true;
  const auto number = [&](Field field, std::uint64_t least, std::uint64_t most) {
    const auto value = parse_number(fields[field], most).value_or(most + 1);
    valid = valid && value >= least && value <= most;
    return static_cast<std::int64_t>(value);
  };
  NodeSettings settings;
  settings.directory = fields[directory];
  settings.state_file = fields[state_file];
  for (const auto ip : split_words(fields[bind])) settings.bind.emplace_back(ip);
  settings.bus_port = static_cast<std::uint16_t>(number(bus_port, 1, UINT16_MAX));
  const auto port = static_cast<std::uint16_t>(number(announced_port, 0, UINT16_MAX));
  settings.provider.advertised = Address::parse(fields[announced_ip], port).value_or(Address{{}, port});
  settings.cluster_name = fields[cluster_name];
  auto& log = settings.provider.shard_log;
  log.lease_ttl = milliseconds(number(lease_ttl_ms, 1, INT32_MAX));
  log.adaptive_lease = number(adaptive_lease, 0, 1) == 1;
  log.core_stall_limit = milliseconds(number(stall_limit_ms, 1, INT32_MAX));
  log.tolerated_losses = static_cast<std::size_t>(number(tolerated_losses, 1, 2));
  if (!valid) return std::nullopt;
  return settings;
}

}  // namespace

std::string make_offer(const NodeSettings& settings) {
  const auto& log = settings.provider.shard_log;
  std::array<std::string, field_count> fields;
  fields[release] = this_release();
  fields[network] = this_network();
  fields[folder] = identity_of(state_folder(settings));
  fields[directory] = settings.directory;
  fields[state_file] = settings.state_file;
  for (const auto& ip : settings.bind) fields[bind] += ip + ' ';
  fields[bus_port] = std::to_string(settings.bus_port);
  fields[announced_ip] = settings.provider.advertised.ip_text();
  fields[announced_port] = std::to_string(settings.provider.advertised.port);
  fields[cluster_name] = settings.cluster_name;
  fields[lease_ttl_ms] = std::to_string(log.lease_ttl.ms());
  fields[adaptive_lease] = log.adaptive_lease ? "1" : "0";
  fields[stall_limit_ms] = std::to_string(log.core_stall_limit.ms());
  fields[tolerated_losses] = std::to_string(log.tolerated_losses);
  std::string offer;
  for (const auto& field : fields) offer += field + '\0';
  offer.pop_back();
  return offer;
}

std::optional<NodeSettings> accept_offer(std::string_view offer, std::string& refusal) {
  const auto refuse = [&](const std::string& why) {
    refusal = why;
    return std::nullopt;
  };
  const auto fields = split(offer, '\0');
  if (fields.empty() || fields[release] != this_release())
    return refuse("the sidecar is of another release (" + this_release() + ") than the server's module");
  auto settings = settings_in(fields);
  if (!settings) return refuse("the sidecar cannot read the server's settings");
  if (fields[network].empty() || fields[network] != this_network())
    return refuse("the sidecar is not in the server's network namespace");
  const auto path = state_folder(*settings);
  if (fields[folder].empty() || fields[folder] != identity_of(path))
    return refuse("the sidecar does not have the server's folder at " + settings->directory);
  if (::access(path.c_str(), W_OK) != 0 && errno == EROFS)
    return refuse("the sidecar has " + path + " on a read-only mount");
  return settings;
}

}  // namespace vswim::runtime
