#!/usr/bin/python3
"""The data types and blocking commands of other modules do not bring a server down."""
import pytest

from harness import MODULE, Cluster, check, equal, main, wait_until
from resp import tag_of
from test_migrate_slots import migrate, wait_ended

pytestmark = [pytest.mark.module_only("a native cluster moves no slots beside this module"), pytest.mark.also_on("8")]

KEY = tag_of(0)


@pytest.fixture
def cluster():
    """Three primaries, of which the last lacks the other module."""
    with Cluster(3, config={"swim.migratable-modules": "typed"}) as servers:
        for server in servers[:2]:
            server.modules = [f"{MODULE.parent}/other_module.so typed"]
        servers.start().create(replicas=0)
        yield servers


def test_a_key_moves_only_to_a_server_that_knows_its_type(cluster):
    source, with_module, without_module = cluster
    source.call("DOC.NEW", KEY)
    refused = wait_ended(source, migrate(source, without_module, (0, 0)), "failed")
    check("data type doc-Type1 is not loaded" in refused["message"], f"the reason is given: {refused}")
    equal(without_module.call("DBSIZE"), 0, "keys at the target")
    wait_ended(source, migrate(source, with_module, (0, 0)))
    equal(wait_until(lambda: with_module.call("TYPE", KEY), "the slot is served"), "doc-Type1", "the key's type")


def test_a_blocking_command_is_kept_out_of_a_transaction_of_the_module(cluster):
    replies = cluster[0].connect().pipeline([["MULTI"], ["DOC.WAIT", KEY], ["EXEC", "NX", KEY]])
    check(str(replies[-1]).startswith("EXECABORT"), f"EXEC is refused: {replies}")


def test_a_blocking_command_is_never_run_by_a_call(cluster):
    """The server would crash when its client leaves."""
    server = cluster[0]
    confirmed, paused = server.connect(), server.connect()
    confirmed.call("CLIENT", "CAPA", "confirmed-writes")
    check("cannot wait for replicas" in str(confirmed.ask("DOC.WAIT", KEY)), "it is refused with confirmed writes")
    server.call("CLIENT", "PAUSE", 60_000, "WRITE")
    paused.send(["DOC.WAIT", KEY])
    wait_until(lambda: "flags=b" in server.call("CLIENT", "LIST"), "it is put off")
    server.call("CLIENT", "UNPAUSE")
    wait_until(lambda: server.fields("INFO", "clients")["total_blocking_keys"] != "0", "it waits for its key")
    paused.close()
    wait_until(lambda: server.fields("INFO", "clients")["total_blocking_keys"] == "0", "the wait has ended")


def test_a_blocked_client_disconnects_or_is_redirected(cluster):
    source, target, _ = cluster

    def wait_for_blocked_clients(count):
        wait_until(lambda: source.call("CLIENT", "LIST").count("flags=b") == count, f"{count} clients are blocked")

    leaving, staying = source.connect(), source.connect()
    for client in (leaving, staying):
        client.send(["DOC.WAIT", KEY])
    wait_for_blocked_clients(2)
    leaving.close()
    wait_for_blocked_clients(1)
    wait_ended(source, migrate(source, target, (0, 0)))
    equal(str(staying.read()), f"MOVED 0 {target.host}:{target.port}", "the reply to the blocked client")
    equal(source.call("PING"), "PONG", "the server still runs")


if __name__ == "__main__":
    main()
