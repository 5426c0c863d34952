// What a write to a shard's log takes: three real nodes on loopback, each with a state file, one proposal at
// a time and many at once; beside it, on the same disk, what it cannot do without (one fdatasync, one round
// trip) and etcd. All measure in turn, several times, so that other work on the machine meets them alike.
// Prints JSON.
//
// "committed": the proposer's Core was told of the write. "answered": nobody with a lease can still be behind
// it, and the next write of that proposer begins.
#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <thread>

#include "base/overloaded.hpp"
#include "etcd.hpp"
#include "runtime/node.hpp"
#include "sim/parse_number.hpp"

using namespace vswim;

namespace {

constexpr std::size_t voters = 3, value_bytes = 100;
constexpr std::size_t datagram_bytes = 300;  // of an entry on its way
constexpr Duration limit = seconds(30);      // for a cluster to form

struct Options {
  std::uint32_t rounds = 10, turn_ms = 300, proposers = 64;
  std::uint16_t port = 21'500;
  std::uint32_t etcd = 1;
  std::filesystem::path directory = std::filesystem::temp_directory_path();
};

class Times {
 public:
  void add(Duration time) { all_.push_back(time.ns); }
  std::string json() {
    char text[160];
    std::snprintf(text, sizeof text, "{\"median_us\":%.1f,\"p90_us\":%.1f,\"p99_us\":%.1f,\"count\":%zu}",
                  at(50), at(90), at(99), all_.size());
    return text;
  }
  bool empty() const { return all_.empty(); }
  double at(std::size_t percent) {
    std::sort(all_.begin(), all_.end());
    return all_.empty() ? 0 : static_cast<double>(all_[(all_.size() - 1) * percent / 100]) / 1e3;
  }

 private:
  std::vector<std::int64_t> all_;
};

struct Result {  // of one number of proposers
  Times committed, answered;
  std::size_t done = 0;
  Duration spent{};
  std::string json() {
    char rate[64];
    std::snprintf(rate, sizeof rate, "\"per_s\":%.0f",
                  static_cast<double>(done) * 1e9 / static_cast<double>(spent.ns));
    const auto when = committed.empty() ? "" : ",\"committed\":" + committed.json();  // etcd does not tell
    return std::string("{") + rate + when + ",\"answered\":" + answered.json() + "}";
  }
};

// ---- what a commit cannot do without

void measure_sync(const std::filesystem::path& file, Instant until, bool appends, Times& times) {
  const int fd = ::open(file.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
  const std::string record(512, 'x');
  const std::string room(appends ? 0 : 4 << 20, '\0');
  off_t at = ::pwrite(fd, room.data(), room.size(), 0) - static_cast<off_t>(room.size());
  ::fsync(fd);
  for (auto now = runtime::instant_now(); now < until && (appends || at + 512 <= 4 << 20); at += 512) {
    if (::pwrite(fd, record.data(), record.size(), at) < 0 || ::fdatasync(fd) != 0) break;
    const auto done = runtime::instant_now();
    times.add(done - now);
    now = done;
  }
  ::close(fd);
  std::filesystem::remove(file);
}

// Between two threads that wait for datagrams, as nodes do.
void measure_round_trip(std::uint16_t port, Instant until, Times& times) {
  const auto open = [](std::uint16_t own, std::uint16_t peer) {
    const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(own);
    if (::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) return -1;
    address.sin_port = htons(peer);
    return ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? fd : -1;
  };
  const int here = open(port, port + 1), there = open(port + 1, port);
  std::thread echo([there] {
    char bytes[datagram_bytes];
    while (::recv(there, bytes, sizeof bytes, 0) > 1) ::send(there, bytes, sizeof bytes, 0);
  });
  char bytes[datagram_bytes]{};
  for (auto now = runtime::instant_now(); now < until;) {
    if (::send(here, bytes, sizeof bytes, 0) < 0 || ::recv(here, bytes, sizeof bytes, 0) < 0) break;
    const auto done = runtime::instant_now();
    times.add(done - now);
    now = done;
  }
  ::send(here, bytes, 1, 0);
  echo.join();
  ::close(here);
  ::close(there);
}

// ---- three nodes

struct Proposer {
  std::string key, value;
  std::optional<contract::Revision> revision;
  std::uint64_t written = 0;
  Instant begun{};
  bool busy = false;
};

// The least that a Core does: it says what it was told, and that it is alive.
class Core {
 public:
  Core(const std::filesystem::path& directory, std::uint16_t port, bool leads)
      : wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)), leads_(leads) {
    runtime::NodeSettings settings;
    settings.directory = directory;
    settings.state_file = "node" + std::to_string(port);
    settings.bind = {"127.0.0.1"};
    settings.bus_port = port;
    settings.provider.advertised = *Address::parse("127.0.0.1", port);
    std::string error;
    node_ = runtime::Node::start(
        settings, [fd = wake_] { ::eventfd_write(fd, 1); }, error);
    if (!node_) std::fprintf(stderr, "%s\n", error.c_str());
  }
  ~Core() {
    node_.reset();
    ::close(wake_);
  }
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  bool started() const { return node_ != nullptr; }
  ShardId shard() const { return node_->shard_id(); }
  std::size_t voters_known() const { return voters_; }
  bool has_lease() const { return lease_until_ > runtime::instant_now(); }

