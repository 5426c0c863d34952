"""Reads the real copies of the data: the memory of servers that run, and the files of those that do not."""
import contextlib
import shutil

from history import now
from lifecycle_addresses import addresses_of
from lifecycle_machines import data_folder
from lifecycle_oracle import Copy, Survey
from processes import new_folder
from resp import RespError
from servers import Server

DATA_FILES = ("dump.rdb", "appendonlydir")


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

    def read(self, server, starting):
        self.addresses.setdefault(server, set()).update(addresses_of(server))
        if server.alive() and not starting:
            jobs = jobs_in_memory(server, self.keys)
            with contextlib.suppress(OSError, RespError):  # The shard's id only tells which copies belong together.
                self.shards[server] = server.call(self.cluster, "MYSHARDID")
        else:
            jobs = self.on_disk.get(server, {})
        addresses = frozenset(self.addresses[server])
        return Copy(addresses, self.shards.get(server), server.alive() or starting, jobs, self.drained.get(server, 0), starting)

    def survey(self, servers, starting=()):
        """`starting`: servers that are about to load their files. Two passes find keys that are moving between shards."""
        began = now()
        copies = [self.read(server, server in starting) for server in [*servers, *servers]]
        return Survey(began, now(), copies)
