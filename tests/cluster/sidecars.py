"""The keeper as a program of its own beside a server, and the end of a server's container."""
import contextlib
import os
import pathlib
import signal

from expect import MODULE, wait_until
from processes import new_folder, running, spawn

PROGRAM = MODULE.parent / "valkey-swim-keeper"


class Sidecar:
    """It writes to the server's log. It ends with the server's machine (Server.lose), and otherwise outlives the server."""

    def __init__(self, server, socket=None):
        self.server, self.socket, self.process = server, socket or new_folder() / "keeper.sock", None
        self.inside = []  # the words before the program
        server.config["swim.sidecar"] = self.socket
        server.sidecars.append(self)

    def start(self):
        self.process = spawn([*self.inside, str(PROGRAM), str(self.socket)], self.server.log_path, "/")
        return self

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        """To all of its processes."""
        if self.alive():
            os.killpg(self.process.pid, number)

    def kill(self):
        if self.alive():
            self.signal(signal.SIGKILL)
            self.process.wait()
            running.pop(self.process.pid, None)


def sidecar_status(server):
    return server.fields("INFO", "swim")["swim_sidecar"].strip()


def wait_attached(*servers):
    for server in servers:
        wait_until(lambda: sidecar_status(server) == "attached", f"a sidecar is attached to {server}")


def hang_up_process(server):
    """It has left the server's process group, but shares the server's files. Only root may look at those."""
    for place in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (place / "comm").read_text() == "swim-hang-up\n" and (place / "fd/2").samefile(server.log_path):
                return int(place.name)
    return None


def kill_container(*servers):
    """Kills the servers and all processes that they have started, so that none of these can act on the death."""
    for server, hang_up in [(server, hang_up_process(server)) for server in servers]:
        with contextlib.suppress(ProcessLookupError):
            for process in filter(None, (hang_up, server.keeper())):
                os.kill(process, signal.SIGKILL)
    for server in servers:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
