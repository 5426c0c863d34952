#include "module/clients/sidecar.hpp"

#include <fcntl.h>
#include <sys/socket.h>

#include <utility>

#include "module/server_api/client_list.hpp"

namespace vswim::module {
namespace {

constexpr std::size_t lent_per_beat_max = 250;  // Listing them takes the main thread's time.

}  // namespace

const runtime::SidecarLink& Sidecar::open(const std::string& path, const runtime::NodeSettings& settings) {
  return link_.emplace(path, settings);
}

bool Sidecar::tend(Instant now) {
  if (!link_ || !link_->tend(now)) return false;
  attached_ = link_->problem().empty();
  if (!attached_) {
    log_.warning(warning());
    return true;
  }
  log_.notice(
      "a sidecar is attached: if this server dies, it notifies the others at once and votes in its place");
  listeners_published_ = false;
  for (const auto& [id, file] : lent_) to_lend_.insert(id);
  return true;
}

std::string Sidecar::warning() const {
  if (!link_ || attached_) return "";
  return "no sidecar is attached, so the others would wait for this server's lease to end if it died: " +
         link_->problem();
}

void Sidecar::client_connected(std::uint64_t id) {
  if (link_) to_lend_.insert(id);
}

void Sidecar::client_gone(std::uint64_t id) {
  to_lend_.erase(id);
  const auto lent = lent_.extract(id);
  if (lent.empty()) return;
  runtime::FileDescriptor copy(fcntl(lent.mapped(), F_DUPFD_CLOEXEC, 0));
  if (copy.valid()) return closed_.push_back(std::move(copy));
  shutdown(lent.mapped(), SHUT_RDWR);
}

void Sidecar::shut_down_closed() {
  for (const auto& connection : std::exchange(closed_, {})) shutdown(connection.get(), SHUT_RDWR);
}

void Sidecar::lend_connections() {
  if (!attached_) return;
  if (!std::exchange(listeners_published_, true))
    link_->publish_listeners();  // The server opens them after its modules.
  if (to_lend_.empty()) return;
  std::vector<std::uint64_t> ids;
  while (!to_lend_.empty() && ids.size() < lent_per_beat_max)
    ids.push_back(to_lend_.extract(to_lend_.begin()).value());
  auto clients = list_clients(api_, ctx_, ids);
  std::erase_if(clients, [](const ListedClient& client) { return client.fd < 0; });
  std::vector<int> files;
  files.reserve(clients.size());
  for (const auto& client : clients) files.push_back(client.fd);
  const bool sent = link_->lend(files);
  for (const auto& client : clients) {
    if (sent) {
      lent_[client.id] = client.fd;
    } else {
      to_lend_.insert(client.id);
    }
  }
}

}  // namespace vswim::module
