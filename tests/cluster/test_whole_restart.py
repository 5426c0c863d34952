#!/usr/bin/python3
"""Everybody dies at once, and what comes back is not what died: on other machines' addresses, with some missing, with a state
file damaged or lost. No confirmed write is lost, and a voter that lost its state returns as another voter."""
import random
import time

import pytest

from clusters import survives_a_loss
from faults import witness_of
from harness import NATIVE, check, equal, main, missing_keys, say, wait_until
from network import PREFIX, Network
from rounds import SEED
from writer import load_keys

pytestmark = pytest.mark.namespaces

LIMIT_S = 120
CONFIG = {"appendonly": "yes", "appendfsync": "always"}


def formed():
    network = Network(6, config=CONFIG, trace=False).start()
    network.create(replicas=1)
    for _ in range(20):
        try:
            keys = load_keys(network.addresses, 1000)
            break
        except (OSError, AssertionError):
            time.sleep(0.5)  # a lease that ran out on a busy machine
    network.wait_replicated()
    network.wait_on_disk(limit_s=LIMIT_S)
    return network, keys


def served(server):
    return server.cluster_info()["cluster_state"] == "ok"


def start_all(servers):
    for server in servers:
        server.start(wait=False)
    for server in servers:
        server.wait_for_ping()


def all_there(network, keys):
    network.wait_ok(limit_s=LIMIT_S)
    equal(missing_keys(network.addresses, keys, 60), [], "keys that are lost")


def test_new_addresses():
    """Every node has another IP address; two seeds are told."""
    network, keys = formed()
    with network:
        ids = [s.id() for s in network]
        network.kill()
        for number, server in enumerate(network):
            place = network.places[server]
            place.move_to(f"{PREFIX}{200 + number}")
            server.host = place.address
            if not NATIVE:
                seeds = ",".join(f"{PREFIX}{200 + n}:{s.port}" for n, s in enumerate(network.servers[:2]))
                server.config["swim.seeds"] = f'"{seeds}"'
        start_all(network.servers)
        if NATIVE:  # there it takes a word
            for server in network.servers[1:]:
                server.call("CLUSTER", "MEET", network[0].host, network[0].port)
        all_there(network, keys)
        equal([s.id() for s in network], ids, "ids")


def test_some_missing():
    """A primary of one shard and a replica of another, which is not the first shard's witness, stay away. In the shard without
    its primary the replica takes over with what it loaded (natively it does not); everything is there when they return."""
    network, keys = formed()
    with network:
        bereft, *others = network.shards()
        witness = None if NATIVE else witness_of(network, bereft[0])
        away = [bereft[0], next(replicas[0] for _, replicas, _ in others if replicas[0] is not witness)]
        widow = bereft[1][0]
        network.kill()
        start_all([s for s in network if s not in away])
        if not NATIVE:
            wait_until(lambda: widow.role() == "master", f"{widow} takes over", LIMIT_S)
        start_all(away)
        all_there(network, keys)


def come_back_as_new(network, server, primary, old):
    """What docs/recovering.md says: start it without the file, MEET, REPLICATE, and FORGET the old id everywhere."""
    server.start()
    check(server.id() != old, f"{server} has its old id {old}")
    wait_until(lambda: server.ask("FLUSHALL") == "OK", f"{server} is empty", LIMIT_S)  # a node with keys does not become a replica, as natively
    server.call("CLUSTER", "MEET", primary.host, primary.port)
    wait_until(lambda: primary.id() in server.nodes(), f"{server} knows {primary}", LIMIT_S)
    wait_until(lambda: server.ask("CLUSTER", "REPLICATE", primary.id()) == "OK", f"{server} replicates", LIMIT_S)
    for other in network.servers:
        if other is not server:
            other.ask("CLUSTER", "FORGET", old)  # whoever has dropped it already says so
    wait_until(lambda: server.replication().get("master_link_status") == "up", f"{server} is in sync", LIMIT_S)


def state_file(server):
    return server.folder / "nodes.conf.swim"


def voters_are_whole(server):
    """Also without the seat of a former life, which counts as a data voter until it is gone."""
    return server.cluster_info()["swim_shard_data_voters"] == "2" and survives_a_loss(server)


def one_state_file(spoil, refuses):
    """Of a replica, while everybody is down."""
    rng = random.Random(SEED)
    network, keys = formed()
    with network:
        primary, (victim,), _ = rng.choice(network.shards())
        old = victim.id()
        network.kill()
        spoil(state_file(victim), rng)
        start_all([s for s in network if s is not victim])
        if refuses:
            victim.start(wait=False)
            wait_until(lambda: not victim.alive(), f"{victim} refuses to start")
            check("is damaged" in victim.log(), victim.log_tail(5))
            state_file(victim).rename(state_file(victim).with_suffix(".damaged"))
        wait_until(lambda: primary.role() == "master" and served(primary), f"{primary} serves", LIMIT_S)
        come_back_as_new(network, victim, primary, old)
        all_there(network, keys)
        wait_until(lambda: voters_are_whole(primary), f"{primary}'s shard has two data voters and a witness again", 180)
        # It counts again: the shard survives the loss of the one that had kept its file.
        primary.kill()
        wait_until(lambda: victim.role() == "master" and served(victim), f"{victim} takes over", 60)
        primary.start()
        all_there(network, keys)


@pytest.mark.module_only("only of the module's state file")
def test_a_damaged_state_file():
    def spoil(path, rng):
        data = bytearray(path.read_bytes())
        records = len(data.rstrip(b"\0"))  # behind them is room
        at = rng.randrange(records // 4, records // 2)
        data[at] ^= 1 << rng.randrange(8)
        path.write_bytes(data)
        say(f"bit flipped at {at} of {len(data)}")

    one_state_file(spoil, refuses=True)


@pytest.mark.module_only("only of the module's state file")
def test_a_lost_state_file():
    one_state_file(lambda path, _rng: path.unlink(), refuses=False)


if __name__ == "__main__":
    main()
