// The server's module API as this project uses it: every function bound by name when the module is loaded, so
// one library runs on every release from 8.0 on. Functions of the optional list may be null: test before use.
// Signatures and constants follow the API's documentation; layouts are the ones the server passes by pointer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "module/server_api/command_names.hpp"

namespace vswim::module {

struct Ctx;  // opaque to modules
struct String;
struct CallReply;
struct Key;
struct CommandHandle;
struct FilterCtx;
class Filter;
struct InfoCtx;
struct BlockedClient;
struct User;
struct ScanCursor;
struct ServerInfo;

constexpr int api_ok = 0;
constexpr int api_err = 1;
constexpr int api_version = 1;

struct ServerEvent {
  std::uint64_t id;
  std::uint64_t data_version;
};
namespace event {
constexpr ServerEvent role_changed{0, 1}, saving{1, 1}, flush_db{2, 1}, loading{3, 1}, client_change{4, 1},
    shutdown{5, 1}, replica_change{6, 1}, primary_link_change{7, 1}, cron_loop{8, 1}, module_change{9, 1},
    swap_db{11, 1}, fork_child{13, 1}, event_loop{15, 1}, config{16, 1}, key{17, 1}, command_succeeded{20, 1},
    command_failed{21, 1};
constexpr std::uint64_t loading_rdb_start = 0, loading_aof_start = 1, loading_replica_start = 2,
                        loading_ended = 3, loading_failed = 4;
constexpr std::uint64_t saving_dump_here = 2, saving_ended = 3;  // by the server itself, no child
constexpr std::uint64_t client_connected = 0, client_disconnected = 1;
constexpr std::uint64_t flush_start = 0, flush_end = 1;
constexpr std::uint64_t before_sleep = 0, after_sleep = 1;
constexpr std::uint64_t key_deleted = 0, key_expired = 1, key_evicted = 2, key_overwritten = 3;
}  // namespace event

struct ClientInfo {
  std::uint64_t version = 1;
  std::uint64_t flags = 0;
  std::uint64_t id = 0;
  char address[46] = {};
  std::uint16_t port = 0;
  std::uint16_t database = 0;

