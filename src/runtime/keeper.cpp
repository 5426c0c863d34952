#include "runtime/keeper.hpp"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>

#include "runtime/apart.hpp"
#include "runtime/hang_up.hpp"
#include "runtime/keeper_memory.hpp"
#include "runtime/sidecar_link.hpp"

namespace vswim::runtime {

namespace {

constexpr const char* process_name = "swim-keeper";
constexpr auto start_limit = std::chrono::seconds(2);
constexpr auto start_poll = std::chrono::microseconds(200);

}  // namespace

void Keeper::start(const Heir& heir) {
  auto* const memory = share<KeeperMemory>();
  if (memory == nullptr) return fail("no memory can be shared: " + std::string(std::strerror(errno)));
  auto& shared = *memory;
  shared.server.lock();
  const pid_t server = getpid();
  // The process between the two ends with the keeper's mutex: that shows the keeper whether this kernel tells
  // of the dead. By fork(), after which memory can be allocated whatever other threads were doing.
  const int error = start_apart(
      process_name, fork, [&] { shared.keeper.lock(); }, [&] { watch(shared, server, heir); });
  if (error != 0) return fail("no process can be started: " + std::string(std::strerror(error)));
  const auto limit = std::chrono::steady_clock::now() + start_limit;
  while (!shared.watches && std::chrono::steady_clock::now() < limit) std::this_thread::sleep_for(start_poll);
  if (!shared.watches) {
    if (shared.process > 0) kill(shared.process, SIGKILL);
    return fail("this kernel does not report when the owner of a robust mutex exits");
  }
  stop_sharing(memory);
  shared_ = memory;
  hang_up_after_this_process();
}

void Keeper::start(const SidecarLink& sidecar) {
  sidecar_ = &sidecar;
  if (sidecar.memory() == nullptr) return fail(sidecar.problem());
  shared_ = sidecar.memory();
  hang_up_after_this_process();
}

void Keeper::watch(KeeperMemory& shared, pid_t server, const Heir& heir) {
  shared.process = getpid();
  close_all_files();
  if (chdir("/") != 0 || !shared.keeper.inherit()) return;
  shared.watches = true;
  shared.server.outlive(server);
  shared.node.outlive(server);
  const auto& left = shared.words();
  left.send();
  left.repeat();
  if (!heir || left.plain_size == 0) return;
  shared.file.outlive(server);
  heir(left.will());
}

void Keeper::hold_file() {
  if (shared_ != nullptr) shared_->file.lock();
}

void Keeper::hold() {
  if (shared_ != nullptr) shared_->node.lock();
}

void Keeper::leave(const std::vector<Word>& words, const Will& will) {
  if (shared_ == nullptr) return;
  const auto next = 1 - shared_->current;
  auto& copy = shared_->copies[next];
  copy.count = 0;
  for (const auto& [to, from, bytes] : words) {
    if (copy.count == words_max || bytes.size() > word_bytes_max) continue;
    auto& datagram = copy.datagrams[copy.count++];
    datagram.to = to_kernel(to);
    datagram.from = from.has_ip() ? to_kernel(from) : KernelAddress{};
    datagram.size = bytes.size();
    std::ranges::copy(bytes, datagram.bytes.begin());
  }
  copy.plain_size = will.last_words.size() > word_bytes_max ? 0 : will.last_words.size();
  std::copy_n(will.last_words.begin(), copy.plain_size, copy.plain.begin());
  copy.secret_count = will.keyring.secrets().size();
  std::ranges::copy(will.keyring.secrets(), copy.secrets.begin());
  copy.loopback_only = will.loopback_only;
  shared_->current = next;
}

std::string Keeper::status() const {
  if (shared_ == nullptr) return "no: " + missing_;
  if (sidecar_ != nullptr) return sidecar_->problem().empty() ? "yes" : "no: no sidecar is attached";
  if (shared_->keeper.is_held())
    return getpid() == 1 ? "maybe: the server is process 1 of its container" : "yes";
  return "no: process " + std::to_string(process()) + " (" + process_name +
         ") was killed; restart the server to get a new one";
}

std::string Keeper::sidecar_status() const {
  if (sidecar_ == nullptr) return "";
  const auto problem = sidecar_->problem();
  return problem.empty() ? "attached" : "no: " + problem;
}

void Keeper::fail(const std::string& reason) {
  missing_ = reason;
  failed_ = true;
}

Note Keeper::introduction() const {
  if (shared_ == nullptr) {
    return {failed_ ? NoteLevel::warning : NoteLevel::notice,
            "no keeper: " + missing_ + ". When this server dies, the others wait for its lease to end"};
  }
  if (sidecar_ != nullptr) return {NoteLevel::notice, "keeper: this server relies on a sidecar"};
  const std::string text = "keeper: process " + std::to_string(process()) +
                           " notifies the others at once if this server dies, and votes in its place";
  if (getpid() != 1) return {NoteLevel::notice, text};
  return {NoteLevel::warning, text +
                                  ". This may fail: the server is process 1 of its container, so the keeper "
                                  "is killed when the server exits. It is safer to run an init program as "
                                  "process 1 (docker run --init, shareProcessNamespace in Kubernetes)"};
}

int Keeper::process() const { return shared_ == nullptr ? 0 : shared_->process.load(); }

}  // namespace vswim::runtime
