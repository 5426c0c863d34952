#include "runtime/tls_socket.hpp"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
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

namespace vswim::runtime {
namespace {

// The functions that are used here, which are the same in OpenSSL 1.1.1 and 3.
#define VSWIM_OPENSSL(X)                    \
  X(TLS_client_method)                      \
  X(TLS_server_method)                      \
  X(SSL_set_accept_state)                   \
  X(SSL_CTX_set_session_id_context)         \
  X(SSL_CTX_new)                            \
  X(SSL_CTX_free)                           \
  X(SSL_CTX_set_options)                    \
  X(SSL_CTX_ctrl)                           \
  X(SSL_CTX_set_verify)                     \
  X(SSL_CTX_set_default_passwd_cb)          \
  X(SSL_CTX_set_default_passwd_cb_userdata) \
  X(SSL_CTX_use_certificate_chain_file)     \
  X(SSL_CTX_use_PrivateKey_file)            \
  X(SSL_CTX_load_verify_locations)          \
  X(SSL_CTX_set_cipher_list)                \
  X(SSL_CTX_set_ciphersuites)               \
  X(SSL_new)                                \
  X(SSL_free)                               \
  X(SSL_set_fd)                             \
  X(SSL_ctrl)                               \
  X(SSL_connect)                            \
  X(SSL_read)                               \
  X(SSL_write)                              \
  X(SSL_get_error)                          \
  X(SSL_get_verify_result)                  \
  X(X509_verify_cert_error_string)          \
  X(ERR_clear_error)                        \
  X(ERR_get_error)                          \
  X(ERR_reason_error_string)                \
  X(ERR_error_string_n)

struct OpenSsl {
#define VSWIM_DECLARE(name) decltype(&::name) name = nullptr;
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
#define VSWIM_BIND(name)                                         \
  name = std::bit_cast<decltype(name)>(::dlsym(library, #name)); \
  if (name == nullptr) missing = "OpenSSL has no " #name;
    VSWIM_OPENSSL(VSWIM_BIND)
#undef VSWIM_BIND
  }

  std::string error() const {
    const auto code = ERR_get_error();
    if (code == 0) return "unknown reason";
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
  constexpr std::pair<std::string_view, std::uint64_t> versions[] = {{"TLSv1", SSL_OP_NO_TLSv1},
                                                                     {"TLSv1.1", SSL_OP_NO_TLSv1_1},
                                                                     {"TLSv1.2", SSL_OP_NO_TLSv1_2},
                                                                     {"TLSv1.3", SSL_OP_NO_TLSv1_3}};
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
  ssl.SSL_CTX_ctrl(context, SSL_CTRL_MODE,
                   SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER, nullptr);
  ssl.SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  std::string password = settings.key_password;  // only asked for here
  ssl.SSL_CTX_set_default_passwd_cb(context, tell_password);
  ssl.SSL_CTX_set_default_passwd_cb_userdata(context, &password);
  if (ssl.SSL_CTX_use_certificate_chain_file(context, settings.certificate.c_str()) <= 0)
    return wrong("certificate " + settings.certificate);
  if (ssl.SSL_CTX_use_PrivateKey_file(context, settings.key.c_str(), SSL_FILETYPE_PEM) <= 0)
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

}  // namespace

std::shared_ptr<ssl_ctx_st> tls_server_context(const TlsServerSettings& settings, std::string& error) {
  const auto& ssl = openssl();
  error = ssl.missing;
  if (!error.empty()) return nullptr;
  ssl.ERR_clear_error();
  std::shared_ptr<ssl_ctx_st> context(ssl.SSL_CTX_new(ssl.TLS_server_method()), ssl.SSL_CTX_free);
  error = context ? configure(ssl, context.get(), settings.common) : ssl.error();
  ssl.ERR_clear_error();  // the server would take them for its own
  if (!error.empty()) return nullptr;
  const auto& asks = settings.auth_clients;
  ssl.SSL_CTX_set_verify(context.get(),
                         asks == "no"
                             ? SSL_VERIFY_NONE
                             : SSL_VERIFY_PEER | (asks == "optional" ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT),
                         nullptr);
  ssl.SSL_CTX_set_options(
      context.get(),
      SSL_OP_NO_RENEGOTIATION | (settings.prefers_own_ciphers ? SSL_OP_CIPHER_SERVER_PREFERENCE : 0));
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
    ssl.SSL_ctrl(session_, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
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
    case SSL_ERROR_WANT_READ: return {0, POLLIN};
    case SSL_ERROR_WANT_WRITE: return {0, POLLOUT};
    case SSL_ERROR_ZERO_RETURN: return {0, 0, "the connection was closed"};
    case SSL_ERROR_SYSCALL: return {0, 0, cause == 0 ? "the connection was closed" : std::strerror(cause)};
    default: break;
  }
  const long verdict = ssl.SSL_get_verify_result(session_);
  std::string why = ssl.error();
  if (verdict != X509_V_OK) why += std::string(" (") + ssl.X509_verify_cert_error_string(verdict) + ")";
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

}  // namespace vswim::runtime
