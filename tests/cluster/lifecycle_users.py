"""SWIM.ALL during a run of the lifecycle fuzzer. An administrator keeps adding and revoking passwords, and renews a library."""
import contextlib
import itertools
import random
import threading

from judge import Finding
from lifecycle_operator import attempt, happens, is_primary
from resp import RespError

LIBRARY = "#!lua name=fuzzed\nserver.register_function('number', function() return {} end)"
CONVERGENCE_LIMIT_S = 40


def stands(server, *command):
    with contextlib.suppress(OSError), contextlib.closing(server.connect(timeout_s=5)) as client:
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
