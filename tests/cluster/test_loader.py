#!/usr/bin/python3
"""Modules that are loaded by `loadmodule libvalkey_swim.so load PATH` find the cluster, as they do natively."""
import itertools
import re
import shutil

import pytest

from clusters import Cluster, new_primary
from expect import MODULE, ROOT, VERSION, Skipped, check, equal, wait_until
from guest_modules import FAIL, PFAIL, SEARCH, UNUSUAL, api_agrees_with_cluster_nodes, nodes_by_api, through_loader
from harness import main
from processes import new_folder, spawn
from resp import RespError, slot_of
from servers import Server
from test_migrate_slots import migrate, wait_ended

pytestmark = [pytest.mark.module_only("it starts native servers itself"), pytest.mark.also_on("8")]

GUEST = through_loader(SEARCH)
DOCUMENTS = sorted(f"doc:{number}" for number in range(300))
REDISEARCH = ROOT / "build/modules/usr/lib/redis/modules/redisearch.so"
without_sanitizer = pytest.mark.no_sanitizer("it starts servers that do not preload the sanitizer's library")


def two_shards(config=None, native=False):
    """The third server replicates the first."""
    servers = Cluster(3, config={"loadmodule": SEARCH if native else GUEST} | (config or {}))
    for server in servers:
        server.native = native
    servers.start().create_small(servers[:2], [(servers[2], servers[0])])
    return servers


def warnings(server):
    return [line for line in server.call("SWIM.STATUS") if line.startswith("- warning")]


def single(*lines, config=None, arguments=()):
    """`lines` are loaded before this module."""
    server = Server(new_folder(), "single", config={"enable-module-command": "yes"} | (config or {}), module_arguments=arguments)
    server.modules = list(lines)
    return server


def check_finds_cluster(server):
    equal(server.call("FIND.CLUSTER")[:2], [f"cluster {server.id()} slots"] * 2, "what it saw when it was loaded, and sees now")


def check_does_not_start(server, reason):
    check(server.start(wait=False).wait_exit() == 1 and reason in server.log(), f"it exits with '{reason}':\n{server.log_tail()}")


def restart_from_rewritten_file(server, *options):
    server.call("CONFIG", "REWRITE")
    server.lose()
    server.process = spawn([server.program(), str(server.folder / "server.conf"), *options], server.log_path, server.folder)
    server.wait_for_ping()


def check_all_are_found(cluster, when):
    cluster.wait_replicated()
    for server, source in itertools.product(cluster.running(), ("PRIMARIES", "REPLICAS")):
        wait_until(lambda: sorted(server.call("FIND.SEARCH", source)) == DOCUMENTS, f"{server} finds all on {source} {when}")


@pytest.mark.smoke
def test_a_query_finds_every_document_through_a_failover_and_a_reshard():
    cluster = Cluster(6, config={"loadmodule": GUEST}).start()
    cluster.create(1)
    for primary, _, slots in cluster.shards():
        for key in (key for key in DOCUMENTS if slots[0] <= slot_of(key) <= slots[-1]):
            primary.call(*(("HSET", key, "title", "text") if len(key) % 2 else ("SET", key, "text")))
    check_all_are_found(cluster, "at first")
    equal(warnings(cluster[0]), [], "warnings")

    (old, _, slots), (second, _, _), (third, _, _) = cluster.shards()
    old.kill()
    first = new_primary(cluster, slots, old)
    check_all_are_found(cluster, "after a failover")
    old.start()
    cluster.wait_ok()

    wait_ended(first, migrate(first, second, (0, 2999)))
    wait_until(lambda: cluster.shard_of(2999)[0] is second, "the slots have moved")
    cluster.wait_ok()
    check_all_are_found(cluster, "after MIGRATESLOTS")
    done = first.cli("--cluster", "reshard", f"{first.host}:{first.port}", "--cluster-from", third.id(),
                     "--cluster-to", first.id(), "--cluster-slots", 100, "--cluster-yes", limit_s=300)
    equal(done.returncode, 0, done.stdout)
    check_all_are_found(cluster, "after a reshard")


