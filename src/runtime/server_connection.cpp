#include "runtime/server_connection.hpp"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "core/protocol/reply_parser.hpp"
#include "runtime/node.hpp"

namespace vswim::runtime {
namespace {

using asio::ip::tcp;

std::string text_of(const asio::error_code& error) {
  if (error == asio::error::eof) return "the connection was closed";
  return error == asio::error::operation_aborted ? "no answer in time" : error.message();
}

// The outcome of one attempt to send or receive without TLS.
Transfer plain(std::size_t bytes, const asio::error_code& error, short wait) {
  if (error == asio::error::would_block) return {0, wait};
  return {bytes, 0, error ? text_of(error) : ""};
}

}  // namespace

// Starts one operation, and cancels it at the deadline. A stopped context never runs the handler.
template <class Start>
asio::error_code ServerConnection::await(Instant deadline, Start start) {
  std::optional<asio::error_code> outcome;
  start([&outcome](const asio::error_code& error) { outcome = error; });
  const auto limit =
      std::chrono::steady_clock::now() + std::chrono::nanoseconds((deadline - instant_now()).ns);
  while (!outcome && context_.run_one_until(limit) > 0) continue;
  if (outcome) return *outcome;
  socket_.reset();
  while (!outcome && context_.run_one() > 0) continue;
  return asio::error::operation_aborted;
}

bool ServerConnection::open(const core::ServerAddress& to, const std::optional<TlsSettings>& tls,
                            Instant deadline) {
  try {
    asio::error_code error;
    const auto found = tcp::resolver(context_).resolve(to.host, std::to_string(to.port), error);
    if (error) return fail(error.message());
    const auto connects = [&](const auto& entry) { return connect(entry.endpoint(), deadline); };
    return std::any_of(found.begin(), found.end(), connects) && (!tls || secure(to.host, *tls, deadline));
  } catch (
      const std::system_error& problem) {  // The context needs descriptors of its own for its first socket.
    return fail(problem.code().message());
  }
}

bool ServerConnection::connect(const tcp::endpoint& endpoint, Instant deadline) {
  asio::error_code error;
  auto& socket = socket_.emplace(context_);
  socket.open(endpoint.protocol(), error);
  if (!error) ::fcntl(socket.native_handle(), F_SETFD, FD_CLOEXEC);
  if (!error) socket.set_option(tcp::no_delay(true), error);
  if (!error) socket.non_blocking(true, error);
  if (!error) error = await(deadline, [&](auto done) { socket.async_connect(endpoint, done); });
  refused_ = error == asio::error::connection_refused;
  if (error) return fail(text_of(error));
  ip_ = endpoint.address().to_string();
  return true;
}

bool ServerConnection::secure(const std::string& host, const TlsSettings& settings, Instant deadline) {
  if (const auto wrong = tls_.begin(socket_->native_handle(), host, settings); !wrong.empty())
    return fail("TLS: " + wrong);
  while (true) {
    const auto tried = tls_.shake_hands();
    if (tried.bytes > 0) return true;
    if (tried.wait == 0) return fail(tried.error);
    if (!may_try_again(tried, deadline)) return fail("the TLS handshake timed out: is this its TLS port?");
  }
}

bool ServerConnection::send(std::string_view bytes, Instant deadline) {
  while (!bytes.empty()) {
    asio::error_code error;
    const auto sent = tls_.is_on() ? tls_.send(bytes)
                                   : plain(socket_->write_some(asio::buffer(bytes), error), error, POLLOUT);
    bytes.remove_prefix(sent.bytes);
    if (sent.bytes == 0 && !may_try_again(sent, deadline)) return false;
  }
  return true;
}

// A long reply is parsed again only when it has doubled in size, or when nothing more has arrived.
bool ServerConnection::read(core::Reply& reply, Instant deadline) {
  using State = core::ParsedReply::State;
  constexpr std::size_t chunk = 64 * 1024;
  Transfer received{1};
  while (true) {
    auto parsed = core::parse_reply(buffer_);
    if (parsed.state == State::bad) return fail("its response is not a valid RESP reply");
    if (parsed.state == State::whole) {
      buffer_.erase(0, parsed.bytes);
      reply = std::move(parsed.reply);
      return true;
    }
    if (received.bytes == 0 && !may_try_again(received, deadline)) return false;
    const std::size_t enough = 2 * buffer_.size();
    do {
      asio::error_code error;
      const std::size_t size = buffer_.size();
      buffer_.resize(size + chunk);
      char* end = buffer_.data() + size;
      received = tls_.is_on() ? tls_.receive(end, chunk)
                              : plain(socket_->read_some(asio::buffer(end, chunk), error), error, POLLIN);
      buffer_.resize(size + received.bytes);
    } while (received.bytes > 0 && buffer_.size() < enough);
  }
}

bool ServerConnection::may_try_again(const Transfer& tried, Instant deadline) {
  if (tried.wait == 0) return fail(tried.error);
  const auto what = tried.wait == POLLIN ? tcp::socket::wait_read : tcp::socket::wait_write;
  const auto error = await(deadline, [&](auto done) { socket_->async_wait(what, done); });
  return !error || fail(text_of(error));
}

bool ServerConnection::fail(std::string error) {
  error_ = std::move(error);
  tls_.end();
  socket_.reset();
  return false;
}

}  // namespace vswim::runtime
