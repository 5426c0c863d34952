// FAILOVER, which is said to a primary: it asks a replica to begin a planned failover (failover/proc_manual_failover.cpp), and
// refuses that one when the user does not want it any more. The errors are those of a plain server.
#include <algorithm>

#include "base/text.hpp"
#include "core/commands/commands.hpp"
#include "core/failover/standing.hpp"
#include "core/set/set.hpp"

namespace vswim::core {

namespace {

constexpr Duration attempt_limit = seconds(5);  // a replica asks for so long
constexpr Duration ask_interval = milliseconds(200);

struct Options {
  std::optional<ServerAddress> to;
  std::optional<Duration> timeout;
  bool force = false;
};

// The error; null: there is none.
const char* parse(const Arguments& a, Options& options) {
  for (std::size_t i = 1; i < a.size(); ++i) {
    if (equal_ignoring_case(a[i], "timeout") && i + 1 < a.size() && !options.timeout) {
      const auto ms = parse_integer(a[++i]);
      if (!ms) return not_an_integer;
      if (*ms <= 0) return "ERR FAILOVER timeout must be greater than 0";
      options.timeout = milliseconds(std::min(*ms, attempt_limit.ms()));
    } else if (equal_ignoring_case(a[i], "to") && i + 2 < a.size() && !options.to) {
      const auto port = parse_integer(a[i + 2]);
      if (!port) return not_an_integer;
      options.to = {a[i + 1], static_cast<std::uint16_t>(*port > 0 && *port <= 65'535 ? *port : 0)};
      i += 2;
    } else if (equal_ignoring_case(a[i], "force") && !options.force) {
      options.force = true;
    } else {
      return "ERR syntax error";
    }
  }
  return nullptr;
}

void give_up(Machine& m, const std::string& why) {
  m.note(NoteLevel::warning, "failover: FAILOVER " + why);
  m.set.aborted = m.dirty = true;
  m.set.limit = m.in(attempt_limit + ask_interval);
}

}  // namespace

Reply name_heir(Machine& m, const Arguments& arguments) {
  if (arguments.size() == 2 && equal_ignoring_case(arguments[1], "abort")) {
    if (!m.table.hands_over) return Reply::error("ERR No failover in progress.");
    give_up(m, "is aborted by a user");
    return Reply::ok();
  }
  Options options;
  if (const char* error = parse(arguments, options)) return Reply::error(error);
  if (m.table.hands_over) return Reply::error("ERR FAILOVER already in progress.");
  if (!m.primary_here) return Reply::error("ERR FAILOVER is not valid when server is a replica.");
  if (m.engine.report.replicas == 0) return Reply::error("ERR FAILOVER requires connected replicas.");
  if (options.force && (!options.timeout || !options.to))
    return Reply::error("ERR FAILOVER with force option requires both a timeout and target HOST and IP.");
  const auto heir = best_successor(m, options.to ? members_at(m, *options.to, true) : m.reachable_peers(),
                                   options.to.has_value());
  if (!heir)
    return Reply::error(options.to ? "ERR FAILOVER target HOST and PORT is not a replica."
                                   : "ERR FAILOVER requires connected replicas.");
  auto& s = m.set;
  s.heir = heir;
  s.aborted = false;
  s.limit = m.in(options.timeout.value_or(attempt_limit));
  s.ask_at = m.now;
  m.dirty = true;
  return Reply::ok();
}

void step_named_heir(Machine& m) {
  auto& s = m.set;
  if (!s.heir) return;
  if (m.is_replica_role() || (s.aborted && m.due(s.limit))) {
    s.heir.reset();
    m.dirty = true;
  } else if (m.due(s.limit)) {
    give_up(m, "timed out. CLUSTER FAILOVER FORCE at a replica does not wait for the data");
  } else if (!s.aborted && m.every(ask_interval, s.ask_at)) {
    m.send(*s.heir, FailoverWish{m.view.own_shard()});
  }
}

bool is_heir_no_more(const Machine& m, const NodeId& node) { return m.set.aborted && m.set.heir == node; }

}  // namespace vswim::core
