#!/usr/bin/python3
"""Seeds, addresses, priorities and passwords, as they are written by people who come from Sentinel."""
import pytest

from harness import VERSION, Client, Server, check, equal, main, new_folder, take_port, wait_until
from network import Network
from sentinels import NAME, ask
from sets import DataSet
from test_newest_copy import shut_down, write
from test_routine_operations import status, wait_verdict

pytestmark = pytest.mark.module_only("these are the module's own settings")


def states(server, what):
    return [dict(zip(state[::2], state[1::2])) for state in ask(server.sentinel_port, what, NAME)]


def has_warning(server, text):
    wait_until(lambda: any(text in warning for warning in status(server)["warnings"]), f"SWIM.STATUS warns of {text!r}")
    check(text in server.log(), f"the log warns of {text!r}")


@pytest.mark.namespaces
def test_servers_meet_although_loopback_is_bound_first():
    with Network(2, trace=False) as network:
        for server in network:
            server.config["bind"] = f"127.0.0.1 {server.host}"
        network.start()
        network.create_small([network[0]], [(network[1], network[0])])


def test_seeds_may_be_urls_with_semicolons_and_repeats():
    data = DataSet(3, 0)
    urls = [f"redis://user:example-word@{server.host}:{server.port}/0" for server in data.all]
    for server in data.all:
        server.config["swim.seeds"] = ";".join([*urls, f"localhost:{data.all[0].port}", f"{data.all[1].host}:{data.all[1].port}"])
    primary = data.start().primary()
    has_warning(primary, "contains a user or a password")
    check("example-word" not in primary.log(), "the password is not in the log")


def with_hosts_file(server, path):
    server.inside = ["unshare", "--mount", "sh", "-c", f'mount --bind "{path}" /etc/hosts && exec "$@"', "sh"]


@pytest.mark.namespaces
def test_a_name_with_three_addresses_counts_as_three_seeds():
    folder, port = new_folder(), take_port()
    (folder / "hosts").write_text("".join(f"127.0.0.{i} pods.test\n" for i in (2, 3, 4)))
    data = DataSet(3, 0, config={"swim.seeds": f"pods.test:{port}"}, of=[Server(folder, f"s{i}", port) for i in range(3)])
    for number, server in enumerate(data.all, 2):
        server.host = f"127.0.0.{number}"
        with_hosts_file(server, folder / "hosts")
    for server in data.all[:2]:
        server.start()
    wait_until(lambda: "all 3 servers of swim.seeds see each other, and this one sees 2" in data.all[0].log(), "the set waits")
    data.start()


@pytest.mark.namespaces
def test_a_stale_answer_of_the_name_service_is_not_kept():
    """The second server is told nothing, so they meet only if the first one asks again."""
    folder, port = new_folder(), take_port()
    (folder / "hosts").write_text("127.0.0.9 pod.test\n")
    first, second = Server(folder, "s0", port, config={"swim.seeds": f"pod.test:{port}"}), Server(folder, "s1", port)
    first.host, second.host = "127.0.0.2", "127.0.0.3"
    first.config["swim.slots"] = second.config["swim.slots"] = "no"
    with_hosts_file(first, folder / "hosts")
    first.start()
    second.start()
    began = int(first.fields("INFO", "server")["uptime_in_seconds"])
    wait_until(lambda: int(first.fields("INFO", "server")["uptime_in_seconds"]) > began + 1, "it has looked the name up")
    (folder / "hosts").write_text(f"{second.host} pod.test\n")
    wait_until(lambda: len(first.call("SWIM.CLUSTER", "NODES").splitlines()) == 2, "they meet before the routine lookup", 20)


def test_mistakes_in_the_configuration_are_named():
    server = Server(new_folder(), "s", config={"swim.slots": "no", "swim.sentinel-password": "word # the old one"})
    server.config["swim.seeds"] = [f"{server.host}:{server.port}", f"{server.host}:{server.bus_port}"]
    server.start()
    for text in ("the port of the cluster bus", "given more than once", "a comment on its line"):
        has_warning(server, text)


def test_an_arbiter_that_was_a_replica_is_named():
    data = DataSet(3, 0).start()
    replica = data.replicas()[0]
    shut_down(replica)
    replica.config["swim.arbiter"] = "yes"
    replica.start()
    wait_until(lambda: "still a member with data" in replica.log(), "its log warns")
    has_warning(replica, "still a member with data")


@pytest.mark.also_on("8")
def test_a_password_after_loadmodule_is_hidden_or_warned_of():
    port = take_port()
    arguments = ["slots", "no", "sentinel-password", "example-word", "sentinel-port", port]
    server = Server(new_folder(), "s", module_arguments=arguments).start()
    equal(server.call("CONFIG", "GET", "swim.sentinel-password")[1], "example-word", "the setting")
    if VERSION == "8.0":
        return has_warning(server, "shows that to every user")
    hello = str(server.call("HELLO"))
    check("example-word" not in hello and "sentinel-port" in hello, hello)
    server.call("CONFIG", "REWRITE")
    check("swim.sentinel-password" in (server.folder / "server.conf").read_text(), "CONFIG REWRITE keeps the password")