def observe(cluster):
    """The results of the cluster API, with the servers' names in place of their ids and ports."""
    first, second, replica = cluster
    names = {text: server.name for server in cluster for text in (server.id(), f"={server.port}")}

    def plain(text):
        return re.sub("|".join(names), lambda found: names[found[0]], text)

    def views():
        for server in cluster.running():
            wait_until(lambda: api_agrees_with_cluster_nodes(server), f"the API of {server} agrees with CLUSTER NODES")
        return [sorted(map(plain, server.call("FIND.CLUSTER"))) for server in cluster.running()]

    replica.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
    second.call("CONFIG", "SET", "cluster-announce-client-ipv4", "127.0.0.9")
    for server in cluster:
        wait_until(lambda: all(text in server.call("CLUSTER", "NODES") for text in ("nofailover", "127.0.0.9")), "they are known")
    seen = {"views": views()}
    seen["sent"] = [replica.call("FIND.SEND", target, text) for target, text in (
        (first.id(), "to one"), (replica.id(), "to itself"), ("f" * 40, "to nobody"), ("*", ""), ("*", "last"))]
    for server in first, second:
        heard = seen.setdefault(server.name, [])
        wait_until(lambda: heard.extend(map(plain, server.call("FIND.HEARD"))) or heard[-1].endswith("last"), "the last message")
    seen["heard by the sender"] = replica.call("FIND.HEARD")
    listeners = [server.connect(timeout_s=30) for server in cluster]
    for listener in listeners:
        listener.call("SUBSCRIBE", "news")
    seen["published"] = [first.call("FIND.PUBLISH", "news", "hello"), *(listener.read() for listener in listeners)]

    lost = replica.id()
    replica.kill()
    for server in first, second:
        wait_until(lambda: int(nodes_by_api(server)[lost]["flags"]) & FAIL, f"{server} sees the failure", 60)
    seen["after a failure"] = [views(), first.call("FIND.SEND", lost, "to the dead")]
    lost = second.id()
    second.lose()
    seen["alone"] = wait_until(lambda: int(nodes_by_api(first)[lost]["flags"]) & (PFAIL | FAIL), "the last one suspects", 60)
    return seen


@without_sanitizer
def test_the_cluster_api_gives_the_results_of_a_native_cluster():
    native = observe(two_shards(native=True))
    for what, result in observe(two_shards()).items():
        equal(result, native[what], what)


