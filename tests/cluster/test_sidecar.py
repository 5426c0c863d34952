#!/usr/bin/python3
"""The keeper in a sidecar (swim.sidecar) outlives its server's container, and never reports a death that has not happened.

With LONG_LEASE no lease ends during a test, so a failover shows that a sidecar has reported a death.
"""
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import socket
import subprocess

import pytest

from harness import MODULE, Cluster, Server, Writer, check, equal, main, new_folder, wait_until
from sidecars import PROGRAM, Sidecar, hang_up_process, kill_container, sidecar_status, wait_attached
from test_keeper import children_of
from test_stand_in import LONG_LEASE, STANDS_IN, commits, formed, takes_over

pytestmark = [
    pytest.mark.module_only("native servers have no keeper"),
    pytest.mark.no_sanitizer("ThreadSanitizer loses a process that forks and goes on"),
]

SHORT_LEASE = {"swim.lease-ttl-ms": 500}
HAS_ENDED = " has ended\n"  # A sidecar logs this for each death that it has reported.
OWN_PIDS = ["unshare", "--pid", "--fork", "--kill-child"]


def with_sidecars(cluster):
    for server in cluster:
        Sidecar(server).start()
    return cluster


def shard(config):
    """A primary, its replica and a witness."""
    cluster = formed(with_sidecars(Cluster(3, config=config)), 1)
    wait_attached(*cluster)
    return cluster


def alone(**config):
    server = Server(new_folder(), "alone", config=config)
    return server, Sidecar(server)


def deaths(server):
    return server.log().count(f"{server.bus_port}{HAS_ENDED}")


def kill(*servers):
    """Returns when their sidecars vote. A server is silent until its start is on its disk, and leaves no last words before."""
    wait_attached(*servers)
    wait_until(lambda: all(s.fields("INFO", "swim")["swim_packets_out"].strip() != "0" for s in servers), "they have spoken")
    before = [server.log().count(STANDS_IN) for server in servers]
    kill_container(*servers)
    for server, count in zip(servers, before):
        server.wait_exit()
        wait_until(lambda: server.log().count(STANDS_IN) > count, f"the sidecar of {server} stands in")


def says_no(server, reason):
    wait_until(lambda: sidecar_status(server).startswith("no: ") and reason in sidecar_status(server), f"INFO says '{reason}'")
    check(server.fields("INFO", "swim")["swim_keeper"].startswith("no: "), "swim_keeper says no")
    wait_until(lambda: reason in str(server.call("SWIM.STATUS")), f"the status says '{reason}'")


def lent(sidecar):
    """The number of its descriptors that are TCP sockets."""
    tcp = {f"socket:[{line.split()[9]}]" for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()}
    files = [file for child in children_of(sidecar.process.pid) for file in pathlib.Path(f"/proc/{child}/fd").iterdir()]
    return sum(os.readlink(file) in tcp for file in files)


def is_ended(client):
    try:
        client.read()
    except OSError as error:
        return not isinstance(error, TimeoutError)
    return False


@pytest.mark.smoke
@pytest.mark.also_on("8.0")
def test_it_reports_a_death_and_votes_until_the_server_is_back():
    secret = new_folder() / "secret"
    secret.write_text("the-secret-of-this-cluster\n")
    secret.chmod(0o600)
    with shard(LONG_LEASE | {"swim.secret-file": secret, "swim.cluster-name": "named"}) as cluster:
        primary, replica, witness = cluster
        equal(primary.keeper(), None, "a forked keeper")
        kill(primary, witness)
        takes_over(replica)
        commits(replica, 1)
        for server in (primary, witness):
            server.start()
            check("another process uses the state file" in server.log(), f"the sidecar of {server} has made way")
        cluster.wait_ok()
        kill(primary, witness)
        commits(replica, 2)
        files = {path.name: path for path in primary.sidecars[0].socket.parent.iterdir()}
        equal({name: (path.stat().st_mode & 0o777, path.stat().st_size) for name, path in files.items()},
              {"keeper.sock": (0o600, 0), "keeper.sock.lock": (0o600, 0)}, "modes and sizes in the shared folder")


def test_writers_see_no_outage_while_all_replicas_are_in_a_crash_loop():
    """The replicas are three of the five voters of a shard, so it needs the votes of their sidecars."""
    with with_sidecars(Cluster(6, config={"swim.lease-ttl-ms": 3_000})).start() as cluster:
        cluster.create(replicas=1)
        shards = cluster.shards()
        replicas = [replica for _, (replica,), _ in shards]
        writer = Writer([primary.address for primary, _, _ in shards], confirm_every=10**9, pace_s=0.002, timeout_s=30)
        writer.start()
        wait_until(lambda: writer.writes > 0, "the first write")
        for down_s in (4, 0, 0):
            kill(*replicas)
            if down_s:
                shards[0][0].runs_longer_than(down_s, "a lease has passed")
            for replica in replicas:
                replica.start()
        writer.stop()
        equal(writer.outages, [], "outages")
        equal([primary.cluster_info()["swim_lease_lapses"] for primary, _, _ in shards], ["0"] * 3, "lost leases")


