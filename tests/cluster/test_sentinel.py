#!/usr/bin/python3
"""The Sentinel port: its words beside a stock Sentinel's, what it says around failovers, and what no client can do to it."""
import os
import pathlib
import re
import signal
import socket

import pytest

from harness import HOST, Client, Cluster, Server, Skipped, check, equal, main, new_folder, settles, take_port, wait_until
from network import Network
from processes import spawn
from sets import DataSet
from test_addresses import TlsClient, has_tls
from test_follow_settings import SecureServer, TlsClientWithKey, of_another_authority

NAME = "mymaster"


def with_ports(cluster):
    for server in cluster:
        server.sentinel_port = server.config["swim.sentinel-port"] = take_port()
    return cluster.start()


def started(data_set):
    """Its primary, replicas and arbiter, once all ports know them."""
    primary, replicas = data_set.start().primary(), data_set.replicas()
    wait_named(data_set.all, primary, len(replicas))
    return [primary, *replicas, *data_set.arbiters]


def lone(config):
    server, = with_ports(Cluster(1, config))
    server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    wait_until(lambda: server.call("SET", "a", 1), "it serves")
    return server


def connect(server):
    return Client(server.host, server.sentinel_port, 30)


def ask(server, *words):
    client = connect(server)
    try:
        return client.ask(*words)
    finally:
        client.close()


def named(server):
    address = ask(server, "SENTINEL", "get-master-addr-by-name", NAME)
    return address and (address[0], int(address[1]))


def states(server, *words):
    reply = ask(server, "SENTINEL", *words)
    if isinstance(reply, Exception):
        raise reply
    return [dict(zip(flat[::2], flat[1::2])) for flat in reply]


def wait_named(servers, primary, replicas):
    def knows(server):
        linked = [one for one in states(server, "REPLICAS", NAME) if one["master-link-status"] == "ok"]
        return named(server) == primary.address and len(linked) == replicas

    wait_until(lambda: all(map(knows, servers)), f"all name {primary} and {replicas} replicas")


def subscriber(server):
    client = connect(server)
    client.call("PSUBSCRIBE", "*")
    return client


def events_until(client, last):
    events = []
    while last not in events:
        events.append(" ".join(client.read()[2:]))
    return events


def spaced(server):
    return f"{server.host} {server.port}"


def talk(port, lines):
    """All that is answered to these lines, as it comes."""
    with socket.create_connection((HOST, port), 30) as connection:
        connection.sendall("".join(f"{line}\r\n" for line in [*lines, "*the-end"]).encode())
        text = b""
        while not re.search(rb"-ERR Protocol error.*\n", text) and (more := connection.recv(65536)):
            text += more
        return text.decode()


def start_stock(folder, name, watched, *lines):
    stock = Server(folder, name)
    stock.sentinel_port = stock.port
    path = stock.folder / "sentinel.conf"
    path.write_text("\n".join([f"port {stock.port}", f"bind {HOST}", f"sentinel monitor {NAME} {spaced(watched)} 2", *lines, ""]))
    stock.process = spawn([stock.program(), str(path), "--sentinel"], stock.log_path, stock.folder)
    wait_until(lambda: stock.ask("PING"), f"{stock} answers")
    return stock


