#include "module/filter/fence.hpp"

#include <sys/socket.h>

#include <string>
#include <utility>

#include "runtime/kernel_tick.hpp"
#include "runtime/node.hpp"

namespace vswim::module {

Instant Fence::about_now(const core::RoutingTable& table) {
  constexpr Duration far = milliseconds(50);
  const std::int64_t tick = runtime::kernel_tick();
  if (tick != tick_ || at_once_ || !window_.open() || looked_at_ + far >= table.lease_until) {
    tick_ = tick;
    looked_at_ = runtime::instant_now();
  }
  return looked_at_;
}

void Fence::look_behind(const core::RoutingTable& table) {
  if (!at_once_ || looks_behind_) return;
  table_ = &table;
  looks_behind_ = api_.AddPostNotificationJob(ctx_, command_over, this, nullptr) == api_ok;
}

void Fence::command_over(Ctx*, void* fence) {
  auto& self = *static_cast<Fence*>(fence);
  self.looks_behind_ = false;
  if (!self.window_.late(*self.table_, runtime::instant_now())) return;
  self.late_ = true;
  self.close_clients(Whom::pending_and_waiting, 0);
}

void Fence::close_clients(Whom whom, std::uint64_t except) {
  const Reply reply(api_, api_.Call(ctx_, "CLIENT", "c", "LIST"));
  if (reply.failed()) return;
  for (const ListedClient& client : parse_client_list(reply.text())) {
    if (client.id == except || client.primary) continue;
    const ClientState* known = clients_.find(client.id);
    const bool waits = client.blocked && !(known && known->waits_harmlessly());
    const bool has_run = known && known->reply == ClientState::Reply::is_held;
    const bool closes = whom == Whom::pending_and_waiting ? waits || client.pending_output || client.replica
                                                          : waits && (whom == Whom::waiting || !has_run);
    if (closes) close(client);
  }
}

// What the server closes later, or after the reply, may still be written to.
void Fence::close(const ListedClient& client) {
  if (client.fd >= 0 && shutdown(client.fd, SHUT_RDWR) == 0) ++counters_.sockets_shut;
  if (api_.DeauthenticateAndCloseClient(ctx_, client.id) == api_ok) ++counters_.clients_closed;
}

void Fence::close_all(const std::function<bool(const ClientState&, const ListedClient&)>& which) {
  const Reply reply(api_, api_.Call(ctx_, "CLIENT", "c", "LIST"));
  if (reply.failed()) return;
  for (const ListedClient& client : parse_client_list(reply.text())) {
    const ClientState* known = clients_.find(client.id);
    if (known && !client.replica && which(*known, client)) close(client);
  }
}

void Fence::late_command(const core::RoutingTable& table, Instant now, std::uint64_t client) {
  if (others_closed_ || !window_.late(table, now)) return;
  others_closed_ = true;
  close_clients(Whom::pending_and_waiting, client);
}

void Fence::write_seen(const core::RoutingTable& table, bool evicted, std::uint64_t client) {
  // What a plain command did leaves when the loop sleeps, unless a thread sends it or an eviction.
  if (plain_ && !at_once_ && !evicted) return;
  const Instant now = runtime::instant_now();
  if (now < table.lease_until && !window_.late(table, now)) return;
  window_.served(table);
  late_ = true;
  look_behind(table);
  // An eviction sends what it deletes to the replicas by itself, key by key.
  if (!replicas_shut_) {
    replicas_shut_ = true;
    shut_down(Reply(api_, api_.Call(ctx_, "CLIENT", "ccc", "LIST", "TYPE", "REPLICA")));
  }
  // Its reply may leave before the loop sleeps: the socket is shut down at once.
  if (client == 0 || client == shut_client_) return;
  shut_client_ = client;
  shut_down(Reply(api_, api_.Call(ctx_, "CLIENT", "ccl", "LIST", "ID", static_cast<long long>(client))));
}

void Fence::shut_down(const Reply& listed) {
  if (listed.failed()) return;
  for (const ListedClient& client : parse_client_list(listed.text())) {
    if (client.fd >= 0 && shutdown(client.fd, SHUT_RDWR) == 0) ++counters_.sockets_shut;
  }
}

bool Fence::before_sleep(const core::RoutingTable& table, Instant now) {
  const bool late = window_.late(table, now);
  if (late) {
    ++counters_.fences;
    close_clients(Whom::pending_and_waiting, 0);
    log_.warning(
        "the lease ended while commands ran: their outcome is unknown, so their clients and the replicas are "
        "disconnected");
  }
  window_.close();
  plain_ = false;
  others_closed_ = replicas_shut_ = late_ = false;
  shut_client_ = 0;
  return late;
}

void Fence::watch_pause(const core::RoutingTable& table) {
  const bool was_paused = std::exchange(paused_, api_.writes_are_paused());
  if ((was_paused || paused_) && !table.policy.routes_by_slot && table.served[0]) window_.served(table);
}

void Fence::cut_off() {
  ++counters_.cut_offs;
  close_clients(Whom::waiting, 0);
}

void Fence::cut_off_pending_commands() {
  ++counters_.cut_offs;
  close_clients(Whom::waiting_to_run, 0);
}

}  // namespace vswim::module
