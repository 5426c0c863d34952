#include "sentinel/answers.hpp"

#include <algorithm>
#include <utility>

#include "base/glob.hpp"
#include "base/text.hpp"

namespace vswim::sentinel {

namespace {

using std::to_string;
using Fields = std::initializer_list<std::pair<const char*, std::string>>;

Reply::Map with(Reply::Map map, Fields fields) {
  for (const auto& [name, value] : fields) map.entries.emplace_back(Reply::bulk(name), Reply::bulk(value));
  return map;
}

const Picture& set_of(const Question& q) { return q.port.watch.picture(); }
bool names_set(const Question& q) { return set_of(q).primary && q.words[2] == q.port.settings.name; }
std::string ms_since(const Question& q, Instant then) {
  return to_string(then == Instant{} ? 0 : (q.now - then).ms());
}

core::ServerAddress address_of(const Question& q, const Instance& instance) {
  auto address = instance.at[family_of(q.local)];
  if (address.host.empty()) address.host = q.local.ip_text();
  return address;
}

// ---- states ----

Reply::Map state(const Question& q, const Instance& instance, const std::string& name,
                 const std::string& flags) {
  const auto address = address_of(q, instance);
  const auto silent = ms_since(q, instance.heard_at);
  return with({}, {{"name", name},
                   {"ip", address.host},
                   {"port", to_string(address.port)},
                   {"runid", instance.id.is_nil() ? "" : instance.id.hex()},
                   {"flags", flags},
                   {"link-pending-commands", "0"},
                   {"link-refcount", "1"},
                   {"last-ping-sent", "0"},
                   {"last-ok-ping-reply", silent},
                   {"last-ping-reply", silent},
                   {"down-after-milliseconds", to_string(q.port.settings.server.lease_ttl.ms())}});
}

Reply::Map server_state(const Question& q, const Instance& server, const std::string& name,
                        const std::string& flags, const char* role) {
  return with(state(q, server, name, flags),
              {{"info-refresh", ms_since(q, server.heard_at)},
               {"role-reported", role},
               {"role-reported-time", ms_since(q, q.port.watch.primary_since())}});
}

Reply master(const Question& q) {
  const auto& set = set_of(q);
  const char* flags = q.port.watch.fails_over() ? "master,failover_in_progress" : "master";
  if (q.port.watch.down(q.now))
    flags = set.in_touch ? "s_down,o_down,master,disconnected" : "s_down,master,disconnected";
  return {with(server_state(q, *set.primary, q.port.settings.name, flags, "master"),
               {{"config-epoch", to_string(set.epoch)},
                {"num-slaves", to_string(set.replicas.size())},
                {"num-other-sentinels", to_string(set.sentinels.size())},
                {"quorum", to_string(set.quorum)},
                {"failover-timeout", to_string(failover_limit.ms())},
                {"parallel-syncs", to_string(std::max<std::size_t>(set.replicas.size(), 1))}})};
}

Reply masters(const Question& q) { return {set_of(q).primary ? Reply::Array{master(q)} : Reply::Array{}}; }

Reply replicas(const Question& q) {
  const auto primary = address_of(q, *set_of(q).primary);
  Reply::Array states;
  for (const auto& one : set_of(q).replicas) {
    if (one.unannounced) continue;
    const bool linked = one.has_data && !one.down && !q.port.watch.down(q.now);
    const char* flags = one.down ? "s_down,slave,disconnected" : "slave";
    states.push_back({with(server_state(q, one, replica_name(address_of(q, one)), flags, "slave"),
                           {{"master-link-down-time", "0"},
                            {"master-link-status", linked ? "ok" : "err"},
                            {"master-host", primary.host},
                            {"master-port", to_string(primary.port)},
                            {"slave-priority", std::to_string(one.never_primary ? 0 : one.priority)},
                            {"slave-repl-offset", to_string(one.offset)},
                            {"replica-announced", "1"}})});
  }
  return {std::move(states)};
}

Reply sentinels(const Question& q) {
  Reply::Array states;
  for (const auto& one : set_of(q).sentinels) {
    states.push_back(
        {with(state(q, one, one.id.hex(), one.down ? "s_down,sentinel,disconnected" : "sentinel"),
              {{"last-hello-message", ms_since(q, one.heard_at)},
               {"voted-leader", "?"},
               {"voted-leader-epoch", "0"}})});
  }
  return {std::move(states)};
}

// ---- the other subcommands ----

// Without an answer clients ask the next sentinel.
Reply master_address(const Question& q) {
  if (!names_set(q) || q.port.watch.cut_off(q.now)) return {Reply::Null{}};
  const auto address = address_of(q, *set_of(q).primary);
  return {bulks({address.host, to_string(address.port)})};
}

// The votes are the servers' own: without the primary's there have to be enough.
Reply check_quorum(const Question& q) {
  const auto& others = set_of(q).sentinels;
  const auto up = std::count_if(others.begin(), others.end(), [](const Instance& one) { return !one.down; });
  const auto usable = to_string(up + 1) + " usable Sentinels. ";
  if (set_of(q).outlives_primary)
    return {Reply::Simple{"OK " + usable + "Quorum and failover authorization can be reached"}};
  return Reply::error("NOQUORUM " + usable +
                      "Without the primary, too few voters would be left for a quorum");
}

Reply failover(const Question& q) {
  if (q.words.size() > 4) return wrong_arity("sentinel|failover");
  if (q.words.size() == 4 && !equal_ignoring_case(q.words[3], "coordinated"))
    return Reply::error("ERR Unknown failover option specified");
  return q.port.watch.fail_over(q.now);
}

Reply set_elsewhere(const Question&) {
  return Reply::error(
      "ERR this Sentinel is part of a server and monitors only its set; change swim.sentinel-name and the "
      "other swim.* settings in that server's configuration");
}

Reply config(const Question& q) {
  if (equal_ignoring_case(q.words[2], "get")) return {Reply::Map{}};
  return set_elsewhere(q);
}

Reply pending_scripts(const Question& q) {
  Reply::Array jobs;
  for (const auto& words : q.port.scripts) {
    Reply::Map job;
    job.entries.emplace_back(Reply::bulk("argv"), Reply{bulks(words)});
    jobs.push_back({with(std::move(job), {{"flags", jobs.empty() ? "running" : "scheduled"}})});
  }
  return {std::move(jobs)};
}

Reply my_id(const Question& q) { return Reply::bulk(q.port.watch.self().hex()); }
Reply info_cache(const Question&) { return {Reply::Array{}}; }
Reply flush_config(const Question&) { return Reply::ok(); }  // nothing waits to be written

// There is nothing to forget that would not be learned again at once.
Reply reset(const Question& q) {
  constexpr std::size_t pattern_bytes_max = 512;
  const auto& pattern = q.words[2];
  return Reply::integer(set_of(q).primary && pattern.size() <= pattern_bytes_max &&
                                glob_matches(pattern, q.port.settings.name)
                            ? 1
                            : 0);
}

// To stock Sentinels that are not replaced yet: no agreement, and no vote.
Reply is_master_down(const Question&) {
  return {Reply::Array{Reply::integer(0), Reply::bulk("*"), Reply::integer(0)}};
}

Reply help(const Question&) {
  Reply::Array lines;
  for (const char* line :
       {"SENTINEL <subcommand> [<arg> ...]. PRIMARY may stand for MASTER. Subcommands are:",
        "GET-MASTER-ADDR-BY-NAME <name>", "    Return the host and port of the primary.",
        "MASTERS | MASTER <name> | REPLICAS <name> | SENTINELS <name>",
        "    Return the state of the primary, its replicas or the other Sentinels.", "CKQUORUM <name>",
        "    Check whether there is a quorum for a failover.", "FAILOVER <name> [COORDINATED]",
        "    Fail over to the best replica without losing writes.", "MYID", "    Return the id of this node.",
        "PENDING-SCRIPTS", "    Return the unfinished runs of swim.sentinel-reconfig-script."}) {
    lines.push_back({Reply::Simple{line}});
  }
  return {std::move(lines)};
}

using Needs = Subcommand::Needs;
constexpr Subcommand subcommands[] = {
    {"get-master-addr-by-name", "get-primary-addr-by-name", 3, Needs::nothing, true, master_address},
    {"masters", "primaries", 2, Needs::nothing, true, masters},
    {"master", "primary", 3, Needs::majority, true, master},
    {"replicas", "slaves", 3, Needs::majority, true, replicas},
    {"sentinels", "", 3, Needs::set, false, sentinels},
    {"ckquorum", "", 3, Needs::majority, true, check_quorum},
    {"failover", "", -3, Needs::set, false, failover},
    {"myid", "", 2, Needs::nothing, false, my_id},
    {"reset", "", 3, Needs::nothing, false, reset},
    {"pending-scripts", "", 2, Needs::nothing, false, pending_scripts},
    {"info-cache", "", -2, Needs::nothing, false, info_cache},
    {"config", "", -4, Needs::nothing, false, config},
    {"flushconfig", "", 2, Needs::nothing, false, flush_config},
    {"is-master-down-by-addr", "is-primary-down-by-addr", 6, Needs::nothing, false, is_master_down},
    {"monitor", "", 6, Needs::nothing, false, set_elsewhere},
    {"set", "", -5, Needs::nothing, false, set_elsewhere},
    {"remove", "", 3, Needs::nothing, false, set_elsewhere},
    {"help", "", 2, Needs::nothing, false, help},
};

// ---- INFO ----

std::string master_line(const Question& q) {
  const auto& set = set_of(q);
  if (!set.primary) return "";
  const char* status = !q.port.watch.down(q.now) ? "ok" : set.in_touch ? "odown" : "sdown";
  return "name=" + q.port.settings.name + ",status=" + status +
         ",address=" + address_of(q, *set.primary).text() + ",slaves=" + to_string(set.replicas.size()) +
         ",sentinels=" + to_string(set.sentinels.size() + 1);
}

void add_section(std::string& text, const Words& words, const char* title, Fields fields) {
  const auto wants = [&](const std::string& word) {
    return equal_ignoring_case(word, title) || equal_ignoring_case(word, "all") ||
           equal_ignoring_case(word, "default") || equal_ignoring_case(word, "everything");
  };
  if (words.size() > 1 && std::none_of(words.begin() + 1, words.end(), wants)) return;
  text.append(text.empty() ? "# " : "\r\n# ").append(title).append("\r\n");
  for (const auto& [name, value] : fields) {
    if (!value.empty()) text.append(name).append(":").append(value).append("\r\n");
  }
}

}  // namespace

const Subcommand* find_subcommand(std::string_view lower_name) {
  for (const auto& one : subcommands) {
    if (one.name == lower_name || (!one.alias.empty() && one.alias == lower_name)) return &one;
  }
  return nullptr;
}

Reply answer(const Subcommand& subcommand, const Question& question) {
  if (subcommand.needs != Needs::nothing && !names_set(question))
    return Reply::error("ERR No such master with that name");
  if (subcommand.needs == Needs::majority && question.port.watch.cut_off(question.now))
    return Reply::error("NOQUORUM this server cannot reach a majority of its set; ask another one");
  return subcommand.answer(question);
}

Reply info(const Question& question) {
  const auto& port = question.port;
  const auto& server = port.settings.server;
  std::string text;
  add_section(text, question.words, "Server",
              {{"redis_version", "7.2.4"},  // as every Valkey says
               {"server_name", "valkey"},
               {"valkey_version", server.server_version},
               {"server_mode", "sentinel"},
               {"redis_mode", "sentinel"},
               {"run_id", port.watch.self().hex()},
               {"tcp_port", to_string(server.sentinel_port)},
               {"uptime_in_seconds", to_string((question.now - port.opened_at).ms() / 1'000)}});
  add_section(text, question.words, "Clients",
              {{"connected_clients", to_string(port.connections)},
               {"maxclients", to_string(port.settings.connections_max)}});
  add_section(text, question.words, "Stats", {{"rejected_connections", to_string(port.connections_refused)}});
  add_section(text, question.words, "Sentinel",
              {{"sentinel_masters", set_of(question).primary ? "1" : "0"},
               {"sentinel_tilt", "0"},
               {"sentinel_tilt_since_seconds", "-1"},
               {"sentinel_total_tilt", "0"},
               {"sentinel_running_scripts", port.scripts.empty() ? "0" : "1"},
               {"sentinel_scripts_queue_length", to_string(port.scripts.size())},
               {"sentinel_simulate_failure_flags", "0"},
               {"master0", master_line(question)}});
  return Reply::bulk(std::move(text));
}

Reply wrong_arity(const std::string& command) {
  return Reply::error("ERR wrong number of arguments for '" + command + "' command");
}

}  // namespace vswim::sentinel
