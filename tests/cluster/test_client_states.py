#!/usr/bin/python3
"""No state that a connection can be in opens a door, ends the server or loses an answer: not authenticated, few rights,
subscribed in either protocol, tracking, in a transaction, waiting in numbers."""
import contextlib
import time

import pytest

from clusters import Cluster
from expect import check_error as starts
from harness import VERSION, check, equal, main, wait_until
from resp import tag_of
from resp3 import Client, ReplyError
from side_by_side import begun, start

pytestmark = pytest.mark.also_on("8")

HERE, THERE = "{" + tag_of(100) + "}", "{" + tag_of(10000) + "}"  # slots of the first and of the second primary
INTERNAL = ("SWIM.HOLD", "swim.order", "swim.order-w", "swim.order-password", "swim.cluster", "swim.wait", "swim.multi")
versions = {}


def cluster(native=False, **config):
    """Two primaries and a replica of the first; kept for the tests that change nothing for good."""
    key = (native, *config.items())
    if key not in versions:
        versions[key] = start(native, config={k.replace("_", "-"): v for k, v in config.items()})
        for server in versions[key]:
            server.shared = True
    return versions[key]


@contextlib.contextmanager
def clients(server, count=1):
    opened = [Client(server.port) for _ in range(count)]
    yield opened
    for client in opened:
        client.close()


@contextlib.contextmanager
def settings(server, **values):
    before = {k: server.call("CONFIG", "GET", k.replace("_", "-"))[1] for k in values}
    for name, value in values.items():
        server.call("CONFIG", "SET", name.replace("_", "-"), value)
    yield
    for name, value in before.items():
        server.call("CONFIG", "SET", name.replace("_", "-"), value)


def test_nothing_without_a_password():
    server = cluster()[0]
    with clients(server) as [known], settings(server, requirepass="secret"), clients(server, 2) as [stranger, user]:
        equal(known.ask("SET", HERE + "k", "1"), "OK", "who was there before")
        commands = [
            ["GET", HERE + "k"],
            ["GET", THERE + "k"],
            ["CLUSTER", "NODES"],
            ["INFO"],
            ["MULTI"],
            ["ASKING"],
            ["BLPOP", HERE + "q", "0.1"],
            ["PUBLISH", "c", "m"],
            ["CONFIG", "GET", "cluster-enabled"],
        ]
        commands += [
            [name, *words]
            for name in INTERNAL
            for words in (commands[0], ["SET", HERE + "k", "2"], ["CONFIG", "GET", "port"], ["CLUSTER", "RESET"])
        ]
        for words in commands:
            starts(stranger.ask(*words), "NOAUTH", f"{words} of a stranger")
        for words in (["REPLCONF", "listening-port", "1"], ["PSYNC", "?", "-1"], ["REPLCONF", "ACK", "9999999999"]):
            starts(stranger.ask(*words), "NOAUTH", f"{words} of a stranger")
        equal([known.ask("SET", HERE + "k", "1"), known.ask("WAIT", "9", "300") < 2], ["OK", True], "no stranger confirms it")
        equal(user.ask("AUTH", "secret"), "OK", "AUTH")
        starts(user.ask("GET", THERE + "k"), "MOVED 10000 ", "who has the password")
        equal(user.ask("GET", HERE + "k"), "1", "nothing was written")
        for words in commands[9:]:
            starts(user.ask(*words), "ERR unknown command", f"{words} of a user")
        equal(user.ask("MULTI"), "OK", "MULTI")
        starts(user.ask("swim.order", "GET", HERE + "k"), "ERR unknown command", "in MULTI")
        starts(user.ask("EXEC"), "EXECABORT", "EXEC")
        for password in ("", "again"):  # who has not authenticated has not, whatever was open meanwhile
            known.ask("CONFIG", "SET", "requirepass", password)
            reply = str(stranger.ask("CLUSTER", "MYID"))
            equal(reply.startswith("NOAUTH"), bool(password), f"CLUSTER MYID with the password {password!r}: {reply}")
        equal(known.ask("CONFIG", "SET", "requirepass", "secret"), "OK", "requirepass")


