#include "module/config/tls_settings.hpp"

#include <string>
#include <string_view>

namespace vswim::module {
namespace {

runtime::TlsSettings settings_of(const ServerSettings& server, const std::string& kind) {
  const auto text = [&](std::string_view name) { return std::string(server.text(name)); };
  return {text(kind + "cert-file"), text(kind + "key-file"), text(kind + "key-file-pass"),
          text("tls-ca-cert-file"), text("tls-ca-cert-dir"), text("tls-protocols"),
          text("tls-ciphers"),      text("tls-ciphersuites")};
}

}  // namespace

std::optional<runtime::TlsSettings> tls_as_replica(const ServerSettings& server) {
  if (!server.yes("tls-replication")) return std::nullopt;
  const bool as_client =
      !server.text("tls-client-cert-file").empty() && !server.text("tls-client-key-file").empty();
  return settings_of(server, as_client ? "tls-client-" : "tls-");
}

runtime::TlsServerSettings tls_as_server(const ServerSettings& server) {
  return {settings_of(server, "tls-"), std::string(server.text("tls-auth-clients")),
          server.yes("tls-prefer-server-ciphers")};
}

}  // namespace vswim::module