def test_without_a_sidecar_the_lease_decides():
    cluster = Cluster(3, config=SHORT_LEASE)
    sidecar = Sidecar(cluster[0])
    with formed(cluster, 1):
        primary, replica, _ = cluster
        says_no(primary, "No such file")
        check("swim_sidecar" not in replica.fields("INFO", "swim"), "a server without the setting has no such field")
        sidecar.start()
        wait_attached(primary)
        wait_until(lambda: "sidecar" not in str(primary.call("SWIM.STATUS")), "the warning has gone")
        sidecar.kill()
        says_no(primary, "Connection refused")
        kill_container(primary)
        takes_over(replica)
        sidecar.start()  # It finds only a stale socket, as after a reboot.
        primary.wait_exit()
        primary.start()
        wait_attached(primary)
        cluster.wait_ok()
        equal(deaths(primary), 0, "reported deaths")


def test_a_second_sidecar_waits_for_the_end_of_the_first():
    with shard(LONG_LEASE) as cluster:
        primary, replica, _ = cluster
        first = primary.sidecars[0]
        Sidecar(primary, first.socket).start()
        wait_until(lambda: "this one waits for it to exit" in primary.log(), "the second one waits")
        first.process.terminate()
        equal(first.process.wait(30), 0, "the exit code after SIGTERM")
        wait_until(lambda: primary.log().count("a sidecar is attached: ") == 2, "the second one is attached")
        equal((deaths(primary), primary.ask("SET", "key", "value")), (0, "OK"), "reported deaths, and a write")
        kill(primary)
        takes_over(replica)


def test_a_late_sidecar_does_not_harm_the_next_start():
    with shard(SHORT_LEASE) as cluster:
        primary, replica, _ = cluster
        primary.sidecars[0].signal(signal.SIGSTOP)
        kill_container(primary)
        takes_over(replica)
        primary.wait_exit()
        primary.start()  # The frozen sidecar has neither its ports nor its files.
        says_no(primary, "has not answered")
        cluster.wait_ok()
        wait_until(lambda: primary.role() == "master" or primary.ask("CLUSTER", "FAILOVER") is None, "it is the primary again",
                   every_s=0.5)
        primary.sidecars[0].signal(signal.SIGCONT)
        wait_until(lambda: "it cannot vote in the server's place: a server has" in primary.log(), "the late sidecar gives up")
        wait_attached(primary)
        takes_over(primary)
        cluster.wait_ok()


def test_a_frozen_server_and_its_children_are_not_taken_for_dead():
    server, sidecar = alone(hz=100)
    sidecar.start()
    wait_attached(server.start())
    for _ in range(5):
        wait_until(lambda: server.ask("BGSAVE") == "Background saving started", "a save begins")
        server.kill_children()
    server.stop()
    with contextlib.suppress(AssertionError):  # The sidecar looks at the server once a second.
        wait_until(lambda: deaths(server), "a wrong report", 1.5)
    server.cont()
    equal((deaths(server), sidecar_status(server)), (0, "attached"), "reported deaths, and the sidecar")


@pytest.mark.root
def test_containers_with_the_same_process_ids():
    """The server and the process that watches it are both process 2. The end of the latter must not mark the former as dead."""
    cluster = Cluster(3, config=LONG_LEASE)
    primary, replica, _ = cluster
    primary.inside = [*OWN_PIDS, "sh", "-c", '"$@"; exit', "init"]
    sidecar = Sidecar(primary)
    sidecar.inside = OWN_PIDS
    sidecar.start()
    with formed(cluster, 1):
        wait_attached(primary)
        equal(primary.fields("INFO", "server")["process_id"].strip(), "2", "the server's process id")
        check("\n2:K " in primary.log(), "the process that watches it has the same id")
        sidecar.kill()
        says_no(primary, "Connection refused")
        sidecar.start()
        wait_attached(primary)
        equal((deaths(primary), primary.ask("SET", "key", "value")), (0, "OK"), "reported deaths, and a write")
        primary.kill()  # The kernel ends a PID namespace with its process 1.
        takes_over(replica)


@pytest.mark.root
@pytest.mark.also_on("8.0")
def test_clients_do_not_wait_for_a_dead_server_whose_files_are_still_open():
    """A frozen swim-hang-up keeps them open here, as the kernel does while it frees the memory of a large server."""
    server, sidecar = alone()
    sidecar.start()
    wait_attached(server.start())
    old = server.connect(timeout_s=30)
    wait_until(lambda: lent(sidecar) == 2, "the sidecar has both connections")
    sidecar.kill()
    sidecar.start()
    new = server.connect(timeout_s=30)
    wait_until(lambda: lent(sidecar) == 3, "the next sidecar has all connections")
    hang_up = hang_up_process(server)
    os.kill(hang_up, signal.SIGSTOP)
    try:
        server.kill()
        check(is_ended(old) and is_ended(new), "the connections end")
    finally:
        os.kill(hang_up, signal.SIGKILL)
    server.start()


