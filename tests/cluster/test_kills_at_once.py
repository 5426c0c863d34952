#!/usr/bin/python3
"""Any servers are killed at one moment, and stay away: every shard that has one left goes on, nothing that was confirmed
is lost, and there are never two primaries. bench/kills.py has the waits of 200 rounds."""
import random
import signal

import pytest

from clusters import survives_a_loss
from harness import check, main, say, wait_until
from history import now
from network import Network
from rounds import ROUNDS, SEED, Round, Tally

pytestmark = [pytest.mark.module_only("a native cluster needs most of its primaries"), pytest.mark.namespaces]

WATCH_S = 1.5  # longer than a lease


def form(network, sizes):
    """Shards of so many servers."""
    primaries, others = network[:len(sizes)], iter(network[len(sizes):])
    network.create_small(primaries, [(next(others), p) for p, size in zip(primaries, sizes) for _ in range(size - 1)])


def all_have_everything(network):
    def whole(primary, replicas):
        in_sync = int(primary.cluster_info().get("swim_in_sync_replicas", len(replicas)))
        return survives_a_loss(primary) and in_sync == len(replicas)

    wait_until(lambda: all(whole(p, r) for p, r, _ in network.shards()), "all replicas are in sync", 60)


def any_but_one_of_each(shards, rng):
    spared = [rng.choice([primary, *replicas]) for primary, replicas, _ in shards]
    others = [server for primary, replicas, _ in shards for server in (primary, *replicas) if server not in spared]
    return rng.sample(others, rng.randint(1, len(others)))


def longest_wait(this, since):
    """Of the writer that asks for no replica, which is the first."""
    own = {register.id for register in this.clients[0].registers}
    times = [since, *(w.replied for w in this.history.writes if w.register in own and w.replied > since), now()]
    return max(b - a for a, b in zip(times, times[1:]))


def one_round(network, rng, tally, choose, machines=False, limit_s=60):
    """Who was killed, and the longest wait of a writer; None: a shard did not go on. `machines`: their keepers die, too."""
    shards = network.shards()
    rounds = [Round(network, shard, rng).start() for shard in shards]
    all_have_everything(network)
    victims = choose(shards, rng)
    told = " | ".join(" ".join(s.name + "x" * (s in victims) for s in (p, *replicas)) for p, replicas, _ in shards)
    say(f"x is killed, primaries come first: {told}")
    for server in victims if machines else ():
        server.kill_keeper()
    since = now()
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for server in victims:
            server.signal(number)

    def all_write():
        return all(any(w.sent > since + WATCH_S for w in this.history.writes[-50:]) for this in rounds)

    try:
        wait_until(all_write, "every shard takes writes", limit_s, every_s=0.1)
        wait_s = max(longest_wait(this, since) for this in rounds)
    except AssertionError:
        wait_s = None
    traces = [path for server in victims for path in server.folder.glob("trace-*.bin")]
    for server in victims:
        server.wait_exit()
        server.start(wait=False)
    for client in (client for this in rounds for client in this.clients):
        client.stopping.set()
    for number, this in enumerate(rounds):
        tally.add(this.finish(), f"shard {number}", wait_s=wait_s)
    for path in traces:  # or the judge reads them in every later round
        path.unlink()
    return told, wait_s


def play(sizes, choices, **config):
    rng, tally = random.Random(SEED), Tally(f"kills at once, shards of {sizes}")
    with Network(sum(sizes), config=config).start() as network:
        form(network, sizes)
        for choose in choices:
            told, wait_s = one_round(network, rng, tally, choose)
            check(wait_s is not None, f"a shard did not go on: {told}")
    tally.end()


def all_replicas(shards, _rng):
    return [replica for _, replicas, _ in shards for replica in replicas]


def all_but_the_last(shards, _rng):
    return [server for primary, replicas, _ in shards for server in (primary, *replicas)[:-1]]


def test_shards_of_two_with_a_secret():
    play((2, 2, 2), [all_replicas, all_but_the_last], **{"swim.secret": "a-cluster-secret-0001"})


def test_drawn_by_the_seed():
    play((2, 3, 4), [any_but_one_of_each] * (ROUNDS or 2))


if __name__ == "__main__":
    main()
