#!/usr/bin/python3
"""The processes that watch a server, the keeper (which tells the others of its death) and the one that hangs up its
connections: they cost next to nothing, are not misled by anything that a living server goes through, and go with it,
however that ends. --events 10000: as many of what might mislead them."""
import contextlib
import itertools
import os
import pathlib
import re
import signal
import time

import pytest

from harness import MODULE, Cluster, RespError, Server, check, equal, main, new_folder, say, wait_until
from rounds import option
from thread_stop import LIBC, stopped_thread

pytestmark = pytest.mark.module_only("native servers have no keeper")

EVENTS = option("events", 300)

NAMES = ["swim-hang-up", "swim-keeper"]
FILES = {"server.conf", "server.log", "nodes.conf.swim", "nodes.conf.swim.histories", "nodes.conf.swim.lock"}
MEMORY_MAX_KB = 1000  # of both
PR_SET_CHILD_SUBREAPER = 36


@pytest.fixture(autouse=True, scope="module")
def adopt_orphans():
    LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1)
    yield
    LIBC.prctl(PR_SET_CHILD_SUBREAPER, 0)


def watchers():
    """{name: process} of all that run, of whichever server: orphans are this process' children."""
    found = {}
    for place in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            name, state = (place / "stat").read_text().split("(", 1)[1].rsplit(")", 1)
            if name in NAMES and state.split()[0] != "Z" and int(state.split()[1]) == os.getpid():
                found[name] = int(place.name)
    return found


def children_of(process):
    return pathlib.Path(f"/proc/{process}/task/{process}/children").read_text().split()


def both_watch():
    wait_until(lambda: sorted(watchers()) == NAMES, f"there are {NAMES}")
    return watchers()


def says(server):
    return server.fields("INFO", "swim")["swim_keeper"].strip()


def nobody_stays(why):
    wait_until(lambda: not watchers(), f"nobody stays behind {why}")


def server(**config):
    return Server(new_folder(), "alone", config=config)


def is_idle(place):
    """The process with this folder in /proc sleeps, and has not woken up for half a second."""
    def activity():
        return re.findall(r"(?:State|ctxt_switches):\s+(\w+)", (place / "status").read_text())

    before = activity()
    time.sleep(0.5)
    return before[0] == "S" and activity() == before


def test_what_it_is():
    alone = server()
    alone.start()
    equal(says(alone), "yes", "swim_keeper")
    equal(alone.call("DEBUG", "POPULATE", 200000), "OK", "keys")
    own_kb = 0
    for name, process in both_watch().items():
        place = pathlib.Path(f"/proc/{process}")
        equal((place / "cmdline").read_bytes().strip(b"\0").decode(), name, "its command line")
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            os.kill(process, number)
        wait_until(lambda: is_idle(place), f"{name} uses no processor time")
        if os.geteuid() == 0:
            sizes = dict(re.findall(r"(\w+): +(\d+) kB", (place / "smaps_rollup").read_text()))
            own_kb += int(sizes["Private_Dirty"])
            check(name != "swim-keeper" or not list((place / "fd").iterdir()), "a keeper has no files")
            mapped = [line.split(None, 5) for line in (place / "maps").read_text().splitlines()]
            shared = {words[5] for words in mapped if words[1] == "rw-s"}
            equal(shared, {"/dev/zero (deleted)"}, f"memory that {name} shares, which has no name and ends with its processes")
    say(f"{own_kb} kB of their own")
    check(own_kb < MEMORY_MAX_KB, f"{own_kb} kB of their own")
    equal(sorted(watchers()), NAMES, "who watches after SIGTERM, SIGINT and SIGHUP")
    os.kill(watchers()["swim-keeper"], signal.SIGKILL)
    wait_until(lambda: says(alone).startswith("no: "), "the server knows that its keeper was killed")
    equal(alone.call("PING"), "PONG", "the server goes on")


