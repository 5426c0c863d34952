#!/usr/bin/python3
"""CLUSTER STATUS and CLUSTER EVENTS: what they say agrees with CLUSTER NODES and INFO, and what they foretell happens: who may
fail does so without an outage, who must not takes its slots along."""
import json
import os
import re
import subprocess
import time

import pytest

from harness import ROOT, Cluster, check, equal, main, say, settles, take_port, wait_until
from resp import RespError, tag_of

pytestmark = pytest.mark.module_only("of the module's own")

CONFIG = {"cluster-require-full-coverage": "no"}
OK, AT_RISK, DOWN, NO_ANSWER = range(4)


def status(server):
    return json.loads(server.call("CLUSTER", "STATUS", "JSON"))


def events(server, kind=None):
    return [e for e in json.loads(server.call("CLUSTER", "EVENTS", "JSON")) if kind in (None, e["event"])]


def address(server):
    return f"{server.host}:{server.port}"


def shell(*words, **environment):
    done = subprocess.run(
        [ROOT / "tools/status", *map(str, words)], capture_output=True, text=True, timeout=30, env={**os.environ, **environment}
    )  # fmt: skip
    return done.returncode, done.stdout, done.stderr


def must_not_fail(told):
    return {node for finding in told["findings"] if finding["level"] == "at-risk" for node in finding["nodes"]}


def serves(cluster, slot):
    """Somebody takes a write there."""
    for server in cluster.running():
        try:
            if server.ask("SET", f"{{{tag_of(slot)}}}", "v") == "OK":
                return True
        except OSError:
            pass
    return False


def agrees_with_other_views(cluster):
    """Each field with what CLUSTER NODES and CLUSTER INFO say, from a primary's and from a replica's side."""
    for asked in (cluster[0], cluster[-1]):
        told, nodes = status(asked), asked.nodes()
        equal(sum(len(shard["nodes"]) for shard in told["shards"]), len(nodes), "all nodes")
        for shard in told["shards"]:
            primary = next(n for n in nodes.values() if n.is_primary and f"{n.host}:{n.port}" == shard["primary"])
            equal(shard["slots"].split(",") if shard["slots"] else [], primary.line.split()[8:], "its slots")
            info = cluster.by_port(primary.port).cluster_info()
            voters = {voter["id"]: voter["role"] for voter in shard["voters"]}
            equal(",".join(i for i, role in voters.items() if role == "witness"), info["swim_shard_witnesses"], "witnesses")
            equal(list(voters.values()).count("data"), int(info["swim_shard_data_voters"]), "data voters")
            equal(shard["majority"], info["swim_shard_majority"] == "yes", "majority")
            if shard["slots"]:  # else nothing would be lost
                may_fail = shard["primary"] not in must_not_fail(told)
                equal(may_fail, info["swim_automatic_failover"] == "yes", f"{shard['primary']} may fail")
            for node in shard["nodes"]:
                view = nodes[node["id"]]
                equal(node["address"], f"{view.host}:{view.port}", "address")
                equal(node["role"] == "primary", view.is_primary, "role")
                equal(node["health"], "ok", "health")
                equal(node.get("serves", node.get("in_sync")), True, f"{node} serves or follows")
                check(0 < node["lease_ms"] <= 1000, f"lease of {node}")
    return told


def foretold_losses():
    """Three shards with replicas: everybody may fail, and a primary does. Its shard has nobody else then: the successor must not,
    and takes its slots along."""
    with Cluster(6, config=CONFIG).start() as cluster:
        cluster.create(replicas=1)
        told = settles(agrees_with_other_views, cluster)
        equal((told["verdict"], told["findings"], told["unowned_slots"]), ("ok", [], ""), "a healthy cluster")
        code, text, _ = shell(address(cluster[3]))
        equal(code, OK, text)
        say(text)
        for server in cluster:
            check(address(server) in text, f"{server} in {text}")

        (primary, replicas, slots), (other, *_), _ = cluster.shards()
        slot = slots[0]
        before = events(other, "failover")
        primary.kill()
        began = time.monotonic()
        wait_until(lambda: serves(cluster, slot), "service goes on, as was said")
        outage = time.monotonic() - began
        code, text, _ = shell(address(primary), address(other))  # those that answer
        check(code in (AT_RISK, DOWN), text)
        for server in (replicas[0], other):
            wait_until(lambda: len(events(server, "failover")) > len(before), f"{server} knows of the failover")
            last = events(server, "failover")[-1]
            equal((last["nodes"], last["from"]), ([address(replicas[0])], address(primary)), "who took over from whom")
            equal(last["cause"], "it had failed", "why")
            check(0 < last["outage_ms"] < (outage + 2) * 1000, f"{last['outage_ms']} ms, seen from outside {outage:.2f} s")
            wait_until(lambda: address(primary) in [n for e in events(server, "failed") for n in e["nodes"]], "who failed")

        def only_the_successor():
            told = status(other)
            return told["verdict"] == "at-risk" and must_not_fail(told) == {address(replicas[0])}

        wait_until(only_the_successor, "the lost votes went to others, and one server must not fail")
        finding = status(other)["findings"][0]
        check(address(primary) in finding["remedy"], f"what to start: {finding}")
        equal(replicas[0].cluster_info()["swim_automatic_failover"], "no: no replica is alive", "INFO says the same")
        code, text, _ = shell(address(other))
        equal(code, AT_RISK, text)
        say(text)

        replicas[0].kill()
        wait_until(lambda: status(other)["verdict"] == "down", "an outage, as was said")
        check(not serves(cluster, slot), "nobody serves it")
        code, text, _ = shell(address(other))
        equal(code, DOWN, text)
        say(text)
        say("\n".join(other.call("CLUSTER", "EVENTS")))

        replicas[0].start()
        primary.start()
        cluster.wait_ok()
        wait_until(lambda: status(other)["verdict"] == "ok", "and all is well again")
        wait_until(lambda: address(primary) in [n for e in events(other, "back") for n in e["nodes"]], "who is back")


