#include "runtime/sentinel_port.hpp"

#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <asio/post.hpp>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>

#include "core/messages/core_messages.hpp"
#include "runtime/close_in_children.hpp"
#include "runtime/node.hpp"
#include "runtime/replace_file.hpp"
#include "runtime/sockaddr.hpp"
#include "sentinel/session.hpp"
#include "shard_log/quorum.hpp"

namespace vswim::runtime {

namespace {

constexpr Duration serving_slice = milliseconds(1);
constexpr int turn_steps_max = 16;
constexpr std::size_t turn_bytes_max = 16 * 1024;  // of output: no step is begun beyond it
constexpr int kernel_buffer_bytes = 64 * 1024;
constexpr int keepalive_seconds = 60;

constexpr std::string_view no_room_text = "-ERR max number of clients reached\r\n";
constexpr std::string_view protected_text =
    "-DENIED In protected mode this port answers other machines only if it has a password: set "
    "swim.sentinel-password, or protected-mode no\r\n";

constexpr char tls_handshake = 0x16;  // the first byte of one, and of no request

sentinel::Stream::Moved moved_by(ssize_t result, short wait) {
  if (result >= 0) return {static_cast<std::size_t>(result)};
  return {0, errno == EAGAIN || errno == EINTR ? wait : short{}};
}

sentinel::Stream plain_stream(int socket) {
  return {[socket](std::string_view bytes) {
            return moved_by(::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL), POLLOUT);
          },
          [socket](char* into, std::size_t size) { return moved_by(::recv(socket, into, size, 0), POLLIN); }};
}

// The port speaks what the server speaks: TLS, plain text, or both.
std::optional<sentinel::Stream> stream_for(const sentinel::Settings& settings, int socket, char first) {
  if (first == tls_handshake) return settings.tls ? settings.tls(socket) : std::nullopt;
  auto plain = plain_stream(socket);
  if (settings.server.port != 0 || (settings.server.tls_port == 0 && !settings.tls)) return plain;
  plain.send("-DENIED This port speaks only TLS, as its server does\r\n");
  return std::nullopt;
}

// Subscribers are silent for months, and so are those whose machines are gone.
void tune_client(int socket) {
  const auto set = [&](int level, int name, int value) {
    setsockopt(socket, level, name, &value, sizeof value);
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, keepalive_seconds);
  set(SOL_SOCKET, SO_SNDBUF, kernel_buffer_bytes);
  set(SOL_SOCKET, SO_RCVBUF, kernel_buffer_bytes);
}

}  // namespace

struct SentinelPort::Connection {
  std::int64_t id;
  asio::ip::tcp::socket socket;
  sentinel::Session session;
  bool in_line = false, awaits_input = false, awaits_room = false;
  std::optional<sentinel::Stream> stream{};  // from its first byte on
  short wait = 0;                            // before what could not be sent or received can be

  bool flush() {  // false: it is gone
    auto& bytes = session.output();
    while (!bytes.empty()) {
      const auto sent = stream->send(bytes);
      if (sent.bytes == 0) return (wait = sent.wait) != 0;
      bytes.erase(0, sent.bytes);
    }
    return true;
  }

  sentinel::Session::Next read(const sentinel::Settings& settings) {
    using Next = sentinel::Session::Next;
    std::array<char, 4'096> bytes;
    sentinel::Stream::Moved come;
    if (!stream) {
      come = moved_by(::recv(socket.native_handle(), bytes.data(), 1, MSG_PEEK), POLLIN);
      if (come.bytes != 0) stream = stream_for(settings, socket.native_handle(), bytes[0]);
    }
    if (stream) come = stream->receive(bytes.data(), bytes.size());
    wait = come.wait;
    if (!stream || come.bytes == 0) return wait != 0 ? Next::input : Next::end;
    session.receive({bytes.data(), come.bytes});
    return Next::step;
  }
};

SentinelPort::SentinelPort(asio::io_context& context, const sentinel::Settings& settings, Owner owner)
    : context_(context),
      owner_(std::move(owner)),
      port_{settings},
      acceptors_(context, {"Sentinel's clients", "swim.sentinel-port"},
                 [this](asio::ip::tcp::socket socket) { admit(std::move(socket)); }),
      timer_(context) {}

