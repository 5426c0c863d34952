"""A load that a server answers in lockstep, and the CPU time that its main thread spends on it.

Load and server share one core and do not preempt each other (SCHED_BATCH): the load sends a batch on every connection and
waits; the server finds all of them in one turn of its event loop, answers them and waits. So it does the same work for each
request, however fast the load is and however busy the machine.
"""
import contextlib
import os
import pathlib
import socket
import time


def main_thread_ns(pid):
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0])


def share_a_core(pid):
    """This process and that one's main thread; its other threads stay where they are."""
    core = max(os.sched_getaffinity(0))
    for one in (0, pid):
        os.sched_setaffinity(one, {core})
        os.sched_setscheduler(one, os.SCHED_BATCH, os.sched_param(0))


@contextlib.contextmanager
def connected(address, pid, count):
    """That many connections to a server, with which this process shares a core from now on."""
    share_a_core(pid)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.create_connection(address, timeout=60)) for _ in range(count)]
        for connection in connections:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        yield connections


def drive(connections, batches, turns, slow_s=0):
    for _ in range(turns):
        end = time.monotonic() + slow_s
        while time.monotonic() < end:
            pass
        for connection, (request, _) in zip(connections, batches):
            connection.sendall(request)
        for connection, (_, reply) in zip(connections, batches):
            received = connection.recv(len(reply), socket.MSG_WAITALL)
            while len(received) < len(reply) and reply.startswith(received) and (more := connection.recv(len(reply))):
                received += more  # A transaction that waits is answered in a later turn.
            if received != reply:
                raise AssertionError(f"{received[:200]!r} instead of {reply[:200]!r}")


def spent_ns(address, pid, batches, turns, slow_s=0):
    """By the main thread and by the clock, in `turns` turns.

    A batch is (request, reply), the bytes of one connection in one turn; `slow_s`: how long the load works on something else
    before each turn.
    """
    with connected(address, pid, len(batches)) as connections:
        drive(connections, batches, turns // 10 + 1, slow_s)  # warm
        before, began = main_thread_ns(pid), time.monotonic_ns()
        drive(connections, batches, turns, slow_s)
        return main_thread_ns(pid) - before, time.monotonic_ns() - began
