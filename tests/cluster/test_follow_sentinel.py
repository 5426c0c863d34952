#!/usr/bin/python3
"""A plain primary with two replicas, which stock Sentinels watch, becomes a set as tools/switch tells it, and what it was again.
An application writes all the time through redis-py's Sentinel support, with the addresses that it was given at first."""
import re
import sys
import threading

import pytest

from expect import HOST, LIMIT_FACTOR, ROOT
from harness import Cluster, check, equal, main, say, wait_until
from processes import spawn
from resp import Client
from servers import Server
from sets import DataSet
from test_follow import command_takeover, follow, follows, list_of, restart_with_module, switch, syncs, wait_ready
from test_follow_and_back import ON_DISK

sys.path.insert(0, str(ROOT / "build/python-redis"))

import redis  # noqa: E402

pytestmark = pytest.mark.module_only("from plain servers to the module")

NAME = "shop"
DATABASES = (0, 3, 9)


class StockSentinel(Server):
    def watch(self, primary):
        self.config = {"sentinel": f"monitor {NAME} {primary.host} {primary.port} 2"}
        self.process = spawn([self.program(), self.write_config(), "--sentinel"], self.log_path, self.folder)
        self.wait_for_ping()

    def settings(self):
        return {"port": self.port, "bind": self.host, "logfile": self.log_path} | self.config


class Application(threading.Thread):
    """It repeats a write whose connection was lost. Any other error is a failure."""

    def __init__(self, sentinels):
        super().__init__(daemon=True)
        finder = redis.Sentinel([s.address for s in sentinels], socket_timeout=30 * LIMIT_FACTOR,
                                sentinel_kwargs={"retry": None, "socket_timeout": LIMIT_FACTOR})  # fmt: skip
        self.client = finder.master_for(NAME, db=DATABASES[1])
        self.written, self.repeated, self.ends = 0, 0, threading.Event()

    def run(self):
        while not self.ends.wait(0.005):
            try:
                self.client.set(f"w{self.written}", self.written)
                self.written += 1
            except redis.ConnectionError:
                self.repeated += 1

    def goes_on(self, what):
        written = self.written
        wait_until(lambda: self.written > written + 20 or not self.is_alive(), f"the application goes on: {what}")
        check(self.is_alive(), f"the application has failed: {what}")
        say(f"{what}: {self.written} writes, {self.repeated} repeated")


def ask(address, *commands):
    client = Client(*address)
    try:
        return client.pipeline(commands)
    finally:
        client.close()


def wait_named(sentinels, primary):
    question, wanted = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME), [[HOST, str(primary.port)]]
    wait_until(lambda: all(ask(s.address, question) == wanted for s in sentinels), f"{sentinels} name {primary}")


def check_data(server, application):
    for number in DATABASES:
        equal(ask(server.address, ("SELECT", number), ("GET", "where"))[1], str(number), f"database {number} of {server}")
    numbers = range(application.written)
    found = ask(server.address, ("SELECT", DATABASES[1]), ("MGET", *(f"w{n}" for n in numbers)))[1]
    equal([n for n in numbers if found[n] != str(n)], [], "acknowledged writes that are lost")


def end(server):
    server.terminate()
    server.wait_exit()


def there(servers, beside, application):
    """The new primary."""
    primary, *replicas, arbiter = servers
    full = syncs(primary)[0]
    said = switch(primary, "Next: restart a replica", 1)
    check("swim.slots no" in said and f"swim.sentinel-name {NAME}" in said, said)
    for replica in replicas:
        end(beside[replica])
        restart_with_module(replica)
        wait_named([beside[replica]], primary)
        wait_until(lambda r=replica: ask(r.address, ("SELECT", 9), ("GET", "where"))[1] == "9", f"{replica} answers reads")
        check(str(ask(replica.address, ("SET", "k", 1))[0]).startswith("READONLY"), f"{replica} refuses writes")
        if replica is replicas[0]:
            wait_until(lambda: "is still a replica" in str(follow(replicas[0])["missing"]), "the other one is named")
    wait_until(lambda: "Sentinels watch" in command_takeover(replicas[0]), "stock Sentinels stand in the way")
    switch(primary, "Next: stop the Sentinels", 1)
    end(beside[arbiter])
    arbiter.start()
    wait_named([beside[arbiter]], primary)
    end(beside[primary])
    wait_ready([*replicas, arbiter])
    application.goes_on("the Sentinels are replaced")
    equal((application.repeated, syncs(primary)[0]), (0, full), "repeated writes, and full synchronizations")
    switch(primary, "Next: restart the old primaries", 1, "--takeover")
    application.goes_on("taken over")
    heir = next(replica for replica in replicas if replica.role() == "master")
    restart_with_module(primary)
    wait_until(lambda: all(follows(s, heir) for s in servers[:-1] if s is not heir), f"all follow {heir}", 60)
    wait_named(beside.values(), heir)
    switch(primary, "Done", 0)
    equal(syncs(heir)[0], 0, f"full synchronizations of {heir}")
    equal((arbiter.role(), arbiter.fields("INFO", "keyspace")), ("arbiter", {}), "what the arbiter is and has")
    check("was started without this module" not in heir.log(), "the old primary is not accused")
    return heir


