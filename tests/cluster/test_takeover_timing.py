#!/usr/bin/python3
"""A takeover loses no write when it comes too early, or when servers restart in the middle of it or right after it."""
import secrets
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import Cluster, check, equal, load_keys, main, missing_keys, wait_until
from lifecycle_operator import attempt
from processes import BUS_OFFSET, take_port
from test_follow import ON_DISK, command_takeover, follows, list_of, restart_with_module, wait_ready
from test_follow_safeguards import end, source_and_follower, wait_for_log
from test_standby import KEYS, native_source, promote_by_force, source_cluster, standby_of
from test_standby_disasters import filled_native_source, primary_with_replicas, says

pytestmark = pytest.mark.module_only("a native cluster cannot follow another one")


def kill_during_takeover(follower, primary):
    """The follower has a dump, and its log says that a takeover has begun. The primary is left frozen."""
    follower.save()
    primary.stop()
    with ThreadPoolExecutor() as pool:
        pool.submit(command_takeover, follower)
        wait_until(lambda: b"outside" in (follower.folder / "nodes.conf.swim").read_bytes(), "the takeover is recorded")
        follower.kill()


def give_up_slots(primary, first=0, last=16383):
    """A takeover does this to a source that runs the module."""
    wait_until(lambda: primary.call("CLUSTER", "DELSLOTSRANGE", first, last), "the source deletes its slots")


@pytest.mark.parametrize("has_slots", [True, False], ids=["with_its_slots", "without_slots"])
def test_a_source_that_comes_back_empty_during_a_takeover_does_not_empty_its_follower(has_slots):
    source = filled_native_source(1) if has_slots else source_cluster(1, replicas=1)
    for server in source:
        server.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    (follower,) = standby_of(source, 1)
    kill_during_takeover(follower, source[0])
    if not has_slots:
        source[0].cont()
        give_up_slots(source[0])
    source.kill()
    for server in source:
        (server.folder / "dump.rdb").unlink(missing_ok=True)
    follower.start()
    source.start()
    follower.runs_longer_than(3, "it could have synced with the source")
    equal(follower.call("DBSIZE"), KEYS, "the keys of the follower")
    says(follower, "may have restarted without its data")
    source.kill()
    promote_by_force([follower])
    equal(missing_keys([follower.address], source.keys), [], "keys that are lost")


def test_a_restarted_follower_catches_up_with_a_source_that_has_given_up_its_slots():
    (primary,) = source = source_cluster(1)
    (follower,) = standby_of(source, 1)
    kill_during_takeover(follower, primary)
    primary.cont()
    wait_until(lambda: primary.call("SET", "last", "write"), "the source serves again")
    give_up_slots(primary)
    follower.start()
    wait_until(lambda: attempt(follower, "SET", "key", "new"), "the follower completes the takeover", 60)
    equal(missing_keys([follower.address], source.keys | {"last": "write"}), [], "keys that are lost")


def test_a_restarted_follower_keeps_its_copy_when_the_source_lists_only_another_shard():
    source = source_cluster(2)
    standby = standby_of(source, 2)
    (follower,) = [server for server in standby if follows(server, source[0])]
    kill_during_takeover(follower, source[0])
    source[0].cont()
    give_up_slots(source[0], 0, 8191)
    (other,) = standby.running()
    wait_until(lambda: command_takeover(other, "FORCE").startswith("ERR only some slots"), "the other shard takes over", 60)
    follower.start()
    wait_until(lambda: all(server.cluster_info()["cluster_state"] == "ok" for server in standby), "all slots are served", 60)
    equal(missing_keys(standby.addresses, source.keys), [], "keys that are lost")


def test_a_follower_is_not_ready_before_it_has_written_its_append_only_file():
    source = filled_native_source(1)
    config = {"swim.follow": list_of(source), "appendonly": "yes", "aof-use-rdb-preamble": "no", "rdb-key-save-delay": 1_000_000}
    (follower,) = Cluster(1, config=config).start()
    says(follower, "is still writing its append-only file")
    check("nothing has changed" in command_takeover(follower), "the takeover is refused")
    follower.call("CONFIG", "SET", "rdb-key-save-delay", 0, "appendonly", "no")
    follower.call("CONFIG", "SET", "appendonly", "yes")
    wait_ready([follower])


