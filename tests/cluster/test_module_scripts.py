#!/usr/bin/python3
"""Scripts and functions: declared keys are routed, inner commands are held to the slots this node serves."""
import pytest

from harness import VERSION, check, equal, main, wait_until
from resp3 import ReplyError
from expect import check_error
from single_node import SingleNode, serve_all_slots

pytestmark = pytest.mark.also_on("8")


@pytest.mark.smoke
def test_scripts_keep_to_served_slots():
    with SingleNode() as server:
        c = serve_all_slots(server)
        equal(c.ask("EVAL", "return server.call('SET', KEYS[1], ARGV[1])", "1", "a", "7"), "OK", "EVAL writes")
        equal(c.ask("EVAL", "return server.call('GET', KEYS[1])", "1", "a"), "7", "and reads")
        equal(c.ask("EVAL", "return 5", "0"), 5, "without keys")
        sha = c("SCRIPT", "LOAD", "return server.call('INCR', KEYS[1])")
        equal(c.ask("EVALSHA", sha, "1", "a"), 8, "EVALSHA")
        library = "#!lua name=l\nserver.register_function('bump', function(k, a) return server.call('INCR', k[1]) end)"
        equal(c.ask("FUNCTION", "LOAD", library), "l", "FUNCTION LOAD")
        equal(c.ask("FCALL", "bump", "1", "a"), 9, "FCALL")
        equal(c.ask("EVAL", "return server.call('SET', 'zz', 1)", "0"), "OK", "undeclared keys of own slots pass")

        slot = str(c("CLUSTER", "KEYSLOT", "{f}"))
        c("CLUSTER", "DELSLOTS", slot)
        wait_until(lambda: isinstance(c.ask("GET", "{f}"), ReplyError), "the slot is not served")
        reply = c.ask("EVAL", "return server.call('SET', '{f}', 1)", "0")
        # Full coverage is gone, so the cluster is down for everything with keys.
        check_error(reply, "ERR", "a slot that is not served is refused inside")
        check("Script attempted to access a slot not served" in str(reply) or
              "cluster is down" in str(reply).lower() or "Attempted to access a non local key" in str(reply),
              f"with the native words: {reply}")
        caught = c.ask("EVAL", "return server.pcall('GET', '{f}')['err']", "0")
        check(isinstance(caught, str) and "attempted to" in caught.lower(), f"pcall gets it as an error: {caught!r}")
        c("CLUSTER", "ADDSLOTS", slot)
        wait_until(lambda: not isinstance(c.ask("GET", "{f}"), ReplyError), "the slot is served again")
        equal(c.ask("GET", "{f}"), None, "nothing was written")
        check_error(c.ask("EVAL", "return server.call('SELECT', 1)", "0"),
                    "ERR DB index is out of range" if VERSION >= "9" else "ERR SELECT is not allowed in cluster mode",
                    "SELECT 1 inside")
        check_error(c.ask("EVAL", "return server.call('MGET', 'x', 'y')", "0"),
                    "ERR Attempted to access a non local key in a cluster node" if VERSION >= "9.1" else
                    "ERR Command 'mget' in script attempted to access keys that don't hash to the same slot",
                    "cross-slot command inside")
        c("MULTI")
        c("EVAL", "return server.call('INCR', KEYS[1])", "1", "a")
        equal(c.ask("EXEC"), [10], "in a transaction")


if __name__ == "__main__":
    main()
