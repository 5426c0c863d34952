#!/usr/bin/python3
"""The lifecycle fuzzer (lifecycle.py): its oracle on made-up histories, its scripts, and runs on real servers."""
import pytest

from harness import check, equal, main
from judge import DONE, UNKNOWN, Operation
from lifecycle import run
from lifecycle_operator import is_stock_panic
from lifecycle_oracle import Copy, Loss, Promotion, Survey, judge_jobs
from lifecycle_reads import stale_reads
from lifecycle_regions import Request, unrequested_moves
from lifecycle_script import ANNOUNCED, SEEDS, draw, parse, shrink
from rounds import SEED

pytestmark = pytest.mark.module_only("the deployments form themselves")

PINNED = {
    "search_across_shards": """
        shards=2 replicas=1 files=dumps confirmed=yes search=yes users=yes
        kill primary 0
        migrate 1
        start_all
        wait 2
        readdress replica 0""",
    "newer_dump": """
        shards=0 replicas=1 arbiters=1 files=dumps confirmed=yes
        save primary 0
        wait 1
        stop replica 0
        power_cycle""",
    "newer_dump_outside_the_list": """
        shards=0 replicas=2 files=dumps confirmed=yes
        wait 1
        stop replica 0
        wait 2
        power_cycle_of_running
        wait 15""",
    "newer_dump_whose_address_is_reused": """
        shards=0 replicas=2 files=dumps confirmed=yes
        save primary 0
        wait 1
        save replica 0
        swap_addresses replica 0
        wait 10""",
    "old_dump_and_frozen_replica": """
        shards=0 replicas=1 arbiters=1 files=dumps confirmed=no
        save primary 0
        wait 2
        restart_in_freeze primary 0
        wait 2""",
    "consumed_jobs": """
        shards=0 replicas=2 files=always confirmed=no
        wait 2
        stop replica 0
        drain
        stop replica 0
        stop primary 0
        power_cycle""",
    "unsynced_writes": """
        shards=0 replicas=2 files=everysec confirmed=no
        wait 1
        power_failure primary 0""",
    "writes_without_a_backlog": """
        shards=0 replicas=1 arbiters=1 files=dumps confirmed=no
        save primary 0
        save replica 0
        wait 1
        partial_power_cycle replica 0
        wait 8
        save primary 0
        wait 1
        power_cycle""",
    "empty_replica_among_lost_servers": """
        shards=0 replicas=1 arbiters=1 files=dumps seeds=first
        wipe replica 0
        wait 2
        wipe replica 0
        wait 2
        wipe replica 0
        wait 2
        slow_saves primary 0
        wipe replica 0
        wait 2
        wipe primary 0""",
    "newest_dump_loads_slowly": """
        shards=0 replicas=2 files=dumps
        save primary 0
        wait 1
        save replica 0
        wait 1
        save replica 1
        slow_loads replica 1
        wait 1
        power_cycle""",
    "received_dump_is_the_newest": """
        shards=0 replicas=1 arbiters=1 files=dumps
        dual_channel
        interrupt_sync replica 0""",
    "single_seed": """
        shards=0 replicas=2 files=none seeds=first announce=replica-port
        rollout""",
    "single_seed_and_another_server_are_replaced": """
        shards=0 replicas=3 files=dumps seeds=first
        replace any 3
        replace any 0
        wait 12""",
    "only_the_arbiter_outlives_the_single_seed": """
        shards=0 replicas=1 arbiters=1 files=dumps seeds=last
        forget any 1
        wait 2
        wipe primary 0""",
    "failed_disks": """
        shards=0 replicas=2 files=dumps confirmed=yes announce=cluster-ip
        fail_disk_if_ok primary 0
        mend_disk 0
        fail_disk_if_ok replica 0
        power_cycle""",
    "failed_disk_while_the_replica_is_away": """
        shards=0 replicas=1 arbiters=1 files=dumps seeds=data
        stop replica 0
        fail_disk primary 0
        start_all""",
    "failed_disk_and_a_preferred_replica_without_a_link": """
        shards=0 replicas=2 files=dumps
        prefer replica 0
        break_link replica 0
        fail_disk primary 0""",
    "sidecars": """
        shards=0 replicas=2 files=always confirmed=yes sidecars=all
        second_sidecar primary 0
        crash_loop primary 0
        freeze_sidecar replica 0
        kill_container replica 0
        start_all
        thaw_sidecars
        kill_container primary 0
        restart_sidecars""",
    "scaling": """
        shards=2 replicas=1 files=always confirmed=yes rebalance=yes
        scale_down primary 0
        wait 6
        kill primary 1
        start_all
        swap_server primary 0""",
    "forgotten_replica": """
        shards=2 replicas=1 files=dumps confirmed=no
        forget_running replica 0
        drain
        write
        meet_forgotten
        wait 4
        kill primary 0""",
    "full_disks": """
        shards=0 replicas=2 files=dumps confirmed=yes
        fill_disk_if_ok replica 0
        lose primary 0
        wait 1
        save any 0
        save any 1
        mend_disk 0
        power_cycle""",
    "stale_password_and_slow_script": """
        shards=0 replicas=2 files=none confirmed=yes
        slow_script_if_ok primary 0
        stale_password_if_ok replica 0
        lose primary 0""",
    "lost_region_and_failback": """
        shards=0 replicas=3 files=dumps confirmed=yes regions=eeww max_age=500
        wait 1
        lose_region primary 0
        promote 0
        return_region
        switchover 0""",
    "both_regions_lost_in_turn": """
        shards=1 replicas=3 files=always regions=eeew
        wait 1
        lose_region primary 0
        promote 0
        start_all
        lose_region primary 0
        promote 0
        return_region""",
    "promotion_of_a_replica_whose_disk_has_failed": """
        shards=2 replicas=1 files=dumps regions=eeww
        save primary 0
        wait 1
        lose_region primary 0
        fail_disk replica 0
        promote 0
        return_region""",
    "lost_region_during_growth": """
        shards=1 replicas=1 files=always rebalance=yes regions=ew
        scale_up 1
        wait 9
        lose_region primary 0
        promote 0
        wait 20
        return_region""",
    "frozen_remote_replica_and_older_home": """
        shards=1 replicas=2 files=none regions=eew max_age=500 users=yes
        freeze replica 1
        lose_region primary 0""",
}


