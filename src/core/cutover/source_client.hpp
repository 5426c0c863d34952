// Sends requests to the servers of a source cluster, and passes each response to its handler.
#pragma once

#include "core/services/component.hpp"

namespace vswim::core::cutover {

// A requester has at most one request in flight. If it is reset meanwhile, the response is dropped.
struct Requester {
  std::uint64_t request = 0;
  Instant next{};  // for a request that is repeated
};

class SourceClient : Component {
 public:
  using Component::Component;
  using Handler = std::function<void(const ServerResponse&)>;

  // `requester` has to outlive the request.
  void send(Requester& requester, ServerRequest request, Handler handler) {
    requester.request = request.id = ++last_id_;
    pending_[request.id] = {&requester, std::move(handler)};
    out_.request(std::move(request));
  }
  // Returns false if the request was not sent by send().
  bool on_response(const ServerResponse& response) {
    const auto pending = pending_.extract(response.id);
    if (pending.empty()) return false;
    const auto& [requester, handler] = pending.mapped();
    if (requester->request != response.id) return true;
    requester->request = 0;
    handler(response);
    return true;
  }
  bool is_due(Requester& requester, Duration interval) const {
    return requester.request == 0 && clock_.every(interval, requester.next);
  }
  std::uint64_t& last_id() { return last_id_; }

 private:
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, std::pair<Requester*, Handler>> pending_;
};

}  // namespace vswim::core::cutover
