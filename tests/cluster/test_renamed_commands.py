#!/usr/bin/python3
"""Servers whose rename-command gives commands other names, or takes them away: what the module calls is found under the new
name, users are routed by what they type, and without a command that it cannot do without the module does not load."""
import pytest

from clusters import Cluster
from expect import HOST, check, equal, wait_until
from harness import main
from processes import new_folder
from resp import RespError, address_of_redirect, slot_of
from servers import Server

TAKEN_AWAY = ["REPLICAOF", "FLUSHALL", "FLUSHDB", "ACL", "UNLINK", "KEYS", "DEBUG", "MSET"]
OTHER_NAMES = {"CONFIG": "cfg-7f", "DUMP": "d-7f", "RESTORE": "r-7f", "SLAVEOF": "follow-7f", "CLIENT": "connections",
               "GET": "fetch", "COMMAND": "all-commands", "PUBLISH": "tell"}  # fmt: skip


def renamed(names):
    return {"rename-command": [f'{old} "{new}"' for old, new in names.items()]}


def refused(folder, number, config, *said):
    server = Server(folder, f"refused{number}", config=config).start(wait=False)
    check(server.wait_exit(15) != 0, f"{config}: it does not start")
    for words in said:
        check(words in server.log(), f"{config}: no word of '{words}' in\n{server.log_tail(5)}")


def aof_work(server):
    info = server.fields("INFO", "persistence")
    return info["aof_rewrite_in_progress"], info["aof_rewrite_scheduled"]


@pytest.mark.module_only("the module's")
def test_does_not_load_without_them():
    folder = new_folder()
    refused(folder, 1, renamed({"DUMP": "", "CONFIG": ""}), "rename-command disables CONFIG, DUMP")
    refused(folder, 2, renamed({"REPLICAOF": "", "SLAVEOF": ""}), "rename-command disables REPLICAOF")
    refused(folder, 3, renamed({"COMMAND": ""}), "rename-command disables COMMAND")
    refused(folder, 4, renamed({"PSYNC": "follow", "MULTI": "together"}), "renames PSYNC, MULTI:")


@pytest.mark.module_only("9.1 moves no slots with these names")
def test_cluster_with_other_names():
    names = renamed({name: "" for name in TAKEN_AWAY} | OTHER_NAMES)
    with Cluster(3, config=names | {"appendonly": "yes"}) as cluster:
        for server in cluster:  # one of them stands in a file of its own, beside the data
            (server.folder / "more.conf").write_text('rename-command SET "put"\n')
            server.config["include"] = "more.conf"
        cluster.start()
        first, second, replica = cluster
        cluster.create_small([first, second], [(replica, first)])
        here = [f"{{{tag}}}{i}" for tag in "bcf" for i in range(20)]
        for key in here:
            equal(first.call("put", key, "v"), "OK", f"put {key}")
        for words in (("fetch", here[0]), ("PUT", here[0], "w")):
            error = second.ask(*words)
            equal(address_of_redirect(error), first.address, f"{words} elsewhere: {error}")
        check(str(first.ask("GET", here[0])).startswith("ERR unknown command"), "GET has another name")
        equal(first.call("MULTI"), "OK", "MULTI")
        equal(first.call("fetch", here[0]), "QUEUED", "fetch in it")
        equal(first.call("EXEC"), ["v"], "EXEC")
        check("yes" in first.call("cfg-7f", "GET", "cluster-enabled"), "CONFIG GET by its other name")

        listener = second.connect()
        listener.call("SUBSCRIBE", "news")
        first.call("tell", "news", "hello")
        equal(listener.read(), ["message", "news", "hello"], "PUBLISH by its other name")

        slot = slot_of(here[0])
        moved = [key for key in here if slot_of(key) == slot]
        first.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", second.id())
        wait_until(lambda: [second.call("fetch", key) for key in moved] == ["v"] * len(moved), "the slot moves with its keys")
        stay = [key for key in here if slot_of(key) != slot]
        wait_until(lambda: int(first.call("DBSIZE")) == len(stay), "and they are deleted where they were")

        wait_until(lambda: int(replica.call("DBSIZE")) == len(stay), "the replica has them")
        first.kill()
        wait_until(lambda: replica.role() == "master" and replica.cluster_info()["cluster_state"] == "ok", "it takes over")
        equal([replica.call("fetch", key) for key in stay], ["v"] * len(stay), "what it serves")
        first.start()
        wait_until(lambda: first.replication().get("master_link_status") == "up", "the old one follows")
        equal(first.call("CLUSTER", "RESET"), "OK", "RESET")
        equal(first.call("DBSIZE"), 0, "keys after it")
        wait_until(lambda: set(aof_work(first)) == {"0"}, "the append-only file is written anew")
        first.kill()
        first.start()
        equal(first.call("DBSIZE"), 0, "keys after a restart")


def test_users_without_rights():
    config = {"user": ["default on nopass ~* &* -@all +ping", "admin on >secret ~* &* +@all"]}
    with Cluster(1, config=config) as cluster:
        cluster.start()
        admin = cluster[0].connect()
        admin.call("AUTH", "admin", "secret")
        wait_until(lambda: admin.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383) == "OK", "it is primary")
        wait_until(lambda: "cluster_state:ok" in admin.call("CLUSTER", "INFO"), "ok")
        equal(admin.call("SET", "a", 1), "OK", "SET of a user with rights")
        for words in (("CLUSTER", "INFO"), ("SET", "a", 2), ("INFO",), ("MULTI",)):
            reply = cluster[0].ask(*words)
            check(isinstance(reply, RespError) and str(reply).startswith("NOPERM"), f"{words}: {reply}")


@pytest.mark.module_only("the module's")
def test_loaded_by_two_files():
    """CONFIG REWRITE writes a loadmodule line also for what an included file loads."""
    server = Server(new_folder(), "twice")
    first = server.start().id()
    included, main_file = server.folder / "modules.conf", server.folder / "server.conf"
    included.write_text(f"loadmodule {server.module}\n")
    server.config["include"] = included
    server.terminate()
    server.wait_exit()
    server.start()  # its own line, and the included one
    check("a second loadmodule for it has no effect" in server.log(), server.log_tail(5))
    equal(server.id(), first, "the node")
    equal([server.call("CONFIG", "REWRITE") for _ in range(2)], ["OK"] * 2, "CONFIG REWRITE")
    lines = [line for line in main_file.read_text().splitlines() if line.startswith("loadmodule")]
    equal(len(lines), 1, f"lines that load it ({HOST})")


if __name__ == "__main__":
    main()