  template <class Operation>
  bool ask(Operation operation) {  // until it is answered
    answer_.reset();
    operation.ticket = {++last_ticket_};
    node_->submit(operation);
    run_until([&] { return answer_.has_value(); });
    return answer_ == contract::Outcome::ok;
  }
  void run_until(const std::function<bool()>& done) {
    const auto until = runtime::instant_now() + limit;
    while (!done() && runtime::instant_now() < until) turn();
  }

  void turn() {
    pollfd waits{wake_, POLLIN, 0};
    ::poll(&waits, 1, 100);
    eventfd_t count = 0;
    ::eventfd_read(wake_, &count);
    const auto now = runtime::instant_now();
    for (const auto& event : node_->drain_events()) on_event(now, event);
    node_->drain_notes();
    if (now < pulse_at_) return;
    pulse_at_ = now + milliseconds(100);
    node_->submit(contract::Pulse{});
    node_->submit(contract::StandFirst{leads_ ? 0u : 1u});
  }

  void measure(std::size_t count, Duration length, Result& result) {
    while (proposers_.size() < count)
      proposers_.push_back({"bench:" + std::to_string(proposers_.size()), {}, {}, 0, {}, false});
    result_ = &result;
    const auto begun = runtime::instant_now();
    until_ = begun + length;
    for (std::size_t i = 0; i < count; ++i) propose(proposers_[i]);
    run_until([&] { return tickets_.empty(); });
    result.spent = result.spent + (runtime::instant_now() - begun);
    result_ = nullptr;
  }

 private:
  void propose(Proposer& one) {
    one.begun = runtime::instant_now();
    one.value = std::to_string(++one.written);
    one.value.resize(value_bytes, '.');
    one.busy = true;
    tickets_[++last_ticket_] = &one;
    node_->submit(contract::UpdateShardLog{{last_ticket_}, {{one.key, one.value, one.revision}}});
  }

  void on_event(Instant now, const contract::Event& event) {
    std::visit(Overloaded{
                   [&](const contract::Reset& reset) { node_->acknowledge(reset); },
                   [&](const contract::JoinReview& review) {
                     node_->submit(contract::JoinVerdict{review.ticket, true, {}});
                   },
                   [&](const contract::Heartbeat& lease) { lease_until_ = lease.deadline; },
                   [&](const contract::ShardLogUpdated& update) {
                     node_->submit(contract::Shown{update.namespace_number, update.revision});
                     for (const auto& one : update.registers) on_register(now, one);
                   },
                   [&](const contract::ProviderStatus& status) {
                     for (const auto& [name, value] : status.fields) {
                       if (name == "swim_shard_data_voters") voters_ = std::stoul(value);
                     }
                   },
                   [&](const contract::Completed& completed) { on_completed(now, completed); },
                   [](const auto&) {},
               },
               event);
  }

  void on_register(Instant now, const contract::Register& one) {
    if (result_ == nullptr) return;
    for (auto& proposer : proposers_) {
      if (!proposer.busy || proposer.key != one.key || one.value != proposer.value) continue;
      result_->committed.add(now - proposer.begun);
      proposer.busy = false;
    }
  }

