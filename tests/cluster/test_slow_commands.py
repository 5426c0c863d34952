#!/usr/bin/python3
"""Commands that keep a primary busy for longer than its lease: each is executed once and answered, who waited meanwhile is
served, the replica stays connected, nobody takes over. Only a command beyond the stall limit costs its client."""
import time

import pytest

from harness import NATIVE, Cluster, RespError, Skipped, check, equal, main, say, wait_until

KEY = "counter:{slow}"
# Counts once, at its end. It takes this much of a processor's time (a script sees no other clock), on any machine.
BUSY = """local ends = os.clock() + ARGV[1] / 1000
repeat until os.clock() >= ends
return redis.call('INCR', KEYS[1])"""
# Others wait for a slow script instead of being told that the server is busy; then its main thread is silent.
SILENT = {"busy-reply-threshold": 600_000}
FILL = "for i = 1, ARGV[1] do redis.call('RPUSH', KEYS[1], i * 7919 % 1000003) end return redis.call('LLEN', KEYS[1])"
SORTED = 200_000
PATIENCE_S = 60
# On a busy machine, two seconds of processor time can take longer than the default limit of 10 s.
LONG_STALL_LIMIT = ["core-stall-limit-ms", PATIENCE_S * 1000]


def pair_with_a_witness(**options):
    """One primary with all slots, its replica, and a third node that votes."""
    cluster = Cluster(3, **options).start()
    cluster.create_small([cluster[0]], [(cluster[1], cluster[0])])
    wait_until(lambda: NATIVE or cluster[0].cluster_info()["swim_shard_witnesses"], "a witness")
    return cluster


def machine_gaps(cluster):
    """How often a node's thread got no processor for a quarter of the lease, which ends one whatever the command does."""
    time.sleep(1.1)  # it is told once a second
    return 0 if NATIVE else sum(int(server.fields("INFO", "swim")["swim_clock_gaps"]) for server in cluster)


def undisturbed(cluster, attempt, what):
    """attempt(primary, replica), again when it failed while the machine was too slow for its node threads."""
    for _ in range(20):
        (primary, (replica,), _), before = cluster.shards()[0], machine_gaps(cluster)
        try:
            return attempt(primary, replica)
        except (AssertionError, OSError) as failure:
            if machine_gaps(cluster) == before:
                raise
            say(f"{what}, once more, as the machine did not keep up: {failure}")
            cluster.wait_ok()
    raise Skipped("this machine never runs its node threads in time")


def standing(primary, replica):
    """What a fence, a failover or a lost replica would change."""
    stats = primary.fields("INFO", "stats")
    swim = {} if NATIVE else primary.fields("INFO", "swim")
    return {
        "role": primary.role(),
        "syncs": [stats[name] for name in ("sync_full", "sync_partial_ok", "sync_partial_err")],
        "is linked": "master_link_status:up" in replica.connect(timeout_s=PATIENCE_S).ask("INFO", "replication"),
        "fences": swim.get("swim_fences"),
        "lapses": swim.get("swim_lease_lapses"),
    }


def test_slow_commands_are_answered_once():
    with pair_with_a_witness(config=SILENT, module_arguments=LONG_STALL_LIMIT) as cluster:
        for milliseconds in (300, 800, 1_500, 4_000):

            def attempt(primary, replica, milliseconds=milliseconds):
                slow, other = primary.connect(timeout_s=PATIENCE_S), primary.connect(timeout_s=PATIENCE_S)
                before, count = standing(primary, replica), int(primary.call("GET", KEY) or 0)
                # What comes behind it in the same turn of the loop is judged by the lease of then.
                slow.send(("EVAL", BUSY, 1, KEY, milliseconds), ("GET", KEY), ("SET", "behind:{slow}", milliseconds))
                other.send(("SET", "waits:{slow}", milliseconds), ("GET", "waits:{slow}"))
                equal([slow.read() for _ in range(3)], [count + 1, str(count + 1), "OK"], f"a script of {milliseconds} ms")
                equal([other.read() for _ in range(2)], ["OK", str(milliseconds)], "another client's commands meanwhile")
                equal(standing(primary, replica), before, "the shard behind it")

            undisturbed(cluster, attempt, f"a script of {milliseconds} ms")
        cluster.wait_replicated()


