"""Client libraries that find their primary through Sentinel, each in a process of its own and with its default settings.

A program of sentinel_writers/ gets the library, the primary's name, a host and the sentinels' ports. It appends 0, 1, 2, ... to a
list named after the library, pauses 10 ms between calls, repeats none, and prints for each `ok NUMBER TIME` or `error NUMBER TIME
TEXT`. BullMQ adds jobs instead, in database 1, and its worker prints `done NUMBER TIME`.
"""
import collections
import contextlib
import itertools
import pathlib
import shutil
import time

from expect import HOST, NODE_MODULES, Skipped, check, wait_until
from processes import new_folder, spawn
from sentinels import NAME

PROGRAMS = pathlib.Path(__file__).resolve().with_name("sentinel_writers")
NODE, PHP = ("node", "writer.js"), ("php", "writer.php")
LIBRARIES = {
    "redis-py": ("/usr/bin/python3", "writer.py"), "phpredis": PHP, "ruby-redis": ("ruby", "writer.rb"), "iovalkey": NODE,
    "ioredis": NODE, "node-redis": NODE, "predis": PHP, "BullMQ": NODE,
}  # fmt: skip

Call = collections.namedtuple("Call", "number at text")
Change = collections.namedtuple("Change", "gap_s errors")  # what one writer saw of one failover


class LibraryWriter:
    def __init__(self, library, ports):
        interpreter, program = LIBRARIES[library]
        if not shutil.which(interpreter) or (interpreter == "node" and not NODE_MODULES.exists()):
            raise Skipped(f"no {library} (tools/setup)")
        self.library, self.log = library, new_folder() / "output"
        command = ["env", f"NODE_PATH={NODE_MODULES}", interpreter, PROGRAMS / program, library, NAME, HOST, *map(str, ports)]
        self.process = spawn(command, self.log, self.log.parent)
        self._output, self._rest, self._calls = self.log.open(), "", {"ok": [], "error": [], "done": []}

    def calls(self, outcome):
        *lines, self._rest = (self._rest + self._output.read()).split("\n")
        for what, *words in (line.split(" ") for line in lines):
            if what in self._calls:
                self._calls[what].append(Call(int(words[0]), float(words[1]), " ".join(words[2:])))
        return self._calls[outcome]

    def wait_writing(self, since):
        def writes():
            check(self.process.poll() is None, f"{self.library} has ended")
            return self.calls("ok")[-5].at > since

        try:
            wait_until(writes, f"{self.library} writes", 60)
        except AssertionError as failure:
            raise AssertionError(f"{failure}; it said last:\n{self.log.read_text()[-1500:]}") from None

    def change(self, since):
        gaps = [b.at - a.at for a, b in itertools.pairwise(self.calls("ok")) if b.at > since]
        return Change(max(gaps), [call.text for call in self.calls("error") if call.at > since])

    def lost(self, primary, jobs_limit_s=60):
        """Numbers that were acknowledged so far and are not there; of jobs, those that are not done within the limit."""
        acknowledged = {call.number for call in self.calls("ok")}
        if self.library != "BullMQ":
            return sorted(acknowledged - set(map(int, primary.call("LRANGE", self.library, 0, -1))))

        def undone():
            return sorted(acknowledged - {call.number for call in self.calls("done")})

        with contextlib.suppress(AssertionError):
            wait_until(lambda: not undone(), "all jobs are done", jobs_limit_s)
        return undone()

    def close(self):
        self.process.kill()
        self.process.wait()
        self._output.close()


def wait_writing(writers):
    now = time.time()
    for writer in writers:
        writer.wait_writing(now)


@contextlib.contextmanager
def writing(watched, libraries=LIBRARIES):
    watched.settled()
    with contextlib.ExitStack() as stack:
        writers = [stack.enter_context(contextlib.closing(LibraryWriter(name, watched.ports))) for name in libraries]
        wait_writing(writers)
        yield writers


def through_a_kill(watched, writers):
    """{library: Change}; the dead one is started again once all write."""
    old, since = watched.settled(), time.time()
    old.kill()
    watched.successor(old)
    wait_writing(writers)
    changes = {writer.library: writer.change(since) for writer in writers}
    watched.restart(old)
    watched.settled()
    wait_writing(writers)
    return changes


def through_a_failover(watched, writers, *options):
    """{library: Change}, until the old primary is a replica and all write."""
    old, since = watched.settled(), time.time()
    watched.fail_over(*options)
    watched.successor(old)
    watched.settled()
    wait_writing(writers)
    return {writer.library: writer.change(since) for writer in writers}
