#include "module/replication/tls_socket.hpp"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <limits>
#include <memory>
#include <utility>

#include "base/text.hpp"

struct ssl_method_st;  // OpenSSL's

namespace vswim::module {
namespace {

// ---- OpenSSL, as far as it is used here: the same in 1.1.1 and in 3 ----

using PasswordFunction = int (*)(char* into, int size, int writes, void* password);

// X(result, name, parameters)
#define VSWIM_OPENSSL(X)                                                                \
  X(const ssl_method_st*, TLS_client_method, ())                                        \
  X(const ssl_method_st*, TLS_server_method, ())                                        \
  X(void, SSL_set_accept_state, (ssl_st*))                                              \
  X(int, SSL_CTX_set_session_id_context, (ssl_ctx_st*, const unsigned char*, unsigned)) \
  X(ssl_ctx_st*, SSL_CTX_new, (const ssl_method_st*))                                   \
  X(void, SSL_CTX_free, (ssl_ctx_st*))                                                  \
  X(std::uint64_t, SSL_CTX_set_options, (ssl_ctx_st*, std::uint64_t))                   \
  X(long, SSL_CTX_ctrl, (ssl_ctx_st*, int, long, void*))                                \
  X(void, SSL_CTX_set_verify, (ssl_ctx_st*, int, void*))                                \
  X(void, SSL_CTX_set_default_passwd_cb, (ssl_ctx_st*, PasswordFunction))               \
  X(void, SSL_CTX_set_default_passwd_cb_userdata, (ssl_ctx_st*, void*))                 \
  X(int, SSL_CTX_use_certificate_chain_file, (ssl_ctx_st*, const char*))                \
  X(int, SSL_CTX_use_PrivateKey_file, (ssl_ctx_st*, const char*, int))                  \
  X(int, SSL_CTX_load_verify_locations, (ssl_ctx_st*, const char*, const char*))        \
  X(int, SSL_CTX_set_cipher_list, (ssl_ctx_st*, const char*))                           \
  X(int, SSL_CTX_set_ciphersuites, (ssl_ctx_st*, const char*))                          \
  X(ssl_st*, SSL_new, (ssl_ctx_st*))                                                    \
  X(void, SSL_free, (ssl_st*))                                                          \
  X(int, SSL_set_fd, (ssl_st*, int))                                                    \
  X(long, SSL_ctrl, (ssl_st*, int, long, void*))                                        \
  X(int, SSL_connect, (ssl_st*))                                                        \
  X(int, SSL_read, (ssl_st*, void*, int))                                               \
  X(int, SSL_write, (ssl_st*, const void*, int))                                        \
  X(int, SSL_get_error, (const ssl_st*, int))                                           \
  X(long, SSL_get_verify_result, (const ssl_st*))                                       \
  X(const char*, X509_verify_cert_error_string, (long))                                 \
  X(void, ERR_clear_error, ())                                                          \
  X(unsigned long, ERR_get_error, ())                                                   \
  X(const char*, ERR_reason_error_string, (unsigned long))                              \
  X(void, ERR_error_string_n, (unsigned long, char*, std::size_t))

constexpr int verify_peer = 1, peer_must_show = 2, file_is_pem = 1;
constexpr int control_mode = 33, control_host_name = 55;
constexpr long partial_writes = 1, moving_buffers = 2;
constexpr std::uint64_t no_renegotiation = 0x40000000, own_order_of_ciphers = 0x00400000;
constexpr int wants_read = 2, wants_write = 3, system_failed = 5, was_closed = 6;

struct OpenSsl {
#define VSWIM_DECLARE(result, name, parameters) result(*name) parameters = nullptr;
  VSWIM_OPENSSL(VSWIM_DECLARE)
#undef VSWIM_DECLARE
  std::string missing;  // why it cannot be used

