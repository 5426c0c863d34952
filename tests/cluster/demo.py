#!/usr/bin/python3
"""What tools/demo shows, once the module is built. usage: demo.py [--set] [--keep] | --regions"""
import datetime
import re
import shlex
import sys
import time

from clusters import new_primary
from demo_regions import run_regions
from harness import (
    HOST, MODULE, NATIVE, VERSION, Cluster, Skipped, Writer, check, equal, load_keys, missing_keys, new_folder,
    print_logs, say, wait_until,
)  # fmt: skip
from library_writers import through_a_kill, writing
from processes import let_live
from sentinels import CONFIRMED, NAME, WatchedSet

KEYS = 10_000
KEEP_RUNNING = "--keep" in sys.argv[1:]
STOP_SCRIPT = """servers() {
  for process in /proc/[0-9]*; do
    case $(readlink "$process/cwd") in "$folder"/*) grep -qs valkey-server "$process/cmdline" && echo "${process#/proc/}" ;; esac
  done
}
kill $(servers) 2>/dev/null
while [ -n "$(servers)" ]; do sleep 0.2; done
rm -rf "$folder"
"""

# The log lines that mark a failover's steps, in the successor's log.
STEPS = (r"failover: primary .* (detected|restarted|removed)", r"failover: starting", r"failover: elected", r"promoted:")


def log_moments(server, since):
    """[(seconds since, line)]: the first line of each step after that wall-clock moment."""
    found = []
    for step in STEPS:
        for line in server.log().splitlines():
            stamp = re.search(r"(\d{1,2} [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d\.\d{3})", line)
            if not stamp or not re.search(step, line):
                continue
            moment = datetime.datetime.strptime(stamp[1], "%d %b %Y %H:%M:%S.%f").timestamp()
            if moment >= since - 0.002:
                found.append((moment - since, line.split("<swim> ")[1]))
                break
    return found


def time_line(victim, successor, killed, killed_wall, outage):
    rows = [(0.0, f"{victim} is killed"), (outage.began - killed, f"a write fails: {outage.reasons[0]}")]
    rows += log_moments(successor, killed_wall)
    rows.append((outage.ended - killed, f"{successor} acknowledges a write: an outage of {outage.seconds * 1000:.0f} ms"))
    print()
    for seconds, text in sorted(rows, key=lambda row: row[0]):
        print(f"    {seconds * 1000:5.0f} ms  {text}")
    print(flush=True)


def run():
    folder = new_folder()
    cluster = Cluster(6, folder=folder, die_with_us=not KEEP_RUNNING)
    if KEEP_RUNNING:
        write_stop_script(folder)
    say(f"starting six stock valkey-servers {VERSION}: cluster-enabled no, loadmodule {MODULE.name}")
    cluster.start()
    say("valkey-cli --cluster create, one replica for each primary")
    said = cluster.create(replicas=1)
    print("\n".join("    " + line for line in said.splitlines() if "[OK]" in line or line.startswith("Adding replica")))

    say(f"loading {KEYS} keys by a cluster client")
    expected = load_keys(cluster.addresses, KEYS, name="demo")
    cluster.wait_replicated()

    victim, _, slots = cluster.shards()[0]
    say(f"a writer runs; {victim} is the primary of slots {slots[0]}-{slots[-1]}")
    writer = Writer(cluster.addresses, slots[::37], name="writer")
    writer.start()
    wait_until(lambda: len(writer.confirmed) >= 500, "500 writes that a replica has confirmed")
    say(f"kill -9 {victim} after {writer.writes} writes")
    killed, killed_wall = time.monotonic(), time.time()
    victim.kill()
    outage = wait_until(lambda: writer.outage_since(killed), "a write after the failover", 60)
    successor = new_primary(cluster, slots, victim)
    count = writer.writes
    wait_until(lambda: writer.writes >= count + 100, "writes at the new primary")
    time_line(victim, successor, killed, killed_wall, outage)

    say(f"starting {victim} again")
    victim.start()
    wait_until(lambda: victim.role() == "slave", f"{victim} as a replica", 60)
    wait_until(lambda: victim.replication()["master_link_status"] == "up", f"{victim}'s link", 60)
    equal(int(victim.replication()["master_port"]), successor.port, "whom it replicates")
    cluster.wait_ok()
    say(f"{victim} is a replica of {successor}:")
    for line in victim.call("CLUSTER", "NODES").splitlines():
        print("    " + line)

    writer.finish()
    say(f"reading back {KEYS} keys and {len(writer.confirmed)} of {writer.writes} writes that a replica had confirmed")
    lost = missing_keys(cluster.addresses, expected | writer.confirmed)
    equal(lost, [], "lost keys")
    check(len(writer.confirmed) > 500, "too few confirmed writes to prove anything")
    say("all there")
    if KEEP_RUNNING:
        port = cluster[0].port
        leave("cluster", cluster, folder, f"-c -p {port}", f"-p {port} CLUSTER NODES", f"--cluster check {HOST}:{port}")
    else:
        cluster.end()


