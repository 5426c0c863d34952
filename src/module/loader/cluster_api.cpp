#include "module/loader/cluster_api.hpp"

#include <algorithm>
#include <cstring>

#include "base/text.hpp"
#include "module/loader/client_api.hpp"
#include "module/loader/guest_cluster.hpp"

namespace vswim::module {

namespace {

constexpr std::size_t id_length = GuestCluster::id_length;

const Api& server() { return guests().api; }
GuestCluster& cluster() { return *guests().cluster; }

int context_flags_in_cluster(Ctx* ctx) { return context_flags(ctx) | context_flag::cluster; }

int create_command(Ctx* ctx, const char* name, CommandFunction function, const char* flags, int first,
                   int last, int step) {
  const auto forbids_cluster = [](std::string_view flag) { return equal_ignoring_case(flag, "no-cluster"); };
  if (flags != nullptr && std::ranges::any_of(split_words(flags), forbids_cluster)) return api_err;
  return server().CreateCommand(ctx, name, function, flags, first, last, step);
}

const char* own_node_id() { return cluster().own_id(); }
std::size_t cluster_size() { return cluster().size(); }
// A native cluster pauses its clients during a planned failover, and that tells modules not to write. Here a server may also be a
// primary for a moment after it has lost that role.
int avoid_replica_traffic() {
  const bool is_primary = (server().GetContextFlags(nullptr) & context_flag::primary) != 0;
  return static_cast<int>(server().writes_are_paused() || (is_primary && !cluster().may_write()));
}

// The server's FreeClusterNodesList frees it.
char** list_nodes(Ctx*, std::size_t* count) {
  const auto nodes = cluster().nodes();
  auto** list = static_cast<char**>(server().Alloc((nodes.size() + 1) * sizeof(char*)));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    list[i] = static_cast<char*>(server().Alloc(id_length + 1));
    std::memcpy(list[i], nodes[i].hex().c_str(), id_length + 1);
  }
  list[nodes.size()] = nullptr;
  *count = nodes.size();
  return list;
}

// An id need not end with a zero byte.
std::optional<NodeId> parse_node_id(const char* id) { return NodeId::parse({id, strnlen(id, id_length)}); }

int flags_of(const core::NodeSummary& node, bool is_self) {
  constexpr int myself = 1 << 0, primary = 1 << 1, replica = 1 << 2, pfail = 1 << 3, fail = 1 << 4,
                no_failover = 1 << 5;
  return (is_self ? myself : 0) | (node.is_primary ? primary : replica) |
         (node.health == contract::Health::pfail ? pfail : 0) |
         (node.health == contract::Health::fail ? fail : 0) | (node.no_failover ? no_failover : 0);
}

int describe_node(const char* id, std::optional<bool> client_uses_ipv6, char* ip, char* primary, int* port,
                  int* flags) {
  const auto parsed = parse_node_id(id);
  const auto node = parsed ? cluster().summary_of(*parsed, client_uses_ipv6) : std::nullopt;
  if (!node) return api_err;
  // Nothing may be written past the end of the text, because valkey-search passes a shorter buffer than the API asks for.
  if (ip != nullptr) ip[node->ip.copy(ip, sizeof(ClientInfo::address) - 1)] = '\0';
  if (primary != nullptr)
    (node->primary ? node->primary->hex() : std::string(id_length, '\0')).copy(primary, id_length);
  if (port != nullptr) *port = node->port;
  if (flags != nullptr) *flags = flags_of(*node, parsed == parse_node_id(cluster().own_id()));
  return api_ok;
}

int node_info(Ctx*, const char* id, char* ip, char* primary, int* port, int* flags) {
  return describe_node(id, std::nullopt, ip, primary, port, flags);
}

int node_info_for_client(Ctx*, std::uint64_t client, const char* id, char* ip, char* primary, int* port,
                         int* flags) {
  ClientInfo info;
  if (client_info(&info, client) != api_ok) return api_err;
  return describe_node(id, info.ipv6(), ip, primary, port, flags);
}

void register_receiver(Ctx* ctx, std::uint8_t type, MessageReceiver receiver) {
  Guest* guest = guests().of(ctx);
  if (guest == nullptr) return;
  guest->receivers.erase(type);
  if (receiver != nullptr) guest->receivers.emplace(type, receiver);
}

// A forked child has no node thread, and a lock of the mailbox may be held forever there.
bool can_send() { return (server().GetContextFlags(nullptr) & context_flag::is_child) == 0; }

int send_message(Ctx* ctx, const char* target, std::uint8_t type, const char* payload, std::uint32_t size) {
  const Guest* guest = guests().of(ctx);
  const auto node = target != nullptr ? parse_node_id(target) : std::nullopt;
  if (guest == nullptr || (target != nullptr && !node) || !can_send()) return api_err;
  return cluster().send({guest->name, type, size > 0 ? std::string(payload, size) : ""}, node) ? api_ok
                                                                                               : api_err;
}

template <bool shard>
int publish_message(Ctx* ctx, String* channel, String* message) {
  if (can_send()) cluster().relay_publication(server().text(channel), server().text(message), shard);
  return (shard ? server().PublishMessageShard : server().PublishMessage)(ctx, channel, message);
}

// The module cannot be refused, because the server would keep the timers and threads that its OnLoad has started.
void set_cluster_flags(Ctx* ctx, std::uint64_t flags) {
  if (flags == 0) return;
  server().Log(ctx, "warning", "valkey-swim ignores SetClusterFlags: failover and redirection stay on");
}

}  // namespace

Substitutes cluster_functions() {
  static const Substitute all[] = {
      {"GetContextFlags", context_flags_in_cluster},
      {"CreateCommand", create_command},
      {"GetMyClusterID", own_node_id},
      {"GetClusterSize", cluster_size},
      {"GetClusterNodesList", list_nodes},
      {"GetClusterNodeInfo", node_info},
      {"GetClusterNodeInfoForClient", node_info_for_client},
      {"RegisterClusterMessageReceiver", register_receiver},
      {"SendClusterMessage", send_message},
      {"PublishMessage", publish_message<false>},
      {"PublishMessageShard", publish_message<true>},
      {"AvoidReplicaTraffic", avoid_replica_traffic},
      {"SetClusterFlags", set_cluster_flags},
  };
  return all;
}

bool reports_cluster(const void* function) {
  return function == reinterpret_cast<void*>(context_flags_in_cluster);
}

}  // namespace vswim::module
