#!/usr/bin/python3
"""By default a shard of one primary and one replica has three witnesses, and two of its five voters may be lost at the same
moment: its replica and a witness, which the primary does not notice; the primary and a witness, whom the replica replaces. No
host and no zone has most voters of a shard. Without a keeper a kill is the loss of a machine."""
import json
import time

import pytest

from clusters import new_primary, survives_a_loss
from faults import witnesses_of
from harness import Cluster, Writer, check, equal, main, missing_keys, say, wait_until

pytestmark = pytest.mark.module_only("a native shard has no voters of its own")

CONFIG = {"swim.keeper": "no"}


def test_two_voters_at_once():
    with Cluster(6, config=CONFIG).start() as cluster:
        cluster.create(replicas=1)

        def whole():
            return all(len(witnesses_of(cluster, primary)) == 3 for primary, _, _ in cluster.shards())

        wait_until(whole, "three witnesses for every shard", 60)
        cluster.wait_replicated()
        primary, (replica,), slots = cluster.shards()[0]
        writer = Writer(cluster.addresses, slots[::37], name="two")
        writer.start()
        wait_until(lambda: len(writer.confirmed) >= 200, "confirmed writes before the kill")

        primaries = [p for p, _, _ in cluster.shards()]
        witness = next(w for w in witnesses_of(cluster, primary) if w not in primaries)
        lapses = primary.log().count("lease lost")
        cluster.kill([replica, witness])
        time.sleep(3)  # three leases
        before = writer.writes
        wait_until(lambda: writer.writes > before + 100, "writes go on")
        equal(primary.log().count("lease lost"), lapses, "lapses of the primary's lease")
        replica.start()
        witness.start()
        cluster.wait_ok()
        wait_until(whole, "three witnesses again", 60)
        cluster.wait_replicated()
        wait_until(lambda: survives_a_loss(primary), f"{replica} may take over")

        witness = next(w for w in witnesses_of(cluster, primary) if w not in primaries)
        killed_at = time.monotonic()
        cluster.kill([primary, witness])
        check(new_primary(cluster, slots, primary) == replica, f"{replica} took over")
        say(f"{primary} and {witness} -> {replica}, {wait_until(lambda: writer.outage_since(killed_at), 'writes go on', 60)}")
        primary.start()
        witness.start()
        cluster.wait_ok()
        writer.finish()
        equal(missing_keys(cluster.addresses, writer.confirmed), [], "confirmed keys that are lost")


def status(server):
    return json.loads(server.call("SWIM.STATUS", "JSON"))


def test_each_host_and_each_zone():
    """Zone c has the most servers to spare, and one of its hosts has two of a shard's three."""
    cluster = Cluster(7)
    for server, host in zip(cluster, (1, 3, 2, 3, 1, 4, 4)):
        server.host = f"127.0.39.{host}"
        server.config = CONFIG | {"availability-zone": "abcc"[host - 1]}
    with cluster.start():
        cluster.create_small(cluster[:2], [(cluster[2], cluster[0]), (cluster[3], cluster[1]), (cluster[4], cluster[1])])

        def is_safe():
            told = status(cluster[0])
            causes = {finding["cause"] for finding in told["findings"]} - {"no-tcp"}  # is said of some that were just restarted
            return not causes and all(len(shard["voters"]) == 5 for shard in told["shards"] if shard["slots"])

        def is_served(key):
            return any(server.ask("SET", key, 1) == "OK" for server in cluster.running())

        hosts = [[s for s in cluster if s.host == host] for host in sorted({s.host for s in cluster})]
        for lost in (*hosts, hosts[2] + hosts[3]):  # zones a and b are one host each
            wait_until(is_safe, "five voters for both shards, and no finding", 60)
            say(f"{lost} are lost")
            cluster.kill(lost)
            time.sleep(1)  # no lease from before is left
            wait_until(lambda: is_served("b") and is_served("a"), f"both shards serve without {lost}", 60)
            for server in lost:
                server.start()
            cluster.wait_ok()

        say("zone b becomes a part of c: no choice of voters is safe any more")
        cluster[2].call("CONFIG", "SET", "availability-zone", "c")

        def is_told():
            return "lose the quorum: add an empty server in a third zone" in str(status(cluster[0])["findings"])

        wait_until(is_told, "SWIM.STATUS asks for a third zone", 60)


if __name__ == "__main__":
    main()
