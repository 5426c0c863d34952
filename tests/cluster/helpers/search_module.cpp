// A module for tests only, named "search", that coordinates as valkey-search does and knows nothing of valkey-swim. It asks for the
// cluster when it is loaded, indexes keys as it hears of them, and sends a query to one node of each range of CLUSTER SLOTS.
//
//   loadmodule search_module.so [no-failover]   With the argument, it turns the cluster's failover off.
//   FIND.SEARCH PRIMARIES|REPLICAS              lists the keys of the cluster
//   FIND.CLUSTER                                what it learned when it was loaded, the cluster's size, and a line for each node
//   FIND.SEND id|* text                         sends a message, and replies with the status
//   FIND.HEARD                                  takes the messages that have arrived, each preceded by its sender
//   FIND.PUBLISH channel message                publishes by PublishMessage
//   FIND.ARGUMENTS word...                      replaces its arguments (from Valkey 8.1 on)
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include "module_api.hpp"

namespace {

constexpr std::size_t id_size = 40;
constexpr std::uint8_t query_type = 1, result_type = 2, text_type = 200;

struct Query {
  BlockedClient* client = nullptr;
  std::uint64_t timer = 0;
  std::size_t missing = 0;  // results
  std::vector<std::string> keys;
};

struct State {
  bool is_in_cluster = false;
  std::string seen_at_load;
  std::map<std::string, unsigned> slots;  // by key
  std::map<std::uint64_t, Query> queries;
  std::uint64_t last_query = 0;
  std::vector<std::string> heard;
};
State* state = nullptr;

std::string own_id() {
  const char* id = ValkeyModule_GetMyClusterID();
  return id != nullptr ? std::string(id, id_size) : "-";
}

int on_key(Ctx* ctx, int, const char*, String* changed) {
  constexpr int read_without_effects = 1 | 31 << 16;
  if (ValkeyModule_GetSelectedDb(ctx) != 0) return 0;  // It indexes only the first database.
  const std::string text = text_of(changed);
  String* name = ValkeyModule_CreateString(nullptr, text.data(),
                                           text.size());  // During a load, the server's is on its stack.
  state->slots.erase(text);
  if (Key* key = ValkeyModule_OpenKey(ctx, name, read_without_effects)) {
    state->slots[text] = ValkeyModule_ClusterKeySlot(name);
    ValkeyModule_CloseKey(key);
  }
  ValkeyModule_FreeString(nullptr, name);
  return 0;
}

void on_flush(Ctx*, ServerEvent, std::uint64_t, void*) { state->slots.clear(); }

void send(Ctx* ctx, const char* target, std::uint8_t type, const std::string& text) {
  ValkeyModule_SendClusterMessage(ctx, target, type, text.data(), static_cast<std::uint32_t>(text.size()));
}

// A query is "<number> <first slot> <last slot>", and its result is "<number> <key>...".
std::string result_of(const std::string& query) {
  std::string result;
  unsigned first = 0, last = 0;
  std::istringstream(query) >> result >> first >> last;
  for (const auto& [key, slot] : state->slots) {
    if (slot >= first && slot <= last) result += " " + key;
  }
  return result;
}

void finish(std::uint64_t number) {
  auto node = state->queries.extract(number);
  BlockedClient* client = node.mapped().client;
  ValkeyModule_UnblockClient(client, std::make_unique<Query>(std::move(node.mapped())).release());
}

void add_result(Ctx* ctx, const std::string& result) {
  std::istringstream words(result);
  std::uint64_t number = 0;
  words >> number;
  const auto found = state->queries.find(number);
  if (found == state->queries.end()) return;
  Query& query = found->second;
  for (std::string key; words >> key;) query.keys.push_back(key);
  if (--query.missing > 0) return;
  ValkeyModule_StopTimer(ctx, query.timer, nullptr);
  finish(number);
}

void on_timeout(Ctx*, void* number) { finish(*static_cast<const std::uint64_t*>(number)); }

void on_message(Ctx* ctx, const char* sender, std::uint8_t type, const unsigned char* payload,
                std::uint32_t size) {
  const std::string id(sender, id_size), text(reinterpret_cast<const char*>(payload), size);
  if (type == query_type) send(ctx, id.c_str(), result_type, result_of(text));
  if (type == result_type) add_result(ctx, text);
  if (type == text_type) state->heard.push_back(id + text);
}

int reply_with_all(Ctx* ctx, const std::vector<std::string>& texts) {
  ValkeyModule_ReplyWithArray(ctx, static_cast<long>(texts.size()));
  for (const auto& text : texts) reply_with(ctx, text);
  return 0;
}

int reply_to_query(Ctx* ctx, String**, int) {
  const auto& query = *static_cast<Query*>(ValkeyModule_GetBlockedClientPrivateData(ctx));
  return query.missing > 0 ? ValkeyModule_ReplyWithError(ctx, "ERR a node did not answer")
                           : reply_with_all(ctx, query.keys);
}

// Each is the node to ask, and a range of slots.
std::vector<std::pair<std::string, std::string>> plan(Ctx* ctx, bool prefers_replicas) {
  if (!state->is_in_cluster) return {{own_id(), "0 16383"}};
  std::vector<std::pair<std::string, std::string>> parts;
  const auto at = ValkeyModule_CallReplyArrayElement;
  CallReply* slots = ValkeyModule_Call(ctx, "CLUSTER", "c", "SLOTS");
  for (std::size_t i = 0; i < ValkeyModule_CallReplyLength(slots); ++i) {
    CallReply* range = at(slots, i);
    CallReply* node = at(range, prefers_replicas ? ValkeyModule_CallReplyLength(range) - 1 : 2);
    const auto slot = [&](std::size_t index) {
      return std::to_string(ValkeyModule_CallReplyInteger(at(range, index)));
    };
    parts.emplace_back(std::string(ValkeyModule_CallReplyStringPtr(at(node, 2), nullptr), id_size),
                       slot(0) + " " + slot(1));
  }
  ValkeyModule_FreeCallReply(slots);
  return parts;
}

int search(Ctx* ctx, String** words, int count) {
  constexpr int in_multi_or_script = 3;
  constexpr long long timeout_ms = 3000;
  const auto parts = plan(ctx, count > 1 && text_of(words[1]) == "REPLICAS");
  if (parts.empty() || (ValkeyModule_GetContextFlags(ctx) & in_multi_or_script) != 0)
    return ValkeyModule_ReplyWithError(ctx, "ERR no search is possible here");
  auto& [number, query] = *state->queries.try_emplace(++state->last_query).first;
  const auto release = [](Ctx*, void* finished) { delete static_cast<Query*>(finished); };
  query.client = ValkeyModule_BlockClient(ctx, reply_to_query, nullptr, release, 0);
  query.timer = ValkeyModule_CreateTimer(ctx, timeout_ms, on_timeout, const_cast<std::uint64_t*>(&number));
  query.missing = parts.size();
  const std::string prefix = std::to_string(number) + " ";
  for (const auto& [node, range] : parts)
    node == own_id() ? add_result(ctx, result_of(prefix + range))
                     : send(ctx, node.c_str(), query_type, prefix + range);
  return 0;
}

std::string describe_node(Ctx* ctx, const std::string& id) {
  char ip[46] = {}, ip_for_client[46] = {}, primary[id_size + 1] = {};
  int port = 0, flags = 0;
  ValkeyModule_GetClusterNodeInfo(ctx, id.c_str(), ip, primary, &port, &flags);
  ValkeyModule_GetClusterNodeInfoForClient(ctx, ValkeyModule_GetClientId(ctx), id.c_str(), ip_for_client,
                                           nullptr, nullptr, nullptr);
  std::ostringstream line;
  line << id << " ip=" << ip << " for-client=" << ip_for_client << " port=" << port << " primary=" << primary
       << " flags=" << flags;
  return line.str();
}

bool sees_cluster() {
  constexpr int cluster_flag = 1 << 5;
  return (ValkeyModule_GetContextFlags(nullptr) & cluster_flag) != 0;
}

std::string overview(Ctx* ctx) {
  constexpr int array = 3;
  CallReply* slots = ValkeyModule_Call(ctx, "CLUSTER", "c", "SLOTS");
  const bool has_slots = slots != nullptr && ValkeyModule_CallReplyType(slots) == array;
  if (slots != nullptr) ValkeyModule_FreeCallReply(slots);
  return std::string(sees_cluster() ? "cluster " : "standalone ") + own_id() +
         (has_slots ? " slots" : " no-slots");
}

int describe_cluster(Ctx* ctx, String**, int) {
  std::vector<std::string> lines{state->seen_at_load, overview(ctx),
                                 std::to_string(ValkeyModule_GetClusterSize())};
  std::size_t count = 0;
  char** ids = ValkeyModule_GetClusterNodesList(ctx, &count);
  for (std::size_t i = 0; i < count; ++i) lines.push_back(describe_node(ctx, std::string(ids[i], id_size)));
  ValkeyModule_FreeClusterNodesList(ids);
  return reply_with_all(ctx, lines);
}

int send_text(Ctx* ctx, String** words, int) {
  const std::string target = text_of(words[1]), text = text_of(words[2]);
  return ValkeyModule_ReplyWithLongLong(
      ctx, ValkeyModule_SendClusterMessage(ctx, target == "*" ? nullptr : target.c_str(), text_type,
                                           text.data(), static_cast<std::uint32_t>(text.size())));
}

int take_heard(Ctx* ctx, String**, int) { return reply_with_all(ctx, std::exchange(state->heard, {})); }

int publish(Ctx* ctx, String** words, int) {
  return ValkeyModule_ReplyWithLongLong(ctx, ValkeyModule_PublishMessage(ctx, words[1], words[2]));
}

int set_arguments(Ctx* ctx, String** words, int count) {
  return ValkeyModule_ReplyWithLongLong(ctx, ValkeyModule_UpdateRuntimeArgs(ctx, words, count));
}

}  // namespace