def test_a_user_of_few_rights_has_what_he_has_natively():
    users = {
        "no-danger": ["+@all", "-@dangerous"],
        "asker": ["-@all", "+get", "+asking"],
        "reader": ["-@all", "+@read"],
        "ender": ["-@all", "+shutdown"],
        "blocker": ["-@all", "+blpop", "+multi", "+exec"],
        "here": ["+@all", "-@admin"],
    }
    commands = [
        ["CLUSTER", "RESET"],
        ["CLUSTER", "INFO"],
        ["swim.cluster", "RESET"],
        ["ASKING"],
        ["GET", THERE + "k"],
        ["GET", HERE + "k"],
        ["SET", THERE + "k", "1"],
        ["SHUTDOWN", "WRONG"],
        ["BLPOP", HERE + "none", "0.01"],
        ["BLPOP", THERE + "none", "0.01"],
        ["MULTI"],
        ["SET", HERE + "k", "1"],
        ["GET", THERE + "k"],
        ["EXEC"],
        ["DISCARD"],
        ["PUBLISH", "c", "m"],
        ["INFO", "nothing"],
        ["CONFIG", "GET", "cluster-enabled"],
        ["GET"],
        ["NOSUCH"],
    ]
    answers = {}
    for native in (True, False):
        server = cluster(native)[0]
        server.call("DEL", HERE + "k")
        for name, rules in users.items():
            keys = "~" + HERE + "*" if name == "here" else "~*"
            server.call("ACL", "SETUSER", name, "on", ">p", keys, "&*", *rules)
            with clients(server) as [client]:
                equal(client.ask("AUTH", name, "p"), "OK", name)
                for number, words in enumerate(commands):
                    if words[:2] == ["CLUSTER", "RESET"] and name == "here":
                        continue
                    reply = client.ask(*words)
                    text = str(reply).split("127.0.0.1")[0] if isinstance(reply, ReplyError) else type(reply).__name__
                    answers.setdefault((name, number), []).append(text)
    wrong = {(name, *commands[n]): pair for (name, n), pair in answers.items() if pair[0] != pair[1]}
    equal(wrong, {}, "answers that differ: native, module")


def test_a_subscribed_connection_of_the_new_protocol_may_do_everything():
    two = cluster()
    server = two[0]
    with clients(server, 2) as [client, other]:
        client.ask("HELLO", "3")
        client.ask("SUBSCRIBE", "x")
        equal(client.ask("BLPOP", HERE + "none", "0.1"), None, "BLPOP")
        client.send("BLPOP", HERE + "q", "0")
        wait_until(
            lambda: other.ask("LLEN", HERE + "q") == 0 and "blocked_clients:1" in other.ask("INFO", "clients"), "it waits"
        )
        equal(other.ask("RPUSH", HERE + "q", "v"), 1, "RPUSH")
        equal(client.read(), [HERE + "q", "v"], "and is served")
        equal(client.ask("MULTI"), "OK", "MULTI")
        equal(client.ask("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", HERE + "s"), "QUEUED", "EVAL")
        equal(client.ask("EXEC"), ["OK"], "EXEC")
        equal(other.ask("CLIENT", "PAUSE", "200", "WRITE"), "OK", "CLIENT PAUSE")
        equal(client.ask("EVAL", "return redis.call('INCR', KEYS[1])", "1", HERE + "s"), 2, "a script that was put off")
        starts(client.ask("GET", THERE + "k"), "MOVED 10000 ", "GET")


def test_subscribed_clients_in_a_failover():
    """Their commands are held at a hand-over, which such a connection cannot wait for: it is told to try again."""
    three = cluster()
    old, new = three[0], three[2]
    with clients(old, 4) as subscribed:
        for client in subscribed:
            client.ask("HELLO", "3")
            client.ask("SUBSCRIBE", "x")
        equal(new.call("CLUSTER", "FAILOVER"), "OK", "FAILOVER")
        replies = set()

        def moved():
            for client in subscribed:
                replies.add(str(client.ask("SET", HERE + "f", "1")).split()[0])
            return new.role() == "master"

        wait_until(moved, "the replica takes over")
        check(replies <= {"OK", "TRYAGAIN", "MOVED", "CLUSTERDOWN"}, f"{replies}")
    three.wait_ok()
    equal(old.call("CLUSTER", "FAILOVER"), "OK", "and back")
    wait_until(lambda: old.role() == "master", "the old primary is one again")
    three.wait_ok()