  bool ipv6() const { return std::string_view(address).find(':') != std::string_view::npos; }
};
constexpr std::uint64_t client_flag_tls = 1U << 0, client_flag_pubsub = 1U << 1,
                        client_flag_blocked = 1U << 2, client_flag_tracking = 1U << 3,
                        client_flag_multi = 1U << 5,
                        client_flag_authenticated = 1U << 11;  // told since 9.1

struct FlushInfo {
  std::uint64_t version;
  std::int32_t sync;
  std::int32_t database;  // -1: all of them
};
struct CommandResult {
  std::uint64_t version;
  const char* name;  // "config|resetstat"
  long long duration_us;
  long long dirty;
  std::uint64_t client_id;
  int is_module_client;  // a Call
  int count;
  String** words;
  const char* rejection;
};
struct KeyInfo {
  std::uint64_t version;
  Key* key;
};

namespace context_flag {
constexpr int script = 1 << 0, multi = 1 << 1, primary = 1 << 2, replica = 1 << 3, read_only = 1 << 4,
              cluster = 1 << 5, append_only = 1 << 6, replicated = 1 << 12, loading = 1 << 13,
              connecting = 1 << 15, transferring = 1 << 16, online = 1 << 17, is_child = 1 << 20,
              deny_blocking = 1 << 21, resp3 = 1 << 22, server_startup = 1 << 24;
}
namespace notify {
constexpr int generic = 1 << 2, string = 1 << 3, list = 1 << 4, set = 1 << 5, hash = 1 << 6, zset = 1 << 7,
              expired = 1 << 8, evicted = 1 << 9, stream = 1 << 10, loaded = 1 << 12, module = 1 << 13,
              new_key = 1 << 14;
// A command that takes the last element of a key tells that as "del", which is generic.
constexpr int removals = generic | expired | evicted | module,
              values = string | list | set | hash | zset | stream;
}  // namespace notify
namespace reply_type {
constexpr int unknown = -1, string = 0, error = 1, integer = 2, array = 3, null = 4, map = 5, set = 6,
              promise = 12;
}
namespace config_flag {
constexpr unsigned immutable = 1U << 0, sensitive = 1U << 1, memory = 1U << 7;
}
namespace open_key {
constexpr int read = 1 << 0, no_touch = 1 << 16, no_notify = 1 << 17, no_stats = 1 << 18, no_expire = 1 << 19;
constexpr int without_a_trace = read | no_touch | no_notify | no_stats | no_expire;
}  // namespace open_key
constexpr int loop_readable = 1;               // EventLoopAdd
constexpr int block_until_signalled = 1 << 0;  // BlockClientOnKeysWithFlags: whether or not the key exists
constexpr std::uint64_t aof_client_id = UINT64_MAX;

// What is told of a command; null and 0 leave it as it is.
struct CommandInfo {
  struct Version {
    int version = 1;
    std::size_t history_entry = 0, key_spec = 0, argument = 0;  // sizes, of lists that are not given here
  };
  const Version* version = nullptr;
  const char *summary = nullptr, *complexity = nullptr, *since = nullptr;
  void* history = nullptr;
  const char* tips = nullptr;
  int arity = 0;
  void *key_specs = nullptr, *arguments = nullptr;
};

using CommandFunction = int (*)(Ctx*, String**, int);
using EventFunction = void (*)(Ctx*, ServerEvent, std::uint64_t, void*);
using NotificationFunction = int (*)(Ctx*, int, const char*, String*);
using FilterFunction = void (*)(FilterCtx*);
using InfoFunction = void (*)(InfoCtx*, int);
using LoopFunction = void (*)(int, void*, int);
using DisconnectFunction = void (*)(Ctx*, BlockedClient*);
using ScanFunction = void (*)(Ctx*, String*, Key*, void*);
using FreeFunction = void (*)(Ctx*, void*);
using TimerFunction = void (*)(Ctx*, void*);
using JobFunction = void (*)(Ctx*, void*);
using UnblockedFunction = void (*)(Ctx*, CallReply*, void*);
using GetNumber = long long (*)(const char*, void*);
using SetNumber = int (*)(const char*, long long, void*, String**);
using GetChoice = int (*)(const char*, void*);
using SetChoice = int (*)(const char*, int, void*, String**);
using GetText = String* (*)(const char*, void*);
using SetText = int (*)(const char*, String*, void*, String**);
using ApplyFunction = int (*)(Ctx*, void*, String**);

// X(result, name, parameters)
#define VSWIM_API_REQUIRED(X)                                                                                \
  X(void, SetModuleAttribs, (Ctx*, const char*, int, int))                                                   \
  X(int, IsModuleNameBusy, (const char*))                                                                    \
  X(int, CreateCommand, (Ctx*, const char*, CommandFunction, const char*, int, int, int))                    \
  X(CommandHandle*, GetCommand, (Ctx*, const char*))                                                         \
  X(int, SetCommandInfo, (CommandHandle*, const CommandInfo*))                                               \
  X(int, SetCommandACLCategories, (CommandHandle*, const char*))                                             \
  X(void*, Alloc, (std::size_t))                                                                             \
  X(int, PublishMessage, (Ctx*, String*, String*))                                                           \
  X(int, PublishMessageShard, (Ctx*, String*, String*))                                                      \
  X(BlockedClient*, GetBlockedClientHandle, (Ctx*))                                                          \
  X(void, Free, (void*))                                                                                     \
  X(int, GetContextFlags, (Ctx*))                                                                            \
  X(int, GetServerVersion, ())                                                                               \
  X(ServerInfo*, GetServerInfo, (Ctx*, const char*))                                                         \
  X(const char*, ServerInfoGetFieldC, (ServerInfo*, const char*))                                            \
  X(void, FreeServerInfo, (Ctx*, ServerInfo*))                                                               \
  X(int, AvoidReplicaTraffic, ())                                                                            \
  X(void, ResetDataset, (int, int))                                                                          \
  X(int, GetSelectedDb, (Ctx*))                                                                              \
  X(int, SignalModifiedKey, (Ctx*, String*))                                                                 \
  X(int, SelectDb, (Ctx*, int))                                                                              \
  X(unsigned long long, DbSize, (Ctx*))                                                                      \
  X(unsigned long long, GetClientId, (Ctx*))                                                                 \
  X(String*, GetClientUserNameById, (Ctx*, std::uint64_t))                                                   \
  X(long long, CachedMicroseconds, ())                                                                       \
  X(int, DeauthenticateAndCloseClient, (Ctx*, std::uint64_t))                                                \
  X(int, RedactClientCommandArgument, (Ctx*, int))                                                           \
  X(Ctx*, GetDetachedThreadSafeContext, (Ctx*))                                                              \
  X(Ctx*, GetThreadSafeContext, (BlockedClient*))                                                            \
  X(void, FreeThreadSafeContext, (Ctx*))                                                                     \
  X(std::uint64_t, CreateTimer, (Ctx*, long long, TimerFunction, void*))                                     \
  X(User*, GetModuleUserFromUserName, (String*))                                                             \
  X(int, FreeModuleUser, (User*))                                                                            \
  X(String*, GetModuleUserACLString, (User*))                                                                \
  X(int, SetContextUser, (Ctx*, const User*))                                                                \
  X(int, ACLCheckCommandPermissions, (User*, String**, int))                                                 \
  X(int, KeyExists, (Ctx*, String*))                                                                         \
  X(Key*, OpenKey, (Ctx*, String*, int))                                                                     \
  X(int, KeyType, (Key*))                                                                                    \
  X(long long, GetAbsExpire, (Key*))                                                                         \
  X(long long, GetExpire, (Key*))                                                                            \
  X(void, CloseKey, (Key*))                                                                                  \
  X(int, GetLRU, (Key*, long long*))                                                                         \
  X(int, SetLRU, (Key*, long long))                                                                          \
  X(int, GetLFU, (Key*, long long*))                                                                         \
  X(int, SetLFU, (Key*, long long))                                                                          \
  X(const String*, GetKeyNameFromModuleKey, (Key*))                                                          \
  X(String*, CreateString, (Ctx*, const char*, std::size_t))                                                 \
  X(void, FreeString, (Ctx*, String*))                                                                       \
  X(String*, HoldString, (Ctx*, String*))                                                                    \
  X(const char*, StringPtrLen, (const String*, std::size_t*))                                                \
  X(int, StringAppendBuffer, (Ctx*, String*, const char*, std::size_t))                                      \
  X(int, WrongArity, (Ctx*))                                                                                 \
  X(int, ReplyWithError, (Ctx*, const char*))                                                                \
  X(int, ReplyWithSimpleString, (Ctx*, const char*))                                                         \
  X(int, ReplyWithLongLong, (Ctx*, long long))                                                               \
  X(int, ReplyWithArray, (Ctx*, long))                                                                       \
  X(int, ReplyWithMap, (Ctx*, long))                                                                         \
  X(int, ReplyWithNull, (Ctx*))                                                                              \
  X(int, ReplyWithNullArray, (Ctx*))                                                                         \
  X(int, ReplyWithStringBuffer, (Ctx*, const char*, std::size_t))                                            \
  X(int, ReplyWithVerbatimString, (Ctx*, const char*, std::size_t))                                          \
  X(int, ReplyWithCallReply, (Ctx*, CallReply*))                                                             \
  X(void, FreeCallReply, (CallReply*))                                                                       \
  X(int, Replicate, (Ctx*, const char*, const char*, ...))                                                   \
  X(int, CallReplyType, (CallReply*))                                                                        \
  X(long long, CallReplyInteger, (CallReply*))                                                               \
  X(std::size_t, CallReplyLength, (CallReply*))                                                              \
  X(CallReply*, CallReplyArrayElement, (CallReply*, std::size_t))                                            \
  X(const char*, CallReplyStringPtr, (CallReply*, std::size_t*))                                             \
  X(const char*, CallReplyProto, (CallReply*, std::size_t*))                                                 \
  X(void, CallReplyPromiseSetUnblockHandler, (CallReply*, UnblockedFunction, void*))                         \
  X(int, CallReplyPromiseAbort, (CallReply*, void**))                                                        \
  X(int, SubscribeToServerEvent, (Ctx*, ServerEvent, EventFunction))                                         \
  X(int, SubscribeToKeyspaceEvents, (Ctx*, int, NotificationFunction))                                       \
  X(int, AddPostNotificationJob, (Ctx*, JobFunction, void*, void (*)(void*)))                                \
  X(Filter*, RegisterCommandFilter, (Ctx*, FilterFunction, int))                                             \
  X(int, UnregisterCommandFilter, (Ctx*, Filter*))                                                           \
  X(int, CommandFilterArgsCount, (FilterCtx*))                                                               \
  X(String*, CommandFilterArgGet, (FilterCtx*, int))                                                         \
  X(int, CommandFilterArgInsert, (FilterCtx*, int, String*))                                                 \
  X(int, CommandFilterArgReplace, (FilterCtx*, int, String*))                                                \
  X(int, CommandFilterArgDelete, (FilterCtx*, int))                                                          \
  X(unsigned long long, CommandFilterGetClientId, (FilterCtx*))                                              \
  X(int*, GetCommandKeysWithFlags, (Ctx*, String**, int, int*, int**))                                       \
  X(BlockedClient*, BlockClientOnKeysWithFlags,                                                              \
    (Ctx*, CommandFunction, CommandFunction, FreeFunction, long long, String**, int, void*, int))            \
  X(BlockedClient*, BlockClient, (Ctx*, CommandFunction, CommandFunction, FreeFunction, long long))          \
  X(int, UnblockClient, (BlockedClient*, void*))                                                             \
  X(void, SignalKeyAsReady, (Ctx*, String*))                                                                 \
  X(int, AbortBlock, (BlockedClient*))                                                                       \
  X(void*, BlockClientGetPrivateData, (BlockedClient*))                                                      \
  X(int, AuthenticateClientWithACLUser, (Ctx*, const char*, std::size_t, void*, void*, std::uint64_t*))      \
  X(int, AuthenticateClientWithUser, (Ctx*, User*, void*, void*, std::uint64_t*))                            \
  X(void*, GetBlockedClientPrivateData, (Ctx*))                                                              \
  X(void, SetDisconnectCallback, (BlockedClient*, DisconnectFunction))                                       \
  X(int, RegisterInfoFunc, (Ctx*, InfoFunction))                                                             \
  X(int, InfoAddSection, (InfoCtx*, const char*))                                                            \
  X(int, InfoAddFieldCString, (InfoCtx*, const char*, const char*))                                          \
  X(int, InfoAddFieldULongLong, (InfoCtx*, const char*, unsigned long long))                                 \
  X(ScanCursor*, ScanCursorCreate, ())                                                                       \
  X(void, ScanCursorDestroy, (ScanCursor*))                                                                  \
  X(int, Scan, (Ctx*, ScanCursor*, ScanFunction, void*))                                                     \
  X(int, EventLoopAdd, (int, int, LoopFunction, void*))                                                      \
  X(float, GetUsedMemoryRatio, ())                                                                           \
  X(void, Log, (Ctx*, const char*, const char*, ...))                                                        \
  X(int, RegisterNumericConfig,                                                                              \
    (Ctx*, const char*, long long, unsigned, long long, long long, GetNumber, SetNumber, ApplyFunction,      \
     void*))                                                                                                 \
  X(int, RegisterBoolConfig, (Ctx*, const char*, int, unsigned, GetChoice, SetChoice, ApplyFunction, void*)) \
  X(int, RegisterStringConfig,                                                                               \
    (Ctx*, const char*, const char*, unsigned, GetText, SetText, ApplyFunction, void*))                      \
  X(int, LoadConfigs, (Ctx*))

#define VSWIM_API_OPTIONAL(X)                                    \
  X(int, ExportSharedAPI, (Ctx*, const char*, void*))            \
  X(int, ACLCheckPermissions, (User*, String**, int, int, int*)) \
  X(int, UpdateRuntimeArgs, (Ctx*, String**, int))               \
  X(void*, RegisterClusterProvider, ())

// Of a Call without "!".
struct UnreplicatedFormat {
  consteval UnreplicatedFormat(const char* format) : text(format) {  // NOLINT(google-explicit-constructor)
    for (const char* letter = format; *letter != 0; ++letter) {
      if (*letter == '!') throw "CallReplicated is for this";
    }
  }
  const char* text;
};

// While no command runs, some releases crash if a key is looked up on behalf of a client with CLIENT NO-TOUCH.
enum class KeyLookup : std::uint8_t {
  open,
  call,         // Valkey 8.1.1 cannot open the key, but it can run a command on it.
  approximate,  // In the filter, Valkey 8.0 can only tell whether the key is stored. It may have expired.
};

struct Api {
#define VSWIM_DECLARE(result, name, parameters) result(*name) parameters = nullptr;
  VSWIM_API_REQUIRED(VSWIM_DECLARE)
  VSWIM_API_OPTIONAL(VSWIM_DECLARE)
#undef VSWIM_DECLARE
  CallReply* (*CallUncounted)(Ctx*, const char*, const char*, ...) = nullptr;
  int (*GetInfoOfAnyClient)(void*, std::uint64_t) = nullptr;
  // Beside other modules, this is the client for whom a call runs. The call's own client may have a copy of its id
  // (ClientTable::verified), and Valkey 9.1 crashes if it is asked about the id of a call.
  mutable const ClientInfo* served_client = nullptr;
  mutable int calls = 0;  // of this module that are under way: the filter is asked about their commands, too
  mutable KeyLookup key_lookup = KeyLookup::open;  // Use KeyLookupScope to change it.
  CommandNames names;
  bool gives_own_words = false;  // a command of this module's has the server's own list (requirements.hpp)

