"""An operator who does what `valkey-swim switch` prints, and makes mistakes in between. It knows nothing but that text."""
import re
import subprocess
import time

from expect import LIMIT_FACTOR, ROOT
from lifecycle_operator import attempt, happens, is_primary
from test_follow_sentinel import StockSentinel, suspend_failover

STEP_PAUSE_S = 0.5
STOP_LIMIT_S = 15


class Operator:
    def __init__(self, servers, version, as_set):
        self.servers, self.version, self.as_set, self.old_primaries = list(servers), version, as_set, []
        self.lines = {}  # by server: the configuration that the tool printed at the beginning of this migration
        self.sentinels, self.told, self.events = {}, [], []  # The Sentinels are found by their ports.

    def note(self, text):
        self.events.append(f"{time.strftime('%T')} {text}")

    def run_tool(self, *options):
        addresses = [f"{server.host}:{server.port}" for server in self.servers]
        command = [ROOT / "tools/valkey-swim", "switch", *["--set"] * self.as_set, *options, *addresses]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120 * LIMIT_FACTOR)
        assert not done.stderr or "--nodes-conf" in options, done.stderr
        self.told.append(done.stdout)
        return done.stdout

    def named_in(self, text):
        return [server for server in self.servers if re.search(rf":{server.port}\b", text)]

    # -- servers and Sentinels

    def start_sentinel(self, port, primary):
        self.stop_sentinel(port)
        self.sentinels[port] = StockSentinel(primary.folder.parent, f"sentinel{port}", port, version=self.version, native=True)
        self.sentinels[port].watch(primary)

    def stop_sentinel(self, port):
        if sentinel := self.sentinels.pop(port, None):
            sentinel.kill()

    def sentinel_port(self, server):
        return int(self.lines.get(server, {}).get("swim.sentinel-port", 0))

    def stop(self, server):
        """A server refuses to end while it writes its first append-only file."""
        while server.alive():
            server.terminate()
            happens(lambda: not server.alive(), STOP_LIMIT_S)
        server.wait_exit()

    def with_module(self, server):
        self.stop_sentinel(self.sentinel_port(server))
        self.stop(server)
        server.config |= {name: value for name, value in self.lines[server].items() if name.startswith("swim.")}
        server.native, server.version = False, self.version
        server.start()

    def without_module(self, server):
        self.stop(server)
        server.native = True
        server.start()

    # -- the printed steps

    def read_configuration(self, text):
        def lines_after(head):
            block = re.search(rf"{head}\n((?:    .*\n)+)", text)
            return dict(line.split(None, 1) for line in block[1].splitlines()) if block else {}

        if not self.lines and (common := lines_after("All servers need these lines:")):
            self.lines = {server: common | lines_after(f":{server.port} also needs:") for server in self.servers}

    def step(self, *options):
        """Runs the tool, and does the next step. Returns True when the tool says that the work is done."""
        text = self.run_tool(*options)
        self.read_configuration(text)
        advice = re.search(r"^(?:Next: |Done|This stands)(?s:.*)", text, re.MULTILINE)
        headline = advice[0].splitlines()[0] if advice else text
        self.note(f"told: {headline}")
        if headline.startswith("Done"):
            self.tidy_up(headline)
            return True
        for words, action in self.steps().items():
            if words in headline:
                action(advice[0], self.named_in(headline))
        time.sleep(STEP_PAUSE_S)
        return False

    def steps(self):
        return {
            "restart a replica with the module": self.restart_with_module,
            "restart the old primaries with the module": self.restart_with_module,
            "stop the Sentinels": lambda *_: [self.stop_sentinel(port) for port in list(self.sentinels)],
            "bring the slots over": lambda *_: self.note(self.run_tool("--takeover").splitlines()[0]),
            "hand the slots back": lambda *_: self.note(self.run_tool("--back", "--takeover").splitlines()[0]),
            "CLUSTER REPLICATE": lambda text, named: attempt(named[0], *text[text.index("CLUSTER"):].split()),
            "swim.min-sync-replicas 0": lambda _, named: [attempt(server, "CONFIG", "SET", "swim.min-sync-replicas", 0)
                                                          for server in named],
            "This stands in the way": self.accept_restarted_source,
            "with the module again": self.restart_with_module,
            "as they were": self.restart_as_before,
            "a replica without the module": self.restart_as_native_replica,
            "an old primary without the module": self.restart_as_native_replica,
        }

    def restart_with_module(self, text, named):
        if setting := re.search(r"CONFIG SET (cluster-node-timeout \d+)", text):
            for server in self.servers:
                attempt(server, "CONFIG", "SET", *setting[1].split())
        for server in named:
            self.with_module(server)

    def accept_restarted_source(self, *_):
        """A follower cannot tell a clean restart from a crash if the source forgets its history, as Redis 6.2 always does.
        Any source with an append-only file does so too, which matters only if the follower has also missed a failover."""
        has_failed_over = any("mistake: failover" in event for event in self.events)
        is_redis_6 = any(server.version == "redis-6.2" for server in self.old_primaries)
        if "SWIM.FOLLOW RESYNC" in self.told[-1] and (is_redis_6 or has_failed_over):
            for server in self.servers:
                attempt(server, "SWIM.FOLLOW", "RESYNC")

    def restart_as_before(self, _, named):
        """If no server is named, the old primaries are meant."""
        for server in named or self.old_primaries:
            self.without_module(server)

    def restart_as_native_replica(self, text, named):
        (server,) = named
        if found := re.search(r"replicaof (\S+ \d+)", text):
            server.config["replicaof"] = found[1]
            self.without_module(server)
            if port := self.sentinel_port(server):
                self.start_sentinel(port, *self.named_in(found[1].replace(" ", ":")))
                if "down-after-milliseconds" in text:
                    suspend_failover(self.sentinels[port], text)
            return
        nodes = self.run_tool("--nodes-conf", f"{server.host}:{server.port}")
        if "myself" in nodes:
            self.stop(server)
            (server.folder / "nodes.conf").write_text(nodes)
            server.config["cluster-node-timeout"] = re.search(r"cluster-node-timeout (\d+)", text)[1]
            self.without_module(server)

    def tidy_up(self, text):
        if pattern := re.search(r"delete (\S+)", text):
            for server in self.servers:
                for path in server.folder.glob(pattern[1]):
                    path.unlink()

    def begin(self):
        self.lines = {}
        self.note_primaries()

    def note_primaries(self):
        """The files then say what the servers are, as after CONFIG REWRITE."""
        self.old_primaries = [server for server in self.servers if is_primary(server)]
        for server in self.servers if self.as_set else ():
            server.config["replicaof"] = "{} {}".format(*self.old_primaries[0].address)
        for server in self.old_primaries:
            server.config.pop("replicaof", None)

    def watch_with_sentinels(self, ports):
        for port in ports:
            self.start_sentinel(port, self.servers[0])
