// The module's own settings in one table: each entry is a swim.* config, an argument of loadmodule (without
// the prefix) and a row of docs/operating.md. Pure.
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
  std::string sidecar, local_settings;
  bool ignore_managed_users = false;
  Secrets secrets;  // of swim.secret, or of the secret file
  std::int64_t lease_ttl_ms = 0, tolerated_losses = 0, core_stall_limit_ms = 0;
  std::int64_t migration_bytes_per_second = 0, shards = 0, replicas = 0;
  std::int64_t min_sync_replicas = 0;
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
  const char* meaning;  // for docs/operating.md, where a test looks for it
};

// The server loads them in this order: the secret after the file that makes it superfluous.
inline constexpr Setting own_settings[] = {
    {"seeds", TextSetting{&OwnSettings::seeds, are_seeds}, Changed::by_restart,
     "`host:port,host:port` of servers to join after a start (`host:port@busport` where `cluster-port` is "
     "set)"},
    {"follow", TextSetting{&OwnSettings::follow, are_followed}, Changed::by_restart,
     "`host:port,host:port` of another cluster, whose place this one [is to take](switching.md#in-place)"},
    {"shards", NumberSetting{&OwnSettings::shards, 0, 0, 1'000}, Changed::by_config_set,
     "new servers form a cluster of so many shards [by themselves](#a-cluster-that-forms-itself); 0: they "
     "wait for commands"},
    {"replicas", NumberSetting{&OwnSettings::replicas, 1, 0, 10}, Changed::by_restart,
     "for each shard of such a cluster"},
    {"rebalance", YesNoSetting{&OwnSettings::rebalance, false}, Changed::by_restart,
     "such a cluster gets more or fewer shards as servers come and go"},
    {"drain", YesNoSetting{&OwnSettings::drain, false}, Changed::by_config_set,
     "this server [gives up its data](scaling.md), so that it can be removed"},
    {"slots", YesNoSetting{&OwnSettings::slots, true}, Changed::by_restart,
     "no: the servers keep [one data set](one-data-set.md), and clients know of no cluster"},
    {"arbiter", YesNoSetting{&OwnSettings::arbiter, false}, Changed::by_restart,
     "this server only votes, and never takes data"},
    {"sentinel-port", NumberSetting{&OwnSettings::sentinel_port, 0, 0, 65'535}, Changed::by_restart,
     "where it [answers as a Sentinel](one-data-set.md#the-sentinel-port); 0: nowhere"},
    {"sentinel-announce-port", NumberSetting{&OwnSettings::sentinel_announce_port, 0, 0, 65'535},
     Changed::by_restart,
     "the port that clients use to reach the Sentinel port, if it differs from `swim.sentinel-port`"},
    {"sentinel-name", TextSetting{&OwnSettings::sentinel_name, is_sentinel_name, "mymaster"},
     Changed::by_restart, "the name that clients ask for there"},
    {"sentinel-password", TextSetting{&OwnSettings::sentinel_password}, Changed::by_restart, "of that port"},
    {"sentinel-users", TextSetting{&OwnSettings::sentinel_users}, Changed::by_restart,
     "the ACL users of this server that may log in there, separated by commas"},
    {"sentinel-reconfig-script", TextSetting{&OwnSettings::sentinel_reconfig_script}, Changed::by_restart,
     "a program that is run when the primary changes"},
    {"bind", TextSetting{&OwnSettings::bind}, Changed::by_restart,
     "addresses of the cluster bus; default: those of the server"},
    {"secret-file", TextSetting{&OwnSettings::secret_file}, Changed::by_restart,
     "file with [the cluster secret](security.md#the-cluster-secret)"},
    {"secret", SecretSetting{}, Changed::by_restart, "the secret itself, instead of a file"},
    {"cluster-name", TextSetting{&OwnSettings::cluster_name}, Changed::by_restart,
     "nodes with another name stay out; needs a secret"},
    {"local-settings", TextSetting{&OwnSettings::local_settings}, Changed::by_config_set,
     "settings for which this server [keeps its own value](configuration.md#exceptions), separated by "
     "commas"},
    {"ignore-managed-users", YesNoSetting{&OwnSettings::ignore_managed_users, false}, Changed::by_config_set,
     "this server ignores the users from `SWIM.ALL`, which is [the way back from a "
     "lockout](configuration.md#after-a-lockout)"},
    {"lease-ttl-ms", NumberSetting{&OwnSettings::lease_ttl_ms, 1'000, 100, 60'000}, Changed::by_restart,
     "a primary without contact serves for so long; the loss of a machine costs a little more"},
    {"adaptive-lease", YesNoSetting{&OwnSettings::adaptive_lease, false}, Changed::by_restart,
     "while a shard's servers are punctual, its lease is [down to a quarter of that](#a-shorter-lease)"},
    {"tolerated-losses", NumberSetting{&OwnSettings::tolerated_losses, 2, 1, 2}, Changed::by_restart,
     "how many voters a shard may lose [at the same moment](#how-many-servers-may-fail); the same on all "
     "nodes"},
    {"migration-bytes-per-second",
     NumberSetting{&OwnSettings::migration_bytes_per_second, 0, 0, 1'000'000'000'000, true},
     Changed::by_config_set, "limit for MIGRATESLOTS from this node, e.g. `10mb`; 0: none"},
    {"migratable-modules", TextSetting{&OwnSettings::migratable_modules, nullptr, "bf,json,ReJSON,search"},
     Changed::by_config_set,
     "other modules that are [safe during slot migrations](modules.md#moving-slots), separated by "
     "commas"},
    {"min-sync-replicas", NumberSetting{&OwnSettings::min_sync_replicas, 0, 0, 10}, Changed::by_config_set,
     "replies wait until so many replicas [have the data](applications.md#replies-that-survive-a-failover)"},
    {"sync-shortage-refuses", YesNoSetting{&OwnSettings::sync_shortage_refuses, true}, Changed::by_config_set,
     "with fewer replicas than that: refuse writes (NOREPLICAS), or go on with those that are there"},
    {"serve-without-majority", YesNoSetting{&OwnSettings::serve_without_majority, false},
     Changed::by_config_set,
     "a shard that has lost most of its voters [goes on](recovering.md#wait-or-serve), and writes may be "
     "dropped; no: it waits"},
    {"server-transactions", YesNoSetting{&OwnSettings::server_transactions, true}, Changed::by_config_set,
     "the server [runs transactions](applications.md#transactions); with `no`, the module does, using only "
     "the module API"},
    {"core-stall-limit-ms", NumberSetting{&OwnSettings::core_stall_limit_ms, 10'000, 100, 3'600'000},
     Changed::by_restart,
     "a command may keep the server busy for so long; then its client is disconnected and a replica takes "
     "over"},
    {"slow-script-failover", YesNoSetting{&OwnSettings::slow_script_failover, false}, Changed::by_config_set,
     "with `yes`, `swim.core-stall-limit-ms` also applies to [scripts](recovering.md#a-script-never-ends)"},
    {"keeper", YesNoSetting{&OwnSettings::keeper, true}, Changed::by_restart,
     "a helper process tells the others [at once](recovering.md#a-server-dies) when the server has died, and "
     "votes in its place"},
    {"sidecar", TextSetting{&OwnSettings::sidecar, is_sidecar_socket}, Changed::by_restart,
     "the socket of a keeper that runs [outside the server's container or "
     "unit](recovering.md#a-container-dies)"},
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