def operation(kind, value, at, result=None, outcome=DONE):
    return Operation(kind, value, result, outcome, at, at + 0.1, "client", "primary")


def copy(jobs, running=True, shard="own", drained=0):
    return Copy({"primary"} if shard == "own" else set(), shard, running, {"key": jobs}, drained)


def loss(before, *after):
    return Loss(Survey(5, 5.1, [copy(before)]), Survey(6, 6.1, [copy(set()), *after]))


def rules(operations, losses, confirmed):
    return [finding.rule for finding in judge_jobs("key", operations, losses, confirmed)]


@pytest.mark.parametrize("losses, confirmed, expected", [
    ([], True, ["confirmed_change_undone"]),
    ([loss({1})], True, []),
    ([loss(set())], True, ["confirmed_change_undone"]),
    ([loss({1}, copy({1}, running=False))], True, ["confirmed_change_undone"]),
    ([loss({1}, copy({1}, running=False))], False, []),
    ([loss({1}, copy({1}))], False, ["older_copy_won"]),
    ([loss({1}, copy({1}, shard="former owner"))], True, []),
])
def test_only_the_loss_of_every_copy_excuses_a_missing_job(losses, confirmed, expected):
    equal(rules([operation("add", 1, 1), operation("look", None, 9, set())], losses, confirmed), expected, "findings")


@pytest.mark.parametrize("served_at, confirmed, expected", [
    (5.5, False, []), (5.5, True, ["confirmed_change_undone"]), (9, False, ["older_copy_won"]),
])
def test_a_restarted_server_loses_unconfirmed_changes_only_to_an_earlier_failover(served_at, confirmed, expected):
    restarted = loss({1}, copy({1})._replace(addresses={"restarted"}, starting=True))
    operations = [operation("add", 1, 1), operation("look", None, served_at, set())]
    equal(rules(operations, [restarted], confirmed), expected, "findings")


@pytest.mark.parametrize("survivor, expected", [
    (copy(set()), []),
    (copy(set(), drained=3), ["confirmed_change_undone"]),
    (copy({2}), ["confirmed_change_undone"]),
])
def test_a_removed_job_stays_away_while_a_later_copy_survives(survivor, expected):
    changes = [operation("add", 1, 1), operation("remove", {1}, 2), operation("add", 2, 4, outcome=UNKNOWN)]
    equal(rules([*changes, operation("look", None, 9, {1})], [loss(set(), survivor)], True), expected, "findings")


@pytest.mark.parametrize("safe_before, moving, survivor, expected", [
    (0.5, [], set(), []), (0.5, [], {1}, ["confirmed_change_undone"]),
    (2, [], set(), ["lost_before_reported_time"]), (2, ["key"], set(), []),
])
def test_a_promotion_may_lose_only_what_it_reports(safe_before, moving, survivor, expected):
    operations, losses = [operation("add", 1, 1), operation("look", None, 9, set())], [loss({1}, copy(survivor))]
    findings = judge_jobs("key", operations, losses, True, [Promotion(7, 8, safe_before, moving, losses)])
    equal([finding.rule for finding in findings], expected, "findings")


@pytest.mark.parametrize("home_restarts, remote_runs, expected", [
    (True, True, ["older_copy_won"]), (True, False, []), (False, True, []),
])
def test_a_home_that_restarts_must_not_overwrite_a_running_remote_copy(home_restarts, remote_runs, expected):
    home = copy(set())._replace(region="east", starting=home_restarts)
    remote = copy({1}, remote_runs)._replace(region="west", addresses={"remote"})
    losses = [loss({1})._replace(after=Survey(6, 6.1, [home, remote]))]
    equal(rules([operation("add", 1, 1), operation("look", None, 9, set())], losses, False), expected, "findings")


