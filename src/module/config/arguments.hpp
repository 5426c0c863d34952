// The module's own settings in one table: each entry is a swim.* config, an argument of loadmodule (without
// the prefix) and a row of docs/reference.md. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "core/engine.hpp"
#include "module/config/secrets.hpp"

namespace vswim::module {

struct OwnSettings {
  OwnSettings();  // the defaults of the table below

  std::string seeds, follow, bind, secret_file, cluster_name, migratable_modules;
  std::string sidecar, local_settings, region;
  bool ignore_managed_users = false;
  Secrets secrets;  // of swim.secret, or of the secret file
  std::int64_t lease_ttl_ms = 0, tolerated_losses = 0, core_stall_limit_ms = 0;
  std::int64_t migration_bytes_per_second = 0, shards = 0, replicas = 0;
  std::int64_t min_sync_replicas = 0, replica_max_age_ms = 0;
  bool sync_shortage_refuses = false;
  bool serve_without_majority = false;
  bool server_transactions = false;
  bool rebalance = false, drain = false;
  bool keeper = false;
  bool adaptive_lease = false;
  bool slots = false, arbiter = false;
  std::int64_t sentinel_port = 0, sentinel_announce_port = 0;
  bool slow_script_failover = false;
  bool shows_sentinel_password = false;  // It is an argument of loadmodule, and the server cannot hide it.
  std::string sentinel_name, sentinel_password, sentinel_users, sentinel_reconfig_script;
};

bool are_seeds(std::string_view text, std::string& error);
bool is_sentinel_name(std::string_view text, std::string& error);
bool is_region_name(std::string_view text, std::string& error);
bool are_followed(std::string_view text, std::string& error);
bool is_sidecar_socket(std::string_view text, std::string& error);

struct TextSetting {
  std::string OwnSettings::*value;
  bool (*valid)(std::string_view text, std::string& error) = nullptr;  // false and a sentence; none: any text
  const char* otherwise = "";
};
struct NumberSetting {
  std::int64_t OwnSettings::*value;
  std::int64_t otherwise, least, most;
  bool bytes = false;  // 10mb will do
};
struct YesNoSetting {
  bool OwnSettings::*value;
  bool otherwise;
};
struct SecretSetting {};  // a config but no argument, which MODULE LIST would show

enum class Changed { by_restart, by_config_set };

struct Setting {
  const char* name;
  std::variant<TextSetting, NumberSetting, YesNoSetting, SecretSetting> kind;
  Changed changed;
};

// The server loads them in this order: the secret after the file that makes it superfluous.
inline constexpr Setting own_settings[] = {
    {"seeds", TextSetting{&OwnSettings::seeds, are_seeds}, Changed::by_restart},
    {"follow", TextSetting{&OwnSettings::follow, are_followed}, Changed::by_restart},
    {"shards", NumberSetting{&OwnSettings::shards, 0, 0, 1'000}, Changed::by_config_set},
    {"replicas", NumberSetting{&OwnSettings::replicas, 1, 0, 10}, Changed::by_restart},
    {"rebalance", YesNoSetting{&OwnSettings::rebalance, false}, Changed::by_restart},
    {"drain", YesNoSetting{&OwnSettings::drain, false}, Changed::by_config_set},
    {"slots", YesNoSetting{&OwnSettings::slots, true}, Changed::by_restart},
    {"arbiter", YesNoSetting{&OwnSettings::arbiter, false}, Changed::by_restart},
    {"sentinel-port", NumberSetting{&OwnSettings::sentinel_port, 0, 0, 65'535}, Changed::by_restart},
    {"sentinel-announce-port", NumberSetting{&OwnSettings::sentinel_announce_port, 0, 0, 65'535},
     Changed::by_restart},
    {"sentinel-name", TextSetting{&OwnSettings::sentinel_name, is_sentinel_name, "mymaster"},
     Changed::by_restart},
    {"sentinel-password", TextSetting{&OwnSettings::sentinel_password}, Changed::by_restart},
    {"sentinel-users", TextSetting{&OwnSettings::sentinel_users}, Changed::by_restart},
    {"sentinel-reconfig-script", TextSetting{&OwnSettings::sentinel_reconfig_script}, Changed::by_restart},
    {"bind", TextSetting{&OwnSettings::bind}, Changed::by_restart},
    {"secret-file", TextSetting{&OwnSettings::secret_file}, Changed::by_restart},
    {"secret", SecretSetting{}, Changed::by_restart},
    {"cluster-name", TextSetting{&OwnSettings::cluster_name}, Changed::by_restart},
    {"local-settings", TextSetting{&OwnSettings::local_settings}, Changed::by_config_set},
    {"ignore-managed-users", YesNoSetting{&OwnSettings::ignore_managed_users, false}, Changed::by_config_set},
    {"lease-ttl-ms", NumberSetting{&OwnSettings::lease_ttl_ms, 1'000, 100, 60'000}, Changed::by_restart},
    {"adaptive-lease", YesNoSetting{&OwnSettings::adaptive_lease, false}, Changed::by_restart},
    {"tolerated-losses", NumberSetting{&OwnSettings::tolerated_losses, 2, 1, 2}, Changed::by_restart},
    {"migration-bytes-per-second",
     NumberSetting{&OwnSettings::migration_bytes_per_second, 0, 0, 1'000'000'000'000, true},
     Changed::by_config_set},
    {"migratable-modules", TextSetting{&OwnSettings::migratable_modules, nullptr, "bf,json,ReJSON,search"},
     Changed::by_config_set},
    {"min-sync-replicas", NumberSetting{&OwnSettings::min_sync_replicas, 0, 0, 10}, Changed::by_config_set},
    {"sync-shortage-refuses", YesNoSetting{&OwnSettings::sync_shortage_refuses, true},
     Changed::by_config_set},
    {"serve-without-majority", YesNoSetting{&OwnSettings::serve_without_majority, false},
     Changed::by_config_set},
    {"region", TextSetting{&OwnSettings::region, is_region_name}, Changed::by_config_set},
    {"replica-max-age-ms", NumberSetting{&OwnSettings::replica_max_age_ms, 0, 0, 86'400'000},
     Changed::by_config_set},
    {"server-transactions", YesNoSetting{&OwnSettings::server_transactions, true}, Changed::by_config_set},
    {"core-stall-limit-ms", NumberSetting{&OwnSettings::core_stall_limit_ms, 10'000, 100, 3'600'000},
     Changed::by_restart},
    {"slow-script-failover", YesNoSetting{&OwnSettings::slow_script_failover, false}, Changed::by_config_set},
    {"keeper", YesNoSetting{&OwnSettings::keeper, true}, Changed::by_restart},
    {"sidecar", TextSetting{&OwnSettings::sidecar, is_sidecar_socket}, Changed::by_restart},
};

// Pairs of name and value. False and a sentence that says what is wrong and what is allowed.
bool parse_arguments(const std::vector<std::string_view>& arguments, OwnSettings& settings,
                     std::string& error);

constexpr std::uint16_t bus_port_offset = 10'000;  // above the client port
constexpr std::string_view seed_separators = " \t,;";
bool has_credentials(std::string_view seed);  // It is a URL with a user or a password.

// Items of the form "host:port" (the client port), "host:port@busport" or "redis://host:port". An IPv6 address stands in
// brackets. Gives bus ports, and each seed once.
bool parse_seeds(std::string_view text, std::vector<std::pair<std::string, std::uint16_t>>& seeds,
                 std::string& error);

// The "host:port" items of swim.follow.
bool parse_followed(std::string_view text, std::vector<core::ServerAddress>& servers, std::string& error);

// The numeric addresses to bind the bus to, from a `bind` setting: "*" means all of them (an empty list), a
// leading "-" marks an address that may be missing and is used only when nothing else is named.
std::vector<std::string> parse_bind(std::string_view text);

}  // namespace vswim::module
