// Provides CLIENT NO-TOUCH for commands that run outside of their client's command (clients/detached_runs.hpp). The server does not
// know the client then, and records each access. So the access statistics of a command's keys are restored after it has run.
#pragma once

#include <string>
#include <vector>

#include "module/filter/router.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

class UntouchedKeys {
 public:
  UntouchedKeys(const Api& api, Router& router) : api_(api), router_(router) {}

  // The context has selected the client's database, and stays valid until end().
  void begin(Ctx* ctx) { ctx_ = ctx; }
  void before(const Command& command, const Arguments& arguments) {
    if (ctx_ != nullptr) remember(command, arguments);
  }
  void end();

 private:
  struct Statistics {
    std::string key;
    long long idle_ms = -1, frequency = -1;  // The eviction policy decides which one the server keeps.
  };
  void remember(const Command& command, const Arguments& arguments);
  void restore();

  const Api& api_;
  Router& router_;
  Ctx* ctx_ = nullptr;
  std::vector<Statistics> remembered_;
};

}  // namespace vswim::module
