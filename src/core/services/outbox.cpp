#include "core/services/outbox.hpp"

namespace vswim::core {

void Outbox::note(NoteLevel level, std::string text) { output_.notes.push_back({level, std::move(text)}); }

void Outbox::operate(contract::Operation&& operation) { output_.operations.push_back(std::move(operation)); }

void Outbox::act(EngineAction&& action) { output_.actions.push_back(std::move(action)); }

void Outbox::send(const NodeId& to, const CoreMessage& message) {
  operate(contract::SendToCore{to, encode(message)});
}

void Outbox::send(const NodeId& to, const MigrationMessage& message) {
  operate(contract::SendToCore{to, encode_migration(message)});
}

void Outbox::send(const NodeId& to, const status::Message& message) {
  operate(contract::SendToCore{to, status::encode_status(message)});
}

void Outbox::send(const NodeId& to, const shared::Message& message) {
  operate(contract::SendToCore{to, shared::encode_message(message)});
}

void Outbox::reply(std::optional<CommandTicket> client, Reply reply) {
  if (client && clients_.erase(*client) != 0) output_.replies.push_back({*client, std::move(reply)});
}

void Outbox::refuse(std::optional<CommandTicket> client, std::string error) {
  reply(client, Reply::error(std::move(error)));
}

}  // namespace vswim::core