SAME = f"""
ping; PING "a\\x41\\n" ; ping 'it\\'s'; ping a b; ; role; role x; select 1; config get *; nothing; publish a b
sentinel; sentinel x; sentinel master; sentinel master x; sentinel replicas x; sentinel sentinels x; sentinel failover x
sentinel get-master-addr-by-name {NAME}; SENTINEL GET-PRIMARY-ADDR-BY-NAME {NAME}; sentinel get-master-addr-by-name x
sentinel masters; sentinel primaries; sentinel master {NAME}; sentinel primary {NAME}
sentinel slaves {NAME}; sentinel replicas {NAME}; sentinel ckquorum {NAME}; sentinel ckquorum x
sentinel pending-scripts; sentinel info-cache x; sentinel reset x; sentinel config get x; sentinel myid; sentinel myid x
sentinel is-master-down-by-addr 127.0.0.1 1 0 *; sentinel monitor x; info nothing; command info nothing
hello; hello 4; hello x; hello 3 x; hello 2 setname "a b"; auth; auth x; auth default x; auth a b c
client; client maint_notifications on; client getname; client setname a; client getname; client setname
client setinfo a b; client setinfo lib-name "a b"; client setinfo LIB-VER 1
subscribe a a; punsubscribe; psubscribe [ab]*; ping; ping x; role; sentinel myid; unsubscribe; punsubscribe x [ab]*; ping
*0; *2; $4; ping; $0; ; *1; x
*1; $-1
ping "a
"""
OWN_VALUES = ("link-pending-commands|last-[a-z-]+|down-after-milliseconds|info-refresh|role-reported-time|config-epoch|"
              "failover-timeout|slave-repl-offset")


def compare(server, stock, lines):
    def said(port):
        text = re.sub(rf"\n({OWN_VALUES})\r\n\$\d+\r\n\d+\r", r"\n\1 number\r", talk(port, lines))
        return re.sub(r"\b[0-9a-f]{40}\b|\nid\r\n:\d+", "id", text)

    equal(said(server.sentinel_port), said(stock.port), f"the answers to {lines}")


def test_it_answers_as_a_stock_sentinel_of_the_same_servers():
    servers = started(DataSet(sentinels=True))
    stock, *_ = [start_stock(new_folder(), f"stock{i}", servers[0]) for i in range(3)]
    wait_named([stock], servers[0], 1)
    wait_until(lambda: [one["flags"] for one in states(stock, "SENTINELS", NAME)] == ["sentinel"] * 2, "stock knows the others")
    for server in servers:
        for line in SAME.strip().splitlines():
            for hello in ([], ["hello 3"]):
                settles(compare, server, stock, hello + line.split("; "))
        others = states(server, "SENTINELS", NAME)
        equal(list(others[0]), list(states(stock, "SENTINELS", NAME)[0]), "the fields of a sentinel")
        equal({(int(one["port"]), one["runid"]) for one in others},
              {(other.sentinel_port, ask(other, "SENTINEL", "MYID")) for other in servers if other is not server}, "the others")
        equal(set(ask(stock, "INFO", "sentinel").split()) - set(ask(server, "INFO", "ALL").split()), set(), "missing in INFO")
    for words in ("monitor a b 1 2", f"set {NAME} quorum 1", f"remove {NAME}", "config set a b"):
        check("configuration" in str(ask(servers[0], "SENTINEL", *words.split())), f"{words} says where that is set")
    equal(talk(servers[0].sentinel_port, ["sentinel reset my*", "quit", "ping"]), ":1\r\n+OK\r\n", "RESET, QUIT")
    equal(talk(servers[0].sentinel_port, ["POST / HTTP/1.1", "ping"]), "", "to a browser")


def test_the_password_is_its_own():
    server = lone({"swim.sentinel-password": "own"})
    stock = start_stock(new_folder(), "stock", server, "requirepass own")
    server.call("CONFIG", "SET", "requirepass", "servers")
    for line in ("ping; sentinel masters; subscribe a", "auth own; ping", "auth default own; ping",
                 "hello 3 auth default own; ping"):
        compare(server, stock, line.split("; "))
    for wrong in ("auth servers", "auth ow", "auth ownown", "auth ", "auth x own", "hello 3 auth default x"):
        ours, theirs = ([str(client.ask(*wrong.split(" "))), str(client.ask("ROLE"))] for client in map(connect, (server, stock)))
        equal(ours, theirs, wrong)
    check(str(ask(server, "HELLO", 3)).startswith("NOAUTH HELLO"), "HELLO without the password")


