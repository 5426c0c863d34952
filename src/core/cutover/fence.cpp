#include "core/cutover/fence.hpp"

#include <algorithm>

#include "base/mutation.hpp"
#include "core/cutover/write_block.hpp"
#include "core/protocol/info.hpp"
#include "core/protocol/reply.hpp"
#include "core/source/server_state.hpp"

namespace vswim::core::cutover {

namespace {

// On the way back a native server replicates from this one, and is promoted later.
bool descends_from(std::string_view info, const std::string& history) {
  if (history.empty()) return false;
  if (info_value(info, "role") == "master") return info_value(info, "master_replid2") == history;
  return info_value(info, "master_link_status") == "up" && info_value(info, "master_replid") == history;
}

bool is_standby(const Reply& cluster_info) {
  const auto followed = info_value(reply_text(cluster_info), "swim_follows");
  return !followed.empty() && followed != "nobody-yet";
}

// It is empty unless the server has refused the login or a command of the probe.
std::string_view refusal_in(const ServerResponse& response) {
  const auto is_refusal = [](std::string_view error) {
    const auto code = error.substr(0, error.find(' '));
    return code == "WRONGPASS" || code == "NOAUTH" || code == "NOPERM" || code == "DENIED";
  };
  for (const auto& reply : response.replies) {
    if (is_refusal(reply_error(reply))) return reply_error(reply);
  }
  return is_refusal(response.error) ? std::string_view(response.error) : "";
}

}  // namespace

ServerCommands Fence::probe() {
  return {{"INFO", "replication", "swim"}, {"CLUSTER", "NODES"}, {"CLUSTER", "INFO"}};
}

Fence::Fence(const ServerAddress& old_primary, const std::vector<ServerAddress>& others,
             const std::vector<ServerAddress>& retired)
    : old_primary_(old_primary),
      covers_cluster_(!others.empty() && VSWIM_RULE(cutover_fences_cluster)),
      retired_(retired.begin(), retired.end()) {
  const std::set<ServerAddress> distinct(others.begin(), others.end());
  if (covers_cluster_) others_.assign(distinct.begin(), distinct.end());
  std::erase(others_, old_primary_);
}

std::optional<ServerAddress> Fence::next_target() {
  std::erase_if(others_, [&](const ServerAddress& server) { return retired_.contains(server); });
  is_turn_of_old_primary_ = !retired_.contains(old_primary_) && (!is_turn_of_old_primary_ || others_.empty());
  if (is_turn_of_old_primary_) return old_primary_;
  if (others_.empty()) return std::nullopt;
  others_.push_back(others_.front());
  others_.pop_front();
  return others_.back();
}

ServerCommands Fence::on_probe(const ServerAddress& server, const ServerResponse& response,
                               const OwnShard& own) {
  constexpr std::size_t most_servers = 1'000;
  const auto& replies = response.replies;
  const auto state = response.is_complete(probe().size()) ? source::parse_server_state(replies[0], replies[1])
                                                          : std::nullopt;
  refusals_.erase(server);
  if (!state) {
    constexpr std::size_t longest_refusal = 200;
    if (const auto refusal = refusal_in(response); !refusal.empty())
      refusals_[server] = refusal.substr(0, longest_refusal);
    return {};
  }
  const auto info = reply_text(replies[0]);
  const auto id = source::module_node_id(info);
  const bool is_set = state->runs_module && state->is_standalone;
  const bool is_rival = (state->slots & own.slots).any() && !is_set;
  // An orderly cutover has deleted the slots in the log of a source with the module.
  const bool has_given_way = !is_rival && state->runs_module && (!covers_cluster_ || is_standby(replies[2]));
  // Its cluster was demoted, and has taken over from this one before this fence has noticed either.
  const bool is_successor = own.generation != 0 && source::generation_in(replies[2]) > own.generation;
  if ((id && own.is_member(*id)) || descends_from(info, own.history) || has_given_way || is_successor) {
    retired_.insert(server);
    return {};
  }
  if (is_rival)
    return state->runs_module ? close_module_server(state->slots)
                              : close_native_server(state->slots, state->is_standalone);
  for (const auto& node : state->nodes) {
    const auto owner =
        covers_cluster_ && (node.slots & own.slots).any() ? parse_address(node.address) : std::nullopt;
    if (!owner || owner == old_primary_ || others_.size() >= most_servers) continue;
    std::erase(others_, *owner);
    others_.push_front(*owner);
  }
  return {};
}

}  // namespace vswim::core::cutover
