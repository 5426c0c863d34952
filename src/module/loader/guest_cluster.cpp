#include "module/loader/guest_cluster.hpp"

#include <algorithm>
#include <utility>

namespace vswim::module {

namespace {

// This limits the copies of one message, and all messages that wait for their receivers.
constexpr std::size_t most_queued_bytes = std::size_t{64} << 20U;

std::size_t memory_of(const ModuleMessage& message) {
  constexpr std::size_t overhead = 256;
  return message.payload.size() + overhead;
}

}  // namespace

void GuestCluster::refresh() {
  const std::string id = core_.own_id().hex();
  if (id != own_id_.data()) id.copy(own_id_.data(), id_length);
  size_ = core_.known_nodes().size();
  reassembly_.forget_if([&](const NodeId& sender) { return !is_reachable(sender); });
}

void GuestCluster::on_event(const contract::Event& event) {
  if (guests().all.empty()) return;
  if (std::holds_alternative<contract::MembershipChanged>(event) ||
      std::holds_alternative<contract::Reset>(event))
    refresh();
  const auto* received = std::get_if<contract::ReceivedFromCore>(&event);
  if (received == nullptr || !summary_of(received->from, std::nullopt)) return;
  if (auto message = reassembly_.add(received->from, received->bytes))
    receive(received->from, std::move(*message));
}

std::optional<core::NodeSummary> GuestCluster::summary_of(const NodeId& node,
                                                          std::optional<bool> client_uses_ipv6) const {
  return core_.summary_of(node, settings_.server().yes("tls-cluster"), client_uses_ipv6);
}

bool GuestCluster::is_reachable(const NodeId& node) const {
  const auto summary = summary_of(node, std::nullopt);
  return node != core_.own_id() && summary && summary->health != contract::Health::fail;
}

bool GuestCluster::send(const ModuleMessage& message, const std::optional<NodeId>& target) {
  auto recipients = target ? std::vector{*target} : nodes();
  std::erase_if(recipients, [&](const NodeId& node) { return !is_reachable(node); });
  if (!node_ || (target && recipients.empty())) return false;
  const std::size_t size = message.payload.size();
  const std::size_t copies = (size / ModuleMessage::fragment_bytes + 1) * recipients.size();
  if (size > ModuleMessage::most_bytes || size * recipients.size() > most_queued_bytes ||
      !node_->has_room_for(copies)) {
    if (!std::exchange(has_warned_of_size_, true))
      log_.warning("a message of the module '" + message.module +
                   "' was not sent: the limit is 16 MiB, 64 MiB for all recipients together, and 8192 copies "
                   "that wait to be sent");
    return false;
  }
  for (const std::string& fragment : fragments_of(message, ++sent_)) {
    for (const NodeId& recipient : recipients) node_->submit(contract::SendToCore{recipient, fragment, true});
  }
  return true;
}

// A timer gives the receiver a new context of its own module, outside of all commands.
void GuestCluster::receive(const NodeId& sender, ModuleMessage message) {
  Guest* guest = guests().named(message.module);
  if (guest == nullptr || guest->ctx == nullptr || !guest->receivers.contains(message.type)) return;
  if (waiting_bytes_ + memory_of(message) > most_queued_bytes) {
    if (!std::exchange(has_warned_of_backlog_, true))
      log_.warning("the module '" + message.module +
                   "' misses messages: too many arrived while this server was busy");
    return;
  }
  waiting_bytes_ += memory_of(message);
  guest->inbox.emplace_back(sender, std::move(message));
  guests().api.CreateTimer(guest->ctx, 0, deliver_next, guest);
}

void GuestCluster::deliver_next(Ctx* ctx, void* guest) {
  Guest& recipient = *static_cast<Guest*>(guest);
  const auto [sender, message] = std::move(recipient.inbox.front());
  recipient.inbox.pop_front();
  guests().cluster->waiting_bytes_ -= memory_of(message);
  const auto receiver = recipient.receivers.find(message.type);
  if (receiver == recipient.receivers.end()) return;
  receiver->second(ctx, sender.hex().c_str(), message.type,
                   reinterpret_cast<const unsigned char*>(message.payload.data()),
                   static_cast<std::uint32_t>(message.payload.size()));
}

}  // namespace vswim::module
