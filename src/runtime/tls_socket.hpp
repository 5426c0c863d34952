// TLS over a socket that is connected already, with the server's own settings. The other side is checked as a replica
// checks its primary, by who has signed the certificate and not by the name in it. OpenSSL is loaded when it is wanted first: a
// server without TLS runs where there is none.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

struct ssl_ctx_st;  // OpenSSL's
struct ssl_st;      // OpenSSL's

namespace vswim::runtime {

struct TlsSettings {  // files as the server names them
  std::string certificate, key, key_password, authorities, authorities_folder;
  std::string protocols, ciphers, ciphersuites;
  friend bool operator==(const TlsSettings&, const TlsSettings&) = default;
};

struct TlsServerSettings {
  TlsSettings common;
  std::string auth_clients;  // yes, no or optional
  bool prefers_own_ciphers = false;
};

struct Transfer {       // what came of one try to send, to receive or to shake hands
  std::size_t bytes{};  // that have gone or come
  short wait{};         // for what poll() tells, before the next try
  std::string error{};  // there is no next one
};

// What the server shows its clients and asks of them, for any thread. Null, and what is wrong.
std::shared_ptr<ssl_ctx_st> tls_server_context(const TlsServerSettings& settings, std::string& error);

class TlsSocket {
 public:
  TlsSocket() = default;
  ~TlsSocket() { end(); }
  TlsSocket(const TlsSocket&) = delete;
  TlsSocket& operator=(const TlsSocket&) = delete;

  // What is wrong with the settings, or empty. `socket` stays the caller's.
  std::string begin(int socket, const std::string& host, const TlsSettings& settings);
  bool accept(int socket, ssl_ctx_st& context);  // the server's side, where receive() shakes hands
  bool is_on() const { return session_ != nullptr; }
  Transfer shake_hands();  // `bytes` are told when it is over
  Transfer send(std::string_view bytes);
  Transfer receive(char* into, std::size_t size);
  void end();

 private:
  Transfer judge(int result) const;

  ssl_st* session_ = nullptr;
};

}  // namespace vswim::runtime
