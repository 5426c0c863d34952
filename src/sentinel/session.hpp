// One connection to the Sentinel port: bytes in, bytes out, sans-IO. It works in steps of one request or one event, each of bounded
// cost, so that whoever drives it decides how much time and memory a client gets.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "core/protocol/writer.hpp"
#include "sentinel/answers.hpp"

namespace vswim::sentinel {

constexpr Duration hold_limit = milliseconds(80);  // clients are known that give up after 100 ms
constexpr std::size_t subscriptions_max = 64, channel_bytes_max = 128;

class Session {
 public:
  enum class Next : std::uint8_t {
    step,   // there may be more to do
    input,  // or an event
    held,   // until held_until(), or until the primary changes no more
    end,    // when the output is sent
  };

  Session(Port& port, std::int64_t id, const Address& local)
      : port_(port), id_(id), local_(local), known_(port.settings.is_open()) {}

  void receive(std::string_view bytes) { input_ += bytes; }
  Next step(Instant now);
  std::string& output() { return output_; }  // what was sent is erased by who sent it
  Instant held_until() const { return held_until_; }
  bool has_events() const { return subscriptions() > 0 && next_event_ != port_.watch.events_end(); }

 private:
  struct Command;
  static std::span<const Command> commands();

  bool execute(const Question& question);  // false: not yet
  std::optional<Reply> refusal(const Command* command, const Words& words) const;
  void send(const Reply& reply) { write_reply(output_, reply, resp3_); }
  void refuse(std::string text) { send(Reply::error(std::move(text))); }
  void deliver(const Event& event);
  bool user_is_revoked() const;
  bool log_in(std::string_view user, std::string_view password);
  bool check_label(const std::string& what, std::string_view label);
  std::size_t subscriptions() const { return channels_.size() + patterns_.size(); }
  void confirm(const std::string& verb, Reply channel);

  void on_auth(const Question& question);
  void on_client(const Question& question);
  void on_command(const Question& question);
  void on_hello(const Question& question);
  void on_info(const Question& question);
  void on_ping(const Question& question);
  void on_publish(const Question& question);
  void on_quit(const Question& question);
  void on_role(const Question& question);
  void on_sentinel(const Question& question);
  void on_subscribe(const Question& question);
  void on_unsubscribe(const Question& question);

  Port& port_;
  const std::int64_t id_;
  const Address local_;
  bool known_;  // it has given the password, or there is none
  bool resp3_ = false, ended_ = false;
  std::string input_, output_, name_;
  std::string user_;  // It is empty for the port's own password.
  std::set<std::string> channels_, patterns_;
  std::uint64_t next_event_ = 0;
  Instant held_until_ = Instant::never();  // of all requests that came together
};

}  // namespace vswim::sentinel