def test_it_speaks_tls_as_its_server_does():
    folder, port = new_folder(), take_port()
    first, second = (of_another_authority(folder / name) for name in ("first", "second"))
    server = SecureServer(folder, "secure", config=first | {"swim.sentinel-port": port})
    if not has_tls(server):
        raise Skipped("this server was built without TLS")
    server.start().call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)

    def answers(kind, *arguments):
        try:
            return kind(*arguments).ask("SENTINEL", "get-master-addr-by-name", NAME) == spaced(server).split()
        except OSError:
            return False

    wait_until(lambda: answers(TlsClientWithKey, port, first), "it answers who has a certificate")
    kept = TlsClientWithKey(port, first)
    equal({len(reply[0]) for reply in kept.pipeline([["SENTINEL", "MASTERS"]] * 1500)}, {40}, "more than any buffer takes")
    authority = first["tls-ca-cert-file"]
    check(not answers(TlsClient, port, authority), "not who has none")
    check(not answers(TlsClientWithKey, port, second | {"tls-ca-cert-file": authority}), "nor who has a stranger's")
    check("only TLS" in str(Client(HOST, port).ask("PING")), "nor in plain text")
    files = [word for name in ("tls-cert-file", "tls-key-file") for word in (name, second[name])]
    server.call("CONFIG", "SET", "tls-auth-clients", "no", *files)
    wait_until(lambda: answers(TlsClient, port, second["tls-ca-cert-file"]), "it follows CONFIG SET")
    server.call("CONFIG", "SET", "port", take_port())
    wait_until(lambda: Client(HOST, port).call("PING"), "plain text, where the server takes it")
    equal(kept.call("PING"), "PONG", "a connection of before")
    server.terminate()
    equal(server.wait_exit(), 0, "its end")


def kill_beside_sleepers(data_set):
    old, new, *sleepers = servers = started(data_set)
    listeners = [subscriber(server) for server in servers[1:]]
    sleeps = [server.connect() for server in sleepers]
    for sleep in sleeps:
        sleep.send(["DEBUG", "SLEEP", 600])
    old.kill()
    replica = f"slave {old.host}:{old.port} {spaced(old)} @ {NAME} {spaced(new)}"
    for listener in listeners:
        events = events_until(listener, f"+sdown {replica}")
        equal([e for e in events if e.startswith("+switch")], [f"+switch-master {NAME} {spaced(old)} {spaced(new)}"], "switches")
        check(f"+slave {replica}" in events, f"the old primary is a replica: {events}")
    wait_until(lambda: all(named(server) == new.address for server in servers[1:]), "all name the new primary")
    old.start()
    equal(wait_until(lambda: named(old), "the old primary names one"), new.address, "the first that it names")
    for listener in listeners:
        check("+switch" not in str(events_until(listener, f"-sdown {replica}")), "no second switch")
    check(not any(sleep.answers_within(0) for sleep in sleeps), "they have slept all the time")


def test_all_tell_of_a_kill_once_while_the_arbiter_sleeps():
    kill_beside_sleepers(DataSet(sentinels=True))


def test_so_do_a_replica_that_sleeps_and_an_arbiter_without_a_vote():
    kill_beside_sleepers(DataSet(3, sentinels=True))


def test_a_primary_that_was_stopped_does_not_name_itself():
    old, new, arbiter = started(DataSet(sentinels=True))
    client = connect(old)
    old.stop()
    wait_until(lambda: named(arbiter) == new.address, "it is replaced")
    client.send(["SENTINEL", "get-master-addr-by-name", NAME])
    old.cont()
    answer = client.read()
    check(answer in (None, spaced(new).split()), f"its first answer: {answer}")