EXPORTED int ValkeyModule_OnLoad(Ctx* ctx, String** words, int count) {
  constexpr int changes_and_loads = 0x37fc, no_failover = 1 << 1;
  constexpr ServerEvent flush_event{2, 1};
  if (!initialize(ctx, "search")) return 1;
  state = new State;
  state->is_in_cluster = sees_cluster();
  state->seen_at_load = overview(ctx);
  if (count > 0 && text_of(words[0]) == "no-failover") ValkeyModule_SetClusterFlags(ctx, no_failover);
  for (const auto type : {query_type, result_type, text_type})
    ValkeyModule_RegisterClusterMessageReceiver(ctx, type, on_message);
  ValkeyModule_SubscribeToKeyspaceEvents(ctx, changes_and_loads, on_key);
  ValkeyModule_SubscribeToServerEvent(ctx, flush_event, on_flush);
  const std::pair<const char*, CommandFunction> commands[] = {
      {"find.search", search},    {"find.cluster", describe_cluster}, {"find.send", send_text},
      {"find.heard", take_heard}, {"find.publish", publish},          {"find.arguments", set_arguments}};
  for (const auto& [name, function] : commands)
    ValkeyModule_CreateCommand(ctx, name, function, "readonly", 0, 0, 0);
  return 0;
}

EXPORTED int ValkeyModule_OnUnload(Ctx*) {
  delete std::exchange(state, nullptr);
  return 0;
}
