#include "module/commands/info_command.hpp"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "module/commands/rewriting.hpp"
#include "module/commands/set_commands.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {

namespace {

// A replica connects to the address under which the cluster bus reaches its primary. With Sentinel it would be the announced one,
// and health checks compare it with what the Sentinel port says.
void announce_primary(std::string& info, const core::Route& primary) {
  const auto fields = [](const std::string& host, std::uint16_t port) {
    return "\r\nmaster_host:" + host + "\r\nmaster_port:" + std::to_string(port) + "\r\n";
  };
  const auto followed = fields(primary.host, primary.port);
  if (const auto at = info.find(followed); at != std::string::npos)
    info.replace(at, followed.size(), fields(primary.announced.host, primary.announced.port));
}

}  // namespace

void InfoCommand::answer(Ctx* ctx, const std::vector<String*>& words) {
  const Reply reply(api_, api_.Call(ctx, "INFO", "vE", words.data() + 1, words.size() - 1));
  if (reply.failed()) {
    return void(reply.get() ? api_.ReplyWithCallReply(ctx, reply.get())
                            : api_.ReplyWithError(ctx, "ERR INFO failed"));
  }
  const bool is_plain = !filter_.table.policy.presents_cluster;
  const bool slots_wait =
      std::ranges::find(filter_.table.mode, core::SlotMode::fenced) != std::ranges::end(filter_.table.mode);
  std::string text = filter_.statistics.rewrite(
      is_plain ? rewrite_info_of_set(reply.text(), role_instead(filter_), filter_.table.hands_over)
               : rewrite_info(reply.text(), slots_wait));
  if (const auto& table = filter_.table;
      is_plain && table.replica_here && table.own_route != core::RoutingTable::unowned)
    announce_primary(text, table.routes[table.own_route]);
  constexpr std::string_view cluster_info = "# Cluster Info\r\n";  // since 9.1; empty outside of cluster mode
  if (const auto at = text.find(cluster_info); at != text.npos && !is_plain)
    text.insert(at + cluster_info.size(), cluster_info_());
  constexpr std::string_view evicted = "\r\nevicted_clients:";
  if (const auto at = text.find(evicted); at != text.npos && filter_.counters.evicted > 0) {
    const auto begin = at + evicted.size(), end = text.find('\r', begin);
    const auto by_server = leading_number<std::uint64_t>(std::string_view(text).substr(begin));
    text.replace(begin, end - begin, std::to_string(by_server + filter_.counters.evicted));
  }
  api_.ReplyWithVerbatimString(ctx, text.data(), text.size());
}

void InfoCommand::add_section(InfoCtx* info, bool crash_report) const {
  if (api_.InfoAddSection(info, "") != api_ok) return;
  const core::RoutingTable& table = filter_.table;
  const auto text = [&](const char* name, std::string_view value) {
    api_.InfoAddFieldCString(info, name, std::string(value).c_str());
  };
  const auto number = [&](const char* name, std::uint64_t value) {
    api_.InfoAddFieldULongLong(info, name, value);
  };
  const Duration left = table.lease_until - runtime::instant_now();
  const auto& fence = filter_.fence.counters();
  const auto& routed = filter_.router.counters();
  text("slots", table.policy.routes_by_slot ? "yes" : "no");
  text("role", filter_.situation.arbiter ? "arbiter"
               : table.primary_here      ? "primary"
               : table.replica_here      ? "replica"
                                         : "none");
  number("lease_left_ms", left.ns > 0 ? static_cast<std::uint64_t>(left.ms()) : 0);
  number("lease_lapses", table.lapses);
  number("fences", fence.fences);
  number("fence_clients_closed", fence.clients_closed);
  number("fence_sockets_shut", fence.sockets_shut);
  number("cut_offs", fence.cut_offs);
  number("redirects_moved", routed.moved);
  number("redirects_clusterdown", routed.clusterdown);
  number("redirects_crossslot", routed.crossslot);
  number("commands_refused", routed.refused);
  text("transactions", filter_.situation.server_transactions ? "server" : "module");
  number("transactions_aborted", filter_.counters.aborted);
  number("commands_held", filter_.counters.held);
  number("clients_held", held_.size());
  number("clients_known", clients_.size());
  number("confirmations_waiting", confirmations_.waiting);
  number("confirmations", confirmations_.confirmed);
  number("confirmations_unknown", confirmations_.unknown);
  number("confirmations_refused", confirmations_.refused);
  number("confirmation_us", confirmations_.usual_us);
  if (crash_report || !node_) return;
  text("node_id", node_->node_id().hex());
  for (const auto& [name, value] : node_->info()) text(name.c_str(), value);
}

core::Traffic InfoCommand::bus_traffic() const {
  core::Traffic traffic;
  for (const auto& [name, value] : node_->info()) {
    const auto number = std::strtoull(value.c_str(), nullptr, 10);
    if (name == "packets_in") traffic.packets_in = number;
    if (name == "packets_out") traffic.packets_out = number;
    if (name == "bytes_in") traffic.bytes_in = number;
    if (name == "bytes_out") traffic.bytes_out = number;
  }
  return traffic;
}

core::Traffic InfoCommand::traffic() const {
  core::Traffic traffic = bus_traffic();
  traffic.packets_in -= before_.packets_in;
  traffic.packets_out -= before_.packets_out;
  traffic.bytes_in -= before_.bytes_in;
  traffic.bytes_out -= before_.bytes_out;
  return traffic;
}

void InfoCommand::reset() {
  filter_.statistics.reset();
  filter_.counters.evicted = 0;
  if (node_) before_ = bus_traffic();
}

}  // namespace vswim::module
