#include "module/replication/followers.hpp"

#include <algorithm>
#include <string>

#include "base/text.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {
bool Followers::says(std::uint64_t client, std::string_view what, std::string_view value) {
  const auto is = [&](std::string_view name) { return equal_ignoring_case(what, name); };
  if (is("ack")) {
    const auto found = followers_.find(client);
    if (found == followers_.end()) return false;
    found->second.offset = std::max(found->second.offset, leading_number<std::uint64_t>(value));
    return true;
  }
  ClientInfo info;
  if (api_.GetClientInfoById(&info, client) != api_ok) return false;
  auto& follower = followers_[client];
  if (follower.host.empty()) follower.host = info.address;
  if (is("listening-port")) follower.port = leading_number<std::uint16_t>(value);
  if (is("ip-address")) follower.host = value;
  if (is("version") && value.starts_with("8.")) on_valkey_8_.insert(client);
  if (is("psync")) follower.link = std::string(info.address) + ":" + std::to_string(info.port);
  return false;
}

core::ServerAddress Followers::address_of(std::uint64_t client) const {
  const auto found = followers_.find(client);
  if (found == followers_.end()) return {};
  return {found->second.host, found->second.port};
}

std::vector<core::ReplicaProgress> Followers::list() const {
  std::vector<core::ReplicaProgress> list;
  for (const auto& [client, follower] : followers_) {
    if (!follower.link.empty()) list.push_back(follower);
  }
  return list;
}

}  // namespace vswim::module
