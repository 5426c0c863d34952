// The server's TLS settings, for the connections that the module makes and accepts itself.
#pragma once

#include <optional>

#include "module/config/server_settings.hpp"
#include "runtime/tls_socket.hpp"

namespace vswim::module {

// There are none if replication does not use TLS.
std::optional<runtime::TlsSettings> tls_as_replica(const ServerSettings& server);
runtime::TlsServerSettings tls_as_server(const ServerSettings& server);

}  // namespace vswim::module
