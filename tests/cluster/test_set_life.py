#!/usr/bin/python3
"""One data set from its first start on: it forms around the data that there is, is restored, and becomes a cluster."""
import collections
import concurrent.futures
import re
import shutil
import threading

import pytest

from harness import VERSION, Server, check, equal, main, wait_until
from resp import slot_of
from sets import DataSet

pytestmark = pytest.mark.also_on("8")


def in_database(server, number, *command):
    return server.connect().pipeline([["SELECT", number], command])[1]


def dump_of_a_plain_server(folder):
    plain = Server(folder, "plain", native=True, config={"cluster-enabled": "no"}).start()
    in_database(plain, 5, "SET", "k", "saved")
    plain.save()
    plain.kill()
    return plain.folder / "dump.rdb"


def says(server, text):
    wait_until(lambda: text in "\n".join(server.call("SWIM.STATUS")), f"SWIM.STATUS says {text!r}")


def test_it_forms_around_data_and_is_restored():
    data_set = DataSet(servers=3, arbiters=0)
    empty, unwanted, wanted = data_set.servers
    dump = dump_of_a_plain_server(data_set.folder)
    for server in unwanted, wanted:
        shutil.copy(dump, server.folder)
    empty.start()
    unwanted.start()
    says(empty, "all 3 servers of swim.seeds see each other, and this one sees 2")
    wanted.start()
    says(empty, "only one server has keys")
    unwanted.call("FLUSHALL")
    equal(data_set.start().primary(), wanted, "the first primary")

    in_database(wanted, 5, "SET", "k", "newer")
    data_set.wait_replicated()
    for server in data_set.servers:
        equal(in_database(server, 5, "GET", "k"), "newer", f"at {server}")
        server.stop()
    for server in data_set.servers:
        server.kill()
        (server.folder / "dump.rdb").unlink(missing_ok=True)
    shutil.copy(dump, empty.folder)
    data_set.start()
    wait_until(lambda: all(in_database(s, 5, "GET", "k") == "saved" for s in data_set.servers), "all have the backup")


def test_the_status_names_a_remedy_if_the_last_voter_returns_without_its_disk():
    """The others cannot tell whether that voter is still serving somewhere, so they have to wait."""
    data = DataSet(3, 0, {"appendonly": "yes"}).start()
    last, others = data.primary(), data.replicas()
    last.call("SET", "k", "saved")
    data.wait_replicated()
    for server in others:
        wait_until(lambda: server.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "it has written its file")
        server.terminate()
        server.wait_exit()
        wait_until(lambda: last.fields("SWIM.CLUSTER", "INFO")["swim_shard_data_voters"] == "1", "the primary is the only voter")
    last.lose()
    shutil.rmtree(last.folder)
    last.folder.mkdir()
    for server in data.all:
        server.start()

    def remedy():
        return re.search(r"lost for good: valkey-cli -h \S+ -p (\d+) (.*)", "\n".join(last.call("SWIM.STATUS")))

    port, command = wait_until(remedy, "the status names a command", 60).groups()
    next(server for server in others if server.port == int(port)).call(*command.split())
    wait_until(lambda: all(in_database(server, 0, "GET", "k") == "saved" for server in data.all), "all have the data", 60)
    says(last, "OK: any one server may fail")


def test_an_arbiter_that_is_no_seed_does_not_stand_in_for_one():
    data_set = DataSet(servers=2, arbiters=1)
    (empty, with_data), (arbiter,) = data_set.servers, data_set.arbiters
    for server in data_set.all:
        server.config["swim.seeds"] = ",".join(f"{s.host}:{s.port}" for s in data_set.servers)
    shutil.copy(dump_of_a_plain_server(data_set.folder), with_data.folder)
    empty.start()
    arbiter.start()
    wait_until(lambda: empty.fields("SWIM.CLUSTER", "INFO")["cluster_known_nodes"] == "2", "the two have met")
    empty.runs_longer_than(2, "they could have formed a set")
    says(empty, "all 2 servers of swim.seeds see each other")
    equal(data_set.start().primary(), with_data, "the first primary")


def test_a_former_set_starts_from_a_file_that_once_had_keys_in_another_database():
    primary = DataSet(1, 1, {"appendonly": "yes"}).start().primary()
    primary.connect().pipeline([["SELECT", 3], ["SET", "key", "moved"], ["MOVE", "key", 0]])
    primary.call("CLUSTER", "ENABLE")
    primary.terminate()
    primary.wait_exit()
    primary.start()
    equal(wait_until(lambda: primary.call("GET", "key"), "it serves again", 60), "moved", "the value")


def test_one_command_forms_it_and_one_makes_it_a_cluster():
    data_set = DataSet(arbiters=0, config={"swim.seeds": '""'})
    one, other = [server.start() for server in data_set.servers]
    one.call("CLUSTER", "MEET", other.host, other.port)
    primary, replica = data_set.start().primary(), data_set.replicas()[0]
    primary.call("DEBUG", "POPULATE", 50000)
    in_database(primary, 2, "SET", "k", 1)
    check("1 in database 2" in str(primary.ask("CLUSTER", "ENABLE")), "it says what stands in the way")
    elsewhere = primary.connect()
    elsewhere.pipeline([["SELECT", 2], ["MOVE", "k", 0]])
    data_set.wait_replicated()
    check("the primary" in str(replica.ask("CLUSTER", "ENABLE")), "a replica refuses it")

    began, enough = threading.Event(), threading.Event()

    def write():
        client, number = primary.connect(30), 0
        while not enough.is_set():
            number += 1
            client.call("SET", f"new:{number}", 1)
            client.call("DEL", f"key:{number}")
            began.set()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            began.wait(30)
            equal(primary.call("CLUSTER", "ENABLE"), "OK", "ENABLE")
            wait_until(lambda: primary.call("CLUSTER", "COUNTKEYSINSLOT", 0) >= 0, "the keys are counted")
        finally:
            enough.set()
        writer.result()
    check(elsewhere.answers_within(30), "a connection in another database has ended")
    keys = collections.Counter(map(slot_of, primary.call("KEYS", "*")))
    counted = {slot: stats[1] for slot, stats in primary.call("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 16383) if stats[1]}
    check(counted == keys, "each slot's keys are counted right")
    check("CROSSSLOT" in str(primary.ask("MSET", "a", 1, "b", 2)), "it is a cluster")
    wait_until(lambda: "MOVED" in str(replica.ask("GET", "k")), "so says the replica")
    if VERSION in ("8.1", "9.0"):
        check("MOVE and COPY" in str(primary.ask("CLUSTER", "DISABLE")), "this server has no way back")
    else:
        equal([primary.call(*c.split()) for c in ("CLUSTER DISABLE", "MSET a 1 b 2", "CLUSTER ENABLE")], ["OK"] * 3, "and back")

    replica.kill()
    replica.start()
    wait_until(lambda: "MOVED" in str(replica.ask("GET", "k")), "also after a restart with its old configuration")
    new = Server(data_set.folder, "new", config={"swim.slots": "no", "swim.seeds": f"{primary.host}:{primary.port}"}).start()
    slot = slot_of("k")
    wait_until(lambda: primary.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", new.id()), "a slot moves")
    wait_until(lambda: new.call("GET", "k") == "1", "to a second shard")
    check(VERSION in ("8.1", "9.0") or "move all slots" in str(primary.ask("CLUSTER", "DISABLE")), "then there is no way back")


if __name__ == "__main__":
    main()
