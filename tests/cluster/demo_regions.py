"""What tools/demo --regions shows: two regions write through a partition, and one is lost, promoted away and failed back."""
import textwrap
import time

from harness import VERSION, check, equal, say, wait_until
from numbered_writes import AgeReader, NumberedWriter
from two_regions import CONFIRMED, LIMIT_S, ROUND_TRIP_MS, TwoRegions, address_text, ask_patiently, loss_time

BOUND_MS = 500


def show(server, *command):
    say(f"at {address_text(server)} in {server.config['swim.region']}: {' '.join(command)}")
    reply = ask_patiently(server, *command)
    check(not isinstance(reply, Exception), reply)
    print(f"\n{textwrap.indent(reply.strip(), '    ')}\n", flush=True)
    return reply


def replica_in(region, cluster, primary):
    return next(one for owner, replicas, _ in cluster.shards() if owner is primary for one in replicas if one in region)


def partition(cluster, writers):
    with AgeReader(replica_in(cluster.west, cluster, cluster.east.primary()), writers["east"], cluster.west) as reader:
        reader.wait_for_answers()
        say("a client in west reads east's shard from a replica in west; cutting the link")
        before = {name: (writer.count, writer.errors.total()) for name, writer in writers.items()}
        cluster.cut()
        reader.wait_for_refusals()
        say(f"that replica now redirects; its oldest answer was {reader.oldest_ms:.0f} ms old, and the bound is {BOUND_MS} ms")
        cluster.wait_partition_noticed()
        for name, (writes, errors) in before.items():
            writers[name].wait_for_writes()
            failed = writers[name].errors.total() - errors
            say(f"{name} has confirmed {writers[name].count - writes} writes since the cut, and {failed} have failed")
        say("restoring the link")
        cluster.restore()
        reader.wait_for_answers()
        say("the replica has caught up, and answers again")
    check(reader.oldest_ms < BOUND_MS, f"an answer was {reader.oldest_ms:.0f} ms old")
    cluster.wait_homes(cluster.east, cluster.west)


def promote(cluster, lost_writer):
    """Returns the new primary of east's shard."""
    def successors():
        return [server for server in cluster.west if isinstance(server.ask("EXISTS", lost_writer.key), int)]

    began = time.monotonic()
    reported = loss_time(show(cluster.west.primary(), "SWIM.REGION", "PROMOTE", "FROM", "east"))
    (successor,) = wait_until(successors, "west serves east's shard", LIMIT_S)
    say(f"west serves both shards, {time.monotonic() - began:.1f} s after the command")
    if (first_lost := lost_writer.first_missing(successor)) is None:
        say(f"none of east's {lost_writer.count} writes is lost")
        return successor
    margin_ms = 1000 * (lost_writer.unix_time(first_lost) - reported)
    check(margin_ms >= 0, "a write from before the reported time is lost")
    say(f"the last {lost_writer.count - first_lost} of east's {lost_writer.count} writes are lost; "
        f"the first of them was confirmed {margin_ms:.0f} ms after the reported time")
    return successor


def fail_back(cluster, primary, key):
    east, west = cluster.east, cluster.west
    with NumberedWriter(west, key, west) as writer:
        writer.wait_for_writes()
        say("a client in west writes to the promoted shard; east starts again, and its servers become remote replicas")
        cluster.restore()
        east.start()
        cluster.wait_homes(west, west)
        say("failing back that one shard; SWIM.REGION SWITCHOVER would move both")
        count = writer.count
        show(replica_in(east, cluster, primary), "CLUSTER", "FAILOVER")
        cluster.wait_homes(east, west)
        writer.wait_for_writes()
    equal(writer.first_missing(east.primary()), None, "the first write that the failback has lost")
    say(f"that client waited at most {1000 * writer.longest_pause_s(count):.0f} ms, and all its {writer.count} writes are there")


def run_regions():
    say(f"starting eight stock valkey-servers {VERSION}, four in east and four in west, with a round trip of {ROUND_TRIP_MS} ms")
    with TwoRegions(4, 4, CONFIRMED | {"swim.replica-max-age-ms": BOUND_MS}).form(shards=2) as cluster:
        east, west = cluster.east, cluster.west
        cluster.wait_homes(east, west)
        show(west[0], "SWIM.REGION")
        say("a client in each region writes to the shard that is at home there")
        writers = {home.name: NumberedWriter(home, cluster.hash_tag(home), home) for home in (east, west)}
        with writers["west"]:
            with writers["east"]:
                for writer in writers.values():
                    writer.wait_for_writes(100)
                partition(cluster, writers)
                say("east is lost: the link goes down, and all its servers are killed")
                cluster.cut()
                cluster.kill(east)
            successor = promote(cluster, writers["east"])
            fail_back(cluster, successor, writers["east"].key + "later")
        show(west[0], "SWIM.REGION")
        equal(writers["west"].first_missing(west.primary()), None, "the first lost write of west's own shard")
        say(f"all {writers['west'].count} writes to west's own shard are there")
