#include "module/config/settings.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <vector>

#include "base/text.hpp"
#include "core/protocol/info.hpp"
#include "module/config/bind_names.hpp"
#include "module/config/configuration_file.hpp"
#include "module/config/replication_login.hpp"
#include "module/config/tls_settings.hpp"
#include "module/config/warnings.hpp"
#include "module/keyspace/plain_strings.hpp"
#include "module/server_api/releases.hpp"
#include "module/server_api/users.hpp"
#include "runtime/replace_file.hpp"
#include "runtime/state_file.hpp"
#include "sentinel/settings.hpp"

namespace vswim::module {
namespace {

constexpr const char* sync_delay = "repl-diskless-sync-delay";
constexpr const char* backlog_ttl = "repl-backlog-ttl";

std::string text_of(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

// What the files of Sentinel's users say counts in a set, unless a cluster-* setting says otherwise.
void add_replica_settings(const ServerSettings& server, core::Settings& settings) {
  const auto priority = static_cast<std::uint32_t>(server.number("replica-priority", settings.priority));
  settings.replica_no_failover |= priority == 0;
  if (priority != 0) settings.priority = priority;
  settings.is_announced = server.text("replica-announced") != "no";
  for (auto* host : {&settings.announce_client_ipv4, &settings.announce_client_ipv6}) {
    if (host->empty() && settings.announce_ip.empty()) *host = server.text("replica-announce-ip");
  }
  const bool tls = settings.tls_replication;
  auto& port = tls ? settings.announce_client_tls_port : settings.announce_client_port;
  if (port == 0 && (tls ? settings.announce_tls_port : settings.announce_port) == 0)
    port = static_cast<std::uint16_t>(server.number("replica-announce-port", 0));
}

std::optional<sentinel::Stream> secure_stream(ssl_ctx_st& context, int socket) {
  const auto tls = std::make_shared<runtime::TlsSocket>();
  if (!tls->accept(socket, context)) return std::nullopt;
  const auto moved = [](const runtime::Transfer& tried) {
    return sentinel::Stream::Moved{tried.bytes, tried.wait};
  };
  return sentinel::Stream{[=](std::string_view bytes) { return moved(tls->send(bytes)); },
                          [=](char* into, std::size_t size) { return moved(tls->receive(into, size)); }};
}

// The files are read here, on the main thread, and anew after each CONFIG SET.
decltype(sentinel::Settings::tls) sentinel_tls(const ServerSettings& server, const Log& log) {
  if (server.number("tls-port", 0) == 0) return nullptr;
  std::string error;
  if (const auto context = runtime::tls_server_context(tls_as_server(server), error))
    return [context](int socket) { return secure_stream(*context, socket); };
  log.warning("swim.sentinel-port cannot use the server's TLS settings: " + error);
  return nullptr;
}

sentinel::User sentinel_user(const Api& api, std::string_view name) {
  Strings words(api);
  words.add(name);
  sentinel::User result;
  for (const auto& rule : rules_of(api, words.data()[0])) {
    result.needs_no_password |= rule == "nopass";
    if (rule.starts_with('#')) result.password_hashes.push_back(rule.substr(1));
  }
  result.may_fail_over = may_run(api, name, {"failover"}).value_or(false);
  return result;
}

std::shared_ptr<const sentinel::Settings> for_sentinel(const Settings& all, const Log& log) {
  const auto& own = all.own;
  if (own.sentinel_port == 0 && own.sentinel_reconfig_script.empty()) return nullptr;
  // Once, as the port stays where it is. A name that is left is refused when it is opened.
  static const auto bind = [&] {
    auto addresses = parse_bind(all.server().text("bind"));
    std::string error;
    resolve_bind(addresses, error);
    return addresses;
  }();
  constexpr std::int64_t share = 4;  // the descriptors are the server's, too
  const auto connections = std::max<std::int64_t>(all.server().number("maxclients", 0) / share, 1);
  // The server loads its users after its modules. Until then nobody gets in.
  auto users = all.sentinel_users();
  for (const auto name : split_words(own.sentinel_users)) users.try_emplace(std::string(name));
  return std::make_shared<sentinel::Settings>(sentinel::Settings{
      all.for_core(), bind, own.sentinel_name, own.sentinel_password, own.sentinel_reconfig_script,
      all.server().yes("protected-mode"), static_cast<std::size_t>(connections),
      sentinel_tls(all.server(), log),
      std::filesystem::path(all.server().text("dir")) / (all.state_file() + ".primary"), std::move(users)});
}

}  // namespace

void Settings::read_server() {
  const std::string directory(server_.text("dir"));
  server_ = ServerSettings::read(api_, ctx_);
  if (server_.text("dir") != directory) keep_state_in_reach(directory);
  keep_backlog();
  prevent_throttling();
  read_users();
}

core::Settings Settings::for_core() const {
  const int version = api_.GetServerVersion ? api_.GetServerVersion() : 0;  // 0x00MMmmpp
  auto settings =
      server_.core_settings(bus_port_, milliseconds(own.lease_ttl_ms),
                            std::to_string(version >> 16) + "." + std::to_string(version >> 8 & 0xff) + "." +
                                std::to_string(version & 0xff));
  settings.takes_strings = writes_plain_strings(api_);
  settings.tells_link = settings.names_keys = settings.takes_wishes = true;
  settings.clear_bus = server_.yes("tls-cluster") && own.secrets.empty();
  settings.has_secret = !own.secrets.empty();
  settings.ignores_managed_users = own.ignore_managed_users;
  settings.migration_bytes_per_second = own.migration_bytes_per_second;
  settings.serve_without_majority = own.serve_without_majority;
  settings.core_stall_limit = milliseconds(own.core_stall_limit_ms);
  settings.shards = own.shards;
  settings.replicas = own.replicas;
  settings.drain = own.drain;
  settings.region = lower_case(own.region);
  settings.knows_regions = true;
  settings.replica_max_age = milliseconds(own.replica_max_age_ms);
  settings.rebalance = own.rebalance;
  std::string error;  // checked when the setting was made
  parse_followed(own.follow, settings.follow, error);
  settings.cluster_name = own.cluster_name;
  settings.slots = own.slots;
  if (!own.slots) add_replica_settings(server_, settings);
  settings.arbiter = own.arbiter;
  const auto by_server =
      server_.number("min-replicas-max-lag", 0) == 0 ? 0 : server_.number("min-replicas-to-write", 0);
  settings.confirming_replicas =
      static_cast<std::uint64_t>(own.sync_shortage_refuses ? own.min_sync_replicas : 0);
  settings.replicas_needed = std::max(static_cast<std::uint64_t>(by_server), settings.confirming_replicas);
  settings.seeds = split_words(own.seeds, seed_separators).empty() ? 0 : core::Settings::unknown_seeds;
  settings.is_no_seed = settings.seeds != 0 && (!seed_lookup_ || seed_lookup_->omits_this_server);
  settings.warnings = warnings_;
  if (!sidecar_warning_.empty()) settings.warnings.push_back(sidecar_warning_);
  settings.modules = module_names();
  for (const auto& other : modules_) {
    if (other.finds_cluster) settings.modules_in_cluster.push_back(other.plain_name());
  }
  settings.migration_obstacle = migration_obstacle();
  if (own.rebalance && own.slots && !settings.migration_obstacle.empty())
    settings.warnings.push_back("swim.rebalance moves no slots: " + settings.migration_obstacle);
  if (replication_login_fails_)
    settings.warnings.emplace_back(
        "this server would refuse its own primaryauth (masterauth), so it may be unable to log in as a "
        "replica");
  if (seed_lookup_) {
    settings.seeds = seed_lookup_->servers;
    if (!seed_lookup_->failures.empty())
      settings.warnings.push_back("swim.seeds: no address for " + seed_lookup_->failures);
  }
  settings.announce_sentinel_port = static_cast<std::uint16_t>(own.sentinel_announce_port);
  settings.sentinel_port = static_cast<std::uint16_t>(own.sentinel_port);
  return settings;
}

Address Settings::announced_bus() const {
  const auto announced = static_cast<std::uint16_t>(server_.number("cluster-announce-bus-port", 0));
  const std::uint16_t port = announced != 0 ? announced : bus_port_;
  return Address::parse(server_.text("cluster-announce-ip"), port).value_or(Address{{}, port});
}

runtime::NodeSettings Settings::for_node() const {
  runtime::NodeSettings settings;
  auto& provider = settings.provider;
  provider.shard_log.lease_ttl = milliseconds(own.lease_ttl_ms);
  provider.shard_log.adaptive_lease = own.adaptive_lease;
  provider.shard_log.core_stall_limit = milliseconds(own.core_stall_limit_ms);
  provider.shard_log.tolerated_losses = static_cast<std::size_t>(own.tolerated_losses);
  provider.advertised = announced_bus();
  settings.directory = server_.text("dir");
  settings.state_file = state_file();
  settings.bind = parse_bind(own.bind.empty() ? server_.text("bind") : std::string_view(own.bind));
  settings.bus_port = bus_port_;
  std::string error;  // checked when the setting was made
  parse_seeds(own.seeds, settings.seeds, error);
  settings.keyring = own.secrets.keyring();
  settings.cluster_name = own.cluster_name;
  settings.sentinel = for_sentinel(*this, log_);
  return settings;
}

std::string Settings::state_file() const {
  const std::string_view file = server_.text("cluster-config-file");
  return std::string(file.empty() ? "nodes.conf" : file) + ".swim";
}

std::string Settings::dump_path() const {
  return std::filesystem::path(server_.text("dir")) / server_.text("dbfilename");
}

// The server runs its event loop in a script only after busy-reply-threshold, and never if that is 0. Until then the script cannot be
// told from a hang.
Duration Settings::script_silence() const {
  constexpr Duration without_threshold = seconds(30);  // Sentinel's default for down-after-milliseconds
  const auto threshold = server_.number("busy-reply-threshold", 0);
  if (own.slow_script_failover || (threshold != 0 && threshold < own.core_stall_limit_ms)) return {};
  constexpr std::int64_t year_ms = 365LL * 24 * 3'600'000;  // The setting may be too large for a Duration.
  return threshold == 0 ? without_threshold : milliseconds(std::min(threshold, year_ms));
}

// CONFIG SET dir: the state stays where it is, for a start from either folder.
void Settings::keep_state_in_reach(const std::string& former_directory) const {
  const std::string directory(server_.text("dir"));
  if (const auto error = runtime::StateFile::link(former_directory, directory, state_file()); !error.empty())
    log_.warning("dir has changed to " + directory +
                 ", and the next start may not find this node's state file there: " + error);
}

std::vector<std::string> Settings::module_names() const {
  std::vector<std::string> names{module_name};
  for (const auto& other : modules_) names.push_back(other.plain_name());
  return names;
}

std::string Settings::migration_obstacle() const {
  const auto allowed = split_words(own.migratable_modules);
  for (const auto& other : modules_) {
    const auto is_its_name = [&](std::string_view name) { return equal_ignoring_case(name, other.name); };
    if (!other.is_unsafe_to_migrate || std::ranges::any_of(allowed, is_its_name)) continue;
    return "the module '" + other.name +
           "' may write to keys that its commands do not name, and a migration would lose these writes. "
           "If it does not, add it to swim.migratable-modules; otherwise use valkey-cli --cluster reshard";
  }
  return "";
}

std::string Settings::configuration_path() const {
  const Reply server(api_, api_.Call(ctx_, "INFO", "c", "server"));
  return std::string(core::info_value(server.text(), "config_file"));
}

bool Settings::read_users() {
  sentinel::Users users;
  for (const auto name : split_words(own.sentinel_users)) users.emplace(name, sentinel_user(api_, name));
  const ReplicationLogin login{std::string(server_.text("primaryuser")),
                               std::string(server_.text("primaryauth"))};
  const bool fails = refuses_login(api_, server_, login, login.user(), !modules_.empty());
  const bool login_changed = std::exchange(replication_login_fails_, fails) != fails;
  return std::exchange(sentinel_users_, users) != users || login_changed;
}

void Settings::check_configuration() {
  warnings_ = configuration_warnings(own, text_of(configuration_path()), server_.client_port(), bus_port_);
  if (!is_tested_release(api_))
    warnings_.emplace_back(
        "the module is not tested on this release of the server; the tested ones are Valkey 8.0 to 9.1");
  for (const auto& warning : warnings_) log_.warning(warning);
}

// Without a backlog a primary's offset stands still and its dumps name no history, so a stale replica could not be told from a
// current one.
void Settings::keep_backlog() const {
  if (server_.number(backlog_ttl, 0) == 0) return;
  const Reply set(api_, api_.Call(ctx_, "CONFIG", "ccc", "SET", backlog_ttl, "0"));
}

// Valkey 9.2 runs a throttled write without showing it to the filter again, and its slot may have left by then.
void Settings::prevent_throttling() const {
  constexpr const char* throttling = "repl-throttling-enabled";
  if (!server_.yes(throttling)) return;
  const Reply set(api_, api_.Call(ctx_, "CONFIG", "ccc", "SET", throttling, "no"));
  log_.warning(
      "repl-throttling-enabled is set to no, because a delayed write could run after its slot has moved");
}

void Settings::shorten_sync_delay() {
  constexpr int server_default_seconds = 5;
  const std::string path = configuration_path();
  const std::string configuration = path.empty() ? std::string() : text_of(path);
  chose_sync_delay_ = server_.number(sync_delay, server_default_seconds) == server_default_seconds &&
                      without_settings(configuration, {sync_delay}) == configuration;
  if (chose_sync_delay_) {
    const Reply set(api_, api_.Call(ctx_, "CONFIG", "ccc", "SET", sync_delay, "0"));
  }
}

void Settings::clean_configuration_file() const {
  const std::string path = configuration_path();
  const std::string text = text_of(path);
  std::vector<std::string_view> not_ours{"replicaof", "slaveof", backlog_ttl};
  if (chose_sync_delay_ && ServerSettings::read(api_, ctx_).number(sync_delay, 0) == 0)
    not_ours.push_back(sync_delay);
  const std::string cleaned = with_own_module_first(without_settings(text, not_ours));
  if (cleaned == text) return;
  if (!runtime::replace_file(path, cleaned, runtime::Lasts::power_loss))
    log_.warning("CONFIG REWRITE left this module's settings in " + path + "; a replicaof there is ignored");
}

}  // namespace vswim::module
