// Passes a message from another node to each of the components that has a handler for its kind.
#pragma once

#include <variant>

#include "base/ids.hpp"

namespace vswim::core {

template <class Receiver, class Kind>
concept Receives = requires(Receiver& receiver, const Kind& message) {
  receiver.on_message(NodeId{}, message);
};

template <class Receiver, class Kind>
void offer(Receiver& receiver, const NodeId& from, const Kind& message) {
  if constexpr (Receives<Receiver, Kind>) receiver.on_message(from, message);
}

template <class Message, class... Receivers>
void deliver(const NodeId& from, const Message& message, Receivers&... receivers) {
  const auto to_all = [&]<class Kind>(const Kind& one) {
    static_assert((Receives<Receivers, Kind> || ...), "every kind of message has a receiver");
    (offer(receivers, from, one), ...);
  };
  std::visit(to_all, message);
}

}  // namespace vswim::core
