#!/usr/bin/python3
"""A process that was stopped past its lease acknowledges nothing late: pipelined commands are refused or cut off."""
import signal
import socket
import time

import pytest

from history import executions
from harness import MODULE, VERSION, check, equal, main, wait_until
from resp3 import ReplyError
from single_node import SingleNode, serve_all_slots

pytestmark = pytest.mark.busy


def stopped_with_a_pipeline(server):
    """500 writes wait in the socket while the process is stopped for longer than the lease: which were acknowledged."""
    c = server.client()
    c("SET", "before", "1")
    server.signal(signal.SIGSTOP)
    for i in range(500):
        c.send("SET", f"late{i}", f"0:{i}")
    time.sleep(1.6)
    server.signal(signal.SIGCONT)
    acknowledged = []
    try:
        for i in range(500):
            if not isinstance(c.read(), ReplyError):
                acknowledged.append(i)
    except (EOFError, OSError):
        pass
    return acknowledged


def blocked_client(server):
    blocked = server.client()
    blocked.send("BLPOP", "queue", "0")
    time.sleep(0.2)
    server.signal(signal.SIGSTOP)
    time.sleep(1.6)
    server.signal(signal.SIGCONT)
    try:
        blocked.socket.settimeout(3)
        return repr(blocked.read())
    except EOFError:
        return "closed"
    except socket.timeout:
        return "still waiting"


LATE_SCRIPT = """
local start = server.call('TIME')
local now = start
repeat now = server.call('TIME') until (now[1] - start[1]) * 1000000 + now[2] - start[2] > 700000
return server.call('SET', KEYS[1], ARGV[1])
"""


LATE_PUSH = LATE_SCRIPT.replace("server.call('SET', KEYS[1], ARGV[1])", "server.call('RPUSH', KEYS[1], ARGV[1])")


def late_push(server, transaction):
    """Somebody waits for what a script pushes after the lease."""
    waits, c = server.client(), server.client()
    c("DEL", "late-queue")
    waits.send("BLPOP", "late-queue", "0")
    time.sleep(0.1)
    if transaction:
        c("MULTI")
        c("EVAL", LATE_PUSH, "1", "late-queue", "1")
        c.send("EXEC")
    else:
        c.send("EVAL", LATE_PUSH, "1", "late-queue", "1")
    time.sleep(0.2)
    server.signal(signal.SIGSTOP)
    time.sleep(1.6)
    server.signal(signal.SIGCONT)
    try:
        waits.socket.settimeout(12)
        return repr(waits.read())
    except (EOFError, OSError) as problem:
        return "still waiting" if isinstance(problem, socket.timeout) else "closed"


def late_write(server, transaction):
    """The write passes the filter in time and is executed after the lease: the process is stopped in between."""
    c, bystander = server.client(), server.client()
    its_id = str(bystander("CLIENT", "ID"))
    # The server learns a moment after the client that an I/O thread has written a reply.
    wait_until(lambda: " obl=0 " in c("CLIENT", "LIST", "ID", its_id), "the reply is written")
    if transaction:
        c("MULTI")
        c("EVAL", LATE_SCRIPT, "1", "late", "1")
        c.send("EXEC")
    else:
        c.send("EVAL", LATE_SCRIPT, "1", "late", "1")
    time.sleep(0.2)
    server.signal(signal.SIGSTOP)
    time.sleep(1.6)
    server.signal(signal.SIGCONT)
    try:
        answer = repr(c.read())
    except (EOFError, OSError):
        answer = "closed"
    try:
        idle = bystander.ask("PING")
    except (EOFError, OSError):
        idle = "closed"
    return answer, idle


def serves(server):
    try:
        return server.client().ask("SET", "x", "1") == "OK"
    except (EOFError, OSError):  # the fence may close whoever comes while it works
        return False


def counter(server, name):
    return int(server.client()("INFO", "swim").split(f"swim_{name}:")[1].split("\r")[0])


def run(configuration, traced=True):
    """Beside the module that traces, the fence hears of every write; alone it does not."""
    server = SingleNode(configuration)
    if traced:
        server.config["loadmodule"] = f"{MODULE.parent}/trace_module.so {server.folder}"
    with server:
        serve_all_slots(server)
        acknowledged = stopped_with_a_pipeline(server)
        # The lease is renewed soon after the process wakes; a write acknowledged then ran under the new lease.
        wait_until(lambda: counter(server, "lease_lapses") >= 1, "the lapse was seen")
        # They are refused or cut off, unless the lease is renewed before they run.
        ran = {e.number: e for e in executions(server)}
        late = [i for i in acknowledged if i not in ran or ran[i].at >= ran[i].lease_until]
        if traced:
            equal(late, [], f"of {len(acknowledged)} acknowledged writes those that ran without a lease")
        wait_until(lambda: server.client().ask("SET", "x", "1") == "OK", "the node serves again")
        equal(server.client().ask("GET", "x"), "1", "the node serves again")
        for transaction in (False, True):
            what = "in a transaction" if transaction else "of a script"
            before = counter(server, "fences")
            for _ in range(10):  # a busy machine may lose the lease before the script begins: it is refused then
                answer, idle = late_write(server, transaction)
                if "CLUSTERDOWN" not in answer:
                    break
                wait_until(lambda: serves(server), "the node serves again")
            equal(answer, "closed", f"a late write {what} is not acknowledged: its client is closed")
            equal(idle, "PONG", "a client without pending output stays")
            check(counter(server, "fences") > before, f"the fence says so ({what})")
            wait_until(lambda: server.client().ask("SET", "x", "1") == "OK", "and the node serves again")
        told = blocked_client(server)
        check(told == "still waiting" or
              "CLUSTERDOWN" in told or "UNBLOCKED" in told,
              f"a blocked client hears of the lost lease, or waits on under the next one: {told}")
        wait_until(lambda: serves(server), "the node serves again")
        for transaction in (False, True):
            answer = late_push(server, transaction)
            check(answer in ("closed", "still waiting") or "UNBLOCKED" in answer or "CLUSTERDOWN" in answer,
                  f"what a late push gave to a waiting client is not acknowledged to it: {answer}")
            wait_until(lambda: serves(server), "and the node serves again")
        wait_until(lambda: server.client().ask("SET", "x", "2") == "OK", "the node serves again")
        equal(server.client().ask("GET", "x"), "2", "and again")


# They write every reply, however little there is to do.
THREADS = {
    "8.0": {"io-threads": 4, "events-per-io-thread": 0, "appendonly": "yes"},
    "9.1": {"io-threads": 4, "io-threads-always-active": "yes"},
}


@pytest.mark.also_on("8")
def test_beside_another_module():
    run({})


@pytest.mark.also_on("8.0")
@pytest.mark.versions(*THREADS, reason="the settings that keep I/O threads active differ between servers")
def test_with_io_threads():
    run(THREADS[VERSION])


@pytest.mark.smoke
def test_alone():
    run({}, traced=False)


if __name__ == "__main__":
    main()