def restart_plain(server, primary, sentinel):
    end(server)
    server.native = True
    server.config["replicaof"] = f"{primary.host} {primary.port}"
    server.start()
    wait_until(lambda: follows(server, primary), f"{server} follows {primary}")
    sentinel.watch(primary)


def suspend_failover(sentinel, advice):
    sentinel.call("SENTINEL", "SET", NAME, *re.search(r"Set (down-after-milliseconds) (\d+)", advice).groups())


def back(servers, beside, application, primary):
    """The new primary."""
    *replicas, arbiter = (server for server in servers if server is not primary)
    for replica in replicas:
        advice = switch(primary, f"replicaof {HOST} {primary.port}", 1, "--back")
        restart_plain(replica, primary, beside[replica])
        suspend_failover(beside[replica], advice)
    advice = switch(primary, "Next: shut down the arbiters", 1, "--back")
    end(arbiter)
    beside[arbiter].watch(primary)
    suspend_failover(beside[arbiter], advice)
    application.goes_on("stock Sentinels watch again")
    equal(syncs(primary)[0], 0, f"full synchronizations of {primary}")
    switch(primary, f"old primary without the module: {HOST}:{primary.port}", 1, "--back", "--takeover")
    application.goes_on("handed back")
    heir = wait_until(lambda: [r for r in replicas if r.role() == "master"], "a primary")[0]  # Sentinels end connections
    switch(heir, f"old primary without the module: {HOST}:{primary.port}", 1, "--back")  # Only the Sentinels still know it.
    restart_plain(primary, heir, beside[primary])
    wait_named(beside.values(), heir)
    wait_until(lambda: all(follows(s, heir) for s in servers[:-1] if s is not heir), f"all follow {heir}", 60)
    equal(syncs(heir)[0], 0, f"full synchronizations of {heir}")
    switch(primary, "Done: no server runs the module. Run CONFIG REWRITE", 0, "--back")
    return heir


@pytest.fixture
def deployment():
    """Yields the servers, the Sentinel beside each of them, and the application."""
    with Cluster(4, config=ON_DISK | {"cluster-enabled": "no", "swim.slots": "no", "swim.sentinel-name": NAME}) as servers:
        primary, *replicas, arbiter = servers
        beside = {server: StockSentinel(servers.folder, f"beside-{server.name}", native=True) for server in servers}
        for server in servers:
            server.config |= {"swim.follow": list_of(servers[:-1]), "swim.sentinel-port": beside[server].port}
            server.native = server is not arbiter
        arbiter.config["swim.arbiter"] = "yes"
        primary.start()
        for number in DATABASES:
            ask(primary.address, ("SELECT", number), ("SET", "where", number))
        for replica in replicas:
            restart_plain(replica.start(), primary, beside[replica])
        for server in (primary, arbiter):
            beside[server].watch(primary)
        application = Application(beside.values())
        application.start()
        try:
            application.goes_on("with stock Sentinels")
            yield servers, beside, application
        finally:
            application.ends.set()


@pytest.mark.smoke
def test_from_sentinel_to_a_set_and_back(deployment):
    servers, beside, application = deployment
    heir = there(servers, beside, application)
    check_data(heir, application)
    check_data(back(servers, beside, application, heir), application)


def test_a_promotion_by_the_sentinels_during_the_rollback_is_kept():
    data = DataSet(2, 1, config={"cluster-enabled": "no"}).start()
    primary, (replica,) = data.primary(), data.replicas()
    sentinel = StockSentinel(primary.folder.parent, "sentinel", native=True)
    restart_plain(replica, primary, sentinel)
    wait_until(lambda: sentinel.call("SENTINEL", "FAILOVER", NAME) == "OK", "the Sentinel begins a failover", 60)
    wait_named([sentinel], replica)
    wait_until(lambda: primary.call("SET", "key", "value"), "a write that the successor lacks")  # The Sentinel ends connections.
    run_id = wait_until(lambda: replica.fields("INFO", "server")["run_id"], "the successor answers")
    wait_until(lambda: run_id in sentinel.call("SENTINEL", "MASTER", NAME), "the Sentinel has examined the successor")
    switch(primary, f"stop the old primary at once: {HOST}:{primary.port}", 1, "--back", f"{HOST}:{replica.port}")


def test_after_an_abort_before_the_takeover_the_sentinels_can_fail_over_again(deployment):
    servers, beside, application = deployment
    primary, *replicas, arbiter = servers
    for replica in replicas:
        end(beside[replica])
        restart_with_module(replica)
    end(beside[arbiter])
    arbiter.start()
    end(beside[primary])
    wait_ready([*replicas, arbiter])

    end(arbiter)
    for replica in replicas:
        restart_plain(replica, primary, beside[replica])
    for server in primary, arbiter:
        beside[server].watch(primary)
    application.goes_on("aborted")
    check_data(primary, application)

    sentinel = beside[arbiter]
    wait_until(lambda: ask(sentinel.address, ("SENTINEL", "FAILOVER", NAME)) == ["OK"], "a Sentinel starts a failover", 60)
    successor = wait_until(lambda: [r for r in replicas if r.role() == "master"], "a replica is promoted", 60)[0]
    wait_until(lambda: follows(primary, successor), "the old primary follows its successor", 60)
    equal(ask(successor.address, ("SELECT", 9), ("GET", "where"))[1], "9", "a key on the successor")


if __name__ == "__main__":
    main()
