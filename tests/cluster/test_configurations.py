#!/usr/bin/python3
"""Configurations as people have them: what the server's own cluster takes is taken here, a user's settings stay the
user's, files may come from any editor, and who only reads a replica's stream may."""
import os
import signal
import socket
import subprocess

import pytest

from harness import HOST, NATIVE, Client, Cluster, RespError, Server, check, equal, main, new_folder, wait_until

SECRET = "a-secret-of-sixteen-or-more"


@pytest.fixture(autouse=True)
def private_files():
    before = os.umask(0o077)
    yield
    os.umask(before)


def single(**config):
    """One running server that serves all slots."""
    server = Server(new_folder(), "n0", config=config).start()
    equal(server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383), "OK", "ADDSLOTSRANGE")
    wait_until(lambda: server.ask("SET", "a", 1) == "OK", "it serves")
    return server


def on_rewritten_file(server):
    """CONFIG REWRITE, and a start on what it wrote."""
    equal(server.call("CONFIG", "REWRITE"), "OK", "CONFIG REWRITE")
    server.kill()
    path = str(server.folder / "server.conf")
    server.write_config = lambda: path
    server.start()


def setting(server, name):
    return server.call("CONFIG", "GET", name)[1]


def test_the_state_lies_where_cluster_config_file_says():
    folder = new_folder()
    (folder / "inner").mkdir()
    (folder / "n1" / "inner").mkdir(parents=True)
    places = (folder / "inner/nodes.conf", folder / "inner"), ("inner/nodes.conf", folder / "n1/inner")
    for index, (place, found) in enumerate(places):
        server = Server(folder, f"n{index}", config={"cluster-config-file": place}).start()
        identity = server.id()
        equal(server.call("CLUSTER", "ADDSLOTS", 0), "OK", "ADDSLOTS, which is on the disk when it is answered")
        names = {path.name.split(".swim")[0] for path in found.iterdir()}
        check("nodes.conf" in names, f"{place}: {names} in {found}")
        server.kill()
        equal(server.start().id(), identity, f"{place}: the id after a restart")
        server.kill()
    server = Server(folder, "n2", config={"cluster-config-file": "no-such-folder/nodes.conf"}).start(wait=False)
    check(server.wait_exit() > 0, "a folder that is missing ends the start")
    check("no-such-folder" in server.log() and "No such file" in server.log(), server.log_tail())


def test_another_dir_while_it_runs():
    server = single(**{"enable-protected-configs": "yes"})
    identity, former = server.id(), server.folder
    other = new_folder()
    equal(server.call("CONFIG", "SET", "dir", other), "OK", "CONFIG SET dir")
    wait_until(lambda: (other / "nodes.conf.swim").exists() or NATIVE, "the state can be found from there")
    equal(server.call("CLUSTER", "SAVECONFIG"), "OK", "SAVECONFIG")
    on_rewritten_file(server)
    equal(setting(server, "dir"), str(other), "dir")
    equal(server.id(), identity, "the id after a start with the new dir")
    if not NATIVE:
        check((other / "nodes.conf.swim").samefile(former / "nodes.conf.swim"), "there is one state, not two")


def test_bind_takes_names():
    with Cluster(2, config={"bind": "localhost"}).start() as cluster:
        first, second = cluster
        with socket.socket() as probe:
            equal(probe.connect_ex((HOST, first.bus_port)), 0, "the bus listens where the server does")
        equal(first.call("CLUSTER", "MEET", "127.0.0.1", second.port), "OK", "MEET")
        wait_until(lambda: len(second.nodes()) == 2, "they have met")
        for server in cluster:
            check("localhost" not in server.call("CLUSTER", "NODES"), "a name of the loopback is told to nobody")


@pytest.mark.module_only("about the module")
def test_every_setting_as_an_argument_and_in_the_file():
    settings = {
        "seeds": f"{HOST}:7000", "bind": HOST, "cluster-name": "ours", "lease-ttl-ms": 700, "core-stall-limit-ms": 5000,
        "adaptive-lease": "yes", "tolerated-losses": 1, "migration-bytes-per-second": "10mb",
    }  # fmt: skip
    wanted = settings | {"migration-bytes-per-second": 10 << 20}
    for server in (
        Server(new_folder(), "n0", module_arguments=[word for pair in settings.items() for word in pair]),
        Server(new_folder(), "n1", config={f"SWIM.{name}": f'"{value}"' for name, value in settings.items()}),
    ):
        server.start()
        on_rewritten_file(server)
        equal({name: setting(server, f"swim.{name}") for name in settings}, {n: str(v) for n, v in wanted.items()}, "settings")
        server.kill()