def test_replica_priority_orders_equal_copies():
    data = DataSet(4, 0, sentinels=True)
    for server, priority in zip(data.all, (0, 30, 10, 20)):
        server.config["replica-priority"] = priority
    never, third, first, second = data.all
    equal(data.start().primary(), first, "the first primary")
    equal(sorted(state["slave-priority"] for state in states(first, "REPLICAS")), ["0", "20", "30"], "as the port tells them")
    for leave in (shut_down, Server.kill, lambda server: server.call("FAILOVER")):
        old = data.primary()
        write(data, "INCR", "key")
        wait_verdict(old, "ok")
        offset = int(old.replication()["master_repl_offset"])
        wait_until(lambda: all(int(state["slave-repl-offset"]) >= offset for state in states(old, "REPLICAS")), "gossip has it")
        leave(old)
        equal(data.primary(other_than=old), second if old is first else first, f"the successor of {old}")
        data.start()


def test_a_replica_that_is_not_announced_is_not_listed():
    data = DataSet(3, 0, sentinels=True).start()
    hidden, shown = data.replicas()
    hidden.call("CONFIG", "SET", "replica-announced", "no")
    for server in data.all:
        wait_until(lambda: [state["port"] for state in states(server, "REPLICAS")] == [str(shown.port)], f"{server} lists one")


@pytest.mark.also_on("8")
def test_listed_users_of_the_server_log_in_at_the_sentinel_port():
    users = ["watcher on >one -@all", "admin on >two +@all", "application on >three +@all"]
    data = DataSet(sentinels=True, config={"user": users, "swim.sentinel-users": "watcher,admin,missing"}).start()
    primary = data.primary()

    def answers(*commands):
        return [str(reply) for reply in Client(primary.host, primary.sentinel_port).pipeline(commands)]

    check("NOAUTH" in answers(["SENTINEL", "MASTERS"])[0], "a client has to log in")
    for login in (["watcher", "two"], ["application", "three"], ["missing", ""], ["default", "one"], ["one"]):
        check("WRONGPASS" in answers(["AUTH", *login])[0], f"{login} is refused")
    _, address, failover = answers(["AUTH", "watcher", "one"], ["SENTINEL", "MASTER", NAME], ["SENTINEL", "FAILOVER", NAME])
    check(str(primary.port) in address and "NOPERM" in failover, f"a user without rights only reads: {address}, {failover}")
    watcher = Client(primary.host, primary.sentinel_port)
    equal(watcher.pipeline([["AUTH", "watcher", "one"]]), ["OK"], "the login")
    primary.call("ACL", "SETUSER", "watcher", "off")
    wait_until(lambda: "WRONGPASS" in answers(["AUTH", "watcher", "one"])[0], "a user that is switched off is refused")
    with pytest.raises(OSError):
        watcher.pipeline([["PING"]])
    equal(answers(["AUTH", "admin", "two"], ["SENTINEL", "FAILOVER", NAME]), ["OK", "OK"], "the answers to an administrator")
    data.primary(other_than=primary)


def test_announced_addresses_are_told_everywhere():
    data = DataSet(sentinels=True)
    for number, server in enumerate(data.all, 1):
        server.config |= {"replica-announce-ip": f"pod-{server.name}", "swim.sentinel-announce-port": number}
    primary, (replica,) = data.start().primary(), data.replicas()
    named = wait_until(lambda: ask(replica.sentinel_port, "GET-MASTER-ADDR-BY-NAME", NAME), "the port names a primary")
    equal([replica.replication()[field] for field in ("master_host", "master_port")], named, "INFO of the replica")
    equal(named[0], f"pod-{primary.name}", "the host")
    wait_until(lambda: sorted(state["port"] for state in states(data.all[0], "SENTINELS")) == ["2", "3"], "the announced ports")
    equal(primary.call("FAILOVER", "TO", *primary.call("ROLE")[2][0][:2]), "OK", "FAILOVER TO the address that ROLE shows")
    data.primary(other_than=primary)


def test_the_reconfig_script_runs_on_a_primary_that_comes_back():
    script = new_folder() / "script"
    script.write_text('#!/bin/sh\necho "$@" >> runs\n')
    script.chmod(0o755)
    data = DataSet(config={"swim.sentinel-reconfig-script": script}).start()
    old, (new,) = data.primary(), data.replicas()
    wait_until(lambda: (old.folder / "nodes.conf.swim.primary").exists(), "it has noted who the primary is")
    old.kill()
    data.primary()
    data.start()
    line = f"{NAME} observer start {old.host} {old.port} {new.host} {new.port}\n"
    wait_until(lambda: (old.folder / "runs").read_text() == line, "the script has run there")


if __name__ == "__main__":
    main()
