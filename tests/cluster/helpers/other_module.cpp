// A module for tests only, such as users load beside the one under test: commands with keys, and calls of the
// server's commands.
//
//   loadmodule other_module.so [name]     its name, otherwise doc; "late": who writes a hash waits until it has heard of it
//   DOC.SET key value        a write of its own, replicated as it is
//   DOC.FILL key letter      changes the key's value in place and tells nobody of it, as own data types may
//   DOC.TWO x key y key      its keys stand where only the module can tell
//   DOC.CALL word...         runs that by a Call as no user, and passes the reply on
//   DOC.CALLAS word...       the same with the rights of the client's user
//   DOC.LATER word...        the same as DOC.CALL from a timer, when no command runs; DOC.ANSWER: its reply
//   DOC.LATE key             answers a moment later
//   DOC.WAIT key             blocks on the key until the client leaves
//   DOC.NEW key              stores a value of its own data type, if the module is named "typed"; with a second argument, it cannot load one
//   DOC.LOGIN rule...        logs the client in as a new user of this module's own
//   DOC.RUN program          twice, in a forked child and by system(); its exit codes added
#include <sys/wait.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

namespace {

struct Ctx;
struct String;
struct Key;
struct CallReply;
struct BlockedClient;
struct User;
using CommandFunction = int (*)(Ctx*, String**, int);
using TimerFunction = void (*)(Ctx*, void*);

int (*CreateCommand)(Ctx*, const char*, CommandFunction, const char*, int, int, int);
void (*SetModuleAttribs)(Ctx*, const char*, int, int);
int (*ReplyWithSimpleString)(Ctx*, const char*);
int (*ReplyWithError)(Ctx*, const char*);
int (*ReplyWithCallReply)(Ctx*, CallReply*);
int (*ReplyWithStringBuffer)(Ctx*, const char*, std::size_t);
int (*ReplyWithLongLong)(Ctx*, long long);
int (*WrongArity)(Ctx*);
Key* (*OpenKey)(Ctx*, String*, int);
int (*StringSet)(Key*, String*);
void (*CloseKey)(Key*);
char* (*StringDMA)(Key*, std::size_t*, int);
int (*ReplicateVerbatim)(Ctx*);
int (*IsKeysPositionRequest)(Ctx*);
void (*KeyAtPos)(Ctx*, int);
CallReply* (*Call)(Ctx*, const char*, const char*, ...);
void (*FreeCallReply)(CallReply*);
const char* (*CallReplyProto)(CallReply*, std::size_t*);
const char* (*StringPtrLen)(const String*, std::size_t*);
String* (*CreateString)(Ctx*, const char*, std::size_t);
void (*FreeString)(Ctx*, String*);
unsigned long long (*CreateTimer)(Ctx*, long long, TimerFunction, void*);
BlockedClient* (*BlockClient)(Ctx*, CommandFunction, CommandFunction, void (*)(Ctx*, void*), long long);
int (*UnblockClient)(BlockedClient*, void*);
int (*GetContextFlags)(Ctx*);
int (*SubscribeToKeyspaceEvents)(Ctx*, int, int (*)(Ctx*, int, const char*, String*));
BlockedClient* (*BlockClientOnKeys)(Ctx*, CommandFunction, CommandFunction, void*, long long, String**, int,
                                    void*);
void* (*CreateDataType)(Ctx*, const char*, int, const void*);
int (*ModuleTypeSetValue)(Key*, void*, void*);
User* (*CreateModuleUser)(const char*);
int (*SetModuleUserACL)(User*, const char*);
int (*AuthenticateClientWithUser)(Ctx*, User*, void*, void*, void*);

std::string answer;  // of DOC.LATER

int store(Ctx* ctx, String* name, String* value) {
  constexpr int write = 2;
  Key* key = OpenKey(ctx, name, write);
  StringSet(key, value);
  CloseKey(key);
  ReplicateVerbatim(ctx);
  return ReplyWithSimpleString(ctx, "OK");
}

int set(Ctx* ctx, String** words, int count) {
  return count == 3 ? store(ctx, words[1], words[2]) : WrongArity(ctx);
}

int fill(Ctx* ctx, String** words, int count) {
  if (count != 3) return WrongArity(ctx);
  constexpr int write = 2;
  Key* key = OpenKey(ctx, words[1], write);
  std::size_t length = 0;
  if (char* bytes = StringDMA(key, &length, write))
    std::memset(bytes, *StringPtrLen(words[2], nullptr), length);
  CloseKey(key);
  ReplicateVerbatim(ctx);
  return ReplyWithSimpleString(ctx, "OK");
}

int two(Ctx* ctx, String** words, int count) {
  if (IsKeysPositionRequest(ctx)) {
    if (count == 5) KeyAtPos(ctx, 2), KeyAtPos(ctx, 4);
    return 0;
  }
  if (count != 5) return WrongArity(ctx);
  return store(ctx, words[2], words[1]);
}

CallReply* run(Ctx* ctx, String** words, int count, const char* format) {
  std::size_t length = 0;
  const std::string name(StringPtrLen(words[1], &length));
  return Call(ctx, name.c_str(), format, words + 2, static_cast<std::size_t>(count - 2));
}

int call_with(Ctx* ctx, String** words, int count, const char* format) {
  if (count < 2) return WrongArity(ctx);
  CallReply* reply = run(ctx, words, count, format);
  if (!reply) return ReplyWithError(ctx, "ERR the call gave nothing");
  ReplyWithCallReply(ctx, reply);
  FreeCallReply(reply);
  return 0;
}

int call(Ctx* ctx, String** words, int count) { return call_with(ctx, words, count, "v!E"); }
int call_as(Ctx* ctx, String** words, int count) { return call_with(ctx, words, count, "v!EC"); }

void due(Ctx* ctx, void* data) {
  auto* texts = static_cast<std::vector<std::string>*>(data);
  std::vector<String*> words;
  for (const std::string& text : *texts) words.push_back(CreateString(nullptr, text.data(), text.size()));
  CallReply* reply = run(ctx, words.data(), static_cast<int>(words.size()), "v!E");
  std::size_t length = 0;
  const char* bytes = reply ? CallReplyProto(reply, &length) : nullptr;
  answer = bytes ? std::string(bytes, length) : "nothing";
  if (reply) FreeCallReply(reply);
  for (String* word : words) FreeString(nullptr, word);
  delete texts;
}

int later(Ctx* ctx, String** words, int count) {
  auto* texts = new std::vector<std::string>;
  for (int i = 0; i < count; ++i) {
    std::size_t length = 0;
    const char* text = StringPtrLen(words[i], &length);
    texts->emplace_back(text, length);
  }
  answer.clear();
  CreateTimer(ctx, 1, due, texts);
  return ReplyWithSimpleString(ctx, "OK");
}

int show(Ctx* ctx, String**, int) { return ReplyWithStringBuffer(ctx, answer.data(), answer.size()); }

void let_go(Ctx*, void* client) { UnblockClient(static_cast<BlockedClient*>(client), nullptr); }

int have_wait(Ctx* ctx, CommandFunction reply) {
  constexpr int in_multi_or_script = 3;
  constexpr long long moment_ms = 5;
  if ((GetContextFlags(ctx) & in_multi_or_script) != 0) return reply ? reply(ctx, nullptr, 0) : 0;
  BlockedClient* client = BlockClient(ctx, reply, nullptr, nullptr, 0);
  CreateTimer(ctx, moment_ms, let_go, client);
  return 0;
}

int say_late(Ctx* ctx, String**, int) { return ReplyWithSimpleString(ctx, "late"); }
int late(Ctx* ctx, String**, int) { return have_wait(ctx, say_late); }
// As valkey-search does until it has indexed a write. Servers before 9.0 do not let a module do that.
int on_hash(Ctx* ctx, int, const char*, String*) { return have_wait(ctx, nullptr); }

int not_ready(Ctx*, String**, int) { return 1; }
int wait_on_key(Ctx* ctx, String** words, int count) {
  if (count != 2) return WrongArity(ctx);
  BlockClientOnKeys(ctx, not_ready, say_late, nullptr, 0, words + 1, 1, nullptr);
  return 0;
}

// Values of this type have no content, so they all share one address.
void* data_type = nullptr;
struct TypeMethods {
  unsigned long long version = 1;
  void* (*load)(void*, int) = [](void*, int) -> void* { return &data_type; };
  void (*save)(void*, void*) = [](void*, void*) {};
  void* unused[3] = {};
  void (*release)(void*) = [](void*) {};
};

int new_value(Ctx* ctx, String** words, int count) {
  if (count != 2 || !data_type) return WrongArity(ctx);
  constexpr int write = 2;
  Key* key = OpenKey(ctx, words[1], write);
  ModuleTypeSetValue(key, data_type, &data_type);
  CloseKey(key);
  ReplicateVerbatim(ctx);
  return ReplyWithSimpleString(ctx, "OK");
}

int run_program(Ctx* ctx, String** words, int count) {
  if (count != 2) return WrongArity(ctx);
  std::size_t length = 0;
  const char* program = StringPtrLen(words[1], &length);
  const pid_t child = fork();
  if (child == 0) {
    execlp(program, program, nullptr);
    _exit(127);
  }
  int forked = 0;
  waitpid(child, &forked, 0);
  return ReplyWithLongLong(ctx, WEXITSTATUS(forked) + WEXITSTATUS(std::system(program)));
}

int login(Ctx* ctx, String** words, int count) {
  static std::vector<User*> users;  // A user has to outlive its client.
  User* user = users.emplace_back(CreateModuleUser("visitor"));
  for (int i = 1; i < count; ++i) SetModuleUserACL(user, StringPtrLen(words[i], nullptr));
  AuthenticateClientWithUser(ctx, user, nullptr, nullptr, nullptr);
  return ReplyWithSimpleString(ctx, "OK");
}

}  // namespace