def odd_clusters():
    """One shard without a replica, slots that nobody has, a server that hangs, one that joins and is forgotten."""
    with Cluster(4, config=CONFIG).start() as cluster:
        first, second, replica, empty = cluster
        cluster.create_small([first, second], [(replica, first)])
        wait_until(lambda: first.cluster_info()["swim_automatic_failover"] == "yes", "a third voter")
        equal(must_not_fail(status(empty)), {address(second)}, "who must not fail")
        check("add-node" in status(first)["findings"][0]["remedy"], "what to do")
        settles(agrees_with_other_views, cluster)

        second.call("CLUSTER", "DELSLOTSRANGE", 16000, 16383)
        wait_until(lambda: status(first)["unowned_slots"] == "16000-16383", "slots that nobody has")
        code, text, _ = shell(address(first))
        equal(code, DOWN, text)
        check("slots 16000-16383 are not assigned to any shard" in text, text)
        followed(cluster, status(empty)["findings"][0]["remedy"])
        wait_until(lambda: status(first)["verdict"] == "at-risk", "they are served again")

        # A primary that cannot save would otherwise hand over after a second.
        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        refused_writes(first, second)
        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "no")

        empty.stop()
        told = status(first)  # It answers although one server is silent.
        silent = next(n for shard in told["shards"] for n in shard["nodes"] if n["address"] == address(empty))
        check(not silent["answers"] or silent["health"] == "failed", f"it is shown as it is: {silent}")
        empty.cont()
        wait_until(lambda: all(n["answers"] for s in status(first)["shards"] for n in s["nodes"]), "it answers again")

        equal(first.call("CLUSTER", "FORGET", empty.id()), "OK", "FORGET")
        wait_until(lambda: [e for e in events(second, "forgotten") if address(empty) in e["nodes"]], "a node was forgotten")
        wait_until(lambda: shell(address(empty))[0] == DOWN, "it is alone")
        code, text, _ = shell(address(empty), address(first))
        equal(code, AT_RISK, f"the word of who was forgotten does not count: {text}")
        bad_questions(cluster)


def followed(cluster, remedy):
    """The commands of an advice, word by word."""
    commands = re.findall(r"valkey-cli -h (\S+) -p (\d+) ([^;()]+)", remedy)
    check(commands, f"no command in: {remedy}")
    for _, port, command in commands:
        say(f"{port}: {command}")
        equal(cluster.by_port(int(port)).call(*command.split()), "OK", command)


def fresh_servers():
    """What they are told helps: alone, after they have met, with keys of slots that nobody has, and when they form a cluster."""
    with Cluster(3, config=CONFIG).start() as cluster:
        first, second, third = cluster
        (told,) = status(first)["findings"]
        check(f"--cluster create {address(first)} <" in told["remedy"], told)
        check("RESET" not in told["remedy"], told)
        for server in (second, third):
            equal(server.call("CLUSTER", "MEET", first.host, first.port), "OK", "MEET")
        told = wait_until(lambda: [f for f in status(second)["findings"] if "ADDSLOTS" in f["remedy"]], "they have met", 30)
        followed(cluster, told[0]["remedy"])
        wait_until(lambda: status(third)["verdict"] == "at-risk", "all slots are served")
        owner, *others = sorted(cluster, key=lambda server: not server.nodes()[server.id()].ranges)
        slot = 12182  # of "foo"
        equal(owner.call("SET", "foo", "bar"), "OK", "SET")
        owner.call("CLUSTER", "DELSLOTS", slot, 5)
        told = wait_until(lambda: [f for f in status(others[0])["findings"] if f["cause"] == "unowned"], "slots that nobody has")
        followed(cluster, told[0]["remedy"])
        wait_until(lambda: owner.ask("GET", "foo") == "bar", "the key is served again")
        wait_until(lambda: status(others[0])["verdict"] == "at-risk", "all slots are served")
    with Cluster(3) as cluster:
        for server in cluster:
            server.config = {"swim.seeds": ",".join(map(address, cluster)), "swim.shards": 3, "swim.replicas": 0}
        cluster[0].start()
        told = status(cluster[0])["findings"]
        check("as soon as 3 servers see each other: start those" in told[0]["remedy"], told)
        for server in cluster[1:]:
            server.start()
        wait_until(lambda: status(cluster[0])["verdict"] == "at-risk", "they formed a cluster", 60)