def test_a_subscribed_connection_of_the_old_protocol_reads_where_a_channel_went():
    server = cluster()[0]
    with clients(server) as [client]:
        equal(client.ask("SSUBSCRIBE", HERE + "c"), ["ssubscribe", HERE + "c", 1], "SSUBSCRIBE")
        starts(client.ask("GET", HERE + "c"), "ERR Can't execute 'get'", "GET")
        equal(client.ask("PING"), ["pong", ""], "PING")
        starts(client.ask("SSUBSCRIBE", THERE + "c"), "MOVED 10000 ", "of a foreign channel")
        try:
            reply = client.read()
        except EOFError:
            reply = "closed"
        equal(reply, "closed", "and nothing else")


def test_a_failed_command_in_a_transaction_has_its_answer():
    server = cluster()[0]
    with clients(server) as [client]:
        client.ask("DEL", HERE + "set")
        client.ask("SADD", HERE + "set", "a")
        for words in (["GETSET", HERE + "set", "x"], ["GETDEL", HERE + "set"], ["SET", HERE + "set", "x", "GET"]):
            equal(
                [client.ask("MULTI"), client.ask(*words), client.ask("GET", HERE + "none")],
                ["OK", "QUEUED", "QUEUED"],
                "queued",
            )
            first, second = client.ask("EXEC")
            starts(first, "WRONGTYPE", str(words))
            equal([second, client.ask("PING")], [None, "PONG"], "what follows")


def test_what_the_configuration_forbids_is_forbidden_in_a_transaction():
    with Cluster(1, config={"enable-debug-command": "no"}).start() as one:
        begun(one)
        with clients(one[0]) as [client]:
            for words in (["DEBUG", "SLEEP", "0"], ["MODULE", "LOAD", "/none"]):
                client.ask("MULTI")
                starts(client.ask(*words), f"ERR {words[0]} command not allowed", "queued")
                starts(client.ask("EXEC"), "EXECABORT", "EXEC")


def test_no_log_tells_a_password():
    server = cluster()[0]
    migrate = ["MIGRATE", "127.0.0.1", "1", THERE + "k", "0", "100"]
    commands = [
        ["CONFIG", "SET", "masterauth", "sesame"],
        ["ACL", "SETUSER", "bob", ">sesame"],
        [*migrate[:3], HERE + "k", *migrate[4:], "AUTH", "sesame"],
        [*migrate, "AUTH2", "bob", "sesame"],
        ["AUTH", "bob", "sesame"],
        ["HELLO", "3", "AUTH", "bob", "sesame"],
    ]
    with clients(server, 2) as [client, monitor], settings(server, slowlog_log_slower_than="0"):
        equal(monitor.ask("MONITOR"), "OK", "MONITOR")
        for words in commands:
            equal([client.ask("MULTI"), client.ask(*words) and client.ask("DISCARD")], ["OK", "OK"], f"{words}")
        starts(client.ask(*migrate, "AUTH", "sesame"), "MOVED", "outside of MULTI")
        client.ask("BLPOP", HERE + "none", "0.5")
        client.ask("ECHO", "end")
        lines = [monitor.read()]
        while '"ECHO"' not in lines[-1]:
            lines.append(monitor.read())
        log = client.ask("SLOWLOG", "GET", "100")
        equal([line for line in lines if '"replication"' in line], [], "what the module asks for itself")
        shown = [line for line in lines + log if "sesame" in str(line)]
        equal(shown, [], "lines of MONITOR and SLOWLOG with the password")


