#!/usr/bin/python3
"""Programs that use client libraries with the settings of these go on, while the native cluster that they were given becomes one
of the module in place. They are those of tests/compat, which say what became of each call; where the libraries are, and which
errors they tell their users to retry, stands in clients_libraries.py there."""
import json
import pathlib
import shutil
import sys
import time

import pytest

from harness import LIMIT_FACTOR, Skipped, check, equal, load_keys, main, say, wait_until
from resp import SLOTS, tag_of
from test_follow import KEYS, followed, native_cluster, restart_with_module, served_here

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "compat"))

from clients_cluster import CALM_S, Program  # noqa: E402
from clients_libraries import LIBRARIES  # noqa: E402

pytestmark = pytest.mark.module_only("from a native cluster to the module")

PYTHON = ("valkey-py", "redis-py")
NODE = ("iovalkey", "ioredis", "node-redis")  # the first that is there
HANG_S = 15 * LIMIT_FACTOR
TO_RETRY = ("AbortError: Command aborted due to connection close",)  # of a transaction: "Connection is closed" in other words


def libraries():
    node = [name for name in NODE if shutil.which("node") and LIBRARIES[name].version()]
    found = [LIBRARIES[name] for name in PYTHON + tuple(node[:1]) if LIBRARIES[name].version()]
    if len(found) < 3:
        raise Skipped("three client libraries are needed (tools/setup)")
    return found


def cluster_in_use():
    """A native cluster names a replica to clients when it knows that it has data."""
    cluster = native_cluster()
    load_keys(cluster.addresses, KEYS)
    told = [server.call for server in cluster]
    wait_until(lambda: all(len(shard) == 4 for call in told for shard in call("CLUSTER", "SLOTS")), "replicas are named")
    return cluster


class Programs:
    """One of each library, all at once. What they are told of counts as a disturbance: what is published then may be lost."""

    def __init__(self, cluster):
        self.running = []
        for number, library in enumerate(libraries()):
            tags = [tag_of(slot + number) for slot in range(0, SLOTS, SLOTS // 9)]  # nobody else writes there
            log = cluster.folder / f"{library.name}.log"
            command = library.command(cluster, 2, HANG_S, tags)
            self.running.append((library, Program(command, library.environment(), log)))
        for _, program in self.running:
            program.wait_for("ready", 60 * LIMIT_FACTOR)
        say(f"{', '.join(f'{library.name} {library.version()}' for library, _ in self.running)} are at work")

    def during(self, what, action):
        say(what)
        for _, program in self.running:
            program.event("begin", what="failover")
        result = action()
        for _, program in self.running:
            program.event("end", what="failover")
        return result

    def end(self):
        for _, program in self.running:
            program.end()


def complaints(library, kind, told):
    """Of one way to use a library: what its user has to complain of."""
    if "not offered" in told:
        return []
    errors = {**told["errors"], **told.get("subscriber_errors", {})}
    judged = {text: "retryable" if text.startswith(TO_RETRY) else library.judge(text) for text in errors}
    say(f"{library.name}, {kind}: {told['ok']} of {told['calls']} calls went well; errors: {json.dumps(errors)}")
    found = [f"an error that is not to be retried: {text}" for text, verdict in judged.items() if verdict == "other"]
    found += [f"wrong: {text}" for text in told["wrong"] if not text.startswith("news:")]  # a channel of all programs
    found += [f"{told['hangs']} calls hung"] if told["hangs"] else []
    # With "library" it does not recover on a native cluster either.
    found += [] if told["recovered"] or "library" in judged.values() else ["it did not recover"]
    return [f"{library.name}, {kind}: {text}" for text in found]


def restart_old(cluster, pairs):
    for primary, _ in pairs:
        restart_with_module(primary)
    cluster.wait_ok()


def take_over(cluster, programs, pairs):
    """With what is behind it. Nobody has anything to complain of."""
    followers = [replica for _, replica in pairs]
    equal(programs.during("takeover", lambda: followers[0].ask("SWIM.FOLLOW", "TAKEOVER")), "OK", "TAKEOVER")
    wait_until(lambda: served_here(followers), "every shard serves")
    programs.during("the old primaries are restarted", lambda: restart_old(cluster, pairs))
    time.sleep(CALM_S)  # behind it calls have to succeed again
    blocked = [line for server in cluster for line in server.call("CLIENT", "LIST").splitlines() if "flags=b" in line]
    told = [(library, program.stop(HANG_S + 30)) for library, program in programs.running]
    kinds = [(library, kind, calls) for library, each in told for kind, calls in each.items() if kind != "unhandled"]
    wrong = [text for each in kinds for text in complaints(*each)]
    unhandled = {library.name: each["unhandled"] for library, each in told if "unhandled" in each}
    check(not wrong, "\n".join([*wrong, f"unhandled errors: {unhandled}", "clients that the servers had blocked:", *blocked]))


def test_libraries_go_on_through_the_switch():
    with cluster_in_use() as cluster:
        programs = Programs(cluster)
        try:
            take_over(cluster, programs, programs.during("the replicas are restarted", lambda: followed(cluster)))
        finally:
            programs.end()


if __name__ == "__main__":
    main()