@pytest.mark.smoke
def test_a_failover_can_be_asked_of_each_and_runs_the_script():
    script = new_folder() / "script"
    script.write_text('#!/bin/sh\n[ -e failed ] || { touch failed; exit 1; }\n'
                      'echo "$MARK $(ls -l /proc/$$/fd | grep -c socket) $*" >> runs\n'
                      'while [ -e stay ]; do sleep 0.05; done\n')
    script.chmod(0o755)
    data_set = DataSet(config={"swim.sentinel-reconfig-script": script}, sentinels=True)
    for server in data_set.all:
        server.environment["MARK"] = "inherited"
    old, new, arbiter = servers = started(data_set)
    runs = {server: "" for server in servers}
    (arbiter.folder / "stay").touch()

    def has_run(server):
        wait_until(lambda: (server.folder / "runs").read_text() == runs[server], f"{server} has run {runs[server]}")

    for asked in (arbiter, new, new):  # then it is the primary; then the replica
        first, second = connect(asked).pipeline([["SENTINEL", "FAILOVER", NAME, "COORDINATED"], ["SENTINEL", "FAILOVER", NAME]])
        equal((first, str(second)), ("OK", "INPROG Failover already in progress"), f"two failovers at {asked}")
        wait_named(servers, new, 1)
        data_set.wait_whole()
        for server in servers:
            runs[server] += f"inherited 0 {NAME} {'leader' if server is new else 'observer'} start {spaced(old)} {spaced(new)}\n"
        for server in {old, new, asked}:
            has_run(server)
        old, new = new, old
    equal([job["flags"] for job in states(arbiter, "PENDING-SCRIPTS")], ["running", "scheduled", "scheduled"], "as one hangs")
    (arbiter.folder / "stay").unlink()
    has_run(arbiter)
    check("ended with exit code 1" in arbiter.log(), "the log tells of the first attempt")
    new.kill()
    wait_named([old, arbiter], old, 0)
    for server in (old, arbiter):
        equal(str(ask(server, "SENTINEL", "FAILOVER", NAME)), "NOGOODSLAVE No suitable replica to promote", "without a replica")
        check(str(ask(server, "SENTINEL", "CKQUORUM", NAME)).startswith("NOQUORUM"), "no failover could be")


def test_it_names_what_is_announced_and_no_primary_of_a_part():
    first, second = cluster = with_ports(Cluster(2, {"cluster-announce-hostname": "db.example"}))
    equal((named(first), states(first, "MASTERS"), ask(first, "ROLE")), (None, [], ["sentinel", []]), "before there is a set")
    first.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    second.call("CLUSTER", "MEET", *first.address)
    wait_named(cluster, first, 0)
    for server in cluster:
        server.call("CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname", "cluster-announce-port", 7)
    wait_until(lambda: all(named(server) == ("db.example", 7) for server in cluster), "both name what is announced")
    for server, state, node in ((second, "IMPORTING", first), (first, "MIGRATING", second), (second, "NODE", second)):
        server.call("CLUSTER", "SETSLOT", 0, state, node.id())
    wait_until(lambda: not any(map(named, cluster)), "nobody names a primary")


def test_replica_priority_and_announcements_count_as_under_sentinel():
    primary, replica, arbiter = started(DataSet(sentinels=True))
    replica.call("CONFIG", "SET", "replica-priority", 0, "replica-announce-ip", "b.example", "replica-announce-port", 7)

    def told(priority):
        return [(one["name"], one["slave-priority"]) for one in states(arbiter, "REPLICAS", NAME)] == [("b.example:7", priority)]

    wait_until(lambda: told("0"), "the arbiter tells of them")
    check(str(ask(arbiter, "SENTINEL", "FAILOVER", NAME)).startswith("NOGOODSLAVE"), "priority 0 is never promoted")
    replica.call("CONFIG", "SET", "replica-priority", 100)
    wait_until(lambda: told("100"), "it may be promoted")
    equal(ask(arbiter, "SENTINEL", "FAILOVER", NAME), "OK", "FAILOVER")
    wait_until(lambda: all(named(server) == ("b.example", 7) for server in (primary, replica, arbiter)), "all name it so")


