// A module for tests only, which uses the parts of the module API that act outside of a client's command.
//
//   loadmodule unusual_module.so [prefix|guard|delay|ranges|counts|leaves|ticks]
//                                "prefix": a command filter puts "{b}" before the key of SET and GET
//                                "guard": AUTH is refused, even with the right password
//                                "delay": the reply to a command that deletes a key comes late, as with valkey-search
//                                "counts": each expiry and each change of a stream increments the key {b}events
//                                "leaves": each disconnection of a client increments that key
//                                "ticks": a timer increments it all the time
//   ODD.FLAGS key                a write that replies with the flags of its context
//   ODD.WHO key                  a write that replies with the id of its client, if it can look that client up
//   ODD.TRY key                  calls SET, and replies whether the call has returned anything
//   ODD.RANGES                   the length of CLUSTER SLOTS when the server's role last changed, or with "ranges" when a string did
//   ODD.ALONE                    is declared as "no-cluster"
//   ODD.THREAD ms word...        after that time, a thread calls the command and replies; "!" before it replicates the call
//   ODD.CALL word...             calls the command at once
//   ODD.SETLATE key value        writes only when ODD.RELEASE lets it reply
//   ODD.POP key                  waits for an element of a list, and is not declared as blocking
//   ODD.BPOP key                 the same, but it is declared as blocking
//   ODD.SOON command key word... blocks for a few milliseconds, and calls the command only when it replies
//   ODD.TIMER command key word...  blocks for a few milliseconds, and calls the command from a timer, which has no client
//   ODD.NOW command key word...  is declared as a read, and calls the command at once
//   ODD.LOGOUT key               a write that closes its own client
//   ODD.LEFT                     how many clients have disconnected from ODD.SETLATE, ODD.POP or ODD.BPOP
//   ODD.AVOIDS                   the result of AvoidReplicaTraffic
//   ODD.SPAWN                    lists the descriptors of a program that it starts by system() in the file "descriptors"
//   ODD.YIELD key ms             yields for that time, and then writes "done"
//   ODD.BECOME user              logs the client in as that ACL user
//   ODD.LOGIN user key           the same, as a write; ODD.LATELOGIN blocks first, and logs in when it replies
//   ODD.FORK                     starts a child that sends a cluster message; ODD.CHILDREN counts those that have ended well
//   ODD.LOAD file                replaces the data set by that dump
#include <array>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <utility>
#include <vector>

#include "module_api.hpp"

namespace {

std::vector<BlockedClient*> unreleased;
long long ended_children = 0, left_clients = 0, last_ranges = 0;

std::vector<std::string> texts_of(String** words, int count) {
  std::vector<std::string> texts;
  texts.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) texts.push_back(text_of(words[i]));
  return texts;
}

CallReply* call_texts(Ctx* ctx, const std::vector<std::string>& texts) {
  const bool replicates = texts.front() == "!";
  const std::size_t first = replicates ? 1 : 0;
  std::vector<String*> words;
  for (std::size_t i = first + 1; i < texts.size(); ++i)
    words.push_back(ValkeyModule_CreateString(nullptr, texts[i].data(), texts[i].size()));
  CallReply* reply =
      ValkeyModule_Call(ctx, texts[first].c_str(), replicates ? "v!E" : "vE", words.data(), words.size());
  for (String* word : words) ValkeyModule_FreeString(nullptr, word);
  return reply;
}

int call_and_reply(Ctx* ctx, const std::vector<std::string>& texts) {
  CallReply* reply = call_texts(ctx, texts);
  ValkeyModule_ReplyWithCallReply(ctx, reply);
  ValkeyModule_FreeCallReply(reply);
  return 0;
}

int call_now(Ctx* ctx, String** words, int count) {
  return call_and_reply(ctx, texts_of(words + 1, count - 1));
}

int call_in_thread(Ctx* ctx, String** words, int count) {
  BlockedClient* client = ValkeyModule_BlockClient(ctx, nullptr, nullptr, nullptr, 0);
  const std::chrono::milliseconds delay(std::stoi(text_of(words[1])));
  std::thread([client, delay, texts = texts_of(words + 2, count - 2)] {
    std::this_thread::sleep_for(delay);
    Ctx* own = ValkeyModule_GetThreadSafeContext(client);
    ValkeyModule_ThreadSafeContextLock(own);
    call_and_reply(own, texts);
    ValkeyModule_ThreadSafeContextUnlock(own);
    ValkeyModule_FreeThreadSafeContext(own);
    ValkeyModule_UnblockClient(client, nullptr);
  }).detach();
  return 0;
}