@pytest.mark.root
@pytest.mark.also_on("8.0")
def test_a_frozen_sidecar_keeps_no_closed_connection_open():
    server, sidecar = alone()
    sidecar.start()
    wait_attached(server.start())
    clients = [server.connect(timeout_s=30) for _ in range(300)]
    wait_until(lambda: lent(sidecar) == 301, "the sidecar has all connections")
    sidecar.signal(signal.SIGSTOP)
    equal(clients[0].call("QUIT"), "OK", "QUIT")
    check(is_ended(clients[0]), "the connection ends after QUIT")
    server.call("CLIENT", "KILL", "TYPE", "NORMAL")
    check(all(map(is_ended, clients[1:])), "the connections end after CLIENT KILL")
    sidecar.signal(signal.SIGCONT)
    wait_until(lambda: lent(sidecar) == 1, "the sidecar has closed its copies")


def test_a_sidecar_of_another_release_refuses():
    server, sidecar = alone()
    server.module = MODULE.parent / "libvalkey_swim_next.so"
    sidecar.start()
    says_no(server.start(), "another release")


@pytest.mark.root
@pytest.mark.parametrize("fault, reason", [
    ("network", "network namespace"), ("copy", "does not have the server's folder"), ("read-only", "read-only mount"),
    ("user", "another user"),
])
def test_a_sidecar_in_the_wrong_place_is_not_attached(fault, reason):
    server, sidecar = alone()
    copy = new_folder()
    shutil.copy(server.start().folder / "nodes.conf.swim", copy)
    sidecar.socket.parent.chmod(0o777)

    def mounted(*words):
        return ["unshare", "--mount", "sh", "-c", f'mount {" ".join(map(str, words))} {server.folder} && exec "$@"', "sh"]

    sidecar.inside = {
        "network": ["unshare", "--net"], "copy": mounted("--bind", copy), "read-only": mounted("--bind -o ro", server.folder),
        "user": ["setpriv", "--reuid=65534", "--inh-caps=+dac_override", "--ambient-caps=+dac_override", "--pdeathsig=KILL"],
    }[fault]
    sidecar.start()
    says_no(server, reason)


def test_bad_offers_are_refused():
    """A listener in the sidecar's place records a real offer, of which damaged forms are sent to a sidecar."""
    server, sidecar = alone()
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(str(sidecar.socket))
        listener.listen()
        server.start()
        with listener.accept()[0] as connection:
            offer, files, _, _ = socket.recv_fds(connection, 16384, 2)
            connection.send(b"a reason\r\nwith_a:field")
            says_no(server, "a reason??with_a:field")
    sidecar.start()
    wait_attached(server)

    def answer(text, descriptors):
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as client:
            client.settimeout(30)
            client.connect(str(sidecar.socket))
            socket.send_fds(client, [text], descriptors)
            return client.recv(1000).decode()

    fields = offer.split(b"\0")
    damaged = [b"\0", b"\xff" * 30_000, offer + b"\0", b"\0".join(fields[:-1])]
    for place, value in itertools.product((6, 8, 10, 11, 12, 13), (b"", b"-1", b"x", b"9" * 30)):
        damaged.append(b"\0".join([*fields[:place], value, *fields[place + 1:]]))
    for text in damaged:
        check(answer(text, files).startswith("the sidecar "), f"{text[:200]} is refused")
    for descriptors in ([], files[:1], files[::-1], files * 2):
        equal(answer(offer, descriptors), "the sidecar cannot map the server's memory", "the answer to wrong descriptors")
    for file in files:
        os.close(file)
    equal((deaths(server), sidecar_status(server)), (0, "attached"), "reported deaths, and the sidecar")


def test_bad_paths():
    folder = new_folder()
    (folder / "file").write_text("precious")
    for arguments, code, text in [
        ([], 2, "usage"), (["relative"], 2, "usage"), (["/a", "/b"], 2, "usage"), (["--help"], 0, "usage"),
        ([folder / "no/socket"], 1, "No such file"), ([folder / ("x" * 120)], 1, "too long"), ([folder / "file"], 1, "in use"),
    ]:
        done = subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, timeout=30)
        check(done.returncode == code and text in done.stdout + done.stderr, str(done))
    equal((folder / "file").read_text(), "precious", "a file in the place of the socket")
    server = Server(new_folder(), "listens", config={"unixsocket": folder / "clients"}).start()
    done = subprocess.run([PROGRAM, folder / "clients"], capture_output=True, text=True, timeout=30)
    check(done.returncode == 1 and "in use" in done.stdout + done.stderr, f"the socket of the server is refused: {done}")
    for path in ("relative", "/" + "x" * 107):
        server = Server(new_folder(), "refuses", config={"swim.sidecar": path}).start(wait=False)
        check(server.wait_exit() != 0 and "absolute path of a socket" in server.log(), f"swim.sidecar {path} is refused")


if __name__ == "__main__":
    main()
