// The listening sockets of one TCP port, one for each address. No forked child keeps them.
#pragma once

#include "runtime/asio_config.hpp"

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "runtime/datagrams.hpp"

namespace vswim::runtime {

class Acceptors {
 public:
  using Admit = std::function<void(asio::ip::tcp::socket socket)>;

  Acceptors(asio::io_context& context, const PortUse& use, Admit admit);
  ~Acceptors();

  bool open(const std::vector<Address>& bind, std::uint16_t port, std::string& error);  // no address: all
  std::uint16_t port() const { return port_; }  // the one chosen when opened with 0
  void listen();
  void close();

 private:
  struct Acceptor;
  bool open_one(const Address& local, std::string& error);
  void accept(Acceptor& acceptor);

  asio::io_context& context_;
  const PortUse use_;
  const Admit admit_;
  std::uint16_t port_ = 0;
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
};

// False, and which of them is not numeric.
bool parse_addresses(const std::vector<std::string>& ips, std::vector<Address>& addresses,
                     std::string& error);

}  // namespace vswim::runtime
