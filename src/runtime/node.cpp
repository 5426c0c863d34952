#include "runtime/node.hpp"

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <thread>

#include "runtime/driver.hpp"
#include "runtime/keeper.hpp"
#include "runtime/mailbox.hpp"
#include "runtime/randomness.hpp"
#include "runtime/thread_signals.hpp"

namespace vswim::runtime {

namespace {

constexpr std::size_t operations_max = 16'384;  // the slots of one command, each in an operation of its own

}  // namespace

struct Node::State {
  State(const NodeSettings& settings, std::function<void()> wake)
      : mailbox(settings.queue_events_max, operations_max, std::move(wake), settings.lease),
        driver(context, settings, mailbox) {}

  void end_thread() {
    context.stop();
    if (thread.joinable()) thread.join();
  }

  asio::io_context context{1};
  Mailbox mailbox;
  Driver driver;
  std::thread thread;
  bool kept_shared_file = false;
};

std::unique_ptr<Node> Node::start(const NodeSettings& settings, std::function<void()> wake,
                                  std::string& error) {
  auto seeded = settings;
  if (seeded.seed == 0) seeded.seed = system_randomness<std::uint64_t>();
  auto state = std::make_unique<State>(seeded, std::move(wake));
  if (!state->driver.open(error)) return nullptr;
  state->kept_shared_file = state->driver.kept_shared_file();
  auto& running = *state;
  asio::post(running.context, [&running] { running.driver.begin(); });
  running.thread = start_quiet_thread("swim-node", [&running, keeper = settings.keeper] {
    if (keeper) keeper->hold();
    const auto keep = asio::make_work_guard(running.context);
    running.context.run();
  });
  return std::unique_ptr<Node>(new Node(std::move(state)));
}

Node::Node(std::unique_ptr<State> state) : state_(std::move(state)) {}

Node::~Node() { state_->end_thread(); }

void Node::submit(contract::Operation operation) {
  if (!state_->mailbox.submit(std::move(operation))) return;
  asio::post(state_->context, [state = state_.get()] { state->driver.on_operations_waiting(); });
}

bool Node::has_room_for(std::size_t operations) const { return state_->mailbox.has_room_for(operations); }

std::vector<contract::Event> Node::drain_events() { return state_->mailbox.drain_events(); }
void Node::acknowledge(const contract::Reset& reset) { state_->mailbox.acknowledge(reset); }
std::vector<contract::Event> Node::take_events_if(bool (*wanted)(const contract::Event&)) {
  return state_->mailbox.take_events_if(wanted);
}
std::optional<SeedLookup> Node::seed_lookup() const { return state_->mailbox.seed_lookup(); }
std::vector<Note> Node::drain_notes() { return state_->mailbox.drain_notes(); }

void Node::stop(bool leave) {
  if (!state_->thread.joinable()) return;
  asio::post(state_->context, [state = state_.get(), leave] {
    state->driver.stop(leave, [state] { state->context.stop(); });
  });
  state_->thread.join();
}

void Node::set_keyring(seal::Keyring keyring) {
  asio::post(state_->context, [state = state_.get(), keyring = std::move(keyring)]() mutable {
    state->driver.set_keyring(std::move(keyring));
  });
}

void Node::set_loopback_only(bool only) {
  asio::post(state_->context, [state = state_.get(), only] { state->driver.set_loopback_only(only); });
}

void Node::set_sentinel(std::shared_ptr<const sentinel::Settings> settings) {
  if (!settings) return;
  asio::post(state_->context, [state = state_.get(), settings = std::move(settings)] {
    state->driver.set_sentinel(*settings);
  });
}

void Node::set_advertised(const Address& advertised) {
  asio::post(state_->context,
             [state = state_.get(), advertised] { state->driver.set_advertised(advertised); });
}

NodeId Node::node_id() const { return state_->mailbox.node_id(); }
bool Node::kept_shared_file() const { return state_->kept_shared_file; }
ShardId Node::shard_id() const { return state_->mailbox.shard_id(); }
std::vector<std::pair<std::string, std::string>> Node::info() const { return state_->mailbox.info(); }

}  // namespace vswim::runtime
