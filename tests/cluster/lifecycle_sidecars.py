"""What the lifecycle fuzzer does to keepers in sidecars. These are actions of the Operator, which do nothing without sidecars."""
import signal

from sidecars import Sidecar, kill_container


class SidecarActions:
    def __init__(self):
        self.without_sidecar = set()  # The sidecars of these servers stay down, also when their machines start again.

    def give_sidecar(self, server, number):
        if self.deployment.sidecars == "all" or (self.deployment.sidecars == "some" and number % 2):
            Sidecar(server).inside = server.inside

    def revive_sidecars(self, servers):
        for server in set(servers) - self.without_sidecar:
            for sidecar in server.sidecars:
                if not sidecar.alive():
                    sidecar.start()

    def with_container(self, servers):
        kill_container(*servers)
        self.ended(servers)

    def kill_container(self, server):
        self.take_down([server], self.with_container)

    def crash_loop(self, server):
        for _ in range(3):
            if server.alive():
                self.take_down([server], self.with_container, starting=[server])

    def kill_sidecar(self, server):
        self.without_sidecar.add(server)
        for sidecar in server.sidecars:
            sidecar.kill()

    def restart_sidecar(self, server):
        self.kill_sidecar(server)
        self.without_sidecar.remove(server)
        self.revive_sidecars([server])

    def second_sidecar(self, server):
        if len(server.sidecars) == 1:
            Sidecar(server, server.sidecars[0].socket).inside = server.sidecars[0].inside
            self.revive_sidecars([server])

    def freeze_sidecar(self, server):
        for sidecar in server.sidecars:
            sidecar.signal(signal.SIGSTOP)

    def restart_sidecars(self):
        """This includes those that vote for a dead server."""
        for server in self.servers:
            self.restart_sidecar(server)

    def thaw_sidecars(self):
        for server in self.servers + self.retired:
            for sidecar in server.sidecars:
                sidecar.signal(signal.SIGCONT)
