#!/usr/bin/python3
"""One server with the module: it loads, serves after ADDSLOTSRANGE, and answers like a node of a cluster."""
import pytest

from harness import VERSION, check, equal, main, wait_until
from expect import check_error
from single_node import SingleNode, serve_all_slots

pytestmark = pytest.mark.also_on("8")


def looks_like_a_cluster(c):
    info = c("INFO")
    check("cluster_enabled:1\r\n" in info, "INFO says cluster_enabled:1")
    check("_mode:cluster\r\n" in info and "_mode:standalone" not in info, "INFO's mode is cluster")
    check("swim_role:primary" in c("INFO", "swim"), "INFO has a swim section")
    equal(c("CONFIG", "GET", "cluster-enabled"), ["cluster-enabled", "yes"], "CONFIG GET cluster-enabled")
    equal(c("CONFIG", "GET", "databases"), ["databases", "1"], "CONFIG GET databases")
    equal(c("CONFIG", "GET", "port")[0], "port", "CONFIG GET of something else is the server's")
    all_settings = c("CONFIG", "GET", "*")
    pairs = dict(zip(all_settings[::2], all_settings[1::2]))
    check(len(pairs) > 150 and pairs["cluster-enabled"] == "yes", "CONFIG GET * is complete and rewritten")
    equal(pairs.get("swim.lease-ttl-ms"), "1000", "swim.lease-ttl-ms is a setting")
    check_error(c.ask("CONFIG", "SET", "swim.lease-ttl-ms", "500"), "ERR", "which is fixed at start")
    c.ask("HELLO", "3")
    check("cluster_enabled:1" in c("INFO", "cluster"), "INFO in RESP3")
    equal(c("CONFIG", "GET", "databases"), {"databases": "1"}, "CONFIG GET in RESP3 is a map")
    check(isinstance(c("CLUSTER", "SHARDS"), list), "CLUSTER SHARDS in RESP3")
    c.ask("HELLO", "2")


def refuses(c):
    several_databases = VERSION.startswith("9")
    texts = {
        ("SELECT", "1"): "ERR DB index" if several_databases else "ERR SELECT is not allowed in cluster mode",
        ("SWAPDB", "0", "1"): "ERR SWAPDB is not allowed in cluster mode",
        ("MOVE", "a", "1"): "ERR DB index" if several_databases else "ERR MOVE is not allowed in cluster mode",
        ("COPY", "{t}a", "{t}b", "DB", "3"): "ERR DB index is out of range",
        ("REPLICAOF", "127.0.0.1", "1"): "ERR REPLICAOF not allowed in cluster mode.",
        ("SLAVEOF", "NO", "ONE"): "ERR REPLICAOF not allowed in cluster mode.",
        ("FAILOVER",): "ERR FAILOVER not allowed in cluster mode.",
        ("MSET", "a", "1", "b", "2"): "CROSSSLOT Keys in request don't hash to the same slot",
        ("DEL", "a", "b"): "CROSSSLOT",
        ("EVAL", "return 1", "2", "a", "b"): "CROSSSLOT",
        ("SUNIONSTORE", "d", "a", "b"): "CROSSSLOT",
        ("XREAD", "STREAMS", "a", "b", "0", "0"): "CROSSSLOT",
        ("SORT", "a", "STORE", "b"): "CROSSSLOT",
        ("CLUSTER",): "ERR wrong number of arguments for 'cluster' command",
    }
    for words, text in texts.items():
        check_error(c.ask(*words), text, " ".join(words))
    equal(c.ask("SELECT", "0"), "OK", "SELECT 0 is fine")
    equal(c.ask("COPY", "{t}a", "{t}b"), 0, "COPY within the slot is fine")
    equal(c.ask("MSET", "{t}a", "1", "{t}b", "2"), "OK", "MSET within a slot is fine")
    equal(c.ask("SORT", "{t}l", "STORE", "{t}m"), 0, "SORT .. STORE within a slot is fine")
    equal(c.ask("MIGRATE", "127.0.0.1", "1", "", "0", "5", "KEYS", "{t}x", "{t}y"), "NOKEY", "MIGRATE's keys are seen")


def acl(server, c):
    c("ACL", "SETUSER", "narrow", "on", ">p", "~*", "+get", "+set")
    n = server.client()
    n("AUTH", "narrow", "p")
    equal(n.ask("GET", "{t}a"), "1", "a narrow user reads")
    check_error(n.ask("CLUSTER", "INFO"), "NOPERM", "a narrow user may not ask for CLUSTER")
    check_error(n.ask("INFO"), "NOPERM", "nor for INFO")
    c("CLUSTER", "DELSLOTS", str(c("CLUSTER", "KEYSLOT", "{u}a")))
    wait_until(lambda: "CLUSTERDOWN" in str(n.ask("GET", "{u}a")), "the slot is not served")
    check_error(n.ask("GET", "{u}a"), "CLUSTERDOWN", "a redirect error passes narrow rules")
    c("CLUSTER", "ADDSLOTS", str(c("CLUSTER", "KEYSLOT", "{u}a")))
    n.close()


@pytest.mark.smoke
def test_one_server_answers_as_a_cluster():
    with SingleNode() as server:
        c = server.client()
        check("cluster_state:fail" in c("CLUSTER", "INFO"), "an empty node is not ok")
        check_error(c.ask("SET", "a", "1"), "CLUSTERDOWN Hash slot not served", "and serves nothing")
        c = serve_all_slots(server)
        my_id = c("CLUSTER", "MYID")
        check(len(my_id) == 40, "CLUSTER MYID is a node id")
        nodes = c("CLUSTER", "NODES")
        check(f"{my_id} 127.0.0.1:{server.port}@" in nodes
              and "myself,master" in nodes and " 0-16383" in nodes,
              f"CLUSTER NODES shows this node with all slots: {nodes}")
        equal(c("CLUSTER", "SLOTS")[0][:2], [0, 16383], "CLUSTER SLOTS")
        equal(c.ask("SET", "a", "1"), "OK", "SET")
        equal(c.ask("GET", "a"), "1", "GET")
        equal(c.ask("READONLY"), "OK", "READONLY")
        equal(c.ask("READWRITE"), "OK", "READWRITE")
        equal(c.ask("ASKING"), "OK", "ASKING")
        looks_like_a_cluster(c)
        refuses(c)
        acl(server, c)
        check_error(c.ask("MODULE", "UNLOAD", "swim"), "ERR", "MODULE UNLOAD")
        equal(c.ask("GET", "a"), "1", "still serving")


if __name__ == "__main__":
    main()