def test_other_slow_commands():
    def attempt(primary, replica):
        client, before = primary.connect(timeout_s=PATIENCE_S), standing(primary, replica)
        equal(client.ask("DEBUG", "SLEEP", "2.5"), "OK", "DEBUG SLEEP")
        client.ask("DEL", "list:{slow}")
        equal(client.ask("EVAL", FILL, 1, "list:{slow}", SORTED), SORTED, "a script that fills a list")
        equal(client.ask("SORT", "list:{slow}", "STORE", "sorted:{slow}"), SORTED, "SORT of a long list")
        equal(client.ask("MULTI"), "OK", "MULTI")
        for _ in range(3):
            equal(client.ask("EVAL", BUSY, 1, KEY, 600), "QUEUED", "queued")
        counts = client.ask("EXEC")
        equal(counts, list(range(counts[0], counts[0] + 3)), "a transaction of three slow scripts")
        equal(standing(primary, replica), before, "the shard behind them")

    with pair_with_a_witness(module_arguments=LONG_STALL_LIMIT) as cluster:
        undisturbed(cluster, attempt, "other slow commands")


def test_the_server_looks_up_while_a_script_is_slow():
    """Others are told that it is busy, as natively; what the cluster says meanwhile waits for the script's end."""

    def attempt(primary, replica):
        before, count = standing(primary, replica), int(primary.call("GET", KEY) or 0)
        slow, other = primary.connect(timeout_s=PATIENCE_S), primary.connect(timeout_s=PATIENCE_S)
        slow.send(("EVAL", BUSY, 1, KEY, 3_000))
        replies = []
        while not slow.answers_within(0.02):
            replies.append(other.ask("GET", KEY))
        equal(slow.read(), count + 1, "the slow script")
        errors = [str(reply) for reply in replies if isinstance(reply, RespError)]
        check(errors, f"others hear that the server is busy: {replies[:5]}")
        equal([error for error in errors if not error.startswith("BUSY")], [], "other errors")
        equal(standing(primary, replica), before, "the shard behind it")

    with pair_with_a_witness(config={"busy-reply-threshold": 100}) as cluster:
        undisturbed(cluster, attempt, "a script that others hear of")


@pytest.mark.module_only("there is no such limit")
def test_beyond_the_stall_limit():
    """The lease ends, the replica takes over, and the client is cut off: it cannot know whether its command counts."""

    def attempt(primary, replica):
        equal(primary.call("SET", KEY, 10), "OK", "SET")
        wait_until(lambda: primary.call("WAIT", 1, 1_000) == 1, "the replica has it")
        slow = primary.connect(timeout_s=PATIENCE_S)
        for command, answer in ((("MULTI",), "OK"), (("DEBUG", "SLEEP", 10), "QUEUED"), (("INCR", KEY), "QUEUED")):
            equal(slow.ask(*command), answer, " ".join(map(str, command)))
        slow.send(("EXEC",))
        wait_until(lambda: replica.role() == "master", "the replica takes over", 9)
        equal(replica.call("INCR", KEY), 11, "a write at the successor")
        try:
            reply = slow.read()
        except OSError as end:
            reply = end
        check(isinstance(reply, OSError), f"a command beyond the limit: {reply!r}")
        cluster.wait_ok()
        equal([primary.role(), replica.call("GET", KEY)], ["slave", "11"], "the late write is nowhere")
        say(f"{primary} was busy for too long, {replica} took over")

    with pair_with_a_witness(module_arguments=["core-stall-limit-ms", 500]) as cluster:
        undisturbed(cluster, attempt, "a command beyond the stall limit")


if __name__ == "__main__":
    main()