extern "C" __attribute__((visibility("default"))) int ValkeyModule_OnLoad(Ctx* ctx, String** words,
                                                                          int count) {
  using GetApi = int (*)(const char*, void*);
  const auto get = *reinterpret_cast<GetApi*>(ctx);
  bool bound = true;
#define BIND(name) bound &= get("ValkeyModule_" #name, reinterpret_cast<void*>(&name)) == 0
  BIND(CreateCommand);
  BIND(SetModuleAttribs);
  BIND(ReplyWithSimpleString);
  BIND(ReplyWithError);
  BIND(ReplyWithCallReply);
  BIND(ReplyWithStringBuffer);
  BIND(ReplyWithLongLong);
  BIND(WrongArity);
  BIND(OpenKey);
  BIND(StringSet);
  BIND(CloseKey);
  BIND(StringDMA);
  BIND(ReplicateVerbatim);
  BIND(IsKeysPositionRequest);
  BIND(KeyAtPos);
  BIND(Call);
  BIND(FreeCallReply);
  BIND(CallReplyProto);
  BIND(StringPtrLen);
  BIND(CreateString);
  BIND(FreeString);
  BIND(CreateTimer);
  BIND(BlockClient);
  BIND(UnblockClient);
  BIND(GetContextFlags);
  BIND(SubscribeToKeyspaceEvents);
  BIND(BlockClientOnKeys);
  BIND(CreateDataType);
  BIND(ModuleTypeSetValue);
  BIND(CreateModuleUser);
  BIND(SetModuleUserACL);
  BIND(AuthenticateClientWithUser);
#undef BIND
  if (!bound) return 1;
  std::size_t length = 0;
  const char* name = count > 0 ? StringPtrLen(words[0], &length) : "doc";
  SetModuleAttribs(ctx, name, 1, 1);
  constexpr int hashes = 1 << 6;
  if (std::strcmp(name, "late") == 0 && SubscribeToKeyspaceEvents(ctx, hashes, on_hash) != 0) return 1;
  TypeMethods methods;
  if (count > 1) methods.load = [](void*, int) -> void* { return nullptr; };
  if (std::strcmp(name, "typed") == 0) data_type = CreateDataType(ctx, "doc-Type1", 3, &methods);
  const bool made = CreateCommand(ctx, "doc.set", set, "write deny-oom", 1, 1, 1) == 0 &&
                    CreateCommand(ctx, "doc.fill", fill, "write", 1, 1, 1) == 0 &&
                    CreateCommand(ctx, "doc.two", two, "write getkeys-api", 0, 0, 0) == 0 &&
                    CreateCommand(ctx, "doc.call", call, "", 0, 0, 0) == 0 &&
                    CreateCommand(ctx, "doc.callas", call_as, "", 0, 0, 0) == 0 &&
                    CreateCommand(ctx, "doc.later", later, "", 0, 0, 0) == 0 &&
                    CreateCommand(ctx, "doc.answer", show, "readonly", 0, 0, 0) == 0 &&
                    CreateCommand(ctx, "doc.late", late, "readonly", 1, 1, 1) == 0 &&
                    CreateCommand(ctx, "doc.wait", wait_on_key, "write blocking", 1, 1, 1) == 0 &&
                    CreateCommand(ctx, "doc.new", new_value, "write", 1, 1, 1) == 0 &&
                    CreateCommand(ctx, "doc.login", login, "no-auth", 0, 0, 0) == 0 &&
                    CreateCommand(ctx, "DOC.RUN", run_program, "", 0, 0, 0) == 0;
  return made ? 0 : 1;
}
