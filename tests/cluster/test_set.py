#!/usr/bin/python3
"""One data set (swim.slots no) as its clients see it: a plain primary with a replica, until the primary changes."""
import subprocess
import time

import pytest

from harness import ROOT, RespError, Server, check, equal, main, new_folder, wait_until
from sets import DataSet
from test_metrics import Metrics, name_of

pytestmark = pytest.mark.also_on("8")

AT_PRIMARY = """
SET heard 1; WAIT 1 0
MSET a 1 b 2 c 3; MGET a b c; RENAME a b; SADD s 1; SUNIONSTORE u s t; RPUSH l 2 1; SORT l BY w_* GET # GET o_*; DEL b u
SELECT 3; SET k three; COPY k j DB 5; MOVE k 4; EXISTS k; SWAPDB 4 0; SELECT 0; GET k; DBSIZE; SCAN 0; KEYS *
SELECT 99; CONFIG GET databases
MULTI; SET x 1; SELECT 2; SET y 2; CLIENT SETNAME n; PUBLISH c m; EXEC; GET y; CLIENT GETNAME
WATCH x y; MULTI; INCR x; INCR y; EXEC; MULTI; NOSUCH; EXEC; MULTI; MULTI; DISCARD; EXEC; MULTI x; SET x 1
EVAL return{redis.call('SET','p',1),redis.call('SELECT',6),redis.call('MSET','q',1,'r',2),redis.call('PUBLISH','c','m')} 0
EVAL return{KEYS[1],KEYS[2]} 2 a b; EVAL return(redis.pcall('CLUSTER','INFO')) 0
RPUSH m 1; BLPOP n m 1; BLPOP n m 0.01; SPUBLISH c m; WAIT 1 0
ASKING; READONLY; CLUSTER INFO; CLUSTER SLOTS; CONFIG GET cluster-enabled
FAILOVER ABORT; FAILOVER X; FAILOVER TIMEOUT 0; FAILOVER TIMEOUT x; FAILOVER FORCE; FAILOVER TO 127.0.0.1 1; SSUBSCRIBE a b
"""
AT_REPLICA = """
MGET k x; SELECT 6; MGET q r; EVAL_RO return(redis.call('GET','q')) 0; PUBLISH c m; MULTI; GET q; EXEC; FAILOVER
SET a 1
MULTI; SET a 1
EVAL return(redis.pcall('SET','q',1)) 0
"""


def whole():
    data_set = DataSet().start()
    return data_set, data_set.primary(), data_set.replicas()[0]


def replies(server, line):
    client = server.connect(30)
    return [repr(reply) for reply in client.pipeline(command.split() for command in line.split(";"))]


def ends_without_answer(client):
    client.settimeout(30)
    try:
        return f"answered {client.read()!r}"
    except TimeoutError:
        return "still open"
    except OSError:
        return True


@pytest.mark.smoke
def test_commands_are_those_of_a_plain_server():
    data_set, primary, replica = whole()
    folder, plain = new_folder(), {"cluster-enabled": "no"}
    first = Server(folder, "primary", native=True, config=plain).start()
    second = Server(folder, "replica", native=True, config=plain | {"replicaof": f"{first.host} {first.port}"}).start()
    wait_until(lambda: second.replication()["master_link_status"] == "up", "the plain replica follows")
    for script, ours, theirs in (AT_PRIMARY, primary, first), (AT_REPLICA, replica, second):
        data_set.wait_replicated()
        for line in script.strip().splitlines():
            equal(replies(ours, line), replies(theirs, line), line)
        equal(ours.call("DEBUG", "DIGEST"), theirs.call("DEBUG", "DIGEST"), "the data")
        for name in "server_mode", "cluster_enabled", "role":
            equal(ours.fields("INFO")[name], theirs.fields("INFO")[name], name)
        check("standalone" in ours.call("HELLO", 2), "HELLO says standalone")
    check("FAILOVER at the primary" in str(replica.ask("REPLICAOF", "NO", "ONE")), "REPLICAOF names what to do instead")
    check("CLUSTER ENABLE" in str(primary.ask("SWIM.CLUSTER", "DELSLOTS", 1)), "slots stay as they are")


