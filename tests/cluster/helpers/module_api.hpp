// The part of the module API that search_module and unusual_module use. As with the server's own header, the pointers to its
// functions are exported, so a server that exports them too makes all such modules share them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

struct Ctx;
struct String;
struct Key;
struct CallReply;
struct BlockedClient;
struct FilterCtx;
struct ServerEvent {
  std::uint64_t id, version;
};
using CommandFunction = int (*)(Ctx*, String**, int);
using Receiver = void (*)(Ctx*, const char*, std::uint8_t, const unsigned char*, std::uint32_t);

// X(result, name, parameters)
#define MODULE_API(X)                                                                                        \
  X(void, SetModuleAttribs, (Ctx*, const char*, int, int))                                                   \
  X(int, IsModuleNameBusy, (const char*))                                                                    \
  X(int, CreateCommand, (Ctx*, const char*, CommandFunction, const char*, int, int, int))                    \
  X(int, UpdateRuntimeArgs, (Ctx*, String**, int))                                                           \
  X(int, GetContextFlags, (Ctx*))                                                                            \
  X(int, DeauthenticateAndCloseClient, (Ctx*, std::uint64_t))                                                \
  X(unsigned long long, GetClientId, (Ctx*))                                                                 \
  X(int, GetClientInfoById, (void*, std::uint64_t))                                                          \
  X(const char*, StringPtrLen, (const String*, std::size_t*))                                                \
  X(String*, CreateString, (Ctx*, const char*, std::size_t))                                                 \
  X(void, FreeString, (Ctx*, String*))                                                                       \
  X(int, ReplyWithSimpleString, (Ctx*, const char*))                                                         \
  X(int, ReplyWithError, (Ctx*, const char*))                                                                \
  X(int, ReplyWithStringBuffer, (Ctx*, const char*, std::size_t))                                            \
  X(int, ReplyWithLongLong, (Ctx*, long long))                                                               \
  X(int, ReplyWithArray, (Ctx*, long))                                                                       \
  X(int, ReplyWithCallReply, (Ctx*, CallReply*))                                                             \
  X(CallReply*, Call, (Ctx*, const char*, const char*, ...))                                                 \
  X(void, FreeCallReply, (CallReply*))                                                                       \
  X(int, CallReplyType, (CallReply*))                                                                        \
  X(std::size_t, CallReplyLength, (CallReply*))                                                              \
  X(CallReply*, CallReplyArrayElement, (CallReply*, std::size_t))                                            \
  X(long long, CallReplyInteger, (CallReply*))                                                               \
  X(const char*, CallReplyStringPtr, (CallReply*, std::size_t*))                                             \
  X(Key*, OpenKey, (Ctx*, String*, int))                                                                     \
  X(void, CloseKey, (Key*))                                                                                  \
  X(int, StringSet, (Key*, String*))                                                                         \
  X(int, Replicate, (Ctx*, const char*, const char*, ...))                                                   \
  X(int, SubscribeToKeyspaceEvents, (Ctx*, int, int (*)(Ctx*, int, const char*, String*)))                   \
  X(int, SubscribeToServerEvent, (Ctx*, ServerEvent, void (*)(Ctx*, ServerEvent, std::uint64_t, void*)))     \
  X(BlockedClient*, BlockClient, (Ctx*, CommandFunction, CommandFunction, void (*)(Ctx*, void*), long long)) \
  X(BlockedClient*, BlockClientOnKeys,                                                                       \
    (Ctx*, CommandFunction, CommandFunction, void*, long long, String**, int, void*))                        \
  X(void, SetDisconnectCallback, (BlockedClient*, void (*)(Ctx*, BlockedClient*)))                           \
  X(int, AvoidReplicaTraffic, ())                                                                            \
  X(int, UnblockClient, (BlockedClient*, void*))                                                             \
  X(void*, GetBlockedClientPrivateData, (Ctx*))                                                              \
  X(std::uint64_t, CreateTimer, (Ctx*, long long, void (*)(Ctx*, void*), void*))                             \
  X(int, StopTimer, (Ctx*, std::uint64_t, void**))                                                           \
  X(Ctx*, GetThreadSafeContext, (BlockedClient*))                                                            \
  X(void, FreeThreadSafeContext, (Ctx*))                                                                     \
  X(void, ThreadSafeContextLock, (Ctx*))                                                                     \
  X(void, ThreadSafeContextUnlock, (Ctx*))                                                                   \
  X(void, Yield, (Ctx*, int, const char*))                                                                   \
  X(void*, RegisterCommandFilter, (Ctx*, void (*)(FilterCtx*), int))                                         \
  X(int, CommandFilterArgsCount, (FilterCtx*))                                                               \
  X(String*, CommandFilterArgGet, (FilterCtx*, int))                                                         \
  X(int, CommandFilterArgReplace, (FilterCtx*, int, String*))                                                \
  X(void, RegisterAuthCallback, (Ctx*, int (*)(Ctx*, String*, String*, String**)))                           \
  X(int, AuthenticateClientWithACLUser, (Ctx*, const char*, std::size_t, void*, void*, void*))               \
  X(int, Fork, (void (*)(int, int, void*), void*))                                                           \
  X(int, ExitFromChild, (int))                                                                               \
  X(void*, RdbStreamCreateFromFile, (const char*))                                                           \
  X(void, RdbStreamFree, (void*))                                                                            \
  X(int, RdbLoad, (Ctx*, void*, int))                                                                        \
  X(const char*, GetMyClusterID, ())                                                                         \
  X(std::size_t, GetClusterSize, ())                                                                         \
  X(char**, GetClusterNodesList, (Ctx*, std::size_t*))                                                       \
  X(void, FreeClusterNodesList, (char**))                                                                    \
  X(int, GetClusterNodeInfo, (Ctx*, const char*, char*, char*, int*, int*))                                  \
  X(int, GetClusterNodeInfoForClient, (Ctx*, std::uint64_t, const char*, char*, char*, int*, int*))          \
  X(int, GetSelectedDb, (Ctx*))                                                                              \
  X(unsigned, ClusterKeySlot, (String*))                                                                     \
  X(void, RegisterClusterMessageReceiver, (Ctx*, std::uint8_t, Receiver))                                    \
  X(int, SendClusterMessage, (Ctx*, const char*, std::uint8_t, const char*, std::uint32_t))                  \
  X(void, SetClusterFlags, (Ctx*, std::uint64_t))                                                            \
  X(int, PublishMessage, (Ctx*, String*, String*))

#define EXPORTED extern "C" __attribute__((visibility("default")))
#define DECLARE(result, name, parameters) EXPORTED result(*ValkeyModule_##name) parameters;
MODULE_API(DECLARE)
#undef DECLARE

// Returns false if a module of this name is loaded already.
bool initialize(Ctx* ctx, const char* name);
std::string text_of(const String* string);
int reply_with(Ctx* ctx, std::string_view text);