def test_messages_arrive_whole_and_in_order_over_an_encrypted_bus():
    secret = new_folder() / "secret"
    secret.write_text("0123456789abcdef" * 4)
    secret.chmod(0o600)
    first, second, replica = two_shards({"swim.secret-file": secret})
    limit = 16 << 20
    texts = [*map(str, range(2000)), "a" * (255 << 10), "b" * (256 << 10), "0123456789abcdef" * (limit // 16), "end"]
    sender, prefix = second.connect(timeout_s=60), second.id()
    equal(set(sender.pipeline([("FIND.SEND", "*", text) for text in texts])), {0}, "the statuses")
    for server in first, replica:
        heard = []
        wait_until(lambda: heard.extend(server.call("FIND.HEARD")) or heard[-1].endswith("end"), f"{server} has all", 60)
        equal(len(heard), len(texts), "the number of messages")
        check(heard == [prefix + text for text in texts], "they are unchanged and in order")
    equal(sender.call("FIND.SEND", "*", "x" * (limit + 1)), 1, "a message above the limit")
    check("the limit is 16 MiB" in second.log(), "the log names the limit")


@pytest.mark.parametrize("order", ["loader first", "loader last"])
@without_sanitizer
def test_any_order_of_lines_survives_config_rewrite(order):
    guests = [GUEST, through_loader(UNUSUAL)]
    lines, config = (guests, {}) if order == "loader first" else ([], {"loadmodule": guests})
    server = single(*lines, config=config, arguments=["lease-ttl-ms", 1500]).start()
    check("no effect" not in server.log(), "there is no warning of a second line")
    for _ in range(3):
        check_finds_cluster(server)
        equal(server.call("CONFIG", "GET", "swim.lease-ttl-ms")[1], "1500", "this module's own argument")
        restart_from_rewritten_file(server)
    restart_from_rewritten_file(server, "--loadmodule", str(MODULE), "load", str(SEARCH))
    check_finds_cluster(server)
    if VERSION != "8.0":
        server.call("FIND.ARGUMENTS", "changed")
        restart_from_rewritten_file(server)
        check_finds_cluster(server)
        check(f"{SEARCH.name} changed" in (server.folder / "server.conf").read_text().replace('"', ""), "the new argument")


@without_sanitizer
def test_config_rewrite_keeps_an_order_that_works_without_the_module_command():
    without_module_command = {"rename-command": 'MODULE ""'}
    check_does_not_start(single(GUEST, config=without_module_command), "has to come before this one")
    server = single(config=without_module_command | {"loadmodule": [GUEST, through_loader(UNUSUAL)]}).start()
    for _ in range(6):
        restart_from_rewritten_file(server)
    check_finds_cluster(server)


@without_sanitizer
def test_mistakes_end_the_start_with_their_cause():
    copy = shutil.copy(MODULE, new_folder())
    for line, reason in [
        (f"{MODULE} load", "has to be followed by the path"),
        (through_loader("missing.so"), "missing.so: cannot open"),
        (through_loader("libm.so.6"), "it is not a module"),
        (through_loader(MODULE), "cannot load itself"),
        (f'{copy} load "{SEARCH}"', "name the same one on both lines"),
    ]:
        check_does_not_start(single(config={"loadmodule": line}), reason)
    check_does_not_start(single(SEARCH, GUEST), "already loaded without the loader")
    alone = single(GUEST, config={"cluster-enabled": "no"})
    alone.native = True
    check_does_not_start(alone, "valkey-swim itself is not loaded")


def test_loading_and_unloading_at_run_time():
    server = single().start()
    for _ in range(2):
        server.call("MODULE", "LOAD", MODULE, "load", SEARCH)
        check(isinstance(server.ask("MODULE", "LOAD", MODULE, "load", SEARCH), RespError), "it is not loaded twice")
        check("loaded already, as 'search'" in str(server.ask("MODULE", "LOAD", SEARCH)), "nor without the loader")
        check_finds_cluster(server)
        server.call("MODULE", "UNLOAD", "search")
        check(isinstance(server.ask("FIND.CLUSTER"), RespError), "its commands are gone")
    server.call("MODULE", "LOAD", MODULE, "load", SEARCH, "no-failover")
    check("ignores SetClusterFlags" in server.log(), "the log warns")
    server.call("MODULE", "UNLOAD", "search")
    check(isinstance(server.ask("MODULE", "UNLOAD", "swim"), RespError), "this module stays")
    server.call("MODULE", "LOAD", SEARCH)
    check(isinstance(server.ask("MODULE", "LOAD", MODULE, "load", SEARCH), RespError), "it is loaded already")
    equal(server.call("FIND.CLUSTER")[1], "standalone - slots", "what it sees without the loader")


def test_modules_that_share_their_api_pointers_all_need_the_loader():
    """Debian's 8.0 makes them share."""
    mixed = [single(UNUSUAL, GUEST), single(GUEST, UNUSUAL)]
    server = single(GUEST).start()
    if VERSION != "8.0":
        server.call("MODULE", "LOAD", UNUSUAL)
        for each in (server, *(other.start() for other in mixed)):
            check_finds_cluster(each)
        return
    for other in mixed:
        check_does_not_start(other, f"load it with 'loadmodule {MODULE} load")
    check(f"use MODULE LOAD {MODULE} load" in str(server.ask("MODULE", "LOAD", UNUSUAL)), "the refusal has the remedy")
    server.call("MODULE", "LOAD", MODULE, "load", UNUSUAL)
    check_finds_cluster(server)


@without_sanitizer
def test_the_line_also_works_in_a_set_and_in_a_native_cluster():
    in_set = single(GUEST, config={"swim.slots": "no"}).start()
    equal(in_set.call("FIND.CLUSTER"), ["standalone - no-slots"] * 2 + ["0"], "what it sees in a set")
    equal(warnings(in_set), [], "warnings")
    native = single(GUEST)
    native.native = True
    check_finds_cluster(native.start())
    native.call("MODULE", "UNLOAD", "search")


def test_the_own_id_follows_a_hard_reset():
    server = single(GUEST).start()
    before = server.id()
    wait_until(lambda: server.call("CLUSTER", "RESET", "HARD"), "the reset")
    wait_until(lambda: server.id() != before and server.id() in server.call("FIND.CLUSTER")[1], "the module has the new id")


def test_the_status_warns_of_modules_that_differ():
    cluster = first, second, replica = two_shards({"enable-module-command": "yes"})
    replica.call("MODULE", "UNLOAD", "search")
    second.call("MODULE", "UNLOAD", "search")
    second.call("MODULE", "LOAD", SEARCH)
    expected = [f"'search' is not loaded on 127.0.0.1:{replica.port}", f"does not find the cluster on 127.0.0.1:{second.port}"]
    for server in cluster:
        wait_until(lambda: all(text in str(warnings(server)) for text in expected), f"{server} warns")
    second.call("MODULE", "UNLOAD", "search")
    for server in second, replica:
        server.call("MODULE", "LOAD", MODULE, "load", SEARCH)
    wait_until(lambda: not warnings(first), "the warnings end")


@pytest.mark.versions("8.0", reason="Debian built it for the libraries of that server")
@pytest.mark.no_sanitizer("it mixes the server's allocator with that of libc")
@pytest.mark.parametrize("line", [f'"{REDISEARCH}"', through_loader(REDISEARCH)], ids=["plain", "loader"])
def test_redisearch_keeps_its_index_through_a_failover(line):
    if not REDISEARCH.exists():
        raise Skipped("no RediSearch (tools/setup)")
    cluster = Cluster(3, config={"loadmodule": [line, GUEST]}).start()
    primary, other, replica = cluster
    cluster.create_small([primary, other], [(replica, primary)])
    primary.call("FT.CREATE", "{b}books", "SCHEMA", "title", "TEXT")
    for number in range(20):
        primary.call("FT.ADD", "{b}books", f"{{b}}book{number}", 1, "FIELDS", "title", f"hello {number}")
    check(str(other.ask("FT.ADD", "{b}books", "{b}book", 1, "FIELDS", "title", "hello")).startswith("MOVED"), "it is routed")
    cluster.wait_replicated()
    replica.call("CLUSTER", "FAILOVER")
    wait_until(lambda: replica.call("FT.SEARCH", "{b}books", "hello", "NOCONTENT")[0] == 20, "the new primary finds all")
    check_finds_cluster(replica)


if __name__ == "__main__":
    main()
