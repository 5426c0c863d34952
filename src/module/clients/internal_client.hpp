// Runs work while the server has a current client. A call of this module's own blocks on a key that is signalled at once, and the
// server asks for its reply before the loop sleeps next. That may be at the end of another client's command, so the work must not
// run scripts.
#pragma once

#include <functional>

#include "module/filter/orders.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class InternalClient {
 public:
  InternalClient(const Api& api, Ctx* ctx, const OrderNames& names, CommandFunction on_reply)
      : api_(api), ctx_(ctx), names_(names), on_reply_(on_reply) {}

  // It does nothing while earlier work is still waiting.
  void run_soon(std::function<void()> work);

  // These are the server's callbacks. The first is for every order, and returns false unless that is this client's.
  bool block(Ctx* ctx);
  int reply(Ctx* ctx);

 private:
  const Api& api_;
  Ctx* ctx_;
  const OrderNames& names_;
  CommandFunction on_reply_;
  std::function<void()> work_;
  bool is_calling_ = false;
};

}  // namespace vswim::module
