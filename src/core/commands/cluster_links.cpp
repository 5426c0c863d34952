// CLUSTER LINKS: two entries for every peer that is heard, one each way, as a native node has two
// connections. There are none here (nodes send datagrams), so nothing is ever buffered; an entry is as old as
// the peer's last appearance.
#include "core/commands/views.hpp"

namespace vswim::core {

namespace {

Reply link(const char* direction, const NodeId& peer, std::int64_t since_ms) {
  Reply::Map entry;
  add(entry, "direction", direction);
  add(entry, "node", peer.hex());
  add(entry, "create-time", since_ms);
  add(entry, "events", "r");
  add(entry, "send-buffer-allocated", 0);
  add(entry, "send-buffer-used", 0);
  return {std::move(entry)};
}

}  // namespace

Reply cluster_links(const LocalNode& local) {
  Reply::Array all;
  for (const auto& [peer, since] : local.linked_since) {
    const auto at = (since + local.settings.wall_offset).ns / 1'000'000;
    all.push_back(link("to", peer, at));
    all.push_back(link("from", peer, at));
  }
  return {std::move(all)};
}

}  // namespace vswim::core
