#include "runtime/acceptors.hpp"

#include <asio/ip/v6_only.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>

#include "runtime/close_in_children.hpp"
#include "runtime/sockaddr.hpp"

namespace vswim::runtime {

namespace {
constexpr auto accept_pause = std::chrono::milliseconds(200);  // out of descriptors: do not spin
}

struct Acceptors::Acceptor {
  asio::ip::tcp::acceptor acceptor;
  asio::steady_timer pause;
};

Acceptors::Acceptors(asio::io_context& context, const PortUse& use, Admit admit)
    : context_(context), use_(use), admit_(std::move(admit)) {}
Acceptors::~Acceptors() = default;

bool Acceptors::open(const std::vector<Address>& bind, std::uint16_t port, std::string& error) {
  acceptors_.clear();
  port_ = port;
  if (bind.empty()) {
    if (!open_one(any_v4(port_), error)) return false;
    std::string no_v6;
    static_cast<void>(open_one(any_v6(port_), no_v6));  // a machine without IPv6 is fine
    return true;
  }
  for (auto local : bind) {
    local.port = port_;
    if (!open_one(local, error)) return false;
  }
  return true;
}

bool Acceptors::open_one(const Address& local, std::string& error) {
  auto one =
      std::make_unique<Acceptor>(Acceptor{asio::ip::tcp::acceptor(context_), asio::steady_timer(context_)});
  auto& acceptor = one->acceptor;
  const auto endpoint = to_endpoint(local);
  asio::error_code code;
  acceptor.open(endpoint.protocol(), code);
  if (!code) acceptor.set_option(asio::socket_base::reuse_address(true), code);
  if (!code && !local.is_v4()) acceptor.set_option(asio::ip::v6_only(true), code);
  if (!code) acceptor.bind(endpoint, code);
  if (!code) acceptor.listen(asio::socket_base::max_listen_connections, code);
  if (code) {
    error = bind_error(local, "TCP", code.value(), use_);
    return false;
  }
  close_in_children(acceptor.native_handle());
  if (port_ == 0) port_ = acceptor.local_endpoint(code).port();
  acceptors_.push_back(std::move(one));
  return true;
}

void Acceptors::listen() {
  for (auto& acceptor : acceptors_) accept(*acceptor);
}

void Acceptors::close() {
  asio::error_code ignored;
  for (auto& acceptor : acceptors_) {
    acceptor->acceptor.close(ignored);
    acceptor->pause.cancel();
  }
}

void Acceptors::accept(Acceptor& acceptor) {
  acceptor.acceptor.async_accept(
      [this, &acceptor](const asio::error_code& code, asio::ip::tcp::socket socket) {
        if (code == asio::error::operation_aborted) return;
        if (code) {
          acceptor.pause.expires_after(accept_pause);
          acceptor.pause.async_wait([this, &acceptor](const asio::error_code& cancelled) {
            if (!cancelled && acceptor.acceptor.is_open()) accept(acceptor);
          });
          return;
        }
        admit_(std::move(socket));
        if (acceptor.acceptor.is_open()) accept(acceptor);
      });
}

bool parse_addresses(const std::vector<std::string>& ips, std::vector<Address>& addresses,
                     std::string& error) {
  for (const auto& ip : ips) {
    const auto address = Address::parse(ip, 0);
    if (!address) {
      error = "cannot bind to \"" + ip + "\": not a numeric IPv4 or IPv6 address";
      return false;
    }
    addresses.push_back(*address);
  }
  return true;
}

}  // namespace vswim::runtime
