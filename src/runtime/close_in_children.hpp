// A BGSAVE child may outlive its server, whose next start needs the ports of the cluster bus.
#pragma once

namespace vswim::runtime {

// A socket that is bound and no forked child keeps. It may be closed here without a word.
void close_in_children(int socket);
// Nor what was accepted at this port, whose listening socket was named above. Of one port only.
void close_connections_in_children(int port);

}  // namespace vswim::runtime
