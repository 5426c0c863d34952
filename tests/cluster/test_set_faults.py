#!/usr/bin/python3
"""One data set under faults, while clients with confirmed writes use the same keys in a database above 0: judge.py finds nothing.
--rounds N runs each fault so often."""
import random
import time

import pytest

from harness import check, equal, main, say, wait_until
from judge import DONE, JUDGES
from judge_clients import KINDS, Crowd, Worker
from network import COMPANION, CROWD, OPERATOR, Network
from rounds import ROUNDS, SEED
from sets import DataSet

pytestmark = [pytest.mark.namespaces, pytest.mark.busy]


class InDatabase(Worker):
    def connection(self, address):
        if address not in self.connections:
            try:
                super().connection(address).call("SELECT", 3)
            except OSError:
                self.drop(address)
                raise
        return self.connections[address]


def test_confirmed_writes_are_linearizable():
    rng = random.Random(SEED)
    with Network(3, trace=False) as network:
        data_set = DataSet(of=network.servers, config={"swim.min-sync-replicas": 1, "swim.sync-shortage-refuses": "no"}).start()
        faults = {  # what is done to the primary, and what ends that
            "killed": (lambda s: s.kill(), lambda s: s.start()),
            "frozen": (lambda s: s.stop(), lambda s: s.cont()),
            "cut off with some clients": (network.isolate, lambda s: network.heal()),
            "shut down": (lambda s: s.terminate(), lambda s: (s.wait_exit(), s.start())),
            "told FAILOVER": (lambda s: s.call("FAILOVER"), lambda s: None),
        }
        subjects = [kind("set", 1) for kind in KINDS]
        last, *workers = [
            InDatabase(n, network.addresses, (OPERATOR, CROWD, COMPANION)[n % 3], random.Random(rng.random()),
                       ("confirmed-writes", "WAIT")[n % 2]) for n in range(13)
        ]
        for subject in subjects:
            subject.prepare(last)
        crowd = Crowd(subjects, workers)
        crowd.start()
        try:
            for name in rng.sample(list(faults) * (ROUNDS or 1), len(faults) * (ROUNDS or 1)):
                time.sleep(0.5 + rng.random())
                data_set.wait_whole()
                wait_until(lambda: data_set.primary().call("WAIT", 1, 100), "the replica counts")
                primary, (begin, end) = data_set.primary(), faults[name]
                say(f"{primary} is {name}")
                begin(primary)
                data_set.primary(other_than=primary)
                time.sleep(rng.random() / 2)
                end(primary)
        finally:
            crowd.stop()
        equal(crowd.failures, [], "what clients did not understand")
        data_set.wait_whole()
        for subject in subjects:
            done = sum(operation.outcome == DONE for operation in subject.operations)
            say(f"{subject.kind}: {done} operations")
            check(done > 0, "clients were served")
            subject.finish(last)
            equal(list(JUDGES[subject.kind](subject.operations))[:3], [], f"findings of the {subject.kind}")


if __name__ == "__main__":
    main()
