#!/usr/bin/python3
"""The server ends in order: SHUTDOWN, SHUTDOWN NOW, SIGTERM, SIGINT; and a failed save keeps it."""
import signal

import pytest

from harness import check, equal, main, wait_until
from expect import check_error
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


if __name__ == "__main__":
    main()