@pytest.mark.module_only("about the module")
def test_names_among_the_seeds_that_do_not_resolve_are_told_once():
    server = Server(new_folder(), "n0", config={"swim.seeds": f"no-such-host.invalid:7000 {HOST}:7000"}).start()
    wait_until(lambda: "no-such-host.invalid" in server.log(), "the log names it")
    wait_until(lambda: int(server.fields("INFO", "server")["uptime_in_seconds"]) >= 4, "several tries")
    equal(server.log().count("no address for no-such-host.invalid"), 1, "lines about it")


@pytest.mark.module_only("about the module")
def test_a_secret_from_any_editor():
    cluster = Cluster(4)
    text = f"# ours\n{SECRET}\n"
    windows = text.replace("\n", "\r\n")
    saved = (text.encode(), windows.encode("utf-8-sig"), windows.encode("utf-16"), f"  {SECRET}\t \n\n\n".encode())
    for server, data in zip(cluster, saved):
        path = server.folder / "secret"
        path.write_bytes(data)
        path.chmod(0o600)
        server.config = {"swim.secret-file": path}
    with cluster.start():
        for server in cluster[1:]:
            equal(cluster[0].call("CLUSTER", "MEET", HOST, server.port), "OK", f"MEET of one with {server.config}")


def test_settings_stay_the_users():
    """The fence needs none of them, however many threads write replies."""
    for threads in (1, 4):
        server = single(**{"io-threads": threads})
        equal(setting(server, "appendfsync"), "everysec", f"appendfsync with {threads} threads")
        equal(server.call("CONFIG", "SET", "appendonly", "yes"), "OK", "an AOF that is switched on")
        equal(server.call("CONFIG", "SET", "appendfsync", "no"), "OK", "CONFIG SET appendfsync")
        wait_until(lambda: server.fields("INFO", "persistence")["aof_rewrite_in_progress"] == "0", "the first AOF")
        on_rewritten_file(server)
        equal(setting(server, "appendfsync"), "no", "appendfsync after CONFIG REWRITE and a start")
        server.kill()


class Reader:
    """What valkey-cli --replica prints."""

    def __init__(self, server):
        self.path = server.folder / "read"
        with open(self.path, "wb") as out:
            words = [server.program("valkey-cli"), "-p", str(server.port), "--replica"]
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def seen(self):
        return self.path.read_text(errors="replace")

    def end(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGKILL)
        self.process.wait()


def test_who_reads_along_at_a_replica():
    with Cluster(3).start() as cluster:
        cluster.create_small([cluster[0]], [(cluster[1], cluster[0]), (cluster[2], cluster[0])])
        primary, replica, other = cluster
        equal(primary.call("SET", "before", 1), "OK", "SET")
        cluster.wait_replicated()
        copy = replica.folder / "copy.rdb"
        done = replica.cli("--rdb", copy)
        check(done.returncode == 0 and copy.stat().st_size > 0, f"valkey-cli --rdb at a replica: {done.stdout}")
        check(b"before" in copy.read_bytes(), "the copy has what the primary has")

        reader = Reader(replica)
        try:
            wait_until(lambda: primary.call("INCR", "n") and "INCR" in reader.seen().upper(), "writes reach the reader")
            # Its source gets another primary: the stream goes on without a gap, or ends.
            wait_until(lambda: other.ask("CLUSTER", "FAILOVER") == "OK", "FAILOVER")
            wait_until(lambda: replica.replication()["master_port"] == str(other.port), "another primary")
            wait_until(lambda: replica.replication()["master_link_status"] == "up", "the replica's link")
            wait_until(lambda: other.role() == "master", "the successor serves")
            marks = [other.call("SET", f"mark:{i}", i) for i in range(20)]
            equal(set(marks), {"OK"}, "SET at the successor")
            cluster.wait_replicated()
            wait_until(lambda: reader.process.poll() is not None or "mark:19" in reader.seen(), "an end, or all of it")
            found = [f'"mark:{i}"' in reader.seen() for i in range(20)]
            check(all(found) or not any(found), f"a gap in the stream: {found}")
        finally:
            reader.end()
        refuse_what_may_be_members(replica)


def refuse_what_may_be_members(replica):
    if NATIVE:
        return
    client = Client(HOST, replica.port)
    equal(client.ask("REPLCONF", "version", "8.0.1"), "OK", "REPLCONF")
    answer = client.ask("PSYNC", "?", "-1")
    check(isinstance(answer, RespError) and "NOMASTERLINK" in str(answer), f"a server at a replica: {answer}")
    client = Client(HOST, replica.port)
    history = replica.replication()["master_replid"]
    answer = client.ask("PSYNC", history, 1, "FAILOVER")
    check(isinstance(answer, RespError), f"PSYNC FAILOVER: {answer}")
    equal(replica.role(), "slave", "the role of who was told to fail over by a stranger")


if __name__ == "__main__":
    main()
