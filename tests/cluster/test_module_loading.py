#!/usr/bin/python3
"""Where the module must not run it says why and what to do; where it may, roles never come from a file."""
import pytest

from harness import MODULE, check, equal, main
from expect import check_error
from single_node import SingleNode, serve_all_slots

pytestmark = [pytest.mark.also_on("8"), pytest.mark.smoke]


def refused(what, words, configuration=None, arguments=(), port=None):
    server = SingleNode(configuration, arguments, port=port).start(wait=False)
    check(server.wait_exit() != 0, f"{what}: the server does not start")
    for word in words:
        check(word in server.log(), f"{what}: the log says '{word}'")


def test_refused_at_run_time():
    with SingleNode({"enable-module-command": "yes"}, plain=True) as server:
        c = server.client()
        check_error(c.ask("MODULE", "LOAD", MODULE), "ERR", "MODULE LOAD at run time")
        check("when the server starts" in server.log(), "says to load at start")
        equal(c.ask("SET", "a", "1"), "OK", "and the server goes on untouched")


def test_keys_above_database_zero():
    with SingleNode(plain=True) as first:
        c = first.client()
        c("SELECT", "3")
        c("SET", "a", "1")
        c("SAVE")
    second = SingleNode(port=first.port, folder=first.folder.parent).start(wait=False)
    check(second.wait_exit() != 0, "keys above database 0: the server does not start")
    check("move them to database 0" in second.log(), "and the log says what to do")


def test_settings():
    with SingleNode(arguments=["lease-ttl-ms", "500"]) as server:
        c = server.client()
        equal(c("CONFIG", "GET", "swim.lease-ttl-ms")[1], "500", "loadmodule arguments give settings")
    with SingleNode({"swim.lease-ttl-ms": 700, "replicaof": "127.0.0.1 1"}) as server:
        c = serve_all_slots(server)
        equal(c("CONFIG", "GET", "swim.lease-ttl-ms")[1], "700", "so does the configuration file")
        warned = "replicaof in the configuration is ignored" in server.log()
        check(warned, "replicaof in the file is ignored, with a warning")
        equal(c("ROLE")[0], "master", "the node is a primary")
        equal(c("CONFIG", "GET", "repl-diskless-sync-delay")[1], "0", "repl-diskless-sync-delay is 0 unless chosen")
        equal(c.ask("CONFIG", "REWRITE"), "OK", "CONFIG REWRITE")
        text = (server.folder / "server.conf").read_text()
        check("replicaof" not in text.replace("#", ""), f"keeps roles out of the file: {text}")
        check("repl-diskless-sync-delay" not in text, f"and what the user did not choose: {text}")
        c("CONFIG", "SET", "repl-diskless-sync-delay", "7")
        c("CONFIG", "REWRITE")
        text = (server.folder / "server.conf").read_text()
        check("repl-diskless-sync-delay 7" in text, f"but what the user chose since: {text}")
    with SingleNode({"repl-diskless-sync-delay": "5"}) as server:
        equal(server.client()("CONFIG", "GET", "repl-diskless-sync-delay")[1], "5", "a chosen delay stays")


@pytest.mark.versions("8.1", "9", reason="8.0 gives modules its own malloc")
def test_threads_make_no_arenas():
    with SingleNode() as server, SingleNode(plain=True) as plain:
        ours, theirs = (c("MEMORY", "MALLOC-STATS").count("assigned threads") for c in (serve_all_slots(server), plain.client()))
        equal(ours, theirs, "jemalloc has the arenas of a plain server")


def test_refused_configurations():
    refused("cluster-enabled yes", ["set cluster-enabled no"], {"cluster-enabled": "yes"})
    refused("an unknown argument", ["unknown module argument 'lease'"], arguments=["lease", "1"])
    refused("a value out of range", ["from 100 to 60000"], arguments=["lease-ttl-ms", "5"])
    refused("an argument without value", ["has no value"], arguments=["seeds"])
    refused("bad seeds", ["host:port"], arguments=["seeds", "nowhere"])
    refused("a bad setting in the file", ["swim.seeds"], {"swim.seeds": "nowhere"})
    refused("a port without room for the bus", ["at most 55535"], port=55600)


if __name__ == "__main__":
    main()
