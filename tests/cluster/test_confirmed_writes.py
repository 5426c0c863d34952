#!/usr/bin/python3
"""A reply that leaves only when no failover can lose what it tells (swim.min-sync-replicas, CLIENT CAPA confirmed-writes).
--rounds N: so many more rounds of faults."""
import random
import time
from threading import Thread

import pytest

import faults
from clusters import Cluster
from faults import NODE_THREAD
from harness import HOST, LIMIT_FACTOR, MODULE, VERSION, Server, check, equal, main, new_folder, say
from harness import wait_until
from history import read_too_little
from network import Network
from processes import spawn
from resp import RespError, tag_of
from resp3 import Client as Resp3
from rounds import ROUNDS, SEED, Round, Tally
from thread_stop import stopped_thread

pytestmark = [pytest.mark.module_only("only of the module's"), pytest.mark.also_on("8.0")]

# A shard of two that has lost one goes on.
CONFIRMED = ("min-sync-replicas", 1, "sync-shortage-refuses", "no")


def confirmed(server, **words):
    connection = server.connect(**words)
    equal(connection.call("CLIENT", "CAPA", "confirmed-writes"), "OK", "CLIENT CAPA")
    return connection


def pair(modules=()):
    """Three shards with a replica each; the first one and a key of its."""
    cluster = Cluster(6)
    for server in cluster:
        server.modules += modules
    cluster.start()
    cluster.create(replicas=1)
    cluster.wait_replicated()
    primary, (replica,), slots = cluster.shards()[0]
    return cluster, primary, replica, "{" + tag_of(slots[0]) + "}"


@pytest.mark.smoke
def test_every_form_of_a_write():
    cluster, primary, replica, key = pair()
    with cluster:
        for time_of_it in (1, 2):
            client = confirmed(primary, timeout_s=10)
            equal(client.call("SET", key, "a"), "OK", "SET")
            equal(client.call("GET", key), "a", "GET")
            equal(client.call("EVAL", "return redis.call('APPEND', KEYS[1], 'b')", 1, key), 2, "EVAL")
            client.call("MULTI")
            client.call("APPEND", key, "c")
            client.call("GET", key)
            equal(client.call("EXEC"), [3, "abc"], "EXEC")
            equal(client.call("RPUSH", key + "list", "x"), 1, "RPUSH")
            equal(client.call("BLPOP", key + "list", 0), [key + "list", "x"], "BLPOP")
            equal(client.call("WAIT", 1, 0), 1, "WAIT")
            equal(client.pipeline([["INCR", key + "n"]] * 50)[-1], 50 * time_of_it, "a pipeline in order")
            replies = [replica.connect().pipeline([["READONLY"], ["GET", key]])[1]]
            equal(replies, ["abc"], "the replica has it")
            equal(client.call("CLIENT", "CAPA", "unconfirmed-writes"), "OK", "CLIENT CAPA")
            equal(client.call("WATCH", key), "OK", "WATCH")
            client.call("UNWATCH")
            client.close()


def test_who_cannot_wait():
    """A connection with subscriptions, from 8.1 on: nothing runs. And at a replica nobody has to."""
    cluster, primary, replica, key = pair()
    with cluster:
        for server in primary, replica:
            server.call("CONFIG", "SET", "swim.min-sync-replicas", 1)
        equal(primary.connect().call("XADD", key, "1-1", "name", "value"), "1-1", "XADD")
        reader = replica.connect()
        reader.call("READONLY")
        equal(reader.call("XREAD", "BLOCK", 1000, "STREAMS", key, 0), [[key, [["1-1", ["name", "value"]]]]], "XREAD")
        subscriber = Resp3(primary.port)
        subscriber("HELLO", 3)
        subscriber("SUBSCRIBE", "channel")
        equal(subscriber("WAIT", 1, 5000), 1, "WAIT")
        for command in ["SET", key + "n", 1], ["EVAL", "return redis.call('SET', KEYS[1], 1)", 1, key + "n"]:
            subscriber("MULTI")
            subscriber(*command)
            answer = str(subscriber.ask("EXEC"))
            if VERSION == "8.0":
                equal(answer, "['OK']", "EXEC")
            else:
                check(answer.startswith("EXECABORT"), f"EXEC of {command}: {answer}")
                equal(primary.call("EXISTS", key + "n"), 0, "it has run")