def test_observers_see_what_was_sent():
    server = cluster()[0]
    key = HERE + "seen"
    sent = [["Cluster", "MYID"], ["MULTI"], ["SET", key, "1"], ["EXEC"], ["GET", THERE + "k"], ["ECHO", "end"]]
    with clients(server, 2) as [client, monitor], settings(server, slowlog_log_slower_than="0"):
        equal(monitor.ask("MONITOR"), "OK", "MONITOR")
        for words in sent:
            client.ask(*words)
        lines = [monitor.read()]
        while '"ECHO"' not in lines[-1]:
            lines.append(monitor.read())
        ran = [words for words in sent if words[0] != "GET"]
        equal([line.split("] ", 1)[1] for line in lines], [" ".join(f'"{w}"' for w in words) for words in ran], "MONITOR")
        log = [entry[3] for entry in client.ask("SLOWLOG", "GET", "100")]
        check(sent[0] in log and "swim." not in str(log), f"SLOWLOG: {log}")
        names = client.ask("LATENCY", "HISTOGRAM")[::2]
        check({"cluster|myid", "exec"} <= set(names) and "swim." not in str(names), f"LATENCY HISTOGRAM: {names}")
        [name, [_, calls, _, steps]] = client.ask("LATENCY", "HISTOGRAM", "MULTI", "none")
        equal([name, steps[-1]], ["multi", calls], "LATENCY HISTOGRAM MULTI")


def test_client_list_names_what_was_sent():
    sent = [
        ["CLUSTER", "MYID"], ["GET", THERE + "k"], ["SELECT", "1"], ["MULTI"], ["SET", HERE + "k", "1"], ["EXEC"],
        ["INFO", "server"], ["CLIENT", "LIST"], ["GET", HERE + "k"], ["BLPOP", HERE + "none", "0"],
    ]  # fmt: skip
    told = {}
    for native in (False, True):
        server = cluster(native)[0]
        with clients(server, 2) as [client, observer]:
            listed = ["CLIENT", "LIST", "ID", str(client.ask("CLIENT", "ID"))]
            for words in sent:
                client.send(*words)
                if words[0] == "BLPOP":
                    wait_until(lambda: " flags=b " in observer.ask(*listed), "it waits")
                else:
                    client.read()
                told.setdefault(native, []).append(observer.ask(*listed).split(" cmd=")[1].split()[0])
    equal(told[False], told[True], "the names")


def test_info_has_the_cluster():
    server = cluster()[0]
    sections = server.call("INFO", "everything")
    equal("cluster_state:ok" in sections, "# Cluster Info" in sections, "in the section that servers have since 9.1")


def test_half_a_transaction_never_runs():
    """What the server refuses is refused when it is queued, and EXEC runs nothing."""
    server = cluster()[0]
    script = "#!lua\nreturn redis.call('SET', KEYS[1], 1)"
    with clients(server) as [client], settings(server, min_replicas_to_write="3"):
        for watch in (False, True):
            for words in (
                ["EVAL", script, "1", HERE + "h"],
                ["CLUSTER", "KEYSLOT"],
                ["CLUSTER", "NOSUCH"],
                ["SPUBLISH", HERE + "c"],
            ):
                if watch:
                    client.ask("WATCH", HERE + "w")
                client.ask("MULTI")
                check(isinstance(client.ask(*words), ReplyError), f"{words} with WATCH {watch} is refused")
                equal(client.ask("GET", HERE + "h"), "QUEUED", "another command")
                starts(client.ask("EXEC"), "EXECABORT", f"{words}")


def test_a_client_that_opts_into_tracking():
    """What valkey-go and rueidis send for a cached read."""
    server = cluster()[0]
    with clients(server, 2) as [client, writer]:
        writer.ask("SET", HERE + "t", "1")
        client.ask("HELLO", "3")
        equal(client.ask("CLIENT", "TRACKING", "ON", "OPTIN"), "OK", "TRACKING")
        for refused in (["OFF", "NONSENSE"], ["ON", "BCAST"]):
            starts(client.ask("CLIENT", "TRACKING", *refused), "ERR ", "TRACKING")
        for number in range(2):
            replies = [
                client.ask(*w)
                for w in (["CLIENT", "CACHING", "YES"], ["MULTI"], ["PTTL", THERE + "t"], ["GET", THERE + "t"], ["EXEC"])
            ]
            equal(replies[:2], ["OK", "OK"], "CACHING, MULTI")
            starts(replies[2], "MOVED 10000 ", "PTTL")
            starts(replies[3], "MOVED 10000 ", "GET")
            starts(replies[4], "EXECABORT", "EXEC")
            replies = [
                client.ask(*w)
                for w in (["CLIENT", "CACHING", "YES"], ["MULTI"], ["PTTL", HERE + "t"], ["GET", HERE + "t"], ["EXEC"])
            ]
            equal(replies, ["OK", "OK", "QUEUED", "QUEUED", [-1, str(number + 1)]], "of a key here")
            writer.ask("SET", HERE + "t", number + 2)
            equal(client.read(), ["invalidate", [HERE + "t"]], "told of the change")


