#include "core/services/waits.hpp"

namespace vswim::core {

void Waits::add(std::optional<CommandTicket> client, Instant deadline, std::function<bool(bool)> poll) {
  waits_.push_back({client, deadline, std::move(poll)});
}

void Waits::keep(const Invocation& call, Instant deadline,
                 std::function<bool(const Invocation&, bool)> poll) {
  add(call.ticket, deadline,
      [poll = std::move(poll), ticket = call.ticket, arguments = call.arguments,
       caller = call.caller](bool late) {
        return poll({ticket, arguments, caller}, late);
      });
}

void Waits::limit(std::optional<CommandTicket> client, Duration timeout) {
  if (!client) return;
  add(client, clock_.now + timeout, [this, client](bool late) {
    if (late)
      out_.refuse(client,
                  "ERR no answer from the cluster in time; the operation is still in progress, and may yet "
                  "succeed or fail");
    return late;
  });
}

std::optional<CommandTicket> Waits::waiting_client(const Invocation& call) {
  if (call.caller.can_block) return call.ticket;
  out_.reply(call.ticket, Reply::ok());
  return std::nullopt;
}

bool Waits::poll() {
  bool has_ended = false;
  for (auto& wait : std::exchange(waits_, {})) {
    if (wait.client && !out_.has_client(wait.client)) continue;
    const bool is_over = wait.poll(clock_.due(wait.deadline));
    if (!is_over) waits_.push_back(std::move(wait));
    has_ended |= is_over;
  }
  return has_ended;
}

}  // namespace vswim::core