  int GetClientInfoById(ClientInfo* info, std::uint64_t id) const {
    if (served_client == nullptr || served_client->id != id) return GetInfoOfAnyClient(info, id);
    *info = *served_client;
    return api_ok;
  }

  // By the name that this server has for the command at present: as users type it.
  template <class... Arguments>
  CallReply* CallAsTyped(Ctx* ctx, const char* name, const char* format, Arguments... arguments) const {
    ++calls;
    CallReply* reply = CallUncounted(ctx, name, format, arguments...);
    --calls;
    return reply;
  }
  // By the command's own name, whatever rename-command made of it. Nothing is replicated.
  template <class... Arguments>
  CallReply* Call(Ctx* ctx, const char* name, UnreplicatedFormat format, Arguments... arguments) const {
    return CallAsTyped(ctx, names.of(name), format.text, arguments...);
  }

  // CLIENT PAUSE, or the server's own end, holds writes. Whatever is replicated then ends the server at once, by an
  // assertion of its own (propagateNow), unless it is part of a command that the server has let through.
  bool writes_are_paused() const { return AvoidReplicaTraffic() != 0; }
  // So these two are for what this module replicates by itself: meanwhile they do nothing, and give null and false.
  template <class... Arguments>
  CallReply* CallReplicated(Ctx* ctx, const char* name, const char* format, Arguments... arguments) const {
    if (writes_are_paused()) return nullptr;
    return CallAsTyped(ctx, names.of(name), (std::string("!EK") + format).c_str(), arguments...);
  }
  template <class... Arguments>
  bool FeedReplicas(Ctx* ctx, const char* name, const char* format, Arguments... arguments) const {
    return !writes_are_paused() && Replicate(ctx, name, format, arguments...) == api_ok;
  }