def test_what_exec_did_not_run_changes_no_connection():
    primary, _, replica = cluster()[:3]
    key = HERE + "watched"
    with clients(primary) as [writer], clients(replica, 2) as [client, other]:
        client.ask("READONLY"), other.ask("READONLY")

        def write(value):
            writer.ask("SET", key, value)
            wait_until(lambda: other.ask("GET", key) == value, "the replica has it")

        for aborted, reads in (True, "changed"), (False, "MOVED 100 "):
            write("before")
            equal([client.ask(*words) for words in (["WATCH", key], ["MULTI"], ["READWRITE"])], ["OK", "OK", "QUEUED"], "queued")
            if aborted:
                write("changed")
            equal(client.ask("EXEC"), None if aborted else ["OK"], "EXEC")
            check(str(client.ask("GET", key)).startswith(reads), f"READWRITE, aborted: {aborted}")
    for end in "DISCARD", "EXEC":
        with clients(primary) as [client]:
            for words in ["WATCH", key], ["MULTI"], ["CLIENT", "CAPA", "unconfirmed-writes"], [end]:
                client.ask(*words)
            with settings(primary, **{"swim.min-sync-replicas": 1, "swim.server-transactions": "no"}):
                starts(client.ask("WATCH", key), "ERR WATCH is not possible", f"CLIENT CAPA in MULTI, then {end}")


def test_a_held_read_is_tracked():
    """At the end of MIGRATESLOTS commands wait for where their slot ends up; this time it stays."""
    source, target = cluster()[:2]
    with clients(source, 2) as [client, writer]:
        writer.ask("SET", HERE + "held", "1")
        client.ask("HELLO", "3")
        client.ask("CLIENT", "TRACKING", "ON")
        target.call("DEBUG", "SLOTMIGRATION", "PREVENT-FAILOVER", 1)
        equal(source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 100, 100, "NODE", target.id()), "OK", "MIGRATESLOTS")

        def is_held():
            writer.socket.settimeout(0.2)
            with contextlib.suppress(TimeoutError):
                writer.ask("GET", HERE + "held")
                return False
            return True

        wait_until(is_held, "what concerns the slot is held")
        client.send("GET", HERE + "held")
        wait_until(lambda: source.fields("INFO", "swim")["swim_clients_held"] == "2", "the read too")
        equal(client.read(), "1", "after some seconds the slot stays, and the read is answered")
        source.ask("CLUSTER", "CANCELSLOTMIGRATIONS")
        target.call("DEBUG", "SLOTMIGRATION", "PREVENT-FAILOVER", 0)
        equal(source.call("SET", HERE + "held", "2"), "OK", "the key is written")
        equal(client.read(), ["invalidate", [HERE + "held"]], "told of the change")


def test_a_loading_server_answers_as_natively():
    """The map of the cluster is read from any node, also from one that loads its data."""
    asked = ["CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO", "CLUSTER KEYSLOT a", "CONFIG GET cluster-enabled"]
    asked += ["MULTI", "PING", "EXEC", "GET " + HERE, "READONLY", "CLUSTER RESET"]
    answers = {}
    for native in (False, True):
        server = start(native, config={"enable-debug-command": "yes"})[0]
        with clients(server, 3) as [loading, before, client]:
            equal([before.ask("MULTI"), before.ask("GET", HERE + "k")], ["OK", "QUEUED"], "a transaction")
            server.call("CONFIG", "SET", "key-load-delay", "5000", "loading-process-events-interval-bytes", "1024")
            server.call("DEBUG", "POPULATE", "2000", HERE, "1000")
            loading.send("DEBUG", "RELOAD")
            wait_until(lambda: "loading:1" in client.ask("INFO", "persistence"), "it loads")
            replies = [client.ask(*words.split()) for words in asked] + [before.ask("EXEC")]
            answers[native] = [str(r) if isinstance(r, ReplyError) else type(r) for r in replies]
            server.call("CONFIG", "SET", "key-load-delay", "0")
            equal(loading.read(), "OK", "DEBUG RELOAD")
    equal(answers[False], answers[True], f"{asked} and EXEC")


