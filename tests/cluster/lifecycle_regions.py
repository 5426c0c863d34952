"""Regions in the lifecycle fuzzer: actions that move homes, lose or freeze a region and bring it back, and the check that homes
move only on request. The regions share the loopback interface, so there is no delay between them."""
import contextlib
import json
import math
import re
from collections import namedtuple

from history import now, wall_clock_offset
from judge import DONE, Finding
from lifecycle_addresses import addresses_of
from lifecycle_operator import attempt, happens, is_primary, region_of
from lifecycle_oracle import Loss, Promotion
from lifecycle_scaling import is_draining
from resp import RespError, slot_of

SWITCHOVER_S = 2  # The votes and the home follow a new primary within this time.
REQUEST_LIMIT_S = 30  # A failover or a switchover has ended by then.
PATIENCE_S, ATTEMPTS = 10, 4  # The manual says to repeat a promotion after 10 s.

# The operator has asked for `keys` to be served in `region`, which may happen once between the two times.
Request = namedtuple("Request", "region keys began expires")


def ask_patiently(server, *command):
    """The text of the reply or of the error."""
    try:
        with contextlib.closing(server.connect(timeout_s=REQUEST_LIMIT_S)) as client:
            reply = client.call(*command)
    except (OSError, RespError) as problem:
        return str(problem)
    return reply if isinstance(reply, str) else "\n".join(reply)


def report_of(server):
    return json.loads(attempt(server, "SWIM.REGION", "JSON") or "{}")


def reported_time(reply):
    """The time after which a promotion may lose writes, on the clock of the history."""
    found = re.search(r"Unix time (\d+) ms", reply)
    return int(found[1]) / 1000 - wall_clock_offset() if found else -math.inf


def moving_keys(reply, keys):
    ranges = [one.split("-") for slots in re.findall(r"Slots (\S+) may have been moving", reply) for one in slots.split(",")]
    return {key for key in keys if any(int(one[0]) <= slot_of(key) <= int(one[-1]) for one in ranges)}


def unrequested_moves(key, operations, regions, requests):
    """`regions` maps addresses to regions."""
    served, unused = [o for o in operations if o.outcome == DONE], [one for one in requests if key in one.keys]
    for last, first in zip(served, served[1:]):
        if (region := regions[first.server]) == regions[last.server]:
            continue
        if reasons := [one for one in unused if one.region == region and one.began < first.replied and last.sent < one.expires]:
            unused.remove(min(reasons, key=lambda one: one.expires))
        else:
            yield Finding("left_home", f"{key} has moved to {region} by itself", [last, first])


