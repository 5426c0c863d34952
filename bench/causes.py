"""How primaries are lost, for bench/failover.py: what happens to them, how they come back, and the cluster that it takes."""
import dataclasses
import pathlib
import signal
import sys
import time
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/cluster"))

from clusters import Cluster  # noqa: E402
from expect import Skipped, wait_until  # noqa: E402
from network import Network, run  # noqa: E402
from resp import RespError, tag_of  # noqa: E402
from sidecars import Sidecar, kill_container, wait_attached  # noqa: E402

BOOT_S = 1.5  # the others ask for a machine's address once a second, and then deliver what they had kept for it
HAND_OVER_S = 0.3  # A server passes new connections to its sidecar every 0.1 s.

CGROUPS = pathlib.Path("/sys/fs/cgroup")
LIMITS = ("memory.limit_in_bytes", "memory.max")  # cgroup v1, v2
USAGES = ("memory.usage_in_bytes", "memory.current")
ROOM_MB = 64


class MemoryGroup:
    """A memory cgroup below this process' own, or below the nearest one that may limit memory (v2)."""

    def __init__(self, name):
        for parent in self.parents():
            self.place = parent / name
            try:
                self.place.mkdir()
            except OSError:
                continue
            self.limit, self.usage = (
                next((self.place / file for file in files if (self.place / file).exists()), None) for files in (LIMITS, USAGES)
            )
            if self.limit:
                return
            self.place.rmdir()
        raise Skipped("no memory cgroup can be made here: that needs root and the memory controller, v1 or v2")

    @staticmethod
    def parents():
        for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            if controllers not in ("", "memory"):
                continue
            root = next((r for r in (CGROUPS / "memory", CGROUPS / "unified", CGROUPS) if controllers in ("", r.name)), CGROUPS)
            own = root / path.lstrip("/")
            yield from [own, *(place for place in own.parents if not controllers and place.is_relative_to(root))]

    @property
    def entering(self):
        """The words before a program that start it in here."""
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(self.place / "cgroup.procs")]

    def leave_room(self, size_mb):
        self.limit.write_text(str(int(self.usage.read_text()) + (size_mb << 20)))

    def lift(self):
        self.limit.write_text("max" if self.limit.name == "memory.max" else "-1")

    def remove(self):
        """Once the last process in it has ended."""

        def removed():
            self.place.rmdir()
            return True

        wait_until(removed, f"{self.place} is empty")


class Confined(Cluster):
    """Every server, with its keeper, in a memory cgroup of its own."""

    def __init__(self, count, **options):
        super().__init__(count, **options)
        self.groups = {server: MemoryGroup(f"{self.folder.name}-{server.name}") for server in self}
        for server, group in self.groups.items():
            server.inside = group.entering

    def end(self):
        super().end()
        for group in self.groups.values():
            group.remove()


def with_sidecars(count, **options):
    cluster = Cluster(count, **options)
    for server in cluster:
        Sidecar(server).start()
    return cluster


def quiet_network(count, **options):
    return Network(count, trace=False, **options)


# ---- what happens; `slots`: some of the victim's ----


def kill(cluster, victims, slots):
    for victim in victims:
        victim.signal(signal.SIGKILL)


def kill_all_processes(cluster, victims, slots):
    wait_attached(*(victim for victim in victims if victim.sidecars and not victim.native))
    time.sleep(HAND_OVER_S)
    kill_container(*victims)


def kill_during_save(cluster, victims, slots):
    for victim in victims:
        victim.call("CONFIG", "SET", "rdb-key-save-delay", 5000)
        victim.call("BGSAVE")
    kill(cluster, victims, slots)


def crash(cluster, victims, slots):
    for victim in victims:
        victim.connect().send(("DEBUG", "SEGFAULT"))


def terminate(cluster, victims, slots):
    for victim in victims:
        victim.terminate()


def fail_over(cluster, victims, slots):
    for primary, replicas, _ in cluster.shards():
        if primary in victims:
            replicas[0].call("CLUSTER", "FAILOVER")


def stop(cluster, victims, slots):
    for victim in victims:
        victim.stop()


def run_out_of_memory(cluster, victims, slots):
    """Its data grow by a megabyte at a time until the kernel ends it."""
    for victim in victims:
        cluster.groups[victim].leave_room(ROOM_MB)
        writer = victim.connect(timeout_s=60)
        try:
            for number in range(100 * ROOM_MB):
                writer.call("SETRANGE", f"{{{tag_of(slots[0])}}}:{number}", (1 << 20) - 1, "x")
        except (OSError, RespError):
            continue
        raise AssertionError(f"{victim} has {100 * ROOM_MB} MB more than before, with room for {ROOM_MB}")


def isolate(cluster, victims, slots):
    """Its cable is out of the switch: nothing passes between it and anybody else, clients included. It runs on."""
    for victim in victims:
        run("ip", "link", "set", cluster.places[victim].cable, "nomaster")
        victim.stopped = True  # it cannot answer


def lose_power(cluster, victims, slots):
    """Its cable is dead first: whatever ends on that machine, nobody hears of it."""
    for victim in victims:
        run("ip", "link", "set", cluster.places[victim].cable, "down")
        victim.kill_keeper()
    kill(cluster, victims, slots)


# ---- how they come back ----


def restart(cluster, victims):
    for victim in victims:
        victim.kill()
        victim.start()


def restart_with_memory(cluster, victims):
    for victim in victims:
        victim.wait_exit()
        cluster.groups[victim].lift()
    restart(cluster, victims)


def heal(cluster, victims):
    for victim in victims:
        run("ip", "link", "set", cluster.places[victim].cable, "master", "hub")
        victim.stopped = False


def restore_power(cluster, victims):
    for victim in victims:
        victim.wait_exit()
        run("ip", "link", "set", cluster.places[victim].cable, "up")
    time.sleep(BOOT_S)
    restart(cluster, victims)


@dataclasses.dataclass
class Cause:
    text: str
    strike: typing.Callable
    mend: typing.Callable = restart
    cluster: typing.Callable = Cluster
    primaries: int = 3
    victims: int = 1


CAUSES = {
    "kill": Cause("kill -9", kill),
    "container": Cause("kill -9 of all processes of its container", kill_all_processes),
    "sidecar": Cause("the same, with the keeper in a sidecar", kill_all_processes, cluster=with_sidecars),
    "half": Cause("kill -9 of two of four primaries at once", kill, primaries=4, victims=2),
    "save": Cause("kill -9 while a BGSAVE child has copies of the connections", kill_during_save),
    "oom": Cause("out of memory in a cgroup", run_out_of_memory, restart_with_memory, Confined),
    "crash": Cause("a segmentation fault", crash),
    "term": Cause("SIGTERM", terminate),
    "planned": Cause("CLUSTER FAILOVER at its replica", fail_over, mend=lambda cluster, victims: None),
    "stop": Cause("SIGSTOP", stop),
    "isolate": Cause("cut off from everybody", isolate, heal, quiet_network),
    "power": Cause("its machine loses power", lose_power, restore_power, quiet_network),
}
