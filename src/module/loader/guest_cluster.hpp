// The cluster as guests see it: its nodes, and messages between them. As in a native cluster, a message may be lost, and those from
// one sender arrive in order. Except for own_id() and size(), callers have to hold the server's lock.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "core/core.hpp"
#include "module/config/settings.hpp"
#include "module/loader/guests.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

class GuestCluster {
 public:
  static constexpr std::size_t id_length = 40;
  using RelayPublication =
      std::function<void(std::string_view channel, std::string_view message, bool shard)>;

  GuestCluster(const core::Core& core, const Settings& settings, const Log& log,
               const std::unique_ptr<runtime::Node>& node, RelayPublication relay)
      : relay_publication(std::move(relay)), core_(core), settings_(settings), log_(log), node_(node) {}

  void refresh();                               // Core may have another id, or know other nodes.
  void on_event(const contract::Event& event);  // Core has seen it.

  const char* own_id() const { return own_id_.data(); }
  std::size_t size() const { return size_; }
  std::vector<NodeId> nodes() const { return core_.known_nodes(); }
  std::optional<core::NodeSummary> summary_of(const NodeId& node, std::optional<bool> client_uses_ipv6) const;
  bool may_write() const {
    return core::decide_keyless_write(core_.routing(), runtime::instant_now(), false) ==
           core::Decision::serve;
  }
  // Without a target, it goes to all other nodes. Returns false if nothing was sent.
  bool send(const ModuleMessage& message, const std::optional<NodeId>& target);

  const RelayPublication relay_publication;

 private:
  bool is_reachable(const NodeId& node) const;
  void receive(const NodeId& sender, ModuleMessage message);
  static void deliver_next(Ctx* ctx, void* guest);

  const core::Core& core_;
  const Settings& settings_;
  const Log& log_;
  const std::unique_ptr<runtime::Node>& node_;
  std::array<char, id_length + 1> own_id_{};
  std::atomic<std::size_t> size_ = 0;
  std::uint64_t sent_ = 0;
  Reassembly reassembly_;
  std::size_t waiting_bytes_ = 0;  // in the inboxes
  bool has_warned_of_size_ = false, has_warned_of_backlog_ = false;
};

}  // namespace vswim::module
