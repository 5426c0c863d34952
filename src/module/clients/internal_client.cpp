#include "module/clients/internal_client.hpp"

#include <string>
#include <utility>

namespace vswim::module {

void InternalClient::run_soon(std::function<void()> work) {
  if (work_) return;
  String* name = names_.with(Checks::any_state | Checks::quiet);
  is_calling_ = true;
  const Reply promise(api_, api_.CallAsTyped(ctx_, std::string(api_.text(name)).c_str(), "K"));
  is_calling_ = false;
  api_.FreeString(nullptr, name);
  if (api_.CallReplyType(promise.get()) == reply_type::promise) work_ = std::move(work);
}

bool InternalClient::block(Ctx* ctx) {
  if (!is_calling_) return false;
  Strings key(api_);
  key.add("swim.waits:internal");
  api_.BlockClientOnKeysWithFlags(ctx, on_reply_, nullptr, nullptr, 0, key.data(), 1, nullptr,
                                  block_until_signalled);
  api_.SignalKeyAsReady(ctx, *key.data());
  return true;
}

int InternalClient::reply(Ctx* ctx) {
  if (const auto work = std::exchange(work_, nullptr)) work();
  return api_.ReplyWithNull(ctx);
}

}  // namespace vswim::module