def test_a_pause_of_writes_lets_scripts_read():
    server = cluster()[0]
    read_only = "#!lua flags=no-writes\nreturn 1"
    with clients(server, 2) as [client, pausing]:
        client.ask("READONLY", "too much")
        starts(client.ask("GET", THERE + "k"), "MOVED 10000 ", "after a READONLY that was refused")
        pausing.ask("CLIENT", "PAUSE", "60000", "WRITE")
        equal(client.ask("EVAL_RO", "return 1", "1", HERE + "k"), 1, "EVAL_RO")
        equal(client.ask("EVAL", read_only, "1", HERE + "k"), 1, "EVAL of a script that declares itself")
        starts(client.ask("EVALSHA_RO", "none", "1", HERE + "k"), "NOSCRIPT", "EVALSHA_RO")
        equal(pausing.ask("CLIENT", "UNPAUSE"), "OK", "CLIENT UNPAUSE")


def test_a_script_that_a_pause_put_off_finds_the_cluster():
    for server in cluster():
        with clients(server) as [client]:
            equal(server.call("CLIENT", "PAUSE", "100", "WRITE"), "OK", "PAUSE")
            equal(client.ask("EVAL", "return redis.call('CLUSTER', 'MYID')", "0"), server.id(), "CLUSTER MYID")


def test_a_refused_hello_changes_no_protocol():
    with clients(cluster()[0]) as [client]:
        starts(client.ask("HELLO", "3", "AUTH", "nobody", "wrong"), "WRONGPASS", "HELLO")
        client.ask("SUBSCRIBE", "news")
        starts(client.ask("CLUSTER", "MYID"), "ERR Can't execute 'cluster|myid'", "of the old protocol")


def test_what_a_pause_puts_off_is_redirected():
    """The slot leaves while CLIENT PAUSE holds a write to it."""
    source, target = cluster()[:2]
    put_off = [
        ["SET", HERE + "p", "2"],
        ["INCR", HERE + "p"],
        ["EVAL", "return redis.call('SET', KEYS[1], 3)", "1", HERE + "p"],
    ]
    with clients(source, len(put_off) + 1) as [control, *waiting]:
        control.ask("SET", HERE + "p", "1")
        equal(control.ask("CLIENT", "PAUSE", "1000", "WRITE"), "OK", "PAUSE")
        for client, words in zip(waiting, put_off):
            client.send(*words)
        equal(source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 100, 100, "NODE", target.id()), "OK", "MIGRATESLOTS")
        wait_until(lambda: target.ask("GET", HERE + "p") == "1", "the slot has left")
        for client, words in zip(waiting, put_off):
            starts(client.read(), "MOVED 100 ", f"{words}")
        equal(target.call("GET", HERE + "p"), "1", "nothing was written")
        equal(target.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 100, 100, "NODE", source.id()), "OK", "and back")
        wait_until(lambda: source.ask("GET", HERE + "p") == "1", "the slot is back")
        wait_until(lambda: "success" in target.call("CLUSTER", "GETSLOTMIGRATIONS")[0], "both have seen it end")


def test_a_client_that_touches_nothing_reads_a_slot_on_its_way():
    three = cluster()
    source, target = three[0], three[1]
    with clients(source) as [client]:
        client.ask("SET", HERE + "n", "1")
        equal(client.ask("CLIENT", "NO-TOUCH", "ON"), "OK", "NO-TOUCH")
        equal(target.call("CLUSTER", "SETSLOT", 100, "IMPORTING", source.id()), "OK", "IMPORTING")
        equal(source.call("CLUSTER", "SETSLOT", 100, "MIGRATING", target.id()), "OK", "MIGRATING")
        equal(client.ask("GET", HERE + "n"), "1", "a key that is here")
        starts(client.ask("GET", HERE + "none"), "ASK 100 ", "one that is not")
        equal([client.ask("MULTI"), client.ask("GET", HERE + "n"), client.ask("EXEC")], ["OK", "QUEUED", ["1"]], "in MULTI")
        for server in (source, target):
            equal(server.call("CLUSTER", "SETSLOT", 100, "STABLE"), "OK", "STABLE")