def refused_writes(first, second):
    """Whatever the server has against them: another node names it, and the command that it names helps."""

    def refusal():
        return [f for f in status(second)["findings"] if f["cause"] == "writes-refused"]

    dump = first.folder / "dump.rdb"
    first.call("CONFIG", "SET", "save", "3600 1000000")
    for begin, code, repair in (
        (lambda: first.call("CONFIG", "SET", "maxmemory", 1), "OOM", lambda: None),
        (lambda: first.call("CONFIG", "SET", "min-replicas-to-write", 9), "NOREPLICAS", lambda: None),
        (lambda: (dump.unlink(missing_ok=True), dump.mkdir(), first.call("BGSAVE")), "MISCONF", dump.rmdir),
    ):
        begin()
        wait_until(lambda: str(first.ask("SET", "b", 1)).startswith(code), f"writes are refused: {code}")
        wait_until(refusal, f"status says so of {code}")
        (told,) = refusal()
        check(address(first) in told["remedy"].replace(" -p ", ":") and code in told["text"], told)
        equal(first.cluster_info()["swim_writes_refused"], code, "INFO says the same")
        repair()
        command = told["remedy"].partition("valkey-cli ")[2].partition(";")[0].replace("<bytes>", "1gb")
        say(f"{told['text']}. {told['remedy']}")
        equal(first.ask(*command.split()[4:]) in ("OK", "Background saving started"), True, command)
        wait_until(lambda: first.ask("SET", "b", 1) == "OK", "what it names helps")
        wait_until(lambda: not refusal(), "status says so")

    first.call("CONFIG", "SET", "maxclients", 1)
    (told,) = wait_until(refusal, "status says that it has no room for clients")
    check("refuses new clients" in told["text"], told)
    first.call("CONFIG", "SET", "maxclients", 1000)
    wait_until(lambda: not refusal(), "status says that it has room again")


def who_may_ask(server):
    """By either name, everywhere, whoever may run CLUSTER INFO."""
    for name in ("SWIM.STATUS", "swim.events"):
        check(isinstance(server.call(name, "JSON"), str) and isinstance(server.call(name), list), name)
        script = "return redis.call('{}')"
        check(isinstance(server.ask("EVAL", script.format(name), 0), RespError), f"{name} in a script")
        words = name.lower().replace("swim.", "CLUSTER', '")
        check(isinstance(server.call("EVAL", script.format(words), 0), list), f"{words} in a script")
    server.call("ACL", "SETUSER", "watcher", "on", ">pw", "-@all", "+cluster|info")
    server.call("ACL", "SETUSER", "reader", "on", ">pw", "-@all", "+get")
    for words in (["SWIM.STATUS"], ["CLUSTER", "EVENTS", "JSON"], ["SWIM.EVENTS", "3"], ["CLUSTER", "STATUS"]):
        for user, may in (("watcher", True), ("reader", False)):
            client = server.connect()
            client.ask("AUTH", user, "pw")
            answer = client.ask(*words)
            client.close()
            check(may != str(answer).startswith("NOPERM"), f"{words} of {user}: {answer}")
            check(may != isinstance(answer, RespError), f"{words} of {user}: {answer}")