def test_an_arbiter_is_no_primary():
    data_set, primary, _ = whole()
    arbiter = data_set.arbiters[0]
    equal((arbiter.role(), arbiter.call("ROLE")), ("arbiter", ["arbiter"]), "its role")
    for command in "SET a 1", "GET a", "SUBSCRIBE c", "CLUSTER ADDSLOTSRANGE 0 16383", "CLUSTER REPLICATE " + "0" * 40:
        check("arbiter" in replies(arbiter, command)[0], f"{command} is refused with the reason")
    status = subprocess.run([ROOT / "tools/status", name_of(primary)], capture_output=True, text=True)
    check(status.returncode == 0 and f"{arbiter.port}  arbiter" in status.stdout, str(status))
    with Metrics(name_of(arbiter)) as metrics:
        equal({name: value for name, (value, _) in metrics.read()["primary"].items()},
              {name_of(server): server is primary for server in data_set.all}, "the metric primary")


def test_who_steps_down_ends_its_connections():
    data_set, primary, replica = whole()
    idle, listens, waits, paused = clients = [primary.connect() for _ in range(4)]
    idle.call("PING")
    listens.call("SUBSCRIBE", "c")
    waits.send(["BLPOP", "nothing", 0])
    wait_until(lambda: primary.fields("INFO", "clients")["blocked_clients"] == "1", "it waits")
    primary.call("CLIENT", "PAUSE", 60000, "WRITE")
    paused.send(["SET", "never", 1])
    equal(primary.call("FAILOVER", "TO", replica.host, replica.port), "OK", "FAILOVER")
    equal([ends_without_answer(client) for client in clients], [True] * 4, "its clients")
    equal(data_set.primary(other_than=primary), replica, "the primary")
    primary.connect().call("CLIENT", "UNPAUSE")
    data_set.wait_whole()
    equal([s.call("GET", "never") for s in data_set.servers], [None, None], "what was put off")
    primary.call("CONFIG", "SET", "replica-read-only", "no")
    for command in "SET never 1", "EVAL return(redis.pcall('SET','never',1)) 0":
        check("READONLY" in replies(primary, command)[0], "a former primary takes no write, whatever its settings")


def test_held_commands_run_after_an_abort():
    data_set, primary, replica = whole()
    replica.call("CLIENT", "PAUSE", 60000, "WRITE")  # it cannot catch up
    primary.call("SET", "behind", 1)
    clients = [primary.connect(30) for _ in range(4)]
    for client in clients:
        client.call("SELECT", 7)
    clients[3].pipeline([["MULTI"], ["INCR", "held"]])
    primary.call("FAILOVER")
    wait_until(lambda: "writes are held" in primary.log(), "writes are held")
    equal(primary.replication()["master_failover_state"], "waiting-for-sync", "INFO")
    clients[0].send(["INCR", "held"])
    clients[1].send(["EVAL", "return redis.call('INCR', 'held')", 0])
    clients[2].pipeline([["MULTI"], ["INCR", "held"], ["SET", "other", 1]])
    for client in clients[2:]:
        client.send(["EXEC"])
    equal(ends_without_answer(clients[3]), True, "a transaction of the server's cannot wait")
    wait_until(lambda: primary.fields("INFO", "swim")["swim_clients_held"] == "3", "the others do")
    equal(primary.call("FAILOVER", "ABORT"), "OK", "ABORT")
    equal(sorted([clients[0].read(), clients[1].read(), clients[2].read()[0]]), [1, 2, 3], "what was held")
    replica.call("CLIENT", "UNPAUSE")
    data_set.wait_replicated()
    equal(replies(replica, "SELECT 7; GET held")[1], "'3'", "in the clients' database")
    primary.stop()  # and loses its lease, while the replica still asks
    for server in replica, *data_set.arbiters:
        server.stop()
    time.sleep(1.2)
    for server in data_set.all:
        server.cont()
    wait_until(lambda: "timed out" in replica.log() or replica.role() == "master", "the replica asks no more")
    equal(primary.log().count("writes are held"), 1, "hand-overs that began")