int store(Ctx* ctx, String* name, const std::string& text) {
  constexpr int for_writing = 2;
  String* value = ValkeyModule_CreateString(nullptr, text.data(), text.size());
  Key* key = ValkeyModule_OpenKey(ctx, name, for_writing);
  ValkeyModule_StringSet(key, value);
  ValkeyModule_CloseKey(key);
  ValkeyModule_Replicate(ctx, "SET", "ss", name, value);
  ValkeyModule_FreeString(nullptr, value);
  return ValkeyModule_ReplyWithSimpleString(ctx, "OK");
}

BlockedClient* counting_disconnections(BlockedClient* client) {
  if (client != nullptr)
    ValkeyModule_SetDisconnectCallback(client, [](Ctx*, BlockedClient*) { ++left_clients; });
  return client;
}

int tell_left(Ctx* ctx, String**, int) { return ValkeyModule_ReplyWithLongLong(ctx, left_clients); }

int count_event(Ctx* ctx, int, const char*, String*) {
  CallReply* reply = ValkeyModule_Call(ctx, "INCR", "!c", "{b}events");
  if (reply != nullptr) ValkeyModule_FreeCallReply(reply);
  return 0;
}

int set_late(Ctx* ctx, String**, int) {
  const auto reply = [](Ctx* later, String** words, int) {
    return store(later, words[1], text_of(words[2]));
  };
  unreleased.push_back(counting_disconnections(ValkeyModule_BlockClient(ctx, reply, nullptr, nullptr, 0)));
  return 0;
}

int pop(Ctx* ctx, String** words, int) {
  const auto reply = [](Ctx* later, String** own, int) {
    return call_and_reply(later, {"!", "LPOP", text_of(own[1])});
  };
  counting_disconnections(
      ValkeyModule_BlockClientOnKeys(ctx, reply, nullptr, nullptr, 0, words + 1, 1, nullptr));
  return 0;
}

void unblock(Ctx*, void* client) { ValkeyModule_UnblockClient(static_cast<BlockedClient*>(client), nullptr); }

int call_with_key(Ctx* ctx, String** words, int count) {
  const auto rest = static_cast<std::size_t>(count - 2);
  CallReply* result = ValkeyModule_Call(ctx, text_of(words[1]).c_str(), "!v", words + 2, rest);
  if (result == nullptr) return ValkeyModule_ReplyWithError(ctx, "TRYAGAIN the call was refused");
  ValkeyModule_ReplyWithCallReply(ctx, result);
  ValkeyModule_FreeCallReply(result);
  return 0;
}

int log_out(Ctx* ctx, String**, int) {
  return ValkeyModule_ReplyWithLongLong(
      ctx, ValkeyModule_DeauthenticateAndCloseClient(ctx, ValkeyModule_GetClientId(ctx)));
}

void count_disconnection(Ctx* ctx, ServerEvent, std::uint64_t what, void*) {
  constexpr std::uint64_t disconnected = 1;
  if (what == disconnected) count_event(ctx, 0, nullptr, nullptr);
}

void count_tick(Ctx* ctx, void*) {
  count_event(ctx, 0, nullptr, nullptr);
  ValkeyModule_CreateTimer(ctx, 1, count_tick, nullptr);
}

int call_soon(Ctx* ctx, String**, int) {
  constexpr long long delay_ms = 10;
  if (BlockedClient* client = ValkeyModule_BlockClient(ctx, call_with_key, nullptr, nullptr, 0))
    ValkeyModule_CreateTimer(ctx, delay_ms, unblock, client);
  return 0;
}

struct TimedCall {
  std::vector<std::string> texts;
  BlockedClient* client = nullptr;
  bool has_succeeded = false;
};

void run_timed_call(Ctx* ctx, void* data) {
  constexpr int error = 1;
  auto* call = static_cast<TimedCall*>(data);
  CallReply* reply = call_texts(ctx, call->texts);
  call->has_succeeded = ValkeyModule_CallReplyType(reply) != error;
  ValkeyModule_FreeCallReply(reply);
  ValkeyModule_UnblockClient(call->client, call);
}

int call_from_timer(Ctx* ctx, String** words, int count) {
  constexpr long long delay_ms = 10;
  const auto reply = [](Ctx* later, String**, int) {
    return static_cast<TimedCall*>(ValkeyModule_GetBlockedClientPrivateData(later))->has_succeeded
               ? ValkeyModule_ReplyWithSimpleString(later, "OK")
               : ValkeyModule_ReplyWithError(later, "TRYAGAIN the call was refused");
  };
  const auto release = [](Ctx*, void* call) { delete static_cast<TimedCall*>(call); };
  if (BlockedClient* client = ValkeyModule_BlockClient(ctx, reply, nullptr, release, 0)) {
    auto* call = new TimedCall{texts_of(words, count), client};
    call->texts.front() = "!";
    ValkeyModule_CreateTimer(ctx, delay_ms, run_timed_call, call);
  }
  return 0;
}

