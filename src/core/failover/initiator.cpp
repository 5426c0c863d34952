#include "core/failover/initiator.hpp"

#include "base/text.hpp"
#include "core/node/peers.hpp"

namespace vswim::core {

namespace {

constexpr Duration attempt_timeout = seconds(5);  // A replica keeps trying for this long.
constexpr Duration request_interval = milliseconds(200);

struct Options {
  std::optional<ServerAddress> to;
  std::optional<Duration> timeout;
  bool force = false;
};

// Returns the error, or null.
const char* parse(const Arguments& a, Options& options) {
  for (std::size_t i = 1; i < a.size(); ++i) {
    if (equal_ignoring_case(a[i], "timeout") && i + 1 < a.size() && !options.timeout) {
      const auto ms = parse_integer(a[++i]);
      if (!ms) return not_an_integer;
      if (*ms <= 0) return "ERR FAILOVER timeout must be greater than 0";
      options.timeout = milliseconds(std::min(*ms, attempt_timeout.ms()));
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

}  // namespace

void Initiator::abort(const std::string& reason) {
  out_.warn("failover: FAILOVER " + reason);
  s_.command =
      Aborted{std::get<Commanded>(s_.command).successor, clock_.in(attempt_timeout + request_interval)};
}

Reply Initiator::run_command(const Arguments& arguments) {
  if (arguments.size() == 2 && equal_ignoring_case(arguments[1], "abort")) {
    if (!is_commanded()) return Reply::error("ERR No failover in progress.");
    abort("was aborted by a user");
    return Reply::ok();
  }
  Options options;
  if (const char* error = parse(arguments, options)) return Reply::error(error);
  if (is_commanded()) return Reply::error("ERR FAILOVER already in progress.");
  if (!local_.primary_here) return Reply::error("ERR FAILOVER is not valid when server is a replica.");
  if (engine_.replicas == 0) return Reply::error("ERR FAILOVER requires connected replicas.");
  if (options.force && (!options.timeout || !options.to))
    return Reply::error("ERR FAILOVER with force option requires both a timeout and target HOST and IP.");
  const auto successor =
      best_successor(local_, options.to ? members_at(local_, *options.to, true) : local_.reachable_peers(),
                     options.to.has_value());
  if (!successor && !options.to && table_.has_remote_replicas)
    return Reply::error(
        "ERR FAILOVER requires connected replicas in this region. Use SWIM.REGION SWITCHOVER to move to "
        "another one.");
  if (!successor)
    return Reply::error(options.to ? "ERR FAILOVER target HOST and PORT is not a replica."
                                   : "ERR FAILOVER requires connected replicas.");
  s_.command = Commanded{*successor, clock_.in(options.timeout.value_or(attempt_timeout)), now_};
  return Reply::ok();
}

void Initiator::step_command() {
  if (holds<std::monostate>(s_.command)) return;
  auto* commanded = std::get_if<Commanded>(&s_.command);
  if (local_.is_replica_role() || (commanded == nullptr && clock_.due(std::get<Aborted>(s_.command).until))) {
    s_.command = {};
  } else if (commanded != nullptr && clock_.due(commanded->deadline)) {
    abort("timed out. CLUSTER FAILOVER FORCE on a replica promotes it without waiting for it to catch up");
  } else if (commanded != nullptr && clock_.every(request_interval, commanded->next_request)) {
    out_.send(commanded->successor, FailoverWish{local_.shard()});
  }
}

// The server retries a failed append each second. A failed attempt holds writes for up to 5 s, but these are refused anyway.
void Initiator::step_disk() {
  constexpr Duration interval = seconds(1);
  if (!local_.primary_here || !local_.lacks_room() || local_.is_stopping()) return s_.disk.reset();
  if (!s_.disk) s_.disk = FailingDisk{now_ + interval};
  auto replicas = local_.reachable_peers();
  s_.disk->admits_replicas = std::ranges::any_of(
      replicas, [&](const NodeId& one) { return local_.says(one, &NodeInfo::lacks_link); });
  if (!clock_.every(interval, s_.disk->next_request)) return;
  std::erase_if(replicas, [&](const NodeId& node) {
    return local_.says(node, &NodeInfo::lacks_room) ||
           !view_.offset(node).value_or(OffsetRegister{}).may_stand;
  });
  const auto successor = best_successor(local_, std::move(replicas), false);
  if (!successor) return;
  s_.disk->note(out_, NoteLevel::warning,
                "failover: this primary cannot save its data, so it asks " + local_.name_of(*successor) +
                    " to take over");
  out_.send(*successor, FailoverWish{local_.shard()});
}

void Initiator::step() {
  step_command();
  step_disk();
}

}  // namespace vswim::core
