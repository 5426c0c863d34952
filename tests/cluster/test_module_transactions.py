#!/usr/bin/python3
"""With swim.server-transactions no, the server runs MULTI only after WATCH. A wrong slot then fails when it is queued."""
import pytest

from harness import check, equal, main, wait_until
from resp3 import ReplyError
from expect import check_error
from single_node import SingleNode, serve_all_slots

pytestmark = pytest.mark.also_on("8")


def watched_multi(c):
    c("WATCH", "nobody changes this")
    c("MULTI")


@pytest.mark.smoke
def test_watched_transactions():
    with SingleNode({"swim.server-transactions": "no"}) as server:
        c = serve_all_slots(server)
        watched_multi(c)
        equal(c.ask("SET", "{t}a", "1"), "QUEUED", "queued")
        equal(c.ask("INCR", "{t}a"), "QUEUED", "queued")
        equal(c.ask("CLUSTER", "MYID"), "QUEUED", "CLUSTER in a transaction is queued")
        reply = c.ask("EXEC")
        check(isinstance(reply, list) and reply[:2] == ["OK", 2] and len(reply[2]) == 40, f"EXEC runs them: {reply}")

        watched_multi(c)
        c("SET", "{t}b", "1")
        check_error(c.ask("SET", "{u}b", "1"),
                    "ERR unknown command 'CROSSSLOT'",
                    "another slot in one transaction fails when queued")
        check_error(c.ask("EXEC"), "EXECABORT", "and aborts it")
        equal(c.ask("GET", "{t}b"), None, "nothing ran")

        watched_multi(c)
        equal(c.ask("SELECT", "1"), "QUEUED", "SELECT 1 is queued")
        check_error(c.ask("EXEC")[0], "ERR ", "and fails")

        # A slot that leaves between queueing and EXEC.
        slot = str(c("CLUSTER", "KEYSLOT", "{v}a"))
        other, d = server.client(), server.client()
        d("WATCH", "w")
        watched_multi(c)
        equal(c.ask("SET", "{v}a", "1"), "QUEUED", "queued while served")
        equal(other.ask("CLUSTER", "DELSLOTS", slot), "OK", "the slot is given up")
        wait_until(lambda: isinstance(other.ask("GET", "{v}a"), ReplyError), "the slot is not served")
        check_error(c.ask("EXEC"), "EXECABORT", "EXEC is aborted by the server itself")
        d("MULTI")
        check_error(d.ask("GET", "{v}a"), "ERR unknown command 'CLUSTERDOWN'", "a slot nobody serves fails when queued")
        d("DISCARD")
        check_error(c.ask("GET", "{v}a"), "CLUSTERDOWN", "outside of a transaction it is CLUSTERDOWN")
        equal(other.ask("CLUSTER", "ADDSLOTS", slot), "OK", "given back")
        wait_until(lambda: not isinstance(other.ask("GET", "{v}a"), ReplyError), "the slot is served again")
        equal(c.ask("GET", "{v}a"), None, "nothing of the aborted transaction ran")

        c("WATCH", "{t}w")
        other("SET", "{t}w", "x")
        c("MULTI")
        c("SET", "{t}w", "y")
        equal(c.ask("EXEC"), None, "WATCH works")
        check_error(c.ask("WATCH", "{t}w", "{u}w"), "CROSSSLOT", "WATCH of two slots")
        check_error(c.ask("EXEC"), "ERR EXEC without MULTI", "EXEC without MULTI")
        watched_multi(c)
        c("SET", "{t}n", "1")
        check_error(c.ask("MULTI"), "ERR", "nested MULTI")
        check_error(c.ask("SET", "{u}n", "1"), "ERR unknown command 'CROSSSLOT'", "the nested MULTI forgot nothing")
        c("DISCARD")
        watched_multi(c)
        c("RESET")
        equal(c.ask("SET", "{u}n", "1"), "OK", "after RESET commands run at once")


def test_arguments_of_exec_never_reach_the_server():
    """Valkey 9.2 would run such a transaction."""
    with SingleNode({"swim.server-transactions": "no"}) as server:
        c, monitor = serve_all_slots(server), server.client()
        watched_multi(c)
        c("SET", "key", "value")
        monitor("MONITOR")
        check_error(c.ask("EXEC", "NX", "key"), "EXECABORT", "the transaction is aborted")
        shown = monitor.read()
        check(shown.endswith('"EXEC" "x"'), f"the server gets a form that is invalid in every version: {shown}")
        equal(c.ask("GET", "key"), None, "nothing ran")


if __name__ == "__main__":
    main()
