#include "module/replication/outside_client.hpp"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "core/protocol/reply_parser.hpp"
#include "core/protocol/writer.hpp"
#include "core/source/redis_6.hpp"
#include "runtime/node.hpp"
#include "runtime/thread_signals.hpp"

namespace vswim::module {
namespace {

constexpr std::size_t connections_max = 256;

// One try to send or to receive without TLS.
Transfer plain(ssize_t count, short wait) {
  if (count > 0) return {static_cast<std::size_t>(count)};
  if (count == 0) return {0, 0, "the connection was closed"};
  return errno == EAGAIN || errno == EINTR ? Transfer{0, wait} : Transfer{0, 0, std::strerror(errno)};
}

class Connection {
 public:
  Connection() = default;
  ~Connection() { close(); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  const std::string& error() const { return error_; }
  bool refused() const { return refused_; }
  bool is_open() const { return socket_ >= 0; }
  const std::string& ip() const { return ip_; }
  bool to_redis_6 = false;

  bool open(const core::ServerAddress& to, const std::optional<TlsSettings>& tls, Instant limit) {
    addrinfo hints{};
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* list = nullptr;
    const std::string port = std::to_string(to.port);
    if (const int failed = ::getaddrinfo(to.host.c_str(), port.c_str(), &hints, &list); failed != 0)
      return fail(::gai_strerror(failed));
    for (const addrinfo* address = list; address && !is_open(); address = address->ai_next)
      connect(*address, limit);
    ::freeaddrinfo(list);
    return is_open() && (!tls || secure(to.host, *tls, limit));
  }

  bool send(const std::string& bytes, Instant limit) {
    for (auto rest = std::string_view(bytes); !rest.empty();) {
      const auto gone = tls_.is_on()
                            ? tls_.send(rest)
                            : plain(::send(socket_, rest.data(), rest.size(), MSG_NOSIGNAL), POLLOUT);
      rest.remove_prefix(gone.bytes);
      if (gone.bytes == 0 && !may_try_again(gone, limit)) return false;
    }
    return true;
  }

  bool read(core::Reply& reply, Instant limit) {
    constexpr std::size_t chunk = 64 * 1024;
    std::size_t parsed_at = 0;  // a long reply is not looked at anew for every packet
    while (true) {
      if (!buffer_.empty() && buffer_.size() >= parsed_at * 2) {
        auto parsed = core::parse_reply(buffer_);
        if (parsed.state == core::ParsedReply::State::bad) return fail("its answer is no reply of a server");
        if (parsed.state == core::ParsedReply::State::whole) {
          buffer_.erase(0, parsed.bytes);
          reply = std::move(parsed.reply);
          return true;
        }
        parsed_at = buffer_.size() >= chunk ? buffer_.size() : 0;
      }
      const std::size_t size = buffer_.size();
      buffer_.resize(size + chunk);
      char* end = buffer_.data() + size;
      const auto come =
          tls_.is_on() ? tls_.receive(end, chunk) : plain(::recv(socket_, end, chunk, 0), POLLIN);
      buffer_.resize(size + come.bytes);
      if (come.bytes > 0) continue;
      if (come.wait == 0) return fail(come.error);
      parsed_at = 0;  // nothing more has come by now
      if (!buffer_.empty() && core::parse_reply(buffer_).state == core::ParsedReply::State::whole) continue;
      if (!wait(come.wait, limit)) return false;
    }
  }

 private:
  bool fail(std::string error) {
    error_ = std::move(error);
    close();
    return false;
  }

  void close() {
    tls_.end();
    if (socket_ >= 0) ::close(socket_);
    socket_ = -1;
  }

  bool wait(short what, Instant limit) {
    pollfd waited{socket_, what, 0};
    while (true) {
      const auto left = (limit - runtime::instant_now()).ms();
      if (left <= 0) return fail("no answer in time");
      const int ready = ::poll(&waited, 1, static_cast<int>(left));
      if (ready > 0) return true;
      if (ready < 0 && errno != EINTR) return fail(std::strerror(errno));
    }
  }

  bool may_try_again(const Transfer& tried, Instant limit) {
    return tried.wait == 0 ? fail(tried.error) : wait(tried.wait, limit);
  }

  bool secure(const std::string& host, const TlsSettings& settings, Instant limit) {
    if (auto wrong = tls_.begin(socket_, host, settings); !wrong.empty()) return fail("TLS: " + wrong);
    while (true) {
      const auto tried = tls_.shake_hands();
      if (tried.bytes > 0) return true;
      if (tried.wait == 0) return fail(tried.error);
      if (!wait(tried.wait, limit)) return fail("no TLS in time: is this its port for TLS?");
    }
  }

  void connect(const addrinfo& address, Instant limit) {
    socket_ = ::socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (socket_ < 0) return void(fail(std::strerror(errno)));
    const int one = 1;
    ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    int failed = ::connect(socket_, address.ai_addr, address.ai_addrlen) == 0 ? 0 : errno;
    if (failed == EINPROGRESS) {
      if (!wait(POLLOUT, limit)) return;
      socklen_t size = sizeof failed;
      ::getsockopt(socket_, SOL_SOCKET, SO_ERROR, &failed, &size);
    }
    refused_ = failed == ECONNREFUSED;
    if (failed != 0) return void(fail(std::strerror(failed)));
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(address.ai_addr, address.ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      ip_ = text.data();
  }

  int socket_ = -1;
  TlsSocket tls_;
  bool refused_ = false;
  std::string buffer_, error_, ip_;
};

bool greet(Connection& connection, const OutsideClient::Credentials& as, Instant limit, std::string& error) {
  std::vector<std::string> words = {"HELLO", "3"};
  if (!as.password.empty()) {
    words.insert(words.end(), {"AUTH", as.user.empty() ? "default" : as.user, as.password});
  }
  core::Reply reply;
  if (!connection.send(core::command_bytes(words), limit) || !connection.read(reply, limit)) {
    error = connection.error();
    return false;
  }
  connection.to_redis_6 = core::is_redis_6(reply);
  error = core::reply_error(reply);
  return error.empty();
}

// Returns the replies that have arrived before the connection failed, if it did.
std::vector<core::Reply> run_commands(Connection& connection, const core::ServerCommands& commands,
                                      Instant limit) {
  std::string bytes;
  std::vector<std::size_t> part_counts;
  for (const auto& command : commands) {
    const auto parts = connection.to_redis_6 ? core::for_redis_6(command) : core::ServerCommands{command};
    for (const auto& part : parts) bytes += core::command_bytes(part);
    part_counts.push_back(parts.size());
  }
  std::vector<core::Reply> replies;
  if (!connection.send(bytes, limit)) return replies;
  for (const auto count : part_counts) {
    std::vector<core::Reply> parts(count);
    for (auto& part : parts) {
      if (!connection.read(part, limit)) return replies;
    }
    replies.push_back(core::combined(std::move(parts)));
  }
  return replies;
}

using Connections = std::map<core::ServerAddress, std::unique_ptr<Connection>>;

core::ServerResponse carry(Connections& connections, const core::ServerRequest& question,
                           const OutsideClient::Credentials& as) {
  const Instant limit = runtime::instant_now() + core::ServerRequest::timeout;
  core::ServerResponse answer;
  answer.id = question.id;
  if (connections.size() >= connections_max) connections.clear();
  auto& connection = connections[question.to];
  const bool kept = connection != nullptr;
  for (const bool again : {false, true}) {  // one that was kept may have been closed meanwhile
    if (!connection) {
      connection = std::make_unique<Connection>();
      if (!connection->open(question.to, as.tls, limit)) {
        answer.error = connection->error();
        answer.refused = connection->refused();
      } else {
        greet(*connection, as, limit, answer.error);
      }
      if (!answer.error.empty()) break;
    }
    answer.replies = run_commands(*connection, question.commands, limit);
    answer.ip = connection->ip();
    if (answer.replies.size() == question.commands.size()) return answer;
    const bool stale = kept && !again && answer.replies.empty() && runtime::instant_now() < limit;
    if (!stale) {
      answer.error = connection->error();
      break;
    }
    connection.reset();
  }
  connections.erase(question.to);
  return answer;
}

}  // namespace

OutsideClient::~OutsideClient() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  changed_.notify_all();
  for (Lane& lane : lanes_) {
    if (lane.thread.joinable()) lane.thread.join();
  }
}

void OutsideClient::ask(core::ServerRequest question, const Credentials& credentials) {
  Lane& lane = lanes_.at(static_cast<std::size_t>(question.lane));
  {
    const std::lock_guard lock(mutex_);
    lane.waiting.push_back({std::move(question), credentials});
  }
  if (!lane.thread.joinable())
    lane.thread = runtime::start_quiet_thread("swim-outside", [this, &lane] { run(lane); });
  changed_.notify_all();
}

void OutsideClient::answered(core::ServerResponse answer) {
  {
    const std::lock_guard lock(mutex_);
    answers_.push_back(std::move(answer));
  }
  wake_();
}

std::vector<core::ServerResponse> OutsideClient::take_answers() {
  const std::lock_guard lock(mutex_);
  return std::exchange(answers_, {});
}

void OutsideClient::run(Lane& lane) {
  Connections connections;
  Credentials used;
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [&] { return ends_ || !lane.waiting.empty(); });
    if (ends_) return;
    const Asked asked = std::move(lane.waiting.front());
    lane.waiting.pop_front();
    lock.unlock();
    if (used != asked.credentials) connections.clear();
    used = asked.credentials;
    answered(carry(connections, asked.question, asked.credentials));
    lock.lock();
  }
}

}  // namespace vswim::module
