#include "runtime/seed_resolver.hpp"

#include <netdb.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>
#include <thread>

#include "runtime/sockaddr.hpp"
#include "runtime/state_file.hpp"

namespace vswim::runtime {

namespace {

// Empty, or why it does not resolve.
std::string resolve_name(const std::string& name, std::uint16_t port, std::vector<Address>& found) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  if (const int failed = ::getaddrinfo(name.c_str(), nullptr, &hints, &list); failed != 0)
    return ::gai_strerror(failed);
  for (auto* entry = list; entry != nullptr; entry = entry->ai_next) {
    if (entry->ai_family != AF_INET && entry->ai_family != AF_INET6) continue;
    sockaddr_storage storage{};
    std::memcpy(&storage, entry->ai_addr, entry->ai_addrlen);
    auto address = from_kernel(storage);
    address.port = port;
    found.push_back(address);
  }
  ::freeaddrinfo(list);
  return {};
}

bool is_of_this_machine(Address address) {
  address.port = 0;
  const auto kernel = to_kernel(address);
  const FileDescriptor probe(::socket(kernel.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  return ::bind(probe.get(), reinterpret_cast<const sockaddr*>(&kernel.storage), kernel.size_bytes) == 0;
}

}  // namespace

SeedResolver::Found SeedResolver::resolve_all(const Seeds& seeds) {
  Found result;
  auto& servers = result.lookup.servers;
  auto& failures = result.lookup.failures;
  std::set<Address> all, counted;
  for (const auto& [host, port] : seeds) {
    std::vector<Address> found;
    if (const auto numeric = Address::parse(host, port)) {
      found.push_back(*numeric);
    } else if (const auto reason = resolve_name(host, port, found); !reason.empty()) {
      failures.append(failures.empty() ? "" : ", ").append(host).append(" (" + reason + ")");
      ++servers;
    }
    all.insert(found.begin(), found.end());
    // A server may have an address of each IP version under one name.
    if (std::ranges::any_of(found, &Address::is_v4)) std::erase_if(found, std::not_fn(&Address::is_v4));
    counted.insert(found.begin(), found.end());
  }
  servers += counted.size();
  result.addresses.assign(all.begin(), all.end());
  return result;
}

SeedResolver::SeedResolver(Seeds seeds, std::uint16_t bus_port, const Address& announced)
    : seeds_(std::move(seeds)), bus_port_(bus_port), announced_(announced) {
  names_ = std::any_of(seeds_.begin(), seeds_.end(),
                       [](const auto& seed) { return !Address::parse(seed.first, seed.second); });
}

bool SeedResolver::is_own(const Address& seed) const {
  return seed == announced_ ||
         ((seed.port == bus_port_ || seed.port == announced_.port) && is_of_this_machine(seed));
}

void SeedResolver::start() {
  if (running_ || seeds_.empty()) return;
  if (!names_) {
    ready_ = resolve_all(seeds_);
    return;
  }
  std::packaged_task<Found()> task([seeds = seeds_] { return resolve_all(seeds); });
  running_ = task.get_future();
  std::thread(std::move(task)).detach();
}

std::optional<std::vector<Address>> SeedResolver::poll() {
  if (running_ && running_->wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    ready_ = running_->get();
    running_.reset();
  }
  if (!ready_) return std::nullopt;
  auto found = *std::exchange(ready_, std::nullopt);
  lookup_ = std::move(found.lookup);
  lookup_.omits_this_server =
      lookup_.failures.empty() &&
      std::ranges::none_of(found.addresses, [&](const Address& seed) { return is_own(seed); });
  return std::move(found.addresses);
}

std::string SeedResolver::news() {
  if (lookup_.failures == told_) return {};
  told_ = lookup_.failures;
  return lookup_.failures.empty()
             ? "all names in swim.seeds resolve now"
             : "swim.seeds: no address for " + lookup_.failures + "; the lookup will be retried";
}

}  // namespace vswim::runtime