  void on_completed(Instant now, const contract::Completed& completed) {
    const auto found = tickets_.find(completed.ticket.value);
    if (found == tickets_.end()) {
      answer_ = completed.outcome;
      return;
    }
    auto& proposer = *found->second;
    tickets_.erase(found);
    if (completed.outcome != contract::Outcome::ok) {
      std::fprintf(stderr, "a proposal failed: %s\n", completed.text.c_str());
      return;
    }
    proposer.revision = completed.revision;
    result_->answered.add(now - proposer.begun);
    ++result_->done;
    if (now < until_) propose(proposer);
  }

  int wake_;
  bool leads_;
  std::unique_ptr<runtime::Node> node_;
  std::uint64_t last_ticket_ = 0;
  std::optional<contract::Outcome> answer_;
  Instant pulse_at_{}, lease_until_{}, until_{};
  std::size_t voters_ = 0;
  std::deque<Proposer> proposers_;
  std::map<std::uint64_t, Proposer*> tickets_;
  Result* result_ = nullptr;
};

class Shard {
 public:
  Shard(const std::filesystem::path& directory, std::uint16_t port) {
    for (std::size_t i = 0; i < voters; ++i)
      cores_.push_back(std::make_unique<Core>(directory, static_cast<std::uint16_t>(port + i), i == 0));
    if (!std::ranges::all_of(cores_, [](const auto& core) { return core->started(); })) return;
    auto& first = *cores_.front();
    std::atomic<std::size_t> joined{1};
    for (std::size_t i = 1; i < voters; ++i) {
      threads_.emplace_back([this, &joined, i, port, shard = first.shard()] {
        auto& core = *cores_[i];
        while (joined != i) core.turn();
        const bool ok = core.ask(contract::JoinCluster{{}, {*Address::parse("127.0.0.1", port)}, false}) &&
                        core.ask(contract::JoinShard{{}, shard});
        joined = ok ? i + 1 : voters + 1;
        while (!ends_) core.turn();
      });
    }
    first.run_until([&] { return joined >= voters; });
    first.run_until([&] { return joined > voters || (first.voters_known() == voters && first.has_lease()); });
    formed_ = joined == voters && first.voters_known() == voters;
  }
  ~Shard() {
    ends_ = true;
    for (auto& thread : threads_) thread.join();
  }
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;

  bool formed() const { return formed_; }
  Core& leader() { return *cores_.front(); }

 private:
  std::vector<std::unique_ptr<Core>> cores_;
  std::vector<std::thread> threads_;
  std::atomic<bool> ends_{false};
  bool formed_ = false;
};

// ---- etcd