SentinelPort::~SentinelPort() = default;

bool SentinelPort::open(std::string& error) {
  const auto& settings = port_.settings;
  const auto number = settings.server.sentinel_port;
  if (!settings.reconfig_script.empty()) {
    std::error_code unknown;
    script_ = std::filesystem::absolute(settings.reconfig_script, unknown);
    if (!std::filesystem::is_regular_file(script_, unknown) || access(script_.c_str(), X_OK) != 0) {
      error = "swim.sentinel-reconfig-script " + script_ + " is not a file that this server may execute";
      return false;
    }
    scripts_.emplace(owner_.say);
    core::ServerAddress primary;
    if (std::ifstream(settings.primary_file) >> primary.host >> primary.port) port_.watch.resume(primary);
  }
  if (number == 0) return true;  // the script alone
  if (number == settings.server.port || number == settings.server.tls_port) {
    error =
        "swim.sentinel-port " + std::to_string(number) + " is the server's own port; it needs another one";
    return false;
  }
  std::vector<Address> bind;
  if (!parse_addresses(settings.bind, bind, error) || !acceptors_.open(bind, number, error)) return false;
  close_connections_in_children(number);
  port_.opened_at = instant_now();
  owner_.say(
      {NoteLevel::notice, "port " + std::to_string(number) + " answers as a Sentinel for " + settings.name});
  return true;
}

void SentinelPort::close() {
  acceptors_.close();
  timer_.cancel();
  for (const auto& [id, client] : std::exchange(clients_, {})) drop(*client);
}

// ---- the set ----

void SentinelPort::configure(const sentinel::Settings& settings) {
  auto former = std::exchange(port_.settings, settings);
  if (!settings.tls) port_.settings.tls = std::move(former.tls);  // its files may be gone for a moment
  redraw();
}

void SentinelPort::observe(const provider::Provider& provider, const std::vector<contract::Event>& events) {
  bool changed = false;
  for (const auto& event : events) changed |= knowledge_.step(event);
  if (read_seat(provider) || changed) redraw();
}

// Core is told nothing of a log where this node is a witness, so the seat itself is asked.
bool SentinelPort::read_seat(const provider::Provider& provider) {
  const auto* log = knowledge_.shard() ? provider.seat_in(*knowledge_.shard()) : nullptr;
  if (log == nullptr) return knowledge_.set_seat(std::nullopt);
  const auto status = log->status();
  if (status.ended || status.configuration.voters.empty()) return knowledge_.set_seat(std::nullopt);
  const std::pair version(status.shard, status.committed);
  const bool written = std::exchange(log_read_, version) != version;
  if (written) knowledge_.set_log(log->registers());
  sentinel::Seat seat{status.has_majority_contact && status.committed >= status.settled, {}};
  for (const auto& voter : status.configuration.voters) {
    if (shard_log::counts(voter)) seat.voters.push_back(voter.node);
  }
  return knowledge_.set_seat(seat) || written;
}

void SentinelPort::redraw() {
  const auto now = instant_now();
  port_.watch.step(now, knowledge_.self(), knowledge_.picture(port_.settings.server));
  carry_out(now);
}

void SentinelPort::carry_out(Instant now) {
  auto& watch = port_.watch;
  auto output = watch.take_output();
  for (auto& note : output.notes) owner_.say(std::move(note));
  for (auto& line : output.scripts) {
    line.insert(line.begin(), script_);
    if (scripts_) scripts_->run(std::move(line));
  }
  if (output.primary && scripts_ && !port_.settings.primary_file.empty()) {
    const auto line = output.primary->host + " " + std::to_string(output.primary->port) + "\n";
    if (!replace_file(port_.settings.primary_file, line, Lasts::process_death))
      owner_.say({NoteLevel::warning, port_.settings.primary_file + " could not be written"});
  }
  if (output.wish && knowledge_.shard()) {  // later: this may be the middle of the provider's output
    const contract::SendToCore wish{*output.wish, core::encode(core::FailoverWish{*knowledge_.shard()})};
    asio::post(context_, [this, wish] { owner_.submit(wish); });
  }
  auto deadline = watch.next_deadline();
  std::erase_if(held_, [&](const auto& entry) {
    const auto until = entry.second->session.held_until();
    const bool over = until <= now || !watch.changes(now);
    if (over) line_up(entry.second);
    if (!over) deadline = std::min(deadline, until);
    return over;
  });
  if (std::exchange(events_seen_, watch.events_end()) != watch.events_end()) {
    for (const auto& [id, client] : clients_) {
      if (client->session.has_events()) line_up(client);
    }
  }
  wake_at(now, deadline);
}