def test_a_stream_is_read_with_a_password_set():
    server = cluster()[0]
    with settings(server, requirepass="secret"), clients(server, 2) as [reader, writer]:
        for client in (reader, writer):
            client.ask("AUTH", "secret")
        writer.ask("DEL", HERE + "x")
        reader.send("XREAD", "BLOCK", "0", "STREAMS", HERE + "x", "$")
        wait_until(lambda: "blocked_clients:1" in writer.ask("INFO", "clients"), "it waits")
        writer.ask("XADD", HERE + "x", "1-1", "f", "v")
        equal(reader.read(), [[HERE + "x", [["1-1", ["f", "v"]]]]], "and wakes")


def queue_until_it_ends(client, value):
    """How many times its transaction takes the value; None: it was not ended."""
    client.ask("MULTI")
    for number in range(60):
        try:
            client.ask("SET", HERE + "large", value)
        except (OSError, EOFError):
            return number
    return None


def test_transactions_keep_to_the_limits_of_clients():
    """What is queued, and what EXEC answers: natively beside it. Who may keep its memory does."""
    value = "x" * 1_000_000
    for native in (True, False):
        server = cluster(native)[0]
        ended = int(server.fields("INFO", "stats")["evicted_clients"])
        with clients(server, 2) as [spared, greedy], settings(server, maxmemory_clients=30_000_000):
            equal(spared.ask("CLIENT", "NO-EVICT", "ON"), "OK", "CLIENT NO-EVICT")
            equal(spared.ask("MULTI"), "OK", "MULTI")
            equal([spared.ask("SET", HERE + "large", value) for _ in range(5)], ["QUEUED"] * 5, "a few may")
            check(10 < (queue_until_it_ends(greedy, value) or 0) <= 35, f"native {native}: it is ended at its limit")
            equal(spared.ask("EXEC"), ["OK"] * 5, "who is spared")
            equal(int(server.fields("INFO", "stats")["evicted_clients"]) - ended, 1, f"native {native}: evicted_clients")
        # 9.0 does not count a reply against the limit if it avoids copying the value.
        copying = {"min_string_size_avoid_copy_reply": 0} if VERSION == "9.0" else {}
        with clients(server) as [last], settings(server, client_output_buffer_limit="normal 20mb 0 0", **copying):
            for script in ([], ["EVAL", "return 1", "0"]):  # such a transaction runs on its own
                before = int(server.fields("INFO", "stats")["client_output_buffer_limit_disconnections"])
                client = Client(server.port)
                client.send("MULTI")
                for words in (script, *[["GET", HERE + "large"]] * 60, ["INCR", HERE + "ran"], ["EXEC"]):
                    if words:
                        client.send(*words)
                wait_until(
                    lambda n=before: int(server.fields("INFO", "stats")["client_output_buffer_limit_disconnections"]) > n,
                    f"native {native}: it is ended", 30,
                )  # fmt: skip
                client.close()
            equal(last.ask("GET", HERE + "ran"), "2", "and its transaction has run")


def test_waiting_costs_about_what_it_does_natively():
    used = []
    for native in (True, False):
        server = cluster(native)[0]
        before = int(server.fields("INFO", "memory")["used_memory"])
        with clients(server, 600) as waiting:
            for client in waiting:
                client.send("BLPOP", HERE + "waiting", 0)
            wait_until(lambda: server.fields("INFO", "clients")["blocked_clients"] == "600", "they all wait")
            time.sleep(3)  # the server shrinks buffers that are not used
            used.append(int(server.fields("INFO", "memory")["used_memory"]) - before)
            if not native:
                equal(server.call("CLUSTER", "DELSLOTS", 100), "OK", "DELSLOTS")
                for client in waiting:
                    starts(client.read(), ("MOVED", "CLUSTERDOWN", "UNBLOCKED"), "who waited")
                wait_until(lambda: server.ask("CLUSTER", "ADDSLOTS", 100) == "OK", "ADDSLOTS")
    check(used[1] < 1.5 * used[0] + 3_000_000, f"native {used[0]}, module {used[1]}")


if __name__ == "__main__":
    main()
