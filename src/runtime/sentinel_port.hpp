// The Sentinel port on the node's thread: its sockets around src/sentinel. Connections that have something to do stand in one line,
// which is served for a millisecond at a time; in between the bus and the timers have their turn, however many clients there are.
// Nothing is read from a client that has not taken its replies.
#pragma once

#include "runtime/asio_config.hpp"

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "provider/provider.hpp"
#include "runtime/acceptors.hpp"
#include "runtime/script_runner.hpp"
#include "sentinel/answers.hpp"

namespace vswim::runtime {

class SentinelPort {
 public:
  struct Owner {
    std::function<void()> catch_up;  // with the clock: the process may have been stopped
    std::function<void(const contract::Operation&)> submit;
    std::function<void(Note)> say;  // on any thread
  };

  SentinelPort(asio::io_context& context, const sentinel::Settings& settings, Owner owner);
  ~SentinelPort();

  bool open(std::string& error);
  void listen() { acceptors_.listen(); }
  void close();
  void configure(const sentinel::Settings& settings);
  // After every input to the provider, with what it tells Core.
  void observe(const provider::Provider& provider, const std::vector<contract::Event>& events);

 private:
  struct Connection;
  using Client = std::shared_ptr<Connection>;

  bool read_seat(const provider::Provider& provider);
  void redraw();
  void carry_out(Instant now);
  void wake_at(Instant now, Instant when);
  void admit(asio::ip::tcp::socket socket);
  void line_up(const Client& client);
  void serve_line();
  void serve(const Client& client, Instant now);
  void await(const Client& client);
  void drop(Connection& connection);

  asio::io_context& context_;
  const Owner owner_;
  sentinel::Port port_;
  sentinel::Knowledge knowledge_;
  std::optional<std::pair<ShardId, shard_log::Revision>> log_read_;
  Acceptors acceptors_;
  asio::steady_timer timer_;
  Instant armed_for_ = Instant::never();
  std::map<std::int64_t, Client> clients_, held_;
  std::deque<Client> line_;
  bool serving_ = false;  // or about to
  std::int64_t last_id_ = 0;
  std::uint64_t events_seen_ = 0;
  std::string script_;  // its whole path: the server may change its directory
  std::optional<ScriptRunner> scripts_;
};

}  // namespace vswim::runtime