def run_set():
    say(f"starting two stock valkey-servers {VERSION} and an arbiter: loadmodule {MODULE.name}, and")
    watched = WatchedSet(CONFIRMED, die_with_us=not KEEP_RUNNING)
    if KEEP_RUNNING:
        write_stop_script(watched.set.folder)
    for setting in watched.set.config.items():
        print("   ", *setting)
    print(f"    swim.sentinel-port, one of {watched.ports}; on the third swim.arbiter yes")
    say(f"redis-py writes through Sentinel({[(HOST, port) for port in watched.ports]}).master_for({NAME!r})")
    with writing(watched, ["redis-py"]) as (writer,):
        wait_until(lambda: len(writer.calls("ok")) >= 200, "200 writes")
        victim = watched.settled()
        say(f"kill -9 {victim}, the primary")
        gap_s, errors = through_a_kill(watched, [writer])[writer.library]
        successor = watched.settled()
        say(f"the client went on at {successor}: {gap_s * 1000:.0f} ms between two writes, failed calls: {len(errors)}")
        say(f"{victim} was started again and is its replica; reading back {len(writer.calls('ok'))} acknowledged writes")
        equal(writer.lost(successor), [], "lost writes")
    say("all there")
    if KEEP_RUNNING:
        questions = [f"-p {watched.ports[-1]} SENTINEL {what} {NAME}" for what in ("GET-MASTER-ADDR-BY-NAME", "FAILOVER")]
        leave("set", watched.set.all, watched.set.folder, f"-p {successor.port}", *questions)


def write_stop_script(folder):
    """It finds the servers by their folder, because a process id may have been used again."""
    stop = folder / "stop"
    stop.write_text(f"#!/bin/sh\nfolder={shlex.quote(str(folder.resolve()))}\n{STOP_SCRIPT}")
    stop.chmod(0o755)
    say(f"the servers outlive this program; {stop} stops them")


def leave(what, cluster, folder, *examples):
    stop = folder / "stop"
    let_live(folder, [s.pid for s in cluster])
    program = cluster[0].program("valkey-cli")
    commands = "\n".join(f"    {program} {words}" for words in examples)
    print(
        f"""
The {what} runs on; logs and files are in {folder}.
{commands}
ports: {" ".join(str(s.port) for s in cluster)}
to stop it and remove its files:
    {stop}"""
    )


if __name__ == "__main__":
    if NATIVE:
        say("VSWIM_NATIVE is set: this is native cluster mode, for comparison")
    try:
        (run_regions if "--regions" in sys.argv[1:] else run_set if "--set" in sys.argv[1:] else run)()
    except Skipped as reason:
        sys.exit(f"demo: {reason}")
    except (AssertionError, OSError) as failure:
        print_logs()
        print(f"demo: {failure}", file=sys.stderr)
        sys.exit(1)
