#!/usr/bin/python3
"""The server ends in order: SHUTDOWN, SHUTDOWN NOW, SIGTERM, SIGINT; and a failed save keeps it."""
import pathlib
import signal
import socket

import pytest

from harness import check, equal, main, wait_until
from expect import HOST, MODULE, check_error
from single_node import SingleNode, serve_all_slots

pytestmark = pytest.mark.also_on("8")


def ends(server, what, action):
    action()
    equal(server.wait_exit(), 0, f"{what} ends the server with code 0")
    log = server.log()
    check("CRASHED" not in log and "invariant broken" not in log, f"{what}: no crash")


def test_every_way_to_shut_down():
    for words in (["SHUTDOWN"], ["SHUTDOWN", "NOSAVE"], ["SHUTDOWN", "NOW"], ["SHUTDOWN", "SAVE"]):
        with SingleNode() as server:
            c = serve_all_slots(server)
            c("SET", "a", "1")
            ends(server, " ".join(words), lambda: c.send(*words))
            equal((server.folder / "dump.rdb").exists(), "SAVE" in words, f"{' '.join(words)}: the dump is there or not")
    for number in (signal.SIGTERM, signal.SIGINT):
        with SingleNode() as server:
            serve_all_slots(server)
            ends(server, number.name, lambda: server.signal(number))
            check("Failed to unload" not in server.log(), f"{number.name}: the module goes as the server asks")
    with SingleNode() as server:
        c = serve_all_slots(server)
        c("SET", "a", "1")
        c("CONFIG", "SET", "dbfilename", "gone.rdb")
        server.folder.chmod(0o500)
        blocker = server.folder / "gone.rdb"
        server.folder.chmod(0o700)
        blocker.mkdir()  # the rename over a folder fails, for root too
        check_error(c.ask("SHUTDOWN", "SAVE"), "ERR", "SHUTDOWN whose save fails answers")
        equal(c.ask("PING"), "PONG", "and the server stays")
        blocker.rmdir()
        ends(server, "SHUTDOWN after that", lambda: c.send("SHUTDOWN"))
    with SingleNode() as server:
        c = serve_all_slots(server)
        check_error(c.ask("SHUTDOWN", "ABORT"), "ERR No shutdown in progress", "SHUTDOWN ABORT with nothing to abort")
        check_error(c.ask("SHUTDOWN", "NONSENSE", "NOW"), "ERR syntax error", "SHUTDOWN with nonsense")
        equal(c.ask("PING"), "PONG", "still there")


@pytest.mark.versions("9", reason="SHUTDOWN SAFE came with 9.0")
def test_shutdown_safe_is_refused_at_a_primary_with_slots():
    with SingleNode({"shutdown-on-sigterm": "safe"}) as server:
        check_error(serve_all_slots(server).ask("SHUTDOWN", "SAFE"), "ERR Errors trying to SHUTDOWN", "SHUTDOWN SAFE")
        for count in (1, 2):
            server.terminate()
            wait_until(lambda: server.log().count("not shutting down") == count and server.call("SET", "a", 1), "it keeps serving")
        server.call("CONFIG", "SET", "shutdown-on-sigterm", "safe force")
        ends(server, "SIGTERM with force", server.terminate)


@pytest.fixture
def follower_with_slow_exit():
    """Yields a server that waits at the end of exit(), and the listening socket of its source, which never answers."""
    with socket.create_server((HOST, 0)) as source:
        source.settimeout(30)
        server = SingleNode({"swim.follow": f"{HOST}:{source.getsockname()[1]}", "appendonly": "yes"})
        server.preloads.append(MODULE.parent / "slow_exit.so")
        with server:
            yield server, source


def test_no_connection_to_a_source_outlives_a_shutdown(follower_with_slow_exit):
    server, source = follower_with_slow_exit
    with source.accept()[0]:
        server.terminate()
        wait_until((server.folder / "exiting").exists, "the server calls exit()")
        threads = [path.read_text().strip() for path in pathlib.Path(f"/proc/{server.pid}/task").glob("*/comm")]
        check("swim-outside" not in threads, f"the thread that asks the source still runs: {threads}")
        ends(server, "SIGTERM", (server.folder / "exiting").unlink)


def test_the_threads_of_the_module_do_not_crash_an_exit_that_it_is_not_told_of(follower_with_slow_exit):
    """The build with UBSan also reports the use of a destroyed object that happens not to crash."""
    server, source = follower_with_slow_exit
    for manifest in server.folder.glob("appendonlydir/*.manifest"):
        manifest.write_text("damaged\n")
    with source.accept()[0] as connection:
        server.connect().send(["DEBUG", "LOADAOF"])
        wait_until((server.folder / "exiting").exists, "the server calls exit()")
        connection.shutdown(socket.SHUT_WR)
        while connection.recv(4096):  # The thread that asks the source closes the connection when it has handled its end.
            pass
    (server.folder / "exiting").unlink()
    equal(server.wait_exit(), 1, "the exit code")


if __name__ == "__main__":
    main()
