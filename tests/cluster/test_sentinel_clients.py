#!/usr/bin/python3
"""Unmodified client libraries and an application follow a set's primary by their own support of Sentinel, all at once."""
from harness import equal, main, say
from library_writers import through_a_failover, through_a_kill, writing
from sentinels import CONFIRMED, WatchedSet

# These repeat a call until it succeeds. The others try twice at most, then tell their user.
PATIENT = ("iovalkey", "ioredis", "node-redis", "predis", "BullMQ")


def check_nothing_lost(watched, writers):
    primary = watched.settled()
    for writer in writers:
        say(f"     {writer.library}: {len(writer.calls('ok'))} acknowledged, {len(writer.calls('error'))} errors")
        equal(writer.lost(primary), [], f"acknowledged writes of {writer.library} that are lost")


def test_all_go_on_after_ten_kills_and_lose_no_confirmed_write():
    watched = WatchedSet(CONFIRMED)
    with writing(watched) as writers:
        for _ in range(10):
            through_a_kill(watched, writers)
        check_nothing_lost(watched, writers)


def test_planned_failovers_lose_nothing_and_fail_no_call_that_is_repeated():
    watched = WatchedSet()
    with writing(watched) as writers:
        for options in 2 * ([], ["COORDINATED"]):
            changes = through_a_failover(watched, writers, *options)
            for library in PATIENT:
                equal(changes[library].errors, [], f"errors of {library}")
        check_nothing_lost(watched, writers)


if __name__ == "__main__":
    main()
