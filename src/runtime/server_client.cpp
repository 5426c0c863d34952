#include "runtime/server_client.hpp"

#include <deque>
#include <map>
#include <memory>
#include <thread>
#include <utility>

#include "core/protocol/writer.hpp"
#include "core/source/redis_6.hpp"
#include "runtime/asio_config.hpp"
#include "runtime/node.hpp"
#include "runtime/server_connection.hpp"
#include "runtime/thread_signals.hpp"

namespace vswim::runtime {
namespace {

constexpr std::size_t connections_max = 256;

bool greet(ServerConnection& connection, const ServerClient::Credentials& as, Instant limit,
           std::string& error) {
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
std::vector<core::Reply> run_commands(ServerConnection& connection, const core::ServerCommands& commands,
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

using Connections = std::map<core::ServerAddress, std::unique_ptr<ServerConnection>>;

core::ServerResponse carry(asio::io_context& context, Connections& connections,
                           const core::ServerRequest& question, const ServerClient::Credentials& as) {
  const Instant limit = instant_now() + core::ServerRequest::timeout;
  core::ServerResponse answer;
  answer.id = question.id;
  if (connections.size() >= connections_max) connections.clear();
  auto& connection = connections[question.to];
  const bool kept = connection != nullptr;
  for (const bool again : {false, true}) {  // one that was kept may have been closed meanwhile
    if (!connection) {
      connection = std::make_unique<ServerConnection>(context);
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
    const bool stale = kept && !again && answer.replies.empty() && instant_now() < limit;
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

struct ServerClient::Lane {
  std::deque<Asked> waiting;
  asio::io_context context{1};
  std::thread thread;
};

ServerClient::ServerClient(std::function<void()> wake) : wake_(std::move(wake)) {}

ServerClient::~ServerClient() { stop(); }

void ServerClient::stop() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  changed_.notify_all();
  for (auto& lane : lanes_) {
    if (!lane) continue;
    lane->context.stop();
    lane->thread.join();
    lane.reset();
  }
}

void ServerClient::ask(core::ServerRequest question, const Credentials& credentials) {
  auto& lane = lanes_.at(static_cast<std::size_t>(question.lane));
  if (!lane) {
    lane = std::make_unique<Lane>();
    lane->thread = start_quiet_thread("swim-outside", [this, own = lane.get()] { run(*own); });
  }
  {
    const std::lock_guard lock(mutex_);
    lane->waiting.push_back({std::move(question), credentials});
  }
  changed_.notify_all();
}

void ServerClient::answered(core::ServerResponse answer) {
  {
    const std::lock_guard lock(mutex_);
    answers_.push_back(std::move(answer));
  }
  wake_();
}

std::vector<core::ServerResponse> ServerClient::take_answers() {
  const std::lock_guard lock(mutex_);
  return std::exchange(answers_, {});
}

void ServerClient::run(Lane& lane) {
  const auto guard = asio::make_work_guard(lane.context);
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
    answered(carry(lane.context, connections, asked.question, asked.credentials));
    lock.lock();
  }
}

}  // namespace vswim::runtime
