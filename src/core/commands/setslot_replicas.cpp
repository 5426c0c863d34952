// CLUSTER SETSLOT waits, as natively, before it changes anything: until every replica that the engine feeds
// has what this node has and something that was sent behind it, for TIMEOUT milliseconds at most. What is
// committed needs no replica (the shard's log keeps it); this is for users. NOREPLICAS tells them that a
// replica has stopped before they move a slot, and not when it is its turn to lead. And a server begins to
// feed a replica up to a second after its sync: it has all that there was then, and would get none of the
// keys that MIGRATE brings.
#include "core/commands/commands.hpp"

namespace vswim::core {

namespace {

// Whom the engine feeds may be no member, and its link to a member that lives may be down: neither counts.
bool replicas_have(const Components& c, const std::vector<NodeId>& replicas, std::uint64_t offset,
                   Instant since) {
  const auto has = [&](const NodeId& node) { return c.changes.offsets.has_reached(node, offset, since); };
  const auto have_it = std::ranges::count_if(replicas, has);
  return c.local.engine.report.replicas <= have_it || std::ranges::all_of(replicas, [&](const NodeId& node) {
           return !c.local.view.is_peer(node) || has(node);
         });
}

}  // namespace

bool wait_for_replicas(Components& c, const Invocation& call, Instant limit,
                       std::function<void(const Invocation&)> then) {
  const auto peers = c.local.reachable_peers();
  if (peers.empty() || c.local.engine.report.replicas == 0 || !call.caller.can_block) return false;
  c.out.want_report();  // what it says of the offset and of replicas may be older than the command
  c.waits.keep(call, limit,
               [peers, then = std::move(then), since = c.local.clock.now, reports = c.local.engine.reports,
                offset = std::uint64_t{0}, &c](const Invocation& kept, bool late) mutable {
                 const bool reported = c.local.engine.reports != reports;
                 if (reported && offset == 0) offset = c.local.engine.report.offset + 1;
                 if (reported && replicas_have(c, peers, offset, since)) {
                   then(kept);
                   return true;
                 }
                 if (late) c.out.refuse(kept.ticket, "NOREPLICAS Not enough good replicas to write.");
                 // Anew each time: an engine whose writes are paused sends nothing.
                 if (reported && !late && c.changes.offsets.request(since)) c.out.act(FeedReplicas{});
                 return late;
               });
  return true;
}

}  // namespace vswim::core
