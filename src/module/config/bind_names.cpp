#include "module/config/bind_names.hpp"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>

#include "base/address.hpp"

namespace vswim::module {

namespace {

// As the server: the first IPv4 address.
bool resolve(std::string& name, std::string& error) {
  addrinfo hints{};
  hints.ai_family = AF_INET;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  if (const int failed = ::getaddrinfo(name.c_str(), nullptr, &hints, &list); failed != 0) {
    error = "the bind setting contains " + name + ", which has no IPv4 address: " + ::gai_strerror(failed);
    return false;
  }
  char text[INET_ADDRSTRLEN] = {};
  ::inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(list->ai_addr)->sin_addr, text, sizeof text);
  ::freeaddrinfo(list);
  name = text;
  return true;
}

}  // namespace

bool resolve_bind(std::vector<std::string>& addresses, std::string& error) {
  return std::ranges::all_of(addresses, [&](std::string& address) {
    return Address::parse(address, 0).has_value() || resolve(address, error);
  });
}

}  // namespace vswim::module
