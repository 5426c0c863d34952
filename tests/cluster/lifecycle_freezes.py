"""The lifecycle fuzzer's freezes. Each ends within its action, and reads are already waiting when the servers thaw."""
import contextlib
import time

from history import now
from lifecycle_oracle import Loss
from lifecycle_reads import Reader
from lifecycle_users import DeletedUser

FREEZE_S = 3  # This outlasts a lease and every bound on the age of a copy that is drawn.


class FreezeActions:
    """A part of the operator."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.reader = Reader(self)

    @contextlib.contextmanager
    def frozen(self, servers):
        """To the oracle, a frozen server is down and has all its data on disk."""
        clients, waiting = [], {}
        for server in set(servers) - set(self.arbiters) if self.deployment.max_age else ():
            with contextlib.suppress(OSError):
                clients.append(server.connect())
        before = self.copies.survey(self.servers)
        servers = [server for server in servers if server.alive()]
        for server in servers:
            server.stop()
        try:
            after = self.copies.survey([server for server in self.servers if server not in servers])
            kept = [copy._replace(running=False) for copy in before.copies if any(s.address in copy.addresses for s in servers)]
            self.losses.append(Loss(before, after._replace(copies=after.copies + kept)))
            yield
            time.sleep(max(after.began + FREEZE_S - now(), 0))
            for client in clients:
                with contextlib.suppress(OSError):
                    waiting[client] = self.reader.send(client)
        finally:
            self.thawed_at = now()
            for server in servers:
                server.cont()
        for client, request in waiting.items():
            with contextlib.suppress(OSError), contextlib.closing(client):
                self.reader.receive(client, *request)

    def restart_in_freeze(self, server):
        """The other servers of its shard thaw while it has to wait for them, so to the oracle they keep running."""
        before = self.copies.survey(self.servers)
        shards = {copy.shard for copy in before.copies if server.address in copy.addresses}
        kept = [copy for copy in before.copies if copy.running and copy.shard in shards and server.address not in copy.addresses]
        peers = [peer for peer in self.running() if any(peer.address in copy.addresses for copy in kept)]
        for peer in peers:
            peer.stop()
        try:
            self.with_machine([server])
            after = self.copies.survey([other for other in self.servers if other not in peers])
            self.losses.append(Loss(before, after._replace(copies=after.copies + kept)))
            self.launch([server])
            time.sleep(FREEZE_S)
        finally:
            self.thawed_at = now()
            for peer in peers:
                peer.cont()

    def freeze(self, server):
        user = DeletedUser(self, server)
        with self.frozen([server]):
            user.delete_and_read()
        self.findings += user.findings(self.thawed_at)