def test_writes_that_tell_nobody():
    """Without a notification of their key: consumer groups, and commands of other modules."""
    cluster, primary, _, key = pair(modules=[MODULE.parent / "other_module.so"])
    with cluster:
        client = confirmed(primary, timeout_s=10)
        for write in (
            ["XADD", key, "1-1", "name", "value"],
            ["XGROUP", "CREATE", key, "group", 0],
            ["XREADGROUP", "GROUP", "group", "one", "STREAMS", key, ">"],
            ["XCLAIM", key, "group", "two", 0, "1-1"],
            ["XAUTOCLAIM", key, "group", "one", 0, 0],
            ["XACK", key, "group", "1-1"],
            ["SET", key + "text", "abc"],
            ["DOC.FILL", key + "text", "z"],
        ):
            before = int(primary.fields("INFO", "swim")["swim_confirmations"])
            client.call(*write)
            equal(int(primary.fields("INFO", "swim")["swim_confirmations"]), before + 1, f"{write} waits for the replica")


def test_who_only_reads_along():
    """valkey-cli --replica gets the stream, and says nothing of it."""
    cluster, primary, _, key = pair()
    with cluster:
        equal(confirmed(primary, timeout_s=10).call("SET", key, "1"), "OK", "SET")
        command = [primary.program("valkey-cli"), "-p", str(primary.port), "--replica"]
        reader = spawn(command, primary.folder / "reader.log", primary.folder)
        wait_until(lambda: "state=online" in primary.replication()["slave1"], "it reads along")
        equal(confirmed(primary, timeout_s=10).call("SET", key, "2"), "OK", "SET")
        reader.kill()


def test_a_follower_from_outside():
    """WAIT counts it, as natively. It keeps nothing for a failover, whatever address it tells."""
    cluster, primary, replica, key = pair()
    with cluster:
        told = {"cluster-enabled": "no", "replicaof": f"{HOST} {primary.port}", "replica-announce-port": replica.port}
        follower = Server(new_folder(), "follower", config=told, native=True).start()
        client, writer = primary.connect(timeout_s=30), confirmed(primary, timeout_s=30)

        def waits_for(count):
            client.call("SET", key, "1")
            return client.call("WAIT", count, 1000) >= count

        wait_until(lambda: waits_for(2), "WAIT for the replica and the follower")
        replica.stop()
        writer.send(["SET", key, "2"])
        wait_until(lambda: follower.call("GET", key) == "2", "the follower has it")
        equal(primary.fields("INFO", "swim")["swim_confirmations_waiting"], "1", "who waits for the replica")
        replica.cont()
        equal(writer.read(), "OK", "it was held until the replica had it")
        replica.kill()
        wait_until(lambda: waits_for(1), "WAIT for the follower alone")


def test_reads_after_a_failover():
    """Its successor is alone, and has what was confirmed."""
    cluster, primary, replica, key = pair()
    with cluster:
        for server in primary, replica:
            server.call("CONFIG", "SET", "swim.min-sync-replicas", 1)
        equal(primary.connect(timeout_s=10).call("SET", key, "1"), "OK", "SET")
        primary.kill()
        wait_until(lambda: replica.ask("GET", key) == "1", "it is read")

        def is_refused():  # the first may run before the lost one is off the list, and is not confirmed
            reply = str(replica.connect(timeout_s=10).ask("SET", key, "2"))
            check(reply != "OK", "nothing is confirmed without a replica")
            return reply.startswith("NOREPLICAS")

        wait_until(is_refused, "writes wait for a replica")


def test_a_replica_that_is_late():
    cluster, primary, replica, key = pair()
    with cluster:
        client, plain = confirmed(primary, timeout_s=10), primary.connect()
        equal(client.call("SET", key, "1"), "OK", "SET")
        replica.stop()
        client.send(["SET", key, "2"])
        wait_until(lambda: plain.call("GET", key) == "2", "it has run")
        equal(primary.fields("INFO", "swim")["swim_confirmations_waiting"], "1", "who waits")
        replica.cont()
        equal(client.read(), "OK", "it was held until the replica had it")


