// One connection to the client port of another server. Each call blocks until it has finished or its deadline has passed.
// After a failure the connection is closed, and error() says why.
#pragma once

#include "runtime/asio_config.hpp"

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "base/time.hpp"
#include "core/engine.hpp"
#include "core/protocol/reply.hpp"
#include "runtime/tls_socket.hpp"

namespace vswim::runtime {

class ServerConnection {
 public:
  // The context needs a work guard, and only the calling thread may run it. Once it is stopped, no call waits any longer.
  explicit ServerConnection(asio::io_context& context) : context_(context) {}

  bool open(const core::ServerAddress& to, const std::optional<TlsSettings>& tls, Instant deadline);
  bool send(std::string_view bytes, Instant deadline);
  bool read(core::Reply& reply, Instant deadline);

  const std::string& error() const { return error_; }
  bool refused() const { return refused_; }  // Nothing listens on that port.
  const std::string& ip() const { return ip_; }
  bool to_redis_6 = false;

 private:
  bool connect(const asio::ip::tcp::endpoint& endpoint, Instant deadline);
  bool secure(const std::string& host, const TlsSettings& settings, Instant deadline);
  bool may_try_again(const Transfer& tried, Instant deadline);
  template <class Start>
  asio::error_code await(Instant deadline, Start start);
  bool fail(std::string error);

  asio::io_context& context_;
  std::optional<asio::ip::tcp::socket> socket_;
  TlsSocket tls_;
  bool refused_ = false;
  std::string buffer_, error_, ip_;
};

}  // namespace vswim::runtime