class RegionActions:
    """A part of the operator. Without regions, its own actions do nothing."""

    def __init__(self, *arguments):
        self.requests, self.promotions = [], []
        self.region_losses = {}  # by region: the loss of all its servers, until one of them runs again
        self.switchovers_end = {}  # by successor
        self.regions = {}  # by address, including former ones
        super().__init__(*arguments)

    def servers_in(self, region):
        return [server for server in self.servers if region and region_of(server) == region]

    def is_remote(self, server):
        info = region_of(server) and attempt(server, self.cluster, "INFO")
        return any(home != region_of(server) for home in re.findall(r"swim_home_region:(\w+)", info or ""))

    def homes_have_formed(self):
        """All votes are at home, all copies have an age, and each home that is large enough would survive a failure."""
        def is_ready(shard):
            at_home = [node for node in shard["nodes"] if not node["remote"]]
            if len(at_home) < 2 or len(self.servers_in(shard["home"])) < 3:
                return True
            return "swim_automatic_failover:yes" in self.named(shard["primary"])[0].call(self.cluster, "INFO")

        shards = [one for one in json.loads(self.servers[0].call("SWIM.STATUS", "JSON"))["shards"] if one["slot_count"]]
        return self.has_all_copies() and all(map(is_ready, shards))

    def has_all_copies(self):
        report = report_of(self.running()[0])
        return report["rpo_ms"] and all(shard["votes_at_home"] for shard in report["shards"])

    def named(self, *addresses):
        return [s for s in self.running() if any(f"{host}:{port}" in addresses for host, port in addresses_of(s))]

    def expect_move(self, server, keys=None, limit_s=REQUEST_LIMIT_S):
        self.requests.append(Request(region_of(server), keys or self.copies.keys, now(), now() + limit_s))

    def request_move(self, server, *command):
        self.expect_move(server)
        reply = ask_patiently(server, *command)
        if reply.startswith(("ERR nothing was changed", "No shard is left")):
            self.requests.pop()
        self.events.append((now(), f"  {' '.join(command)} ({server}): {reply!r}"))
        return reply

    # -- what regions add to other actions

    def launch(self, servers):
        for server in servers:
            self.regions |= dict.fromkeys(addresses_of(server), region_of(server))
            self.region_losses.pop(region_of(server), None)
        super().launch(servers)

    def failover(self, server):
        if region_of(server):  # Right after a switchover, the server may not know yet that it is remote.
            self.expect_move(server)
        # A failover within the new home takes over a switchover that is still under way.
        is_under_way = any(now() < self.switchovers_end.get(other, 0) for other in self.servers_in(region_of(server)))
        if is_under_way or self.is_remote(server):
            self.switchovers_end[server] = now() + SWITCHOVER_S
        super().failover(server)

    def expect_former_home(self, failing):
        """If the successor fails or freezes during a switchover, the former home may take over again."""
        for successor in (server for server in failing if now() < self.switchovers_end.get(server, 0)):
            self.expect_move(next(server for server in self.servers if region_of(server) != region_of(successor)))

    def take_down(self, servers, *arguments, **options):
        self.expect_former_home(servers)
        return super().take_down(servers, *arguments, **options)

    def frozen(self, servers):
        self.expect_former_home(servers)
        return super().frozen(servers)

    def move_slot(self, key, source, target):
        self.expect_move(target, [key], math.inf)
        if not (has_begun := super().move_slot(key, source, target)):
            self.requests.pop()
        return has_begun

    def drain_server(self, server):
        """The slots of a home's last shard have to go to another region."""
        if self.least_shards() < self.deployment.shards:
            self.requests += [Request(region, self.copies.keys, now(), math.inf) for region in set(self.regions.values())]
        super().drain_server(server)

    def servers_that_can_be_drained(self):
        """A server can only be relieved by others in its region. A remote one needs no relief if its whole region is draining."""
        draining = super().servers_that_can_be_drained()

        def has_relief(server):
            staying = len(set(self.servers_in(region_of(server))) - {*draining, *self.arbiters})
            if self.is_remote(server):
                return staying == 0 or staying >= (self.present_shards() if self.deployment.shards else 1)
            if not self.deployment.shards and staying <= self.deployment.replicas:
                return False  # A set keeps a primary and swim.replicas replicas at home.
            return staying >= self.shards_to_keep() * (2 if self.deployment.confirmed == "yes" else 1)

        return [server for server in draining if not region_of(server) or has_relief(server)]

    def follow_drain_advice(self, status):
        """Adds the servers that a region needs to keep a copy of each shard, and returns whether there were any.

        No shard gives up its last copy in a region, or its last replica at home, to relieve another one. So a drain may wait
        although the cluster has enough servers in total.
        """
        def is_too_small(region):
            return sum(not is_draining(server) for server in self.servers_in(region)) < self.present_shards()

        regions = list(filter(is_too_small, re.findall(r"has another copy in region (\w+)", status)))
        for region in regions:
            self.add_in_region(region)
        return bool(regions)

    # -- actions

    def switchover(self, number):
        """Moves all homes to the region of a remote replica. No loss is recorded, so the oracle excuses none."""
        regions = {region_of(server) for server in self.running() if server not in self.arbiters and self.is_remote(server)}
        if candidates := [server for server in self.running() if region_of(server) in regions]:
            self.request_move(candidates[number % len(candidates)], "SWIM.REGION", "SWITCHOVER")

    def lose_region(self, server, way=None):
        if region := region_of(server):
            self.take_down([one for one in self.servers_in(region) if one.alive()], way or self.with_machine)
            self.region_losses[region] = self.losses[-1]

    def kill_region(self, server):
        """The keepers survive, so the shard logs may keep their quorums."""
        self.lose_region(server, self.by_sigkill)

    def promote(self, number):
        """Continues without a region in which no server runs."""
        for region in set(map(region_of, self.servers)) - set(map(region_of, self.running())) - {None}:
            self.promote_from(region, number)

    def freeze_region(self, server):
        with self.frozen([one for one in self.servers_in(region_of(server)) if one.alive()]):
            pass

    def freeze_and_promote(self, server):
        """The region thaws after it has been replaced. It may serve until it learns of that, and then has to give way."""
        if not (region := region_of(server)):
            return
        servers, earlier = [one for one in self.servers_in(region) if one.alive()], len(self.promotions)
        with self.frozen(servers):
            self.region_losses[region] = self.losses[-1]
            shards = dict(self.copies.shards)
            successors = self.promote_from(region, self.servers.index(server))
            replaced = {shards.get(successor) for successor in successors}
        del self.region_losses[region]
        losers = [one for one in servers if shards.get(one) in replaced]

        def have_given_way():
            return all(not one.alive() or one.call(self.cluster, "MYSHARDID") not in replaced for one in losers)

        if not happens(have_given_way, PATIENCE_S * ATTEMPTS) and not self.disks.failed:
            self.findings.append(Finding("split_brain", f"not all of {losers} have given way", []))
        cut_off = {address for one in losers for address in addresses_of(one)}
        self.promotions[earlier:] = [one._replace(cut_off=cut_off, ended=now()) for one in self.promotions[earlier:]]

    def return_region(self):
        """Starts all servers, and gives them some time to get their copies, as the manual says to do before failing back."""
        if self.deployment.regions != "no":
            self.start_all()
            if not happens(self.has_all_copies, PATIENCE_S):
                self.move_older_homes()

    def promote_from(self, region, number):
        """Returns the servers that were chosen to take over."""
        others, chosen = [server for server in self.running() if region_of(server) != region], []
        for _ in range(ATTEMPTS if others else 0):
            survey, began = self.copies.survey([server for server in others if server.alive()]), now()
            command = others[number % len(others)], "SWIM.REGION", "PROMOTE", "FROM", region
            if "With FORCE" in (reply := self.request_move(*command)):
                reply = self.request_move(*command, "FORCE")
            if "The promotion has begun" not in reply:
                return chosen
            chosen += (successors := self.named(*re.findall(r"moves to (\S+) with a copy", reply)))
            survey.copies.extend(self.copies.written_off(server) for server in self.servers if server not in others)
            self.losses.append(Loss(survey, survey))
            losses = self.losses[-1], self.region_losses.get(region)
            moving, elsewhere = moving_keys(reply, self.copies.keys), {one for one, its in self.regions.items() if its != region}
            self.promotions.append(Promotion(began, now(), reported_time(reply), moving, losses, elsewhere))
            if happens(lambda: all(is_primary(server) or not server.alive() for server in successors), PATIENCE_S):
                return chosen
        if chosen and not self.disks.failed.intersection(chosen):
            self.findings.append(Finding("no_promotion", f"{chosen} have not taken over from {region}", []))
        return chosen

    def move_older_homes(self):
        """Follows the remedy for a home that has restarted with older data. The oracle excuses no loss that this causes."""
        for asked in self.running()[:1]:
            for finding in json.loads(attempt(asked, "SWIM.STATUS", "JSON") or "{}").get("findings", []):
                for host, port, command in re.findall(r"move its home: valkey-cli -h (\S+) -p (\d+) (.+)", finding["remedy"]):
                    for server in self.named(f"{host}:{port}"):
                        self.request_move(server, *command.split())
                        self.switchovers_end[server] = now() + SWITCHOVER_S