int tell_avoids(Ctx* ctx, String**, int) {
  return ValkeyModule_ReplyWithLongLong(ctx, ValkeyModule_AvoidReplicaTraffic());
}
int spawn(Ctx* ctx, String**, int) {
  return ValkeyModule_ReplyWithLongLong(ctx, std::system("ls -l /proc/self/fd > descriptors"));
}

int release(Ctx* ctx, String**, int) {
  const auto clients = std::exchange(unreleased, {});
  for (BlockedClient* client : clients) ValkeyModule_UnblockClient(client, nullptr);
  return ValkeyModule_ReplyWithLongLong(ctx, static_cast<long long>(clients.size()));
}

int yield_and_set(Ctx* ctx, String** words, int) {
  constexpr int serves_clients = 1 << 1;
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(std::stoi(text_of(words[2])));
  while (std::chrono::steady_clock::now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    ValkeyModule_Yield(ctx, serves_clients, "a module yields");
  }
  return store(ctx, words[1], "done");
}

int become(Ctx* ctx, String** words, int) {
  const std::string name = text_of(words[1]);
  return ValkeyModule_ReplyWithLongLong(ctx, ValkeyModule_AuthenticateClientWithACLUser(
                                                 ctx, name.data(), name.size(), nullptr, nullptr, nullptr));
}

int become_soon(Ctx* ctx, String**, int) {
  if (BlockedClient* client = ValkeyModule_BlockClient(ctx, become, nullptr, nullptr, 0))
    ValkeyModule_CreateTimer(ctx, 1, unblock, client);
  return 0;
}

int start_child(Ctx* ctx, String**, int) {
  const int child =
      ValkeyModule_Fork([](int status, int, void*) { ended_children += status == 0 ? 1 : 0; }, nullptr);
  if (child != 0) return ValkeyModule_ReplyWithLongLong(ctx, child);
  ValkeyModule_SendClusterMessage(ctx, nullptr, 1, "", 0);
  return ValkeyModule_ExitFromChild(0);
}

int count_children(Ctx* ctx, String**, int) { return ValkeyModule_ReplyWithLongLong(ctx, ended_children); }

int load_dump(Ctx* ctx, String** words, int) {
  void* stream = ValkeyModule_RdbStreamCreateFromFile(text_of(words[1]).c_str());
  const int status = ValkeyModule_RdbLoad(ctx, stream, 0);
  ValkeyModule_RdbStreamFree(stream);
  return ValkeyModule_ReplyWithLongLong(ctx, status);
}

void add_prefix(FilterCtx* filter) {
  const std::string name = text_of(ValkeyModule_CommandFilterArgGet(filter, 0));
  if ((name != "SET" && name != "GET") || ValkeyModule_CommandFilterArgsCount(filter) < 2) return;
  const std::string key = "{b}" + text_of(ValkeyModule_CommandFilterArgGet(filter, 1));
  ValkeyModule_CommandFilterArgReplace(filter, 1, ValkeyModule_CreateString(nullptr, key.data(), key.size()));
}

int delay_reply(Ctx* ctx, int, const char*, String*) {
  constexpr int in_multi_script_or_replication = 3 | 1 << 12;
  if ((ValkeyModule_GetContextFlags(ctx) & in_multi_script_or_replication) != 0) return 0;
  if (BlockedClient* client = ValkeyModule_BlockClient(ctx, nullptr, nullptr, nullptr, 0))
    ValkeyModule_CreateTimer(ctx, 1, unblock, client);
  return 0;
}

int tell_flags(Ctx* ctx, String**, int) {
  return ValkeyModule_ReplyWithLongLong(ctx, ValkeyModule_GetContextFlags(ctx));
}

int tell_client(Ctx* ctx, String**, int) {
  const auto id = ValkeyModule_GetClientId(ctx);
  const char* node = ValkeyModule_GetMyClusterID();
  std::array<std::uint64_t, 16> info{1};  // The first field is its version.
  const int status = node != nullptr ? ValkeyModule_GetClusterNodeInfoForClient(ctx, id, node, nullptr,
                                                                                nullptr, nullptr, nullptr)
                                     : ValkeyModule_GetClientInfoById(info.data(), id);
  return ValkeyModule_ReplyWithLongLong(ctx, status == 0 ? static_cast<long long>(id) : 0);
}

