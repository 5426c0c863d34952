#!/usr/bin/python3
"""A full sync replaces a replica's dump before it is loaded. That copy counts even if a server dies during the load."""
import os

import pytest

from harness import equal, main, wait_until
from lifecycle_operator import attempt
from sets import DataSet
from test_newest_copy import DUMPS, write

pytestmark = pytest.mark.module_only("natively, a primary that restarts overwrites its replicas")

KEYS = 300


def replica_that_loads_a_sync(config=None):
    """The primary's dump has one key. The replica loads all keys, under a history that it has not seen before."""
    data = DataSet(2, 1, config=DUMPS | {"rdbcompression": "no"} | (config or {})).start()
    primary, (replica,) = data.primary(), data.replicas()
    write(data, "SET", "key0", "old")
    primary.save()
    write(data, "MSET", *(word for number in range(KEYS) for word in (f"key{number}", os.urandom(500).hex())))
    replica.call("CONFIG", "SET", "key-load-delay", 30_000, "loading-process-events-interval-bytes", 1024)
    primary.call("DEBUG", "CHANGE-REPL-ID")
    primary.call("CLIENT", "KILL", "TYPE", "REPLICA")
    wait_until(lambda: int(replica.fields("INFO", "persistence").get("loading_loaded_bytes", 0)) > 0, "the replica loads")
    return data, primary, replica


@pytest.mark.also_on("8")
def test_the_received_dump_wins_after_both_servers_are_killed():
    data, primary, replica = replica_that_loads_a_sync()
    primary.stop()
    replica.kill()
    primary.kill()
    replica.start()
    equal(data.start().primary().call("DBSIZE"), KEYS, "the keys")


@pytest.mark.also_on("8")
def test_the_received_dump_wins_after_the_primary_dies_during_a_dual_channel_sync():
    """Valkey 8.0.1 then forgets the position of its copy, and later releases end themselves."""
    data, primary, replica = replica_that_loads_a_sync({"dual-channel-replication-enabled": "yes"})
    primary.kill()
    wait_until(lambda: not replica.alive() or attempt(replica, "DBSIZE"), "the load is over")
    if not replica.alive():
        replica.log_path.unlink()
        replica.start()
    equal(data.start().primary().call("DBSIZE"), KEYS, "the keys")
    write(data, "SET", "one", "more")
    equal([server.call("DBSIZE") for server in data.servers], [KEYS + 1] * 2, "the keys of both servers")


if __name__ == "__main__":
    main()
