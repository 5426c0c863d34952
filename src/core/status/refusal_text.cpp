#include "core/status/refusal_text.hpp"

namespace vswim::core::status {

std::string why_refused(const Node& primary) {
  const auto& code = primary.facts->refusal;
  if (code == "OOM") return primary.address + " has reached maxmemory and cannot evict any keys (OOM)";
  if (code == "MISCONF") return primary.address + " could not save its data to its disk (MISCONF)";
  if (code == "NOSPACE") return primary.address + " has too little room on its disk to save its data";
  if (code == "BUSY")
    return primary.address + " has been running one script for longer than busy-reply-threshold (BUSY)";
  if (code == "NOREPLICAS") return "fewer replicas are in sync than min-replicas-to-write (NOREPLICAS)";
  if (code == no_room) return primary.address + " has reached maxclients or its limit of file descriptors";
  return code.empty() ? "fewer replicas than swim.min-sync-replicas are in sync"
                      : primary.address + " answers " + code;
}

std::string problem_as_primary(const Node& replica) {
  if (!replica.facts) return "";
  if (replica.facts->would_evict)
    return "would lose keys by eviction, because " + replica.address +
           " is far over its maxmemory (raise that setting first)";
  if (replica.facts->refusal == "NOAUTH")
    return "may lose a replica at the next failover, because " + replica.address +
           " has a primaryauth (masterauth) that its own ACL rejects";
  return replica.facts->refusal.empty() ? "" : "would refuse writes, because " + why_refused(replica);
}

}  // namespace vswim::core::status