int try_to_set(Ctx* ctx, String** words, int) {
  CallReply* reply = ValkeyModule_Call(ctx, "SET", "!sc", words[1], "set");
  if (reply != nullptr) ValkeyModule_FreeCallReply(reply);
  return ValkeyModule_ReplyWithLongLong(ctx, reply != nullptr ? 1 : 0);
}

int count_ranges(Ctx* ctx) {
  constexpr int array = 3;
  CallReply* slots = ValkeyModule_Call(ctx, "CLUSTER", "Ec", "SLOTS");
  last_ranges = ValkeyModule_CallReplyType(slots) == array
                    ? static_cast<long long>(ValkeyModule_CallReplyLength(slots))
                    : -1;
  ValkeyModule_FreeCallReply(slots);
  return 0;
}

int tell_ranges(Ctx* ctx, String**, int) { return ValkeyModule_ReplyWithLongLong(ctx, last_ranges); }

// It has handled the attempt, and has not logged the client in.
int refuse_login(Ctx*, String*, String*, String**) { return 0; }

}  // namespace

EXPORTED int ValkeyModule_OnLoad(Ctx* ctx, String** words, int count) {
  if (!initialize(ctx, "odd")) return 1;
  const std::string mode = count > 0 ? text_of(words[0]) : "";
  if (mode == "prefix") ValkeyModule_RegisterCommandFilter(ctx, add_prefix, 0);
  if (mode == "guard") ValkeyModule_RegisterAuthCallback(ctx, refuse_login);
  constexpr int generic_changes = 1 << 2, string_changes = 1 << 3;
  constexpr ServerEvent role_event{0, 1}, client_event{4, 1};
  if (mode == "ticks") ValkeyModule_CreateTimer(ctx, 1, count_tick, nullptr);
  if (mode == "leaves") ValkeyModule_SubscribeToServerEvent(ctx, client_event, count_disconnection);
  if (mode == "delay") ValkeyModule_SubscribeToKeyspaceEvents(ctx, generic_changes, delay_reply);
  ValkeyModule_SubscribeToServerEvent(ctx, role_event,
                                      [](Ctx* own, ServerEvent, std::uint64_t, void*) { count_ranges(own); });
  constexpr int expiries_and_streams = 1 << 8 | 1 << 10;
  if (mode == "counts") ValkeyModule_SubscribeToKeyspaceEvents(ctx, expiries_and_streams, count_event);
  if (mode == "ranges")
    ValkeyModule_SubscribeToKeyspaceEvents(
        ctx, string_changes, [](Ctx* own, int, const char*, String*) { return count_ranges(own); });
  ValkeyModule_CreateCommand(ctx, "odd.alone", tell_flags, "no-cluster", 0, 0, 0);
  ValkeyModule_CreateCommand(ctx, "odd.who", tell_client, "write", 1, 1, 1);
  ValkeyModule_CreateCommand(ctx, "odd.login", become, "write no-auth", 2, 2, 1);
  ValkeyModule_CreateCommand(ctx, "odd.latelogin", become_soon, "write no-auth", 2, 2, 1);
  ValkeyModule_CreateCommand(ctx, "odd.pop", pop, "write", 1, 1, 1);
  ValkeyModule_CreateCommand(ctx, "odd.bpop", pop, "write blocking", 1, 1, 1);
  ValkeyModule_CreateCommand(ctx, "odd.soon", call_soon, "write", 2, 2, 1);
  ValkeyModule_CreateCommand(ctx, "odd.timer", call_from_timer, "write", 2, 2, 1);
  ValkeyModule_CreateCommand(ctx, "odd.now", call_with_key, "readonly", 2, 2, 1);
  ValkeyModule_CreateCommand(ctx, "odd.logout", log_out, "write", 1, 1, 1);
  ValkeyModule_CreateCommand(ctx, "odd.flags", tell_flags, "write", 1, 1, 1);
  ValkeyModule_CreateCommand(ctx, "odd.setlate", set_late, "write", 1, 1, 1);
  ValkeyModule_CreateCommand(ctx, "odd.yield", yield_and_set, "write", 1, 1, 1);
  const std::pair<const char*, CommandFunction> keyless[] = {
      {"odd.thread", call_in_thread}, {"odd.call", call_now},      {"odd.release", release},
      {"odd.become", become},         {"odd.fork", start_child},   {"odd.children", count_children},
      {"odd.load", load_dump},        {"odd.avoids", tell_avoids}, {"odd.spawn", spawn},
      {"odd.try", try_to_set},        {"odd.left", tell_left},     {"odd.ranges", tell_ranges}};
  for (const auto& [name, function] : keyless) ValkeyModule_CreateCommand(ctx, name, function, "", 0, 0, 0);
  return 0;
}
