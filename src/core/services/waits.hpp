// Commands and steps that wait for something that only a later input can bring. Each wait is polled after every input.
#pragma once

#include "core/node/clock.hpp"
#include "core/services/outbox.hpp"

namespace vswim::core {

using Arguments = std::vector<std::string>;

struct Invocation {
  CommandTicket ticket = 0;
  const Arguments& arguments;
  const Caller& caller;
};

constexpr const char* cannot_wait_error =
    "ERR this command has to wait for other servers, so it cannot run in a transaction or a script";

class Waits {
 public:
  Waits(const Clock& clock, Outbox& out) : clock_(clock), out_(out) {}

  // `poll` returns true when the wait is over, and has to do so once it is `late`. A wait is dropped when its client has gone.
  void add(std::optional<CommandTicket> client, Instant deadline, std::function<bool(bool late)> poll);
  void keep(const Invocation& call, Instant deadline, std::function<bool(const Invocation&, bool late)> poll);
  // Replies with an error if the provider does not complete an operation in time.
  void limit(std::optional<CommandTicket> client, Duration timeout);
  // Returns the client that is to hear how its command ends. One in MULTI or a script cannot wait, and gets OK at once.
  std::optional<CommandTicket> waiting_client(const Invocation& call);
  bool poll();  // Returns true if a wait has ended, so that the components need another turn.

 private:
  struct Wait {
    std::optional<CommandTicket> client;
    Instant deadline;
    std::function<bool(bool late)> poll;
  };
  const Clock& clock_;
  Outbox& out_;
  std::vector<Wait> waits_;
};

}  // namespace vswim::core
