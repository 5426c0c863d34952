"""A private server that reads the files of one shard, so that this tool need not know how values are encoded."""
from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import pathlib
import re
import shlex
import signal
import subprocess
import tempfile
import time
from typing import Iterator

from ..connection import Access, Connection, parse_fields
from ..errors import ErrorReply, Failure, NoReply
from ..functions import Library, read_libraries
from ..progress import Progress
from .archive import SavedShard

REPLY_TIMEOUT_S = 600  # It may have to encode a very large value.
# The server appends to the last file that this list names, so that file is its own.
FILE_LIST = "file dump.rdb seq 1 type b\nfile writes.aof seq 1 type i\nfile own.aof seq 2 type i\n"
SETTINGS = {
    "port": "0", "save": "", "appendonly": "yes", "appenddirname": "files", "appendfsync": "no", "databases": "16384",
    "auto-aof-rewrite-percentage": "0", "proto-max-bulk-len": "64gb", "client-query-buffer-limit": "64gb", "logfile": "",
}
# It returns how many keys it has looked at, how many still exist, and the RESTORE commands for those, ready to be sent.
ENCODE = r"""
local parts, size, commands = {}, 0, 0
local function add(word) parts[#parts + 1] = '$' .. #word .. '\r\n' .. word .. '\r\n' end
for number, key in ipairs(KEYS) do
  local value = redis.call('DUMP', key)
  if value then
    parts[#parts + 1] = '*' .. (4 + #ARGV) .. '\r\n'
    add('RESTORE') add(key)
    add(string.format('%.0f', math.min(math.max(redis.call('PEXPIRETIME', key), 0), 2 ^ 62)))
    add(value)
    for _, option in ipairs(ARGV) do add(option) end
    size, commands = size + #value, commands + 1
  end
  if size > 2 ^ 22 or number == #KEYS then return {number, commands, table.concat(parts)} end
end"""
# It scans a part of the database, and returns the next cursor, and the size and the name of the largest value there.
MEASURE = """
local page, size, name = redis.call('SCAN', ARGV[1], 'COUNT', 5000), 0, ''
for _, key in ipairs(page[2]) do
  local value = redis.call('DUMP', key)
  if value and #value > size then size, name = #value, key end
end
return {page[1], size, name}"""


@dataclasses.dataclass(frozen=True)
class Program:
    path: str
    modules: list[str]  # Each is a path, which arguments may follow.
    renamed_commands: list[list[str]]  # Each is an old and a new name.
    settings: dict[str, str]


def die_with_parent() -> None:
    set_death_signal = 1  # PR_SET_PDEATHSIG
    ctypes.CDLL(None).prctl(set_death_signal, signal.SIGKILL)


class Scratch:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def info(self, *sections: str) -> dict[str, str]:
        return parse_fields(self._connection.ask("INFO", *sections).decode(errors="replace"))

    def modules(self) -> set[str]:
        return {module[1].decode() for module in self._connection.ask("MODULE", "LIST")}

    def libraries(self) -> list[Library]:
        return read_libraries(self._connection)

    def largest_values(self, database: int) -> Iterator[tuple[int, bytes]]:
        """Yields the size and the key of the largest value in each part of the database."""
        self._connection.ask("SELECT", str(database))
        cursor = b""
        while cursor != b"0":
            cursor, size, key = self._connection.ask("EVAL", MEASURE, "0", cursor or b"0")
            yield size, key

    def key_counts(self) -> dict[int, int]:
        """The result maps databases to the number of their keys."""
        return {int(name[2:]): int(re.findall(r"keys=(\d+)", text)[0]) for name, text in self.info("keyspace").items()}

    def scan(self, database: int) -> Iterator[list[bytes]]:
        """A key may be yielded twice."""
        self._connection.ask("SELECT", str(database))
        cursor = b""
        while cursor != b"0":
            cursor, keys = self._connection.ask("SCAN", cursor or b"0", "COUNT", "2000")
            yield keys

    def restore_commands(self, keys: list[bytes], *options: str) -> Iterator[tuple[int, bytes]]:
        """Yields batches of a few megabytes, each with the number of its commands. The keys are in the database of the scan."""
        while keys:
            done, count, commands = self._connection.ask("EVAL", ENCODE, str(len(keys)), *keys, "ABSTTL", *options)
            yield count, commands
            keys = keys[done:]


def prepare(home: pathlib.Path, folder: pathlib.Path, shard: SavedShard) -> None:
    files = home / SETTINGS["appenddirname"]
    files.mkdir()
    (files / "dump.rdb").symlink_to(folder.absolute() / shard.dump)
    (files / "writes.aof").symlink_to(folder.absolute() / shard.writes)
    (files / "own.aof").touch()
    (files / "appendonly.aof.manifest").write_text(FILE_LIST)


def connect_when_loaded(address: str) -> Connection | None:
    with contextlib.suppress(NoReply, ErrorReply), contextlib.ExitStack() as on_failure:
        connection = on_failure.enter_context(Connection(address, Access(), REPLY_TIMEOUT_S, binary=True))
        connection.ask("DBSIZE")
        on_failure.pop_all()
        return connection
    return None


@contextlib.contextmanager
def loaded(program: Program, folder: pathlib.Path, shard: SavedShard, progress: Progress) -> Iterator[Scratch]:
    """The server listens only on a Unix socket in a private folder, and changes no file of the backup."""
    with tempfile.TemporaryDirectory(prefix="valkey-swim-") as name, open(f"{name}/log", "w+", errors="replace") as log:
        prepare(pathlib.Path(name), folder, shard)
        settings = program.settings | SETTINGS | {"dir": name, "unixsocket": f"{name}/socket"}
        arguments = [word for setting, value in settings.items() for word in (f"--{setting}", value)]
        arguments += [word for module in program.modules for word in ("--loadmodule", *shlex.split(module))]
        arguments += [word for names in program.renamed_commands for word in ("--rename-command", *names)]
        server = subprocess.Popen([program.path, *arguments], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                  preexec_fn=die_with_parent, start_new_session=True)
        try:
            while not (connection := connect_when_loaded(settings["unixsocket"])):
                if server.poll() is not None:
                    log.seek(0)
                    last_lines = "".join(log.readlines()[-4:]).rstrip()
                    raise Failure(
                        f"{program.path} cannot load {shard.dump} and {shard.writes}, which come from Valkey {shard.version}. "
                        f"It may need --server, --load-module, --rename-command or more memory. Its log ends with:\n{last_lines}")
                progress.update(f"loading {shard.dump}")
                time.sleep(0.02)
            with connection:
                log.seek(0)
                if rejection := next((line for line in log if "error to its AOF-loading-client" in line), None):
                    raise Failure(f"{program.path} rejects a command in {shard.writes}, which comes from Valkey {shard.version}. "
                                  f"Name a server of that release with --server. Its log says:\n{rejection.rstrip()}")
                yield Scratch(connection)
        finally:
            server.kill()
            server.wait()
