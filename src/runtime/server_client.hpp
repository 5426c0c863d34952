// Carries Core's questions to servers outside of its cluster, with blocking sockets and time limits in threads of its own: one for
// each lane. Every question is answered, if only by what went wrong. Without
// questions there are no threads.
#pragma once

#include <array>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "core/source/requests.hpp"
#include "runtime/tls_socket.hpp"

namespace vswim::runtime {

class ServerClient {
 public:
  // `wake`, from any thread: there is an answer.
  explicit ServerClient(std::function<void()> wake);
  ~ServerClient();
  ServerClient(const ServerClient&) = delete;
  ServerClient& operator=(const ServerClient&) = delete;

  // As replicas do it (primaryuser, primaryauth, tls-replication); without a password as nobody in particular.
  struct Credentials {
    std::string user, password;
    std::optional<TlsSettings> tls{};
    friend bool operator==(const Credentials&, const Credentials&) = default;
  };
  void ask(core::ServerRequest question, const Credentials& credentials);
  void answered(core::ServerResponse answer);  // by somebody else
  std::vector<core::ServerResponse> take_answers();
  // Abandons all requests and joins the threads. Only a name lookup that is in progress delays this.
  void stop();

 private:
  struct Asked {
    core::ServerRequest question;
    Credentials credentials;
  };
  struct Lane;
  void run(Lane& lane);

  std::function<void()> wake_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::array<std::unique_ptr<Lane>, static_cast<std::size_t>(core::ServerRequest::Lane::local)> lanes_;
  std::vector<core::ServerResponse> answers_;
  bool ends_ = false;
};

}  // namespace vswim::runtime