def test_without_replicas():
    cluster, primary, replica, key = pair()
    with cluster:
        client = confirmed(primary, timeout_s=20)
        equal(client.call("SET", key, "1"), "OK", "SET")
        replica.kill()
        first = client.ask("SET", key, "2")
        check(str(first).startswith(("UNCONFIRMED", "NOREPLICAS")), f"not confirmed: {first}")
        client = confirmed(primary, timeout_s=20)  # from 9.0 on the old one has ended with that
        wait_until(lambda: str(client.ask("SET", key, "3")).startswith("NOREPLICAS"), "refused before it runs")
        check(primary.call("GET", key) != "3", "it did not run")
        equal([client.call("MULTI"), client.call("SET", key, "3")], ["OK", "QUEUED"], "a transaction")
        reason = "EXECABORT Transaction discarded because of: NOREPLICAS "
        check(str(client.ask("EXEC")).startswith(reason), "EXEC is refused")
        equal(str(client.ask("EXEC")), "ERR EXEC without MULTI", "and the transaction is over")
        primary.call("CONFIG", "SET", "swim.min-sync-replicas", 1)
        told = "DOWN: writes are refused."
        wait_until(lambda: cluster.shards()[1][0].call("SWIM.STATUS")[0] == told, "everybody says so")
        primary.call("CONFIG", "SET", "swim.sync-shortage-refuses", "no")
        wait_until(lambda: client.ask("SET", key, "4") == "OK", "it goes on with those that are there")
        primary.call("CONFIG", "SET", "swim.sync-shortage-refuses", "yes")
        replica.start()
        wait_until(lambda: client.ask("SET", key, "5") == "OK", "the replica is back", 30)


def test_slots_that_move_to_a_shard_without_replicas():
    cluster, primary, _, key = pair()
    with cluster:
        target, (replica,), _ = cluster.shards()[1]
        primary.call("SET", key, "1")
        equal(primary.connect().call("WAIT", 1, 5000), 1, "WAIT")
        replica.kill()
        chosen = ("--cluster-from", primary.id(), "--cluster-to", target.id(), "--cluster-slots", "2", "--cluster-yes")
        moved = primary.cli("--cluster", "reshard", f"127.0.0.1:{primary.port}", *chosen)
        check(moved.returncode == 0, moved.stdout)
        equal(target.call("GET", key), "1", "it has arrived")


def client_unblock(primary, _, clients):
    for client in clients:
        primary.call("CLIENT", "UNBLOCK", client, "ERROR")


def planned_failover(_, replica, __):
    equal(replica.call("CLUSTER", "FAILOVER"), "OK", "CLUSTER FAILOVER")


def lease_that_ends_while_commands_run(primary, *_):
    primary.connect().send(["SET", "late", "1"], ["DEBUG", "SLEEP", "2.5"])


def test_waits_that_the_server_ends():
    """Commands have run and their replies wait for a replica that hangs when the server ends the wait: nobody reads that nothing
    happened."""
    with Cluster(3, module_arguments=("core-stall-limit-ms", 500)).start() as cluster:
        cluster.create_small(cluster[:1], [(cluster[1], cluster[0]), (cluster[2], cluster[0])])
        for end in client_unblock, planned_failover, lease_that_ends_while_commands_run:
            cluster.wait_ok()
            primary, (replica, hangs), _ = cluster.shards()[0]
            plain, client, name = primary.connect(), confirmed(primary), end.__name__
            wait_until(lambda: client.ask("SET", name, 1) == "OK" and in_sync(primary) == 2, "both replicas are in sync")
            blocked = [["BLPOP", name + "1", 0], ["BLMOVE", f"{{{name}2}}", f"{{{name}2}}to", "LEFT", "LEFT", 0]]
            others = [["INCR", name + "3"], ["EVAL", "return redis.call('INCR', KEYS[1])", 1, name + "4"]]
            clients = [confirmed(primary, timeout_s=20) for _ in blocked + others]
            ids = [client.call("CLIENT", "ID") for client in clients]
            for client, words in zip(clients, blocked):
                client.send(words)
            wait_until(lambda: primary.fields("INFO", "clients")["blocked_clients"] == "2", "they wait")
            hangs.call("CLIENT", "PAUSE", 900, "ALL")
            plain.pipeline([["RPUSH", words[1], "item"] for words in blocked])
            for client, words in zip(clients[2:], others):
                client.send(words)
            keys = [blocked[0][1], blocked[1][1], others[0][1], others[1][3]]
            wait_until(lambda: plain.pipeline(["EXISTS", key] for key in keys) == [0, 0, 1, 1], "they have run", every_s=0.001)
            end(primary, replica, ids)
            told = [reply_or_end(client) for client in clients]
            say(f"{name}: {told}")
            wrong = [text for text in told if isinstance(text, RespError) and not str(text).startswith("UNCONFIRMED")]
            equal(wrong, [], f"{name}: told to clients whose commands have run")


def in_sync(server):
    return int(server.cluster_info()["swim_in_sync_replicas"])


def reply_or_end(client):
    try:
        return client.read()
    except OSError as end:
        return type(end).__name__