std::unique_ptr<bench::EtcdCluster> start_etcd(const std::filesystem::path& directory, std::uint16_t port) {
  auto cluster = std::make_unique<bench::EtcdCluster>(directory, port);
  for (const auto until = runtime::instant_now() + limit; runtime::instant_now() < until;) {
    if (cluster->leader_port() != 0) return cluster;
    if (cluster->ended()) {
      std::fprintf(stderr,
                   "etcd does not run: install it (Debian: apt-get install etcd-server), or measure without "
                   "(--etcd 0)\n");
      return nullptr;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  std::fprintf(stderr, "etcd has no leader after %lld s\n", static_cast<long long>(limit.ms() / 1'000));
  return nullptr;
}

void measure_etcd(std::uint16_t port, std::size_t proposers, Duration length, Result& result) {
  bench::EtcdClient client(port);
  std::map<std::uint32_t, std::pair<std::size_t, Instant>> waiting;
  const auto put = [&](std::size_t i) {
    const auto begun = runtime::instant_now();
    waiting[client.put("bench:" + std::to_string(i), std::string(value_bytes, '.'))] = {i, begun};
  };
  const auto begun = runtime::instant_now();
  for (std::size_t i = 0; i < proposers; ++i) put(i);
  while (!waiting.empty()) {
    const auto answers = client.answers();
    if (answers.empty()) {
      std::fprintf(stderr, "etcd refused a put\n");
      break;
    }
    const auto now = runtime::instant_now();
    for (const auto stream : answers) {
      const auto [i, since] = waiting[stream];
      waiting.erase(stream);
      result.answered.add(now - since);
      ++result.done;
      if (now < begun + length) put(i);
    }
  }
  result.spent = result.spent + (runtime::instant_now() - begun);
}

int usage() {
  std::fprintf(
      stderr,
      "usage: bench_commit [--rounds N] [--turn-ms MS] [--proposers N] [--etcd 0|1] [--directory DIR]\n"
      "                    [--port FIRST]\n"
      "  --etcd 1       beside three members of etcd (Debian: etcd-server), the default\n"
      "  --directory    where state files lie: on the disk that is to be measured, not on a tmpfs\n"
      "  --port         of 11 that are free, UDP and TCP (default 21500)\n");
  return 2;
}

bool set_option(Options& options, std::string_view name, std::string_view value) {
  if (name == "--directory") {
    options.directory = value;
    return std::filesystem::is_directory(options.directory);
  }
  return (name == "--rounds" && sim::parse_number(value, options.rounds)) ||
         (name == "--turn-ms" && sim::parse_number(value, options.turn_ms)) ||
         (name == "--proposers" && sim::parse_number(value, options.proposers)) ||
         (name == "--etcd" && sim::parse_number(value, options.etcd)) ||
         (name == "--port" && sim::parse_number(value, options.port));
}

std::optional<Options> parse(int argc, char** argv) {
  Options options;
  for (int i = 1; i < argc; i += 2) {
    if (i + 1 == argc || !set_option(options, argv[i], argv[i + 1])) return std::nullopt;
  }
  const bool possible = options.rounds >= 1 && options.turn_ms >= 1 && options.proposers >= 1 &&
                        options.proposers <= 1'000 && options.port >= 1 && options.port <= 65'000;
  return possible ? std::optional(options) : std::nullopt;
}

}  // namespace

int main(int argc, char** argv) {
  const auto parsed = parse(argc, argv);
  if (!parsed) return usage();
  const auto& options = *parsed;
  const auto folder = options.directory / ("commit." + std::to_string(::getpid()));
  std::filesystem::create_directories(folder);
  const auto length = milliseconds(options.turn_ms);
  const auto until = [&] { return runtime::instant_now() + length; };
  Times sync, append, round_trip;
  Result one, many, etcd_one, etcd_many;
  bool measured = false, with_etcd = false;
  {
    Shard shard(folder, options.port);
    std::unique_ptr<bench::EtcdCluster> etcd;
    if (options.etcd != 0) etcd = start_etcd(folder, static_cast<std::uint16_t>(options.port + 5));
    with_etcd = etcd != nullptr;
    measured = shard.formed() && (with_etcd || options.etcd == 0);
    for (std::uint32_t round = 0; measured && round < options.rounds; ++round) {
      measure_sync(folder / "sync", until(), false, sync);
      measure_sync(folder / "sync", until(), true, append);
      measure_round_trip(static_cast<std::uint16_t>(options.port + 3), until(), round_trip);
      shard.leader().measure(1, length, one);
      shard.leader().measure(options.proposers, length, many);
      if (!with_etcd) continue;
      const auto port = etcd->leader_port();
      measure_etcd(port, 1, length, etcd_one);
      measure_etcd(port, options.proposers, length, etcd_many);
    }
  }
  std::filesystem::remove_all(folder);
  if (!measured) return 1;
  std::printf(
      "{\"bench\":\"commit\",\"voters\":%zu,\"value_bytes\":%zu,\n \"fdatasync\":%s,\n "
      "\"fdatasync_append\":%s,\n"
      " \"round_trip\":%s,\n \"one\":%s,\n \"proposers\":%u,\"many\":%s,\n",
      voters, value_bytes, sync.json().c_str(), append.json().c_str(), round_trip.json().c_str(),
      one.json().c_str(), options.proposers, many.json().c_str());
  const double least = sync.at(50) + round_trip.at(50);
  std::printf(" \"least_us\":%.1f,\"committed_by_least\":%.2f", least, one.committed.at(50) / least);
  if (with_etcd) {
    std::printf(",\n \"etcd\":{\"one\":%s,\n  \"many\":%s,\"median_ratio\":%.2f}", etcd_one.json().c_str(),
                etcd_many.json().c_str(), one.answered.at(50) / etcd_one.answered.at(50));
  }
  std::printf("}\n");
  return 0;
}