def test_confirmed_writes_in_every_database():
    data_set, primary, replica = whole()
    client = primary.connect(30)
    client.pipeline([["CLIENT", "CAPA", "confirmed-writes"], ["SELECT", 8]])
    wait_until(lambda: client.call("SET", "a", 0), "writes are confirmed")
    commands = "SET a 1; MSET b 1 c 1; MULTI; INCR d; INCR e; EXEC; EVAL redis.call('SET','f',1) 0;"
    commands += "RPUSH l 1; BLPOP k l 0; SWAPDB 8 9"
    before = int(primary.fields("INFO", "swim")["swim_confirmations"])
    for command in commands.split(";"):
        client.call(*command.split())
    check(int(primary.fields("INFO", "swim")["swim_confirmations"]) >= before + 7, "each of them waited")
    primary.kill()
    equal(data_set.primary(), replica, "the primary")
    equal(replies(replica, "SELECT 9; MGET a b c d e f; EXISTS l")[1:], [repr(["1"] * 6), "0"], "what was confirmed")


def test_a_primary_without_its_lease_serves_nobody():
    data_set, primary, replica = whole()
    listens = primary.connect()
    listens.call("SUBSCRIBE", "c")
    others = [replica, *data_set.arbiters]
    for server in others:
        server.stop()
    try:
        equal(ends_without_answer(listens), True, "a subscriber")
        time.sleep(1)  # who gave its lease up after a stall takes it again, until the others' support has run out
        primary.disconnect()
        check(primary.role() in ("none", "slave"), "load balancers find no primary")
        codes = {"SET a 1": "READONLY", "EVAL return 0": "READONLY", "GET a": "MASTERDOWN", "SUBSCRIBE c": "MASTERDOWN"}
        for command, code in codes.items():
            client = primary.connect()
            reply = client.ask(*command.split())
            check(isinstance(reply, RespError) and str(reply).startswith(code), f"{command}: {reply}")
            equal(ends_without_answer(client), True, "behind it")
    finally:
        for server in others:
            server.cont()


def test_what_a_pause_put_off_is_not_answered_late():
    data_set, primary, replica = whole()
    clients = [primary.connect() for _ in range(2)]
    primary.call("SET", "late", "old")
    primary.call("CLIENT", "PAUSE", 1000, "ALL")
    clients[0].send(["GET", "late"])
    clients[1].send(["SWAPDB", 0, 1])
    clients[0].answers_within(0.1)
    primary.stop()
    in_time = [client.answers_within(0.1) for client in clients]  # on a machine that stalled
    try:
        data_set.primary(other_than=primary).call("SET", "late", "new")
    finally:
        primary.cont()
    for client, answered in zip(clients, in_time):
        outcome = answered or ends_without_answer(client)
        check(outcome is True or "RespError" in outcome, outcome)


def test_what_a_replica_put_off_does_not_run_at_the_primary_that_it_becomes():
    data_set, primary, replica = whole()
    script, transaction = replica.connect(), replica.connect()
    write = ["EVAL", "return redis.call('INCR', 'a')", 0]
    time.sleep(1.2)  # a new replica ends the connections of writers for a second
    transaction.pipeline([["MULTI"], write])
    replica.call("CLIENT", "PAUSE", 60000, "WRITE")
    script.send(write)
    transaction.send(["EXEC"])
    wait_until(lambda: int(replica.fields("INFO", "clients")["blocked_clients"]) >= 2, "both are put off")
    primary.kill()
    data_set.primary().call("CLIENT", "UNPAUSE")
    equal([ends_without_answer(script), ends_without_answer(transaction), replica.call("GET", "a")], [True, True, None], "they")


if __name__ == "__main__":
    main()