def test_two_of_two_in_turn():
    """Who uses WAIT is promised nothing while the replica is away: it takes over as soon as it has come back."""
    cluster, primary, replica, key = pair()
    with cluster:
        client = primary.connect(timeout_s=10)
        client.call("SET", key, "1")
        equal(client.call("WAIT", 1, 5000), 1, "WAIT")
        replica.kill()
        client.call("SET", key, "2")
        equal(client.call("WAIT", 1, 3000), 0, "WAIT without it")
        replica.start()
        cluster.wait_ok()
        client.call("SET", key, "3")
        equal(client.call("WAIT", 1, 5000), 1, "WAIT after its return")
        primary.kill()
        wait_until(lambda: replica.ask("GET", key) == "3", "it took over", 30)


def test_who_was_held_by_a_coming_primary():
    """It is answered as by any primary: when the replica has what was written."""
    cluster, primary, replica, key = pair()
    with cluster:
        primary.call("RPUSH", key + "list", *"x" * 3000)
        forms = [
            [["SET", key, "x"]],
            [["EVAL", "return redis.call('APPEND', KEYS[1], 'x')", 1, key + "script"]],
            [["MULTI"], ["APPEND", key + "transaction", "x"], ["EXEC"]],
            [["BLMOVE", key + "list", key + "moved", "LEFT", "LEFT", 0]],
        ]

        def write(form, old, new):
            """At the primary until it hands over, then at its successor."""
            while not isinstance(old.pipeline(form)[-1], RespError):
                pass
            while isinstance(new.pipeline(form)[-1], RespError):
                pass

        for old, new in [(primary, replica), (replica, primary)] * 2:
            wait_until(lambda n=new: n.replication().get("master_link_status") == "up", "it follows")
            before = int(new.fields("INFO", "swim")["swim_confirmations"])
            connections = [(old.connect(timeout_s=30), confirmed(new, timeout_s=30)) for _ in forms * 5]
            writers = [Thread(target=write, args=(f, *c), daemon=True) for f, c in zip(forms * 5, connections)]
            for writer in writers:
                writer.start()
            equal(new.call("CLUSTER", "FAILOVER"), "OK", "CLUSTER FAILOVER")
            for writer in writers:
                writer.join()
            told = int(new.fields("INFO", "swim")["swim_confirmations"]) - before
            equal(told, len(writers), "clients that were answered when the replica had what they wrote")


def test_a_lease_that_ends_while_a_write_runs():
    """It is renewed at once, and the fence has made the server a replica: it answers, and is primary again."""
    cluster, primary, _, key = pair()
    with cluster:
        others = [server for server in cluster if server != primary]
        crowd = [primary.connect() for _ in range(200)]  # the fence takes a moment to look at them
        for one in crowd:
            one.call("CLIENT", "SETNAME", "x" * 2000)
        for _ in range(3):
            client, write_ends = confirmed(primary, timeout_s=30), time.monotonic() + 0.42
            client.send(["MULTI"], ["SET", key, "x"], ["DEBUG", "SLEEP", 0.42], ["EXEC"])
            with stopped_thread(primary.pid, NODE_THREAD):
                time.sleep(0.3)  # longer than it may, so that it gives the lease up
                for server in others:
                    server.stop()
            time.sleep(max(0, write_ends + 0.02 - time.monotonic()))
            for server in others:
                server.cont()
            equal(primary.connect(timeout_s=5 * LIMIT_FACTOR).call("PING"), "PONG", "PING")
            wait_until(lambda: primary.call("GET", key) == "x", "it serves")


def fault_rounds(title, chosen, count):
    rng, tally = random.Random(SEED), Tally(title)
    with Network(6, module_arguments=CONFIRMED).start() as network:
        network.create(replicas=1)
        for number in range(count + ROUNDS):
            fault = chosen[number % len(chosen)]
            this = Round(network, rng.choice(network.shards()), rng, crowd=2, readers=2).start()
            time.sleep(0.3)
            fault(this, network, rng)
            result = this.finish()
            tally.add(result, fault.__name__)
            equal(result["lost_unconfirmed"], 0, f"acknowledged writes that were lost: {result['examples']}")
            equal(read_too_little(this.history)[:3], [], "reads that are not linearizable")
    tally.end()


@pytest.mark.namespaces
def test_killed_primaries():
    fault_rounds("confirmed, primaries killed", [faults.kill_primary], 4)


@pytest.mark.namespaces
def test_other_faults():
    fault_rounds(
        "confirmed, other faults",
        [faults.isolate_primary, faults.stop_primary, faults.replica_hears_nothing, faults.kill_primary_and_restart_at_once],
        4,
    )  # fmt: skip


if __name__ == "__main__":
    main()
