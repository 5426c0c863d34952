"""The lifecycle fuzzer's mistaken CLUSTER FORGET of a running replica, and the runbook that undoes it."""
from lifecycle_operator import attempt, happens, is_primary

LEAVING_LIMIT_S = 10
RETURN_LIMIT_S = 8


class ForgettingActions:
    """A part of the operator. Other actions may come between the mistake and its correction."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.forgotten = []

    def members(self):
        return [server for server in self.running() if server not in self.forgotten]

    def forget_running(self, server):
        """The shard loses a copy and a vote, as it does with a lost disk."""
        def forget(_):
            if attempt(primary, self.cluster, "FORGET", node) == "OK":
                self.forgotten.append(server)
                happens(lambda: "the cluster has forgotten this node" in server.log()[log_start:], LEAVING_LIMIT_S)

        primary, node = next(filter(is_primary, self.members()), None), attempt(server, self.cluster, "MYID")
        if not primary or not node or is_primary(server) or server in self.forgotten:
            return
        log_start, self.lost_a_disk = len(server.log()), True
        self.take_down([], forget)
        if server in self.forgotten:
            after = self.losses[-1].after
            others = [copy for copy in after.copies if server.address not in copy.addresses]
            self.losses[-1] = self.losses[-1]._replace(after=after._replace(copies=[*others, self.copies.written_off(server)]))

    def meet_forgotten(self):
        for server in self.forgotten:
            for member in self.members()[:1]:
                attempt(member, self.cluster, "MEET", server.host, server.port)

    def repair(self):
        """As docs/recovering.md says, a server that does not return to its shard starts again with an empty folder."""
        super().repair()
        self.meet_forgotten()
        for server in filter(self.servers.__contains__, self.forgotten):
            if not happens(lambda: (attempt(server, "ROLE") or [None])[0] == "slave", RETURN_LIMIT_S):
                self.wipe(server)
        self.forgotten.clear()
