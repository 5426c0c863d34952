#!/usr/bin/python3
"""What operators hang on Sentinel works with a set: redis_exporter, HAProxy's check of the role, a chart's preStop."""
import contextlib
import csv
import http.client
import os
import shutil
import subprocess

from expect import PROGRAMS
from harness import HOST, LIMIT_FACTOR, Client, Skipped, check, equal, main, new_folder, settles, take_port, wait_until
from library_writers import wait_writing, writing
from processes import spawn
from sentinels import NAME, StockSentinels, WatchedSet

HAPROXY = """
global
  maxconn 100
defaults
  timeout connect 5s
  timeout check 1s
  timeout client 60s
  timeout server 60s
listen statistics
  mode http
  bind {host}:{statistics}
  stats uri /
listen primary
  bind {host}:{port}
  option tcp-check
  tcp-check send PING\\r\\n
  tcp-check expect string +PONG
  tcp-check send info\\ replication\\r\\n
  tcp-check expect string role:master
  tcp-check send QUIT\\r\\n
  tcp-check expect string +OK
  default-server check inter 100ms fall 1 rise 1
"""

# The pause outlasts the test: a failover that waited for its end would not come.
PRE_STOP = """
set -e
sentinel() { "$CLI" -e -h "$HOST" -p "$SENTINEL_PORT" SENTINEL "$@" "$NAME"; }
"$CLI" -e -h "$HOST" -p "$PORT" CLIENT PAUSE 900000 WRITE
sentinel FAILOVER
while [ "$(sentinel get-master-addr-by-name | xargs)" = "$HOST $PORT" ]; do sleep 0.1; done
"""


@contextlib.contextmanager
def started(name, *arguments):
    program, folder = shutil.which(name, path=f"{PROGRAMS}/bin:{PROGRAMS}/sbin"), new_folder()
    if not program:
        raise Skipped(f"no {name} (tools/setup)")
    process = spawn([program, *arguments], folder / "output", folder)
    try:
        yield
    except AssertionError:
        print((folder / "output").read_text()[-3000:])
        raise
    finally:
        process.kill()
        process.wait()


def page(port, path):
    def lines():
        with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=20)) as connection:
            connection.request("GET", path)
            return connection.getresponse().read().decode().splitlines()

    return wait_until(lines, f"the page {path}")


def exported(port):
    """{metric: (labels, value)} of what listens there; of several with one name, the last."""
    web, found = take_port(with_bus=False), {}
    with started("prometheus-redis-exporter", f"-redis.addr={HOST}:{port}", f"-web.listen-address={HOST}:{web}"):
        for series, value in (line.rsplit(" ", 1) for line in page(web, "/metrics") if line.startswith("redis_")):
            name, _, labels = series.removeprefix("redis_").partition("{")
            found[name] = labels, float(value)
    return found


def test_the_exporter_reads_a_sentinel_port_like_a_stock_sentinel():
    stock, watched = StockSentinels(30_000), WatchedSet()
    stock.settled()
    wanted = {name: value for name, (_, value) in exported(stock.ports[0]).items() if name.startswith(("sentinel_", "up"))}
    wanted.pop("uptime_in_seconds")
    equal(wanted["sentinel_master_ok_sentinels"], 3, "stock sentinels")

    def alike(port):
        primary, found = watched.settled(), exported(port)
        equal(wanted.keys() - found.keys(), set(), "missing metrics")
        for name in (name for name in wanted if "_setting_" not in name):
            equal(found[name][1], wanted[name], name)
        check(f'"{HOST}:{primary.port}"' in found["sentinel_master_status"][0], f"{primary}: {found['sentinel_master_status']}")

    for port in watched.ports:
        settles(alike, port)


def test_the_exporter_reads_the_servers_as_a_primary_and_its_replica():
    watched = WatchedSet()
    primary = watched.settled()
    equal(primary.cli("-n", 3, "MSET", "a", 1, "b", 2).stdout, "OK\n", "MSET in database 3")
    watched.set.wait_replicated()
    for server in watched.servers:
        found = exported(server.port)
        role, link = ("master", "connected_slaves") if server is primary else ("slave", "master_link_up")
        wanted = {"up": 1, "exporter_last_scrape_error": 0, "cluster_enabled": 0, link: 1}
        equal({name: found[name][1] for name in wanted}, wanted, f"metrics of {server}")
        check(f'role="{role}"' in found["instance_info"][0], f"{server} is no {role}: {found['instance_info']}")
        equal(found["db_avg_ttl_seconds"][0], 'db="db3"}', "the database with keys")


def test_haproxy_finds_the_primary_and_does_not_take_the_arbiter_for_one():
    watched, port, statistics = WatchedSet(), take_port(with_bus=False), take_port(with_bus=False)
    config = new_folder() / "haproxy.cfg"
    backends = "".join(f"  server {s.name} {s.host}:{s.port}\n" for s in watched.set.all)
    config.write_text(HAPROXY.format(host=HOST, port=port, statistics=statistics) + backends)

    def leads_to(primary):
        up = [row["svname"] for row in csv.DictReader(page(statistics, "/;csv")) if row["check_status"] and "UP" in row["status"]]
        equal(up, [primary.name], "who is up")

    def write(value):
        with contextlib.closing(Client(HOST, port)) as client:
            return client.call("SET", "through", value)

    def serves(primary, value):
        settles(leads_to, primary)
        wait_until(lambda: write(value), "a write through HAProxy")
        equal(primary.call("GET", "through"), value, f"what {primary} has")

    with started("haproxy", "-db", "-f", config):
        first = watched.settled()
        serves(first, "at first")
        first.kill()
        second = watched.successor(first)
        serves(second, "after a kill")
        watched.restart(first)
        watched.settled()
        watched.fail_over()
        watched.successor(second)
        serves(watched.settled(), "after a planned failover")


def test_a_chart_stops_each_primary_in_turn_and_nothing_is_lost():
    watched = WatchedSet()
    with writing(watched, ["redis-py", "ioredis"]) as writers:
        for _ in watched.servers:
            old = watched.settled()
            pod = {"CLI": old.program("valkey-cli"), "HOST": HOST, "NAME": NAME}
            pod |= {"PORT": str(old.port), "SENTINEL_PORT": str(old.sentinel_port)}
            subprocess.run(["sh", "-c", PRE_STOP], env=os.environ | pod, check=True, timeout=60 * LIMIT_FACTOR)
            wait_writing(writers)
            old.terminate()
            equal(old.wait_exit(), 0, f"how {old} ends")
            watched.restart(old)
            check(watched.settled() is not old, f"{old} is the primary again")
        for writer in writers:
            equal(writer.lost(watched.settled()), [], f"acknowledged writes of {writer.library} that are lost")


if __name__ == "__main__":
    main()