def test_what_cannot_work_stops_the_start():
    own, taken = take_port(), take_port()
    with socket.create_server((HOST, taken)):
        for setting, value, text in (("port", taken, "set another swim.sentinel-port"), ("port", own, "the server's own port"),
                                     ("name", '"a b"', "no space"), ("reconfig-script", "missing", "may execute")):
            server = Server(new_folder(), "refused", own, {f"swim.sentinel-{setting}": value}).start(wait=False)
            check(server.wait_exit() != 0 and text in server.log(), f"{setting} {value}: {text}")


def test_clients_are_kept_within_limits():
    server = lone({"maxclients": 400})
    check("at most 16384 bytes" in talk(server.sentinel_port, ["x" * 16384]), "a long request")
    check("at most 64 subscriptions" in str(ask(server, "SUBSCRIBE", *range(65))), "many subscriptions")
    client = connect(server)
    wait_until(lambda: "connected_clients:1\r" in client.call("INFO"), "the others are gone")
    greedy = [socket.create_connection((HOST, server.sentinel_port), 30) for _ in range(99)]
    equal(str(connect(server).read()), "ERR max number of clients reached", "beyond a quarter of maxclients")
    for connection in greedy:  # 2 MB of replies each, which they do not read
        connection.sendall(b"sentinel masters\n" * 3000)
    wait_until(lambda: server.call("SET", "a", 2), "the server serves")
    equal(client.call("PING"), "PONG", "beside them")
    greedy[0].sendall(b"quit\n")
    equal(greedy[0].makefile("rb").read().count(b"parallel-syncs"), 3000, "replies to one that reads at last")


def test_a_saving_child_has_none_of_its_sockets():
    server = lone({"rdb-key-save-delay": 600_000_000})
    client = subscriber(server)
    server.call("BGSAVE")
    child = int(re.search(r"saving started by pid (\d+)", server.log())[1])
    try:
        rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
        ours = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{server.sentinel_port:04X}")}

        def held_by(process):
            return ours & set(map(os.readlink, pathlib.Path(f"/proc/{process}/fd").iterdir()))

        wait_until(lambda: len(held_by(server.pid)) == 2 and not held_by(child), "only the server has both sockets")
        equal(client.call("PING"), ["pong", ""], "the subscriber")
    finally:
        os.kill(child, signal.SIGKILL)


@pytest.mark.namespaces
def test_who_is_cut_off_names_no_primary():
    with Network(3, trace=False) as network:
        old, new, arbiter = with_ports(network)
        network.create_small([old], [(new, old)])
        wait_named(network, old, 1)
        for server, primary in ((arbiter, old), (old, new)):
            others = [other for other in network if other is not server]
            network.cut([server], others)
            wait_until(lambda: all(named(other) == primary.address for other in others), f"the others name {primary}")
            if server is arbiter:
                wait_until(lambda: not named(server), "the arbiter notices")
            equal(named(server), None, f"what {server} names")
            check("s_down" in states(server, "MASTERS")[0]["flags"], "MASTERS says s_down")
            check(str(ask(server, "SENTINEL", "MASTER", NAME)).startswith("NOQUORUM"), "MASTER says why it does not answer")
            network.heal()
            wait_named(network, primary, 1)
            network.wait_ok()


@pytest.mark.namespaces
def test_protected_mode_keeps_other_machines_out_without_a_password():
    with Network(2, trace=False, config={"protected-mode": "yes"}) as network:
        without, guarded = network
        guarded.config["swim.sentinel-password"] = "own"
        for server in network:
            server.sentinel_port = server.config["swim.sentinel-port"] = take_port()
            server.start(wait=False)
        check(str(wait_until(lambda: connect(without), "it listens").read()).startswith("DENIED"), "without a password")
        equal(wait_until(lambda: connect(guarded), "it listens").call("AUTH", "own"), "OK", "with one")


if __name__ == "__main__":
    main()
