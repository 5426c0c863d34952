"""Reads the real copies of the data: the memory of servers that run, and the files of those that do not."""
import contextlib
import math
import shutil

from history import now
from lifecycle_addresses import addresses_of
from lifecycle_machines import data_folder
from lifecycle_oracle import Copy, Survey
from processes import new_folder
from resp import RespError
from servers import Server

DATA_FILES = ("dump.rdb", "appendonlydir")
MAX_AGE = "swim.replica-max-age-ms"


def jobs_in_memory(server, keys):
    """None if the server does not tell, for example while it loads data."""
    try:
        with contextlib.closing(server.connect(timeout_s=2)) as client:
            client.ask("CLIENT", "CAPA", "unconfirmed-writes")
            client.ask("READONLY")
            present = set(client.call("KEYS", "*")) & set(keys)
            return {key: set(map(int, client.call("SMEMBERS", key))) for key in present}
    except (OSError, RespError):
        return None


def jobs_on_disk(server, keys):
    """What a server without the module loads from a copy of the files."""
    config = {"cluster-enabled": "no", "appendonly": server.settings()["appendonly"]}
    reader = Server(new_folder(), "reader", native=True, config=config, version=server.version)
    for path in (data_folder(server) / name for name in DATA_FILES):
        if path.exists():
            (shutil.copytree if path.is_dir() else shutil.copy)(path, reader.folder / path.name)
    try:
        return jobs_in_memory(reader.start(), keys)
    finally:
        reader.kill()
        shutil.rmtree(reader.folder)


class Copies:
    def __init__(self, keys, cluster_command):
        self.keys, self.cluster = keys, cluster_command
        self.addresses, self.shards, self.drained, self.on_disk = {}, {}, {}, {}  # by server
        self.appended = set()  # Their append-only files had all removals when they were seen to be empty.
        self.unbounded_until = {}  # by address: when its bound on the age of reads was last put back

    def note_drained(self, server):
        self.drained[server] = now()
        info = server.fields("INFO", "persistence")
        pending = [info.get(name) for name in ("aof_rewrite_in_progress", "aof_rewrite_scheduled", "aof_buffer_length")]
        (self.appended.add if info["aof_enabled"] == "1" and set(pending) == {"0"} else self.appended.discard)(server)

    def note_end(self, server, saved):
        """`saved`: its files are known to have all that was in its memory."""
        self.on_disk[server] = jobs_on_disk(server, self.keys)
        if not saved and server not in self.appended:
            self.drained.pop(server, None)

    def note_damaged(self, server):
        self.appended.discard(server)
        self.note_end(server, saved=False)

    def note_wiped(self, server):
        self.on_disk[server] = {}
        self.drained.pop(server, None)
        self.shards.pop(server, None)

    def note_moved(self, *servers):
        """Their former addresses now lead to other servers."""
        for server in servers:
            self.addresses.pop(server, None)

    def read_old_copy(self, server):
        """A replica hides a copy that is too old, and a hidden copy would excuse losses. So this lifts the bound for a moment."""
        self.unbounded_until[server.address], jobs = math.inf, None
        with contextlib.suppress(OSError, RespError), contextlib.closing(server.connect(timeout_s=30)) as client:
            client.call("CONFIG", "SET", MAX_AGE, 0)
            jobs = jobs_in_memory(server, self.keys)
            client.call("CONFIG", "SET", MAX_AGE, server.config[MAX_AGE])
            self.unbounded_until[server.address] = now()
        return jobs

    def read(self, server, starting):
        self.addresses.setdefault(server, set()).update(addresses_of(server))
        if server.alive() and not starting:
            jobs = jobs_in_memory(server, self.keys)
            if jobs is None and MAX_AGE in server.config:
                jobs = self.read_old_copy(server)
            with contextlib.suppress(OSError, RespError):  # The shard's id only tells which copies belong together.
                self.shards[server] = server.call(self.cluster, "MYSHARDID")
        else:
            jobs = self.on_disk.get(server, {})
        addresses, running = frozenset(self.addresses[server]), server.alive() or starting
        region = server.config.get("swim.region")
        return Copy(addresses, self.shards.get(server), running, jobs, self.drained.get(server, 0), starting, region)

    def written_off(self, server):
        """A copy that does not count, but still tells which shard has served at its addresses."""
        return Copy(frozenset(self.addresses.get(server, ())), self.shards.get(server), False, None, 0)

    def survey(self, servers, starting=()):
        """`starting`: servers that are about to load their files. Two passes find keys that are moving between shards."""
        began = now()
        copies = [self.read(server, server in starting) for server in [*servers, *servers]]
        return Survey(began, now(), copies)