@pytest.mark.parametrize("region, began, expires, findings", [("west", 3, 4, 0), ("east", 3, 4, 1), ("west", 0, 1, 1)])
def test_a_home_moves_only_on_request(region, began, expires, findings):
    operations = [operation("add", 1, 2), operation("add", 2, 5)._replace(server="remote")]
    regions, requests = {"primary": "east", "remote": "west"}, [Request(region, ["key"], began, expires)]
    equal(len(list(unrequested_moves("key", operations, regions, requests))), findings, "findings")


@pytest.mark.parametrize("read_at, read, kept, findings", [
    (2, set(), set(), 0), (3, set(), set(), 1), (5, {1}, set(), 0), (6, {1}, set(), 1), (6, set(), set(), 0), (6, {1}, {1}, 0),
])
def test_a_read_may_miss_only_recent_or_lost_changes(read_at, read, kept, findings):
    operations = [operation("add", 1, 1), operation("remove", {1}, 4), operation("look", None, 9, kept)]
    equal(len(list(stale_reads("key", operations, [operation("read", None, read_at, read)], 1))), findings, "findings")


def test_a_script_can_be_read_back():
    for seed in range(200):
        equal(parse(str(draw(seed))), draw(seed), f"the script of seed {seed}")


def test_every_kind_of_seeds_and_announcement_is_drawn():
    drawn = {(deployment.seeds, deployment.announce) for deployment in (draw(seed).deployment for seed in range(500))}
    equal(drawn, {(seeds, announce) for seeds in SEEDS for announce in ("no", *ANNOUNCED)}, "the combinations")


@pytest.mark.parametrize("role, panic, expected", [
    ("S", "Replica was unable to write command to disk", True),
    ("M", "Replica was unable to write command to disk", False),
    ("S", "Unknown object type", False),
])
def test_only_a_replica_whose_own_save_failed_may_end_itself(role, panic, expected):
    log = f"7:{role} 01 Jan 00:00:00.000 # Background saving error\n7:S 01 Jan 00:00:02.000 # Guru Meditation: {panic}\n"
    equal(is_stock_panic(log), expected, "whether it is excused")


@pytest.mark.parametrize("text", [
    "", "files=tape", "seeds=none", "announce=yes", "shards=0\nexplode", "shards=0\nstop primary", "shards=0\nwait soon",
    "regions=e", "regions=north", "max_age=old",
])
def test_a_bad_script_is_refused(text):
    with pytest.raises(ValueError):
        parse(text)


def test_shrinking_keeps_only_the_actions_that_matter():
    script = parse("shards=0\nadd\ndrain\nwrite\nwait 1\nstop_all\npower_cycle\nstart_all")
    needed = (("drain",), ("power_cycle",))
    equal(shrink(script, lambda shorter: set(needed) <= set(shorter.actions)).actions, needed, "actions")


def play(script):
    played = run(script)
    check(not played.findings, played.findings and f"{script}{played.report()}\nThe logs are in {played.kept}.")
    return played


@pytest.mark.parametrize("name", PINNED)
def test_pinned_script(name):
    play(parse(PINNED[name]))


@pytest.mark.parametrize("files", ["none", "always"])
def test_a_failed_disk_refuses_writes_until_it_is_mended(files):
    played = play(parse(f"shards=0 replicas=1 files={files}\nstop replica 0\nfail_disk primary 0\nwait 1\nmend_disk 0\nwait 1"))
    repaired, _ = played.events[-1]
    replies = [o for subject in played.clients.subjects for o in subject.operations if o.replied < repaired]
    refused = [o.replied for o in replies if str(o.result).startswith("MISCONF")]
    check(refused, "clients get MISCONF")
    check(any(o.outcome == DONE and o.sent > max(refused) for o in replies), "they are served again")


@pytest.mark.parametrize("announce", ["cluster-ip", "cluster-port", "cluster-hostname"])
def test_the_oracle_knows_the_announced_addresses_that_clients_use(announce):
    """A server at an unknown address would excuse every loss."""
    played = play(parse(f"shards=2 replicas=1 announce={announce}\nwait 1\nrestart primary 0"))
    used = {o.server for subject in played.clients.subjects for o in subject.operations if o.outcome == DONE}
    known = {address for copy in played.operator.losses[0].before.copies for address in copy.addresses}
    check(used - {server.address for server in played.operator.servers}, "clients are redirected to announced addresses")
    equal(used - known, set(), "unknown addresses")


@pytest.mark.release
@pytest.mark.parametrize("number", range(10))
def test_drawn_script(number):
    play(draw(SEED + number))


if __name__ == "__main__":
    main()
