"""SWIM.ALL during a run of the lifecycle fuzzer. An administrator keeps adding and revoking passwords, and renews a library.
It also promotes and demotes a deputy, who tries to get its rights back at every server."""
import contextlib
import itertools
import random
import threading

from history import now
from judge import Finding
from lifecycle_operator import attempt, happens, is_primary
from resp import RespError

LIBRARY = "#!lua name=fuzzed\nserver.register_function('number', function() return {} end)"
CONVERGENCE_LIMIT_S = 40
DELETION_LIMIT_S = 8
CATCH_UP_S = 0.5  # A server that hears nothing from the others for so long goes on with the users that it knows.


def stands(server, *command, user=None):
    with contextlib.suppress(OSError, RespError), contextlib.closing(server.connect(timeout_s=5)) as client:
        if user:
            client.call("AUTH", user, "secret")
        reply = client.ask("SWIM.ALL", *command)
        return reply == "OK" or str(reply).startswith("PARTIAL")


def logs_in(server, password):
    with contextlib.suppress(OSError, RespError), contextlib.closing(server.connect()) as client:
        return client.call("AUTH", "fuzzed", password) == "OK"


class Administrator(threading.Thread):
    def __init__(self, operator):
        super().__init__(daemon=True)
        self.operator, self.stopping = operator, threading.Event()
        self.valid, self.revoked = [], []  # A password whose change had an unknown outcome is in neither.
        self.is_demoted, self.accepted_deputy = False, []

    def change(self, *command):
        return stands(random.choice(self.operator.servers), *command)

    def run(self):
        for number in itertools.count():
            if self.stopping.wait(random.random()):
                return
            if self.change("ACL", "SETUSER", "fuzzed", "on", f">{number}"):
                self.valid.append(number)
            if len(self.valid) > 1 and self.change("ACL", "SETUSER", "fuzzed", f"<{(old := self.valid.pop(0))}"):
                self.revoked.append(old)
            self.change("FUNCTION", "LOAD", "REPLACE", LIBRARY.format(number))
            self.try_deputy()

    def try_deputy(self):
        if not self.is_demoted or random.random() < 0.1:
            self.change("ACL", "SETUSER", "deputy", "on", ">secret", "+@all")
            self.stopping.wait(random.random())
            self.is_demoted = self.change("ACL", "SETUSER", "deputy", "-@admin")
        for server in self.operator.servers[:] if self.is_demoted else ():
            if stands(server, "ACL", "SETUSER", "deputy", "+@all", user="deputy"):
                self.accepted_deputy.append(server)
                self.is_demoted = False
                return

    def stop(self):
        self.stopping.set()
        if self.is_alive():
            self.join()

    def findings(self):
        """All slots are served. A change may be lost only together with disks, but the servers have to agree in any case."""
        members = [server for server in self.operator.running() if server not in self.operator.arbiters]

        def agree():
            users = {str(attempt(server, "ACL", "GETUSER", "fuzzed")) for server in members}
            return len(users) == 1 == len({str(attempt(s, "FUNCTION", "LIST", "WITHCODE")) for s in members if is_primary(s)})

        if not happens(agree, CONVERGENCE_LIMIT_S):
            yield Finding("different_users", "\n".join(attempt(members[0], "SWIM.ALL", "DIFF") or []), [])
        elif not self.operator.lost_a_disk:
            wrong = [one for one in self.valid + self.revoked if bool(logs_in(members[0], one)) != (one in self.valid)]
            yield from (Finding("change_undone", f"password {one} of {self.valid=}, {self.revoked=}", []) for one in wrong)
            yield from (Finding("change_undone", f"{one} let a demoted user promote itself", []) for one in self.accepted_deputy)


class DeletedUser:
    """A user who logs in at a server, and is deleted while that server is frozen. This needs `users=yes`."""

    def __init__(self, operator, server):
        self.server, self.keys, self.client, self.is_waiting = server, operator.copies.keys, None, False
        self.others = [other for other in operator.running() if other is not server]
        if operator.deployment.users == "yes" and stands(server, "ACL", "SETUSER", "leaver", "on", ">secret", "~*", "+@all"):
            with contextlib.suppress(OSError, RespError):
                client = server.connect()
                client.call("AUTH", "leaver", "secret")
                client.ask("READONLY")
                self.client = client

    def delete_and_read(self):
        if self.client and happens(lambda: stands(random.choice(self.others), "ACL", "DELUSER", "leaver"), DELETION_LIMIT_S):
            with contextlib.suppress(OSError):
                self.client.send(*(["SCARD", key] for key in self.keys))
                self.is_waiting = True

    def findings(self, thawed_at):
        if self.client:
            with contextlib.suppress(OSError), contextlib.closing(self.client):
                is_answered = self.is_waiting and any(isinstance(self.client.read(), int) for _ in self.keys)
                if is_answered and now() < thawed_at + CATCH_UP_S:
                    yield Finding("deleted_user_read", f"{self.server} has answered a user who was deleted during its freeze", [])