def bad_questions(cluster):
    server = cluster[0]
    who_may_ask(server)
    for words in ("STATUS XML", "STATUS JSON x", "EVENTS 0", "EVENTS -1", "EVENTS 1 2", "EVENTS x"):
        answer = server.ask("CLUSTER", *words.split())
        check(isinstance(answer, RespError) and "syntax error" in str(answer), f"{words}: {answer}")
    equal(len(server.call("CLUSTER", "EVENTS", "1")), 1, "as many events as were asked for")
    server.call("MULTI")
    server.call("CLUSTER", "STATUS")
    text = server.call("EXEC")[0]
    check("No other server was queried" in str(text), f"in a transaction: {text}")
    code, _, error = shell("127.0.0.1:1")
    equal(code, NO_ANSWER, error)
    equal(shell("nonsense")[0], NO_ANSWER, "no address")
    equal(shell("--nonsense")[0], NO_ANSWER, "no option")
    server.call("CONFIG", "SET", "requirepass", "secret word")
    try:
        code, _, error = shell(address(server))
        check(code == NO_ANSWER and "NOAUTH" in error, error)
        equal(shell(address(server), VALKEYCLI_AUTH="secret word")[0], AT_RISK, "with a password")
        equal(shell(address(server), "-a", "secret word", "--json")[0], AT_RISK, "with a password")
    finally:
        server.disconnect()
        server.call("AUTH", "secret word")
        server.call("CONFIG", "SET", "requirepass", "")


def test_foretold_losses():
    foretold_losses()


def test_outage_of_a_restart():
    """Nobody saw the primary fail: it was back before its lease had ended. The outage began when it died all the same."""
    with Cluster(6, config=CONFIG | {"swim.keeper": "no", "swim.lease-ttl-ms": 2000}).start() as cluster:
        cluster.create(replicas=1)
        wait_until(lambda: status(cluster[0])["verdict"] == "ok", "all is well")
        (primary, (replica,), _), *_ = cluster.shards()
        killed = time.time()
        primary.kill()
        wait_until(lambda: replica.fields("INFO", "replication").get("master_link_status") != "up", "the link is lost")
        replica.call("CLUSTER", "INFO")  # a turn of its loop later
        noticed = time.time()
        primary.start()
        (told,) = wait_until(lambda: events(replica, "failover"), "a failover")
        began = (told["time_ms"] - told["outage_ms"]) / 1000
        check(killed - 1 < began < noticed + 0.05, f"killed at {killed}, noticed at {noticed}: {told}")


def test_odd_clusters():
    odd_clusters()


def test_who_was_forgotten():
    """It has the address that it had, also where its bus port tells nothing of it."""
    with Cluster(3, config=CONFIG) as cluster:
        for server in cluster:
            server.config = CONFIG | {"cluster-port": take_port(with_bus=False)}
        first, replica, other = cluster.start()
        equal(first.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383), "OK", "ADDSLOTSRANGE")
        for server in (replica, other):
            equal(server.call("CLUSTER", "MEET", first.host, first.port, first.config["cluster-port"]), "OK", "MEET")
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", first.id()) == "OK", "REPLICATE")
        wait_until(lambda: status(other)["verdict"] == "ok", "all is well")
        victim = first.id()

        def forgotten():
            return other.ask("CLUSTER", "FORGET", victim) and events(other, "forgotten")

        wait_until(forgotten, "its shard lets it go")
        (told,) = wait_until(lambda: events(replica, "failover"), "a failover")
        equal(told["from"], address(first), "whom it took over from")
        (told,) = events(other, "forgotten")
        equal(told["nodes"], [address(first)], "who was forgotten")


def small_shard():
    """One primary, one replica: each advice on the way from no third vote to a primary that is lost for good."""

    def advice(server, cause):
        found = wait_until(lambda: [f for f in status(server)["findings"] if f["cause"] == cause], f"{cause} at {server}")
        say(f"{found[0]['text']}: {found[0]['remedy']}")
        return found[0]["remedy"]

    with Cluster(3, config=CONFIG).start() as cluster:
        primary, replica, spare = cluster
        equal(primary.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383), "OK", "ADDSLOTSRANGE")
        equal(replica.call("CLUSTER", "MEET", primary.host, primary.port), "OK", "MEET")
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", primary.id()) == "OK", "REPLICATE")
        command = advice(replica, "no-witness").partition("valkey-cli ")[2].replace("<host:port>", address(spare))
        done = primary.cli(*command.split())
        equal(done.returncode, 0, done.stdout)
        wait_until(lambda: status(replica)["verdict"] == "ok", "the third vote")

        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        followed(cluster, advice(spare, "no-failover"))
        wait_until(lambda: status(spare)["verdict"] == "ok", "the replica may take over")

        replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        advice(spare, "no-failover")
        primary.kill()
        wait_until(lambda: status(spare)["verdict"] == "down", "nobody takes over")
        followed(cluster, advice(spare, "no-failover"))
        wait_until(lambda: replica.ask("SET", "a", 1) == "OK", "the replica serves what it has")

        replica.call("CONFIG", "SET", "swim.min-sync-replicas", 1)
        followed(cluster, advice(spare, "writes-refused"))
        wait_until(lambda: replica.ask("SET", "a", 1) == "OK", "it goes on without replicas")


@pytest.mark.smoke
def test_small_shard():
    small_shard()


def test_fresh_servers():
    fresh_servers()


if __name__ == "__main__":
    main()
