#!/usr/bin/python3
"""swim.adaptive-lease on real servers: leases get short, a primary that is cut off then has ended before its successor begins,
and a stall makes them long again. How soon is for the scenarios `short_lease*` and for bench/failover.py."""
import random
import time

import pytest

from harness import check, main, say, wait_until
from network import Network
from rounds import SEED, Round, Tally

pytestmark = [pytest.mark.module_only("natively there are no leases"), pytest.mark.namespaces]

LEASE_MS = 5000  # It shortens while delays stay below a seventh of this, which holds on a busy machine too.


def lease_ms(server):
    return int(server.fields("INFO", "swim")["swim_lease_ms"])


def short_one(network):
    """A shard whose primary and replica both have short leases, if there is one."""
    for shard in network.shards():
        lengths = [lease_ms(server) for server in (shard[0], *shard[1])]
        check(all(LEASE_MS // 4 <= length <= LEASE_MS for length in lengths), f"leases of {lengths} ms")
        if max(lengths) < LEASE_MS:
            return shard
    return None


@pytest.mark.smoke
def test_leases_follow_the_members():
    with Network(6, config={"swim.adaptive-lease": "yes", "swim.lease-ttl-ms": LEASE_MS}).start() as network:
        network.create(replicas=1)
        # After a stall, leases stay long for up to ten minutes.
        shard = wait_until(lambda: short_one(network), "a shard shortens its lease", 720, every_s=0.5)
        others = [other for other in network.shards() if other[0] is not shard[0]]
        this = Round(network, shard, random.Random(SEED), beside=shard[0]).start()
        say(f"{shard[0]} is cut off with a lease of {lease_ms(shard[0])} ms")
        this.wait_for_successor(network.isolate(shard[0]))
        network.heal()
        tally = Tally("a primary with a short lease is cut off")
        tally.add(this.finish())
        tally.end()

        primary, (replica,), _ = others[0]
        replica.stop()
        time.sleep(LEASE_MS / 2000)
        replica.cont()
        time.sleep(1)  # INFO shows what was a second ago
        wait_until(lambda: lease_ms(primary) == lease_ms(replica) == LEASE_MS, "long leases after a stall")


if __name__ == "__main__":
    main()
