// The module's side of a keeper in a sidecar (swim.sidecar). It reports whether one is attached, and lends it copies of
// the clients' connections, which the sidecar ends when the server has died (runtime/sidecar_hang_up.hpp).
//
// A copy would keep a connection open after the server has closed it. So each lent connection is shut down here, and no
// client depends on a sidecar that hangs. Without open(), all calls do nothing.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "module/server_api/api.hpp"
#include "module/server_api/log.hpp"
#include "runtime/sidecar_link.hpp"

namespace vswim::module {

class Sidecar {
 public:
  Sidecar(const Api& api, Ctx* ctx, const Log& log) : api_(api), ctx_(ctx), log_(log) {}

  const runtime::SidecarLink& open(const std::string& path, const runtime::NodeSettings& settings);
  bool tend(Instant now);       // Returns whether warning() has changed.
  std::string warning() const;  // empty while a sidecar is attached

  void client_connected(std::uint64_t id);
  void client_gone(std::uint64_t id);  // The server has not closed its descriptor yet.
  void lend_connections();             // At each beat, so that short connections cost next to nothing.
  // After the server has closed them, because TLS still writes at that moment.
  void end_closed_connections() {
    if (!closed_.empty()) shut_down_closed();
  }

 private:
  void shut_down_closed();

  const Api& api_;
  Ctx* ctx_;
  const Log& log_;
  std::optional<runtime::SidecarLink> link_;
  bool attached_ = false, listeners_published_ = false;
  std::set<std::uint64_t> to_lend_;
  std::map<std::uint64_t, int> lent_;  // descriptors by client, lent to this sidecar or an earlier one
  std::vector<runtime::FileDescriptor> closed_;
};

}  // namespace vswim::module