void SentinelPort::wake_at(Instant now, Instant when) {
  if (when >= armed_for_) return;
  armed_for_ = when;
  timer_.expires_after(std::chrono::nanoseconds((when - now).ns));
  timer_.async_wait([this](const asio::error_code& cancelled) {
    if (cancelled) return;
    armed_for_ = Instant::never();
    const auto then = instant_now();
    port_.watch.on_timer(then);
    carry_out(then);
  });
}

// ---- connections ----

void SentinelPort::admit(asio::ip::tcp::socket socket) {
  asio::error_code no_peer, no_local, blocks;
  socket.non_blocking(true, blocks);
  const auto peer = from_endpoint(socket.remote_endpoint(no_peer));
  const auto local = from_endpoint(socket.local_endpoint(no_local));
  if (no_peer || no_local || blocks) return;
  const auto& settings = port_.settings;
  const bool denied = settings.protected_mode && settings.is_open() && !is_loopback(peer);
  if (denied || clients_.size() >= settings.connections_max) {
    plain_stream(socket.native_handle()).send(denied ? protected_text : no_room_text);
    ++port_.connections_refused;
    return;
  }
  tune_client(socket.native_handle());
  const auto id = ++last_id_;
  line_up(clients_[id] = std::make_shared<Connection>(Connection{id, std::move(socket), {port_, id, local}}));
}

void SentinelPort::line_up(const Client& client) {
  if (!std::exchange(client->in_line, true)) line_.push_back(client);
  if (!std::exchange(serving_, true)) asio::post(context_, [this] { serve_line(); });
}

void SentinelPort::serve_line() {
  auto now = instant_now();
  const auto end = now + serving_slice;
  owner_.catch_up();
  port_.connections = clients_.size();
  if (scripts_) port_.scripts = scripts_->pending();
  while ((now = instant_now()) < end && !line_.empty()) {
    const auto client = std::move(line_.front());
    line_.pop_front();
    client->in_line = false;
    if (client->socket.is_open()) serve(client, now);
  }
  carry_out(now);
  serving_ = !line_.empty();
  if (serving_) asio::post(context_, [this] { serve_line(); });
}

void SentinelPort::serve(const Client& client, Instant now) {
  using Next = sentinel::Session::Next;
  auto& session = client->session;
  held_.erase(client->id);
  auto next = Next::step;
  for (int steps = 0;
       next == Next::step && steps < turn_steps_max && session.output().size() < turn_bytes_max; ++steps) {
    next = session.step(now);
    if (next == Next::input) next = client->read(port_.settings);
  }
  if (!client->flush()) return drop(*client);
  if (!session.output().empty()) return await(client);
  switch (next) {
    case Next::step: return line_up(client);
    case Next::input: return await(client);
    case Next::held: held_.emplace(client->id, client); return;
    case Next::end: return drop(*client);
  }
}

void SentinelPort::await(const Client& client) {
  const auto what = client->wait == POLLIN ? asio::socket_base::wait_read : asio::socket_base::wait_write;
  bool& waits = what == asio::socket_base::wait_read ? client->awaits_input : client->awaits_room;
  if (std::exchange(waits, true)) return;
  client->socket.async_wait(what, [this, client, &waits](const asio::error_code& failed) {
    waits = false;
    if (failed) return drop(*client);
    line_up(client);
  });
}

void SentinelPort::drop(Connection& connection) {
  asio::error_code ignored;
  connection.socket.close(ignored);
  held_.erase(connection.id);
  clients_.erase(connection.id);
}

}  // namespace vswim::runtime
