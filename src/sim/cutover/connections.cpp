#include "sim/cutover/connections.hpp"

#include <memory>
#include <utility>

#include "core/source/server_state.hpp"

namespace vswim::sim {

namespace {

// A server with the module answers only what another follower needs to find it.
core::Reply reply_of_member(Node& node, const std::vector<std::string>& words, WorldTime now) {
  using core::Reply;
  if (words[0] == "INFO")
    return Reply::bulk(replication_info(node.engine(), now) +
                       "swim_role:any\nswim_node_id:" + node.id().hex() + "\n");
  if (words[0] == "CONFIG")
    return {
        Reply::Array{Reply::bulk("swim.follow"), Reply::bulk(core::addresses_text(node.config().follow))}};
  if (words[0] != "CLUSTER") return {Reply::Array{}};
  if (!node.config().slots) return Reply::error("ERR This instance has cluster support disabled");
  return words[1] == "INFO" ? Reply::bulk(node.core().info_text(node.clock_now()))
                            : Reply::error("ERR not modelled");
}

core::ServerResponse response_of_member(Node& node, const core::ServerCommands& commands, WorldTime now) {
  if (!node.alive()) return {0, {}, "Connection refused", true};
  core::ServerResponse response;
  for (const auto& words : commands) response.replies.push_back(reply_of_member(node, words, now));
  return response;
}

std::optional<NodeIndex> member_at(Cluster& cluster, const core::ServerAddress& address) {
  for (NodeIndex index = 0; index < cluster.size(); ++index) {
    if (cluster.node(index).config().bus.ip_text() == address.host) return index;
  }
  return std::nullopt;
}

void carry_request(Cluster& cluster, SourceCluster& source, NodeIndex from,
                   const core::ServerRequest& request) {
  const auto respond = [&cluster, from, id = request.id, life = cluster.node(from).life(),
                        is_open = std::make_shared<bool>(true)](core::ServerResponse response) {
    response.id = id;
    if (std::exchange(*is_open, false) && cluster.node(from).life() == life)
      cluster.node(from).on_response(response);
  };
  cluster.scheduler().after(core::ServerRequest::timeout, [respond] {
    respond({0, {}, "no answer in time"});
  });
  auto* server = source.at(request.to);
  const bool is_local = request.lane == core::ServerRequest::Lane::local;
  const auto to = server != nullptr ? source.index_of(*server)
                  : is_local        ? from
                                    : member_at(cluster, request.to);
  if (!to) return;
  cluster.network().carry(
      from, *to, [&cluster, &source, server, from, to = *to, respond, commands = request.commands] {
        const auto response = server != nullptr
                                  ? source.execute(*server, commands)
                                  : response_of_member(cluster.node(to), commands, cluster.now());
        cluster.network().carry(to, from, [respond, response] { respond(response); });
      });
}

}  // namespace

void connect_to_source(Cluster& cluster, SourceCluster& source) {
  Cluster::OtherServers others;
  others.find = [&source](const core::ServerAddress& address) {
    const auto* server = source.at(address);
    return server == nullptr ? std::nullopt : std::optional(source.index_of(*server));
  };
  others.deliver = [&source](NodeIndex to, NodeIndex from, const EngineMessage& message) {
    source.on_engine_message(to, from, message);
  };
  others.request = [&cluster, &source](NodeIndex from, const core::ServerRequest& request) {
    carry_request(cluster, source, from, request);
  };
  for (const auto& server : source.servers()) others.followed.push_back(server.address);
  cluster.connect(std::move(others));
}

}  // namespace vswim::sim
