#include "module/server_api/client_list.hpp"

#include <sys/socket.h>

#include <string>

#include "base/text.hpp"
#include "module/server_api/numbers.hpp"

namespace vswim::module {
namespace {

ListedClient parse_line(std::string_view line) {
  ListedClient client;
  for (const std::string_view word : split_words(line, " ")) {
    const std::size_t equals = word.find('=');
    if (equals == std::string_view::npos) continue;
    const std::string_view name = word.substr(0, equals), value = word.substr(equals + 1);
    if (name == "id") {
      client.id = leading_number<std::uint64_t>(value);
    } else if (name == "fd") {
      client.fd = leading_number<int>(value);
    } else if (name == "tot-net-out") {
      client.bytes_out += leading_number<std::uint64_t>(value);
    } else if (name == "obl" || name == "oll") {
      if (name == "obl") client.bytes_out += leading_number<std::uint64_t>(value);
      client.pending_output |= leading_number<std::uint64_t>(value) > 0;
    } else if (name == "flags") {
      client.blocked = value.find('b') != std::string_view::npos;
      client.unblocked = value.find('u') != std::string_view::npos;
      client.replica = value.find('S') != std::string_view::npos;
      client.primary = value.find('M') != std::string_view::npos;
      client.keeps_memory = value.find('e') != std::string_view::npos;
      client.no_touch = value.find('T') != std::string_view::npos;
      client.watch_has_failed = value.find('d') != std::string_view::npos;
      client.subscribed = value.find('P') != std::string_view::npos;
    } else if (name == "ssub") {
      client.shard_channels = leading_number<int>(value);
    } else if (name == "multi") {
      client.queued = leading_number<std::int64_t>(value);
    } else if (name == "db") {
      client.database = leading_number<int>(value);
    } else if (name == "resp") {
      client.protocol = leading_number<int>(value);
    }
  }
  return client;
}

}  // namespace

std::vector<ListedClient> parse_client_list(std::string_view text) {
  std::vector<ListedClient> clients;
  for (const std::string_view line : split_words(text, "\n")) {
    ListedClient client = parse_line(line);
    if (client.id != 0) clients.push_back(client);
  }
  return clients;
}

std::vector<ListedClient> list_clients(const Api& api, Ctx* ctx, const std::vector<std::uint64_t>& ids) {
  if (ids.empty()) return {};
  std::vector<String*> words = {api.make("LIST"), api.make("ID")};
  for (const std::uint64_t id : ids) words.push_back(api.make(std::to_string(id)));
  const Reply reply(api, api.Call(ctx, "CLIENT", "v", words.data(), words.size()));
  for (String* word : words) api.FreeString(nullptr, word);
  auto clients = parse_client_list(reply.text());
  for (ListedClient& client : clients) {
    ClientInfo info;
    client.tls = api.GetClientInfoById(&info, client.id) != api_ok || (info.flags & client_flag_tls) != 0;
  }
  return clients;
}

ListedClient list_client(const Api& api, Ctx* ctx, std::uint64_t id) {
  const auto clients = list_clients(api, ctx, {id});
  return clients.empty() ? ListedClient{} : clients.front();
}

bool send_error(const ListedClient& client, std::string_view text) {
  if (client.pending_output || client.tls || client.fd < 0) return false;
  const std::string line = "-" + std::string(text) + "\r\n";
  return send(client.fd, line.data(), line.size(), MSG_DONTWAIT | MSG_NOSIGNAL) ==
         static_cast<ssize_t>(line.size());
}

}  // namespace vswim::module
