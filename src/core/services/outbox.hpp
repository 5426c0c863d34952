// Collects what the components produce during an input, until the host takes it.
#pragma once

#include "core/core.hpp"
#include "core/messages/core_messages.hpp"
#include "core/messages/migration_messages.hpp"
#include "core/messages/shared_messages.hpp"
#include "core/messages/status_messages.hpp"

namespace vswim::core {

class Outbox {
 public:
  Output take() { return std::exchange(output_, {}); }
  std::vector<contract::Operation> take_operations() { return std::exchange(output_.operations, {}); }

  void note(NoteLevel level, std::string text);
  void notice(std::string text) { note(NoteLevel::notice, std::move(text)); }
  void warn(std::string text) { note(NoteLevel::warning, std::move(text)); }

  // These two are out of line and take references, because g++ 12 warns falsely about inlined moves of the variants.
  void operate(contract::Operation&& operation);
  void act(EngineAction&& action);
  TransferId next_transfer() { return ++last_transfer_; }
  void want_report() { output_.report_wanted = true; }
  void allow_exit() { output_.graceful_end_done = true; }
  void request(ServerRequest request) { output_.requests.push_back(std::move(request)); }

  void send(const NodeId& to, const CoreMessage& message);
  void send(const NodeId& to, const MigrationMessage& message);
  void send(const NodeId& to, const status::Message& message);
  void send(const NodeId& to, const shared::Message& message);
  void ask_for_facts(const NodeId& node) { send(node, status::Question{status::of_a_server, false}); }

  // A client gets one reply. Further ones are dropped, and so is a reply to a client that has gone.
  void add_client(CommandTicket client) { clients_.insert(client); }
  void forget_client(CommandTicket client) { clients_.erase(client); }
  bool has_client(std::optional<CommandTicket> client) const { return client && clients_.contains(*client); }
  void reply(std::optional<CommandTicket> client, Reply reply);
  void refuse(std::optional<CommandTicket> client, std::string error);

  // This is for changes of the owners or the service of slots. Router notices other changes by itself.
  void invalidate_routing(bool has_changed = true) { is_routing_stale_ |= has_changed; }
  bool take_stale_routing() { return std::exchange(is_routing_stale_, false); }

 private:
  Output output_;
  std::set<CommandTicket> clients_;
  TransferId last_transfer_ = 0;
  bool is_routing_stale_ = false;
};

// Writes a note to the server log only the first time that it is called.
class NoteOnce {
 public:
  void operator()(Outbox& out, NoteLevel level, std::string text) {
    if (!std::exchange(is_written_, true)) out.note(level, std::move(text));
  }

 private:
  bool is_written_ = false;
};

}  // namespace vswim::core