def test_nothing_is_left_behind():
    """And the next start finds its ports free, at once."""
    alone = server()
    alone.may_crash = True
    ends = {
        "after kill -9": alone.kill,
        "after a crash": lambda: alone.connect().send(("DEBUG", "SEGFAULT")),
        "after SIGTERM": alone.terminate,
        "after SHUTDOWN": lambda: alone.connect().send(("SHUTDOWN", "NOSAVE")),
        "after SHUTDOWN NOW": lambda: alone.connect().send(("SHUTDOWN", "NOSAVE", "NOW")),
    }
    for why, end in ends.items():
        alone.start()
        both_watch()
        end()
        alone.wait_exit()
        nobody_stays(why)
        equal({path.name.removesuffix(".new") for path in alone.folder.iterdir()} - FILES, set(), f"files {why}")
    broken = server(bind="192.0.2.1")  # the bus cannot have that
    broken.start(wait=False)
    broken.wait_exit()
    nobody_stays("after a start that failed")


def test_daemonized():
    folder = new_folder()
    alone = Server(folder, "alone", config={"daemonize": "yes", "pidfile": folder / "pid"})
    alone.start(wait=False)
    alone.wait_exit()
    wait_until(lambda: alone.ask("PING") == "PONG", "the daemon answers")
    daemon = int((folder / "pid").read_text())
    try:
        equal(says(alone), "yes", "swim_keeper of a daemon")
        both_watch()
    finally:
        alone.disconnect()
        os.kill(daemon, signal.SIGKILL)
    nobody_stays("after a daemon")


@pytest.mark.root
def test_process_1_of_a_container():
    alone = server()
    alone.inside = ["unshare", "--pid", "--fork", "--kill-child"]
    alone.start()
    check(says(alone).startswith("maybe: "), f"swim_keeper: {says(alone)}")
    wait_until(lambda: "docker run --init" in alone.log(), "the log says what to do")
    alone.connect().send(("SHUTDOWN", "NOSAVE"))
    alone.wait_exit()
    nobody_stays("in a container")


def misleading(alone):
    """What a living server goes through."""
    threads = itertools.cycle([pathlib.Path(f"/proc/{alone.pid}/comm").read_text().strip(), "swim-node"])

    def stop():
        alone.stop()
        alone.cont()

    def trace():
        with stopped_thread(alone.pid, next(threads)):
            pass

    def end_a_client():
        client = alone.connect()
        equal(alone.call("CLIENT", "KILL", "ID", client.call("CLIENT", "ID")), 1, "clients that were ended")
        client.close()

    def child(*command):
        wait_until(lambda: not isinstance(alone.ask(*command), RespError), f"{command} begins", every_s=0.001)

    return {
        "BGSAVE": lambda: child("BGSAVE"), "SIGSTOP, SIGCONT": stop, "CLIENT KILL": end_a_client,
        "BGREWRITEAOF": lambda: child("BGREWRITEAOF"), "ptrace": trace,
        "another program": lambda: equal(alone.call("DOC.RUN", "true"), 0, "its exit code"),
    }  # fmt: skip


def test_a_living_server_misleads_nobody():
    """They say their words when they go, and never come back: so who is still there has said nothing."""
    with Cluster(1, config={"appendonly": "yes", "hz": 100}) as cluster:  # it sees soon that a child has ended
        alone = cluster[0]
        alone.modules = [MODULE.parent / "other_module.so"]
        cluster.start()
        before, events = both_watch(), misleading(alone)
        alone.call("DEBUG", "POPULATE", 2000)
        for _, name in zip(range(EVENTS), itertools.cycle(events)):
            events[name]()
        say(f"{EVENTS} events")
        equal(watchers(), before, "who waits still")
        equal(says(alone), "yes", "swim_keeper")


def test_a_child_that_saves_on_keeps_nobody_waiting():
    """It has copies of all sockets, and lives for seconds more."""
    with Cluster(1, config={"rdb-key-save-delay": 500}).start() as cluster:  # microseconds
        alone = cluster[0]
        alone.call("DEBUG", "POPULATE", 100000)
        client = alone.connect(timeout_s=60)
        equal(client.call("PING"), "PONG", "a client")
        alone.call("BGSAVE")
        child = int(wait_until(lambda: children_of(alone.pid), "a child saves")[0])
        alone.kill()
        try:
            ended = client.ask("PING")
        except OSError as error:
            ended = error
        check(isinstance(ended, OSError) and not isinstance(ended, TimeoutError), f"what the client hears: {ended!r}")
        check(pathlib.Path(f"/proc/{child}").exists(), "the child is still there")
        alone.start()
        os.kill(child, signal.SIGKILL)


if __name__ == "__main__":
    main()
