#include "module/clients/run_as.hpp"

#include <array>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "module/filter/command_keys.hpp"
#include "module/loader/blocked_calls.hpp"
#include "module/loader/client_api.hpp"
#include "runtime/node.hpp"

namespace vswim::module {
namespace {

// The letters of a call's options.
class Format {
 public:
  Format& add(const char* letters) {
    while (*letters != 0) letters_.at(size_++) = *letters++;
    return *this;
  }
  const char* c_str() const { return letters_.data(); }

 private:
  std::array<char, 16> letters_{};
  std::size_t size_ = 0;
};

}  // namespace

std::uint64_t RunAs::client_of(Ctx* ctx) const {
  return acting_ != 0 ? acting_ : clients_.id_of(api_, outer_ ? outer_ : ctx);
}

void RunAs::act_for(Ctx* ctx, std::uint64_t client, bool resp3) {
  acting_ = client;
  acting_resp3_ = resp3;
  filter_.router.runs_without_client = true;
  if (const ClientState* state = clients_.find(client); state != nullptr && state->no_touch)
    filter_.untouched.begin(ctx);
}

void RunAs::act_for_nobody() {
  acting_ = 0;
  filter_.router.runs_without_client = false;
  filter_.untouched.end();
}

const Command* RunAs::part_of(const Command* named, String* const* arguments, int count) const {
  if (!named || !named->container) return named;
  return count > 1 ? commands_.find(api_.text(arguments[0]), api_.text(arguments[1])) : nullptr;
}

const Command* RunAs::find(String* const* arguments, int count) const {
  return part_of(commands_.find(api_.text(arguments[0])), arguments, count);
}

CallReply* RunAs::call(Ctx* ctx, const char* format, String** arguments, int count, bool let_go) {
  const ServedClientScope served(api_,
                                 filter_.situation.beside_others && outer_ == nullptr ? client_of(ctx) : 0,
                                 acting_ == 0 ? ctx : nullptr);
  Ctx* before = std::exchange(outer_, outer_ ? outer_ : ctx);
  CallReply* reply =
      filter_.call_for_client(ctx, format, {arguments, static_cast<std::size_t>(count)}, let_go);
  outer_ = before;
  return reply;
}

// Since 8.1 a server to whose keys a module listens leaves the errors of some commands (GETSET of a set) with
// the client that the call ran with: they are what the next call answers.
Answer RunAs::answer_of(Ctx* ctx, CallReply* reply) {
  Answer answer(api_, reply);
  if (!reply) return answer;
  if (answer.is_promise()) return late_answer(ctx, reply);
  std::size_t bytes = 0;
  api_.CallReplyProto(reply, &bytes);
  if (bytes > 0) return answer;
  Answer next(api_, api_.Call(ctx, "PING", ""));
  return next.error().empty() ? Answer(api_, nullptr) : std::move(next);
}

// Another module may delay the reply to a write, and the server crashes unless the call allows that. If no module has done so, the
// command itself has begun to wait, so it is called again in a way that forbids that.
Answer RunAs::call_without_waiting(Ctx* ctx, const std::string& format, String** arguments, int count) {
  const std::uint64_t blocked = blocked_call_count();
  CallReply* reply = call(ctx, (format + "K").c_str(), arguments, count);
  if (api_.CallReplyType(reply) == reply_type::promise && blocked_call_count() == blocked) {
    api_.CallReplyPromiseAbort(reply, nullptr);
    api_.FreeCallReply(reply);
    reply = call(ctx, format.c_str(), arguments, count);
  }
  return answer_of(ctx, reply);
}

Answer RunAs::late_answer(Ctx* ctx, CallReply* promise) const {
  const auto late = std::make_shared<LateReply>(api_, client_of(ctx));
  api_.CallReplyPromiseSetUnblockHandler(promise, on_late_reply_,
                                         std::make_unique<std::shared_ptr<LateReply>>(late).release());
  return {api_, late};
}

std::uint64_t RunAs::came_late(CallReply* reply, void* late) const {
  const std::unique_ptr<std::shared_ptr<LateReply>> owned(static_cast<std::shared_ptr<LateReply>*>(late));
  (*owned)->reply = reply;
  (*owned)->has_come = true;
  waiting_.wake((*owned)->client);
  return (*owned)->client;
}

bool RunAs::serves_nobody(Ctx* ctx) const {
  if (clients_.of(api_, ctx) || (acting_ != 0 && !outer_)) return false;
  errno = 0;
  const Reply asked(api_, api_.Call(ctx, "PING", "C"));
  return errno == ENOTSUP;
}

Answer RunAs::refusal_of(Ctx* ctx, String** arguments, int count) {
  return {api_, call(ctx, is_scriptable(find(arguments, count)) ? "vDCMS" : "vDCM", arguments, count)};
}

Answer RunAs::denial_of(Ctx* ctx, String** arguments, int count) {
  Answer denial(api_, serves_nobody(ctx) ? nullptr : call(ctx, "vDC", arguments, count));
  return denial.error().starts_with("NOPERM") ? std::move(denial) : Answer(api_, nullptr);
}

Verdict RunAs::admit(Ctx* ctx, String** arguments, int count, bool asking) {
  ClientState unknown;  // a client that has gone: judged as one that never sent READONLY
  ClientState* client = clients_.find(client_of(ctx));
  if (!client) client = &unknown;
  const Command* command = find(arguments, count);
  Verdict verdict;
  const Arguments words{api_, nullptr, count, arguments};
  if (command) verdict = filter_.router.judge({words, *command, *client, asking});
  if (command && command->write && command->noscript &&
      (api_.GetContextFlags(ctx) & context_flag::replica) != 0) {
    return {core::Decision::clusterdown, "READONLY You can't write against a read only replica."};
  }
  if (verdict.decision != core::Decision::serve) return verdict;
  if (command) {
    if (auto text = filter_.router.refusal_of(*command, words); !text.empty())
      return {core::Decision::clusterdown, std::move(text)};
  }
  const bool needs_ownership = command && (command->has_keys() || command->write || command->may_write);
  filter_.runs_now(client->id, needs_ownership ? runtime::instant_now() : Instant{}, asking);
  return verdict;
}

// As the client speaks: ctx's, or the one that is acted for.
const char* RunAs::protocol() const {
  if (acting_ == 0) return "0";
  return acting_resp3_ ? "3" : "";
}

Answer RunAs::execute(Ctx* ctx, String** arguments, int count, const PartOfTransaction& part) {
  const Command* named = commands_.find(api_.text(arguments[0]));
  const Command* command = part_of(named, arguments, count);
  const Arguments words{api_, nullptr, count, arguments};
  if (command && command->script) {
    filter_.announce_script();
    const std::int32_t slot = filter_.router.slots_of(*command, words).slot;
    filter_.inner.script_begins(*command, words, slot != KeySlots::no_slot ? slot : part.slot);
  }
  if (command) filter_.note_effects(*command, words);
  Format format;
  format.add(serves_nobody(ctx) ? "v!E" : "v!EC").add(protocol());
  if (named && filter_.router.is_answered_here(*named, words)) {
    if (Answer denial = denial_of(ctx, arguments, count); !denial.error().empty()) return denial;
    std::vector<String*> order{names_.with(0)};
    order.insert(order.end(), arguments, arguments + count);
    Answer answer = answer_of(ctx, call(ctx, format.c_str(), order.data(), count + 1));
    api_.FreeString(nullptr, order.front());
    return answer;
  }
  if (!part.is_admitted) format.add(is_scriptable(command) ? "MS" : "M");
  if (command && command->blocking && command->has_keys() && !command->of_module &&
      filter_.situation.beside_others)
    return call_without_waiting(ctx, format.c_str(), arguments, count);
  if (!command || !command->blocking || command->of_module)
    format.add("K");  // else the server ends when a module has its client wait
  if (!command || command->special != Special::publish || count != 3)
    return answer_of(ctx, call(ctx, format.c_str(), arguments, count, part.releases_words));
  Answer answer = answer_of(ctx, call(ctx, format.c_str(), arguments, count));
  const bool done = answer.reply() && api_.CallReplyType(answer.reply()) == reply_type::integer;
  if (done && published_) published_(arguments, command->has_keys());
  return answer;
}

Answer RunAs::run_in_server(Ctx* ctx, String** arguments, int count) {
  Verdict verdict = admit(ctx, arguments, count, false);
  if (verdict.decision != core::Decision::serve) return {api_, std::move(verdict.text)};
  CallReply* reply = call(ctx, Format().add("v!ECMK").add(protocol()).c_str(), arguments, count);
  if (api_.CallReplyType(reply) != reply_type::promise) return answer_of(ctx, reply);
  // Another module delays the reply because a key was deleted. The result is needed now, and the keys show it.
  api_.FreeCallReply(reply);
  if (filter_.router.finds_a_key(*find(arguments, count), {api_, nullptr, count, arguments}))
    return {api_, "ERR Target instance replied with error: it did not take all keys"};
  return {api_, api_.Call(ctx, "CLIENT", "cc", "SETNAME", "")};  // That replies OK.
}

Answer RunAs::execute_or_wait(Ctx* ctx, String** arguments, int count) {
  const std::uint64_t blocked = blocked_call_count();
  CallReply* reply = call(ctx, Format().add("v!EMSK").add(protocol()).c_str(), arguments, count);
  const bool waits = api_.CallReplyType(reply) == reply_type::promise && blocked_call_count() == blocked;
  return waits ? Answer(api_, reply) : answer_of(ctx, reply);
}

Answer RunAs::run(Ctx* ctx, String** arguments, int count, bool asking) {
  Verdict verdict = admit(ctx, arguments, count, asking);
  if (verdict.decision != core::Decision::serve) return {api_, std::move(verdict.text)};
  return execute(ctx, arguments, count);
}

}  // namespace vswim::module