def test_a_standby_is_not_ready_before_its_servers_have_met():
    source = filled_native_source(1)
    secret = {"swim.secret": secrets.token_hex(32)}  # A wrong guess of a bus port may hit a server of another test.
    (first,) = standby_of(source, 1, secret)
    config = ON_DISK | secret | {"swim.follow": list_of(source), "cluster-port": take_port() + BUS_OFFSET}
    (stranger,) = Cluster(1, config=config).start()  # The two cannot guess each other's bus port.
    says(first, f"{stranger.host}:{stranger.port} has not joined this cluster yet")
    check("nothing has changed" in command_takeover(first), "the takeover is refused")
    check("has not joined" in command_takeover(first, "FORCE"), "so is a forced one")
    wait_until(lambda: first.call("CLUSTER", "MEET", stranger.host, stranger.port, config["cluster-port"]), "they meet", 60)
    wait_ready([first, stranger])


def test_a_forced_takeover_is_refused_while_the_old_primary_loads_its_file():
    old, new = servers = native_source(2, {"appendonly": "yes"})
    servers.create_small([old], [(new, old)])
    load_keys(servers.addresses, KEYS)
    restart_with_module(new)
    wait_ready([new])
    end(new)
    keys = load_keys([old.address], 80 * KEYS, name="later")
    end(old)
    new.start()
    old.native = False
    old.config["key-load-delay"] = 200  # It answers after every 1 024 commands.
    old.start(wait=False)
    wait_until(lambda: f"{old.host}:{old.port}" in new.call("SWIM.STATUS", "JSON"), "the follower has found the old primary")
    reply = command_takeover(new, "FORCE")
    check(reply.startswith(f"ERR nothing has changed: {old.host}:{old.port} "), reply)
    wait_until(lambda: command_takeover(new, "FORCE").startswith("OK"), "the takeover succeeds once it has loaded", 60)
    wait_until(lambda: attempt(old, "SET", "key", "new"), "the old primary serves")
    equal(missing_keys([old.address], keys), [], "keys that are lost")


def test_the_replica_of_a_follower_gets_a_new_order_to_connect_after_the_takeover():
    """The server itself would try again only once a second."""
    source = filled_native_source(1)
    standby = standby_of(source, 2)
    follower = primary_with_replicas(standby)
    (replica,) = set(standby) - {follower}
    known = len(replica.log())
    equal(command_takeover(follower), "OK", "the takeover")
    wait_until(lambda: "REPLICAOF" in replica.log()[known:], "the replica has been told to connect")
    wait_until(lambda: follower.call("SET", "key", "new") and replica.call("DBSIZE") == KEYS + 1, "it receives writes")


def test_a_server_that_starts_right_after_a_takeover_does_not_follow_the_old_source():
    source = source_cluster(1, replicas=1)
    (follower,) = standby_of(source, 1)
    equal(command_takeover(follower), "OK", "the takeover")
    (newcomer,) = Cluster(1, config=ON_DISK | {"swim.follow": list_of(source)}).start()
    newcomer.runs_longer_than(2, "it has examined the source")
    equal(newcomer.call("DBSIZE"), 0, "the keys of the new server")


def test_a_source_with_the_module_is_no_longer_paused_after_the_takeover():
    source = source_cluster(1)
    (follower,) = standby_of(source, 1)
    equal(command_takeover(follower), "OK", "the takeover")
    wait_until(lambda: "cmdstat_client|unpause" in source[0].fields("INFO", "commandstats"), "the pause has been ended")


def test_the_old_primary_keeps_its_data_after_the_new_one_has_restarted_twice_from_an_old_dump():
    source, follower = source_and_follower()
    equal(command_takeover(follower), "OK", "the takeover")
    follower.kill()
    follower.start()
    wait_until(lambda: attempt(follower, "SET", "key", "new"), "the new primary serves its old dump")
    end(follower)
    follower.start()
    wait_until(lambda: attempt(follower, "SET", "key", "newer"), "it serves again")
    restart_with_module(source)
    wait_for_log(source, "does not become its replica")
    equal(source.call("DBSIZE"), 200, "the keys of the old primary")


if __name__ == "__main__":
    main()