  // Binds everything by name; false and the missing names when the server lacks required functions.
  bool bind(Ctx* ctx, std::string& missing);

  std::string_view text(const String* string) const {
    std::size_t length = 0;
    const char* bytes = StringPtrLen(string, &length);
    return {bytes, length};
  }
  std::string_view text(CallReply* reply) const {  // of a string or an error, else empty
    std::size_t length = 0;
    const char* bytes = reply ? CallReplyStringPtr(reply, &length) : nullptr;
    return bytes ? std::string_view{bytes, length} : std::string_view{};
  }
  String* make(std::string_view value) const { return CreateString(nullptr, value.data(), value.size()); }
};

class KeyLookupScope {
 public:
  KeyLookupScope(const Api& api, KeyLookup lookup)
      : api_(api), before_(std::exchange(api.key_lookup, lookup)) {}
  ~KeyLookupScope() { api_.key_lookup = before_; }
  KeyLookupScope(const KeyLookupScope&) = delete;
  KeyLookupScope& operator=(const KeyLookupScope&) = delete;

 private:
  const Api& api_;
  KeyLookup before_;
};

// Owns the reply of one Call; null when the server refused the call itself.
class Reply {
 public:
  Reply(const Api& api, CallReply* reply) : api_(api), reply_(reply) {}
  ~Reply() {
    if (reply_) api_.FreeCallReply(reply_);
  }
  Reply(const Reply&) = delete;
  Reply& operator=(const Reply&) = delete;

  CallReply* get() const { return reply_; }
  bool failed() const { return !reply_ || api_.CallReplyType(reply_) == reply_type::error; }
  std::string_view text() const { return api_.text(reply_); }

 private:
  const Api& api_;
  CallReply* reply_;
};

// Arguments of a Call whose format has a "v".
class Strings {
 public:
  explicit Strings(const Api& api) : api_(api) {}
  ~Strings() {
    for (String* string : all_) api_.FreeString(nullptr, string);
  }
  Strings(const Strings&) = delete;
  Strings& operator=(const Strings&) = delete;

  void add(std::string_view text) { all_.push_back(api_.make(text)); }
  String** data() { return all_.data(); }
  std::size_t size() const { return all_.size(); }

 private:
  const Api& api_;
  std::vector<String*> all_;
};

}  // namespace vswim::module