  OpenSsl() {
    void* library = nullptr;
    for (const char* file : {"libssl.so.3", "libssl.so.1.1"}) {
      if (library == nullptr) library = ::dlopen(file, RTLD_NOW | RTLD_LOCAL);
    }
    if (library == nullptr) {
      missing = "OpenSSL is missing here (libssl.so.3)";
      return;
    }
#define VSWIM_BIND(result, name, parameters)                     \
  name = std::bit_cast<decltype(name)>(::dlsym(library, #name)); \
  if (name == nullptr) missing = "OpenSSL has no " #name;
    VSWIM_OPENSSL(VSWIM_BIND)
#undef VSWIM_BIND
  }

  std::string error() const {
    const auto code = ERR_get_error();
    if (code == 0) return "no reason is told";
    if (const char* reason = ERR_reason_error_string(code)) return reason;
    std::array<char, 256> text{};
    ERR_error_string_n(code, text.data(), text.size());
    return text.data();
  }
};

const OpenSsl& openssl() {
  static const OpenSsl library;  // for as long as the process lives
  return library;
}

int tell_password(char* into, int size, int, void* password) {
  const auto& text = *static_cast<const std::string*>(password);
  if (text.empty() || text.size() > static_cast<std::size_t>(size)) return -1;
  std::ranges::copy(text, into);
  return static_cast<int>(text.size());
}

// Of the versions that are not named: as the server has it, 1.2 and 1.3 unless it says otherwise.
std::uint64_t refused_versions(const std::string& protocols) {
  constexpr std::pair<std::string_view, std::uint64_t> versions[] = {
      {"TLSv1", 0x04000000}, {"TLSv1.1", 0x10000000}, {"TLSv1.2", 0x08000000}, {"TLSv1.3", 0x20000000}};
  const auto named = split_words(protocols.empty() ? "TLSv1.2 TLSv1.3" : std::string_view(protocols), " ");
  std::uint64_t refused = 0;
  for (const auto& version : versions) {
    const bool wanted = std::ranges::any_of(
        named, [&](std::string_view word) { return equal_ignoring_case(word, version.first); });
    if (!wanted) refused |= version.second;
  }
  return refused;
}

const char* or_null(const std::string& text) { return text.empty() ? nullptr : text.c_str(); }

// What is wrong, or empty.
std::string configure(const OpenSsl& ssl, ssl_ctx_st* context, const TlsSettings& settings) {
  const auto wrong = [&](const std::string& what) { return what + ": " + ssl.error(); };
  ssl.SSL_CTX_set_options(context, refused_versions(settings.protocols));
  ssl.SSL_CTX_ctrl(context, control_mode, partial_writes | moving_buffers, nullptr);
  ssl.SSL_CTX_set_verify(context, verify_peer, nullptr);
  std::string password = settings.key_password;  // only asked for here
  ssl.SSL_CTX_set_default_passwd_cb(context, tell_password);
  ssl.SSL_CTX_set_default_passwd_cb_userdata(context, &password);
  if (ssl.SSL_CTX_use_certificate_chain_file(context, settings.certificate.c_str()) <= 0)
    return wrong("certificate " + settings.certificate);
  if (ssl.SSL_CTX_use_PrivateKey_file(context, settings.key.c_str(), file_is_pem) <= 0)
    return wrong("key " + settings.key);
  const char *file = or_null(settings.authorities), *folder = or_null(settings.authorities_folder);
  if ((file || folder) && ssl.SSL_CTX_load_verify_locations(context, file, folder) <= 0)
    return wrong("certificates of authorities");
  if (!settings.ciphers.empty() && ssl.SSL_CTX_set_cipher_list(context, settings.ciphers.c_str()) <= 0)
    return wrong("tls-ciphers");
  if (!settings.ciphersuites.empty() &&
      ssl.SSL_CTX_set_ciphersuites(context, settings.ciphersuites.c_str()) <= 0)
    return wrong("tls-ciphersuites");
  return {};
}

bool is_name(const std::string& host) {
  in6_addr address{};
  return ::inet_pton(AF_INET, host.c_str(), &address) != 1 &&
         ::inet_pton(AF_INET6, host.c_str(), &address) != 1;
}

int length_of(std::size_t size) {
  return static_cast<int>(std::min<std::size_t>(size, std::numeric_limits<int>::max()));
}

TlsSettings settings_of(const ServerSettings& server, const std::string& kind) {
  const auto text = [&](std::string_view name) { return std::string(server.text(name)); };
  return TlsSettings{text(kind + "cert-file"), text(kind + "key-file"), text(kind + "key-file-pass"),
                     text("tls-ca-cert-file"), text("tls-ca-cert-dir"), text("tls-protocols"),
                     text("tls-ciphers"),      text("tls-ciphersuites")};
}

}  // namespace

std::optional<TlsSettings> TlsSettings::of_replicas(const ServerSettings& server) {
  if (!server.yes("tls-replication")) return std::nullopt;
  const bool as_client =
      !server.text("tls-client-cert-file").empty() && !server.text("tls-client-key-file").empty();
  return settings_of(server, as_client ? "tls-client-" : "tls-");
}

std::shared_ptr<ssl_ctx_st> tls_of_server(const ServerSettings& server, std::string& error) {
  const auto& ssl = openssl();
  error = ssl.missing;
  if (!error.empty()) return nullptr;
  ssl.ERR_clear_error();
  std::shared_ptr<ssl_ctx_st> context(ssl.SSL_CTX_new(ssl.TLS_server_method()), ssl.SSL_CTX_free);
  error = context ? configure(ssl, context.get(), settings_of(server, "tls-")) : ssl.error();
  ssl.ERR_clear_error();  // the server would take them for its own
  if (!error.empty()) return nullptr;
  const auto asks = server.text("tls-auth-clients");
  ssl.SSL_CTX_set_verify(context.get(),
                         asks == "no" ? 0 : verify_peer | (asks == "optional" ? 0 : peer_must_show), nullptr);
  ssl.SSL_CTX_set_options(
      context.get(), no_renegotiation | (server.yes("tls-prefer-server-ciphers") ? own_order_of_ciphers : 0));
  constexpr unsigned char name[] = "swim";  // without one a client that resumes a session is refused
  ssl.SSL_CTX_set_session_id_context(context.get(), name, sizeof name);
  return context;
}

bool TlsSocket::accept(int socket, ssl_ctx_st& context) {
  end();
  session_ = openssl().SSL_new(&context);
  if (session_ == nullptr || openssl().SSL_set_fd(session_, socket) != 1) return false;
  openssl().SSL_set_accept_state(session_);
  return true;
}

// The files are read anew for every connection, which are few: a certificate may have been renewed.
std::string TlsSocket::begin(int socket, const std::string& host, const TlsSettings& settings) {
  end();
  const auto& ssl = openssl();
  if (!ssl.missing.empty()) return ssl.missing;
  ssl.ERR_clear_error();
  const std::unique_ptr<ssl_ctx_st, void (*)(ssl_ctx_st*)> context(ssl.SSL_CTX_new(ssl.TLS_client_method()),
                                                                   ssl.SSL_CTX_free);
  if (!context) return ssl.error();
  if (auto wrong = configure(ssl, context.get(), settings); !wrong.empty()) return wrong;
  session_ = ssl.SSL_new(context.get());
  if (session_ == nullptr || ssl.SSL_set_fd(session_, socket) != 1) return ssl.error();
  if (is_name(host)) {
    std::string name = host;
    ssl.SSL_ctrl(session_, control_host_name, 0, name.data());
  }
  return {};
}

void TlsSocket::end() {
  if (session_ != nullptr) openssl().SSL_free(session_);
  session_ = nullptr;
}

Transfer TlsSocket::judge(int result) const {
  const auto& ssl = openssl();
  if (result > 0) return {static_cast<std::size_t>(result)};
  const int cause = errno;
  switch (ssl.SSL_get_error(session_, result)) {
    case wants_read: return {0, POLLIN};
    case wants_write: return {0, POLLOUT};
    case was_closed: return {0, 0, "the connection was closed"};
    case system_failed: return {0, 0, cause == 0 ? "the connection was closed" : std::strerror(cause)};
    default: break;
  }
  const long verdict = ssl.SSL_get_verify_result(session_);
  std::string why = ssl.error();
  if (verdict != 0) why += std::string(" (") + ssl.X509_verify_cert_error_string(verdict) + ")";
  return {0, 0, "TLS: " + why};
}

Transfer TlsSocket::shake_hands() {
  openssl().ERR_clear_error();
  errno = 0;
  return judge(openssl().SSL_connect(session_));
}

Transfer TlsSocket::send(std::string_view bytes) {
  openssl().ERR_clear_error();
  errno = 0;
  return judge(openssl().SSL_write(session_, bytes.data(), length_of(bytes.size())));
}

Transfer TlsSocket::receive(char* into, std::size_t size) {
  openssl().ERR_clear_error();
  errno = 0;
  return judge(openssl().SSL_read(session_, into, length_of(size)));
}

}  // namespace vswim::module
