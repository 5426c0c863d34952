"""Decides which servers are drained, and what is left to do. It does no I/O."""
from __future__ import annotations

import re
from collections import Counter
from typing import NamedTuple, Sequence

from ..errors import Failure
from ..progress import size_text
from ..topology import SLOTS
from .survey import Server, Shard, Survey

TOLERATED_IMBALANCE = 0.02  # The module moves no slots for less.
NO_CANDIDATES = "too many of the servers that stay have replica-priority 0 or cluster-replica-no-failover yes"


class Refusal(Failure):
    """Waiting would not help."""


class Plan(NamedTuple):
    shards: int
    drained: list[Server]
    staying: list[Server]  # Arbiters are left out.
    released: Sequence[Server] = ()  # These extra replicas are drained only until they are free for a new shard.


def natural_order(server: Server) -> list[tuple[str, int]]:
    """It puts valkey-9 before valkey-10, as a StatefulSet does."""
    return [(text, int(number or -1)) for text, number in re.findall(r"(\D*)([0-9]*)", f"{server.hostname} {server.address}")]


def find_server(survey: Survey, name: str) -> Server:
    def is_named(server: Server) -> bool:
        hosts = {server.hostname.lower(), server.hostname.lower().partition(".")[0]} - {""}
        port = server.address.rpartition(":")[2]
        names = {server.address.lower(), *hosts, *(f"{host}:{port}" for host in hosts), server.id, server.id[:8]}
        return re.sub(r"[][]", "", name.lower()) in names

    found = list(filter(is_named, survey.servers))
    found = [server for server in found if server.answers] or found  # A lost server may have had the same name.
    if len(found) != 1:
        known = ", ".join(f"{server.name} ({server.id[:8]})" for server in found or survey.servers)
        raise Refusal(f"{name!r} names {'several servers' if found else 'no server; the cluster has'}: {known}")
    return found[0]


def in_order_of_keeping(servers: list[Server]) -> list[Server]:
    """Each region keeps the same proportion of its servers, beginning with the first by name."""
    ordered = sorted(servers, key=natural_order)
    regions = [[server for server in ordered if server.region == region] for region in {server.region for server in ordered}]
    position = {server: index / len(region) for region in regions for index, server in enumerate(region)}
    return sorted(ordered, key=position.__getitem__)


def extra_replicas(survey: Survey, shard: Shard, staying: list[Server]) -> list[Server]:
    """A shard keeps enough servers at home to confirm writes, and its other copies stay spread evenly over the regions."""
    servers = [server for server in shard.servers if server in staying]

    def order_of_keeping(server: Server) -> tuple[bool, int, bool]:
        rank = [one for one in servers if one.region == server.region].index(server)
        is_remote = server.region != shard.servers[0].region
        return is_remote or rank >= survey.candidates_needed, rank, is_remote

    return sorted(servers, key=order_of_keeping)[survey.servers_per_shard:]


def plan_for_shards(survey: Survey, shards: int, named: list[Server]) -> Plan:
    if survey.is_set:
        raise Refusal("this is one data set, which has no shards; name the servers to remove with --drain")
    others = in_order_of_keeping([server for server in survey.servers if server not in named and not server.is_arbiter])
    wanted = shards * survey.copies_needed
    taken_back = [server.name for server in others[:wanted] if server.is_draining]
    if taken_back and not all(server.is_draining or server.has_failed for server in others[wanted:]):
        raise Refusal(f"this would move data back to the draining servers {', '.join(taken_back)}; "
                      "name the servers that should go with --drain")
    plan = Plan(shards, named + others[wanted:], others[:wanted])
    if len(others) < wanted or shards <= len(survey.shards):
        return plan
    return plan._replace(released=[server for shard in survey.shards for server in extra_replicas(survey, shard, plan.staying)])


def plan_for_servers(survey: Survey, named: list[Server]) -> Plan:
    drained = [server for server in survey.servers if server in named or server.is_draining]
    staying = [server for server in survey.servers if server not in drained and not server.is_arbiter]
    if not survey.rebalances:
        return Plan(len(survey.shards), drained, staying)
    shards = min(len(survey.shards), len(staying) // survey.servers_per_shard)
    return Plan(max(int(survey.settings["swim.shards"]), shards), drained, staying)


def make_plan(survey: Survey, shards: int | None, names: list[str]) -> Plan:
    if not survey.is_set and survey.settings["swim.shards"] == "0":
        raise Refusal("this cluster does not place its servers by itself (swim.shards is 0); use valkey-cli --cluster")
    named = list(dict.fromkeys(find_server(survey, name) for name in names))
    plan = plan_for_shards(survey, shards, named) if shards else plan_for_servers(survey, named)
    plan.drained.sort(key=natural_order)
    if plan.shards != len(survey.shards):
        if not survey.rebalances:
            raise Refusal("the number of shards changes only with swim.rebalance yes on all servers")
        if survey.copies_needed > survey.servers_per_shard:
            raise Refusal(f"writes need {survey.copies_needed - 1} replicas, but swim.replicas is lower; raise it first")
        for warning in survey.warnings:
            if warning.startswith("swim.rebalance moves no slots"):
                raise Refusal(warning)
    if plan.drained and len(plan.staying) < (needed := plan.shards * survey.copies_needed):
        fewer = ", or ask for fewer shards with --shards" if survey.rebalances and plan.shards > 1 else ""
        if survey.copies_needed > survey.servers_per_shard:
            fewer += ", or first lower swim.min-sync-replicas and min-replicas-to-write"
        raise Refusal(f"{needed} servers are needed, and only {len(plan.staying)} would stay; start more servers first{fewer}")
    if plan.drained and sum(server.may_be_primary for server in plan.staying) < plan.shards * survey.candidates_needed:
        raise Refusal(f"{NO_CANDIDATES}; start more servers first")
    return plan


def failover_warnings(survey: Survey, plan: Plan) -> list[str]:
    """A failover needs three voters, which all come from the shard's home region."""
    homes = {shard.primary.region for shard in survey.shards if shard.primary} & {server.region for server in plan.drained}
    remaining = [server for server in survey.servers if server not in plan.drained]
    return [f"warning: fewer than three servers will remain{f' in region {home}' if home else ''}, so a primary that fails "
            "will not be replaced automatically; add a server or an arbiter"
            for home in sorted(homes) if sum(not home or server.region in (home, "") for server in remaining) < 3]


def home_replica_warnings(survey: Survey, plan: Plan) -> list[str]:
    """Remote replicas count towards swim.replicas, so a shard may be complete without any replica that could take over."""
    if plan.shards != len(survey.shards):
        return []
    spares = Counter(server.region for server in survey.spares if server in plan.staying)
    warnings = []
    for primary, shard in ((shard.primary, shard) for shard in survey.shards if shard.primary):
        at_home = [server for server in shard.servers if server.region == primary.region]
        staying = [server for server in at_home if server not in plan.drained]
        if len(staying) == 1 < len(at_home) < len(shard.servers):
            spares[primary.region] -= 1
            if spares[primary.region] < 0:
                warnings.append(f"warning: the shard of {primary.name} will have no replica in its home region {primary.region}, "
                                "so its primary will not be replaced automatically; add a server there")
    return warnings


def without_lost_servers(survey: Survey, plan: Plan) -> tuple[Survey, Plan]:
    """Leaves out the failed servers that have nothing to hand over, and that the plan does not need."""
    members = [server for shard in survey.shards for server in shard.servers]
    running = [server for server in plan.staying if not server.has_failed]
    needed = members if len(running) >= plan.shards * survey.copies_needed else members + plan.staying
    if survey.is_set:  # Its extra servers are replicas. One that is already draining may only be restarting.
        primaries = [shard.primary for shard in survey.shards]
        needed = [server for server in needed if server not in plan.drained or server.is_draining or server in primaries]
    lost = [server for server in plan.drained + plan.staying if server.has_failed and server not in needed]
    return survey.without(lost), plan._replace(drained=[server for server in plan.drained if server not in lost],
                                               staying=[server for server in plan.staying if server not in lost])


def is_balanced(survey: Survey) -> bool:
    """The module balances only the shards that have the same home region."""
    homes: dict[str, list[int]] = {}
    for shard in survey.shards:
        homes.setdefault(shard.servers[0].region, []).append(shard.slots)
    shares = [(count, sum(counts) / len(counts)) for counts in homes.values() for count in counts]
    return all(abs(count - share) <= share * TOLERATED_IMBALANCE + 2 for count, share in shares)


def slot_work(survey: Survey, plan: Plan) -> str:
    moves = [move for shard in survey.shards for move in shard.moves]
    counts = sorted((shard.slots for shard in survey.shards), reverse=True)
    state = f"the shards have {', '.join(map(str, counts))} slots"
    if open_slots := [move["slots"] for move in moves if move["state"] == "key-by-key"]:
        return f"Waiting for the open slots {', '.join(open_slots)}; if nothing moves them, run valkey-cli --cluster fix"
    if moves:
        return f"Moving slots: {size_text(sum(move['bytes_left'] for move in moves))} left to copy; {state}"
    if len(counts) < plan.shards and any(server.region for server in survey.servers):
        state += f"; a new shard needs a server in each region, and {survey.candidates_needed} in a region that is already a home"
    is_done = len(counts) == plan.shards and sum(counts) == SLOTS and (is_balanced(survey) or not survey.rebalances)
    return "" if is_done else f"Waiting for slots to move: {state}"


def obstacle_to_leaving(survey: Survey, shard: Shard, drained: set[str]) -> str:
    candidates = [server for server in shard.servers if server.may_be_primary and server.id not in drained]
    if len(candidates) < survey.candidates_needed:
        return f", but {NO_CANDIDATES}"
    home = shard.servers[0].region
    if home and sum(server.region in (home, "") for server in candidates) < survey.candidates_needed:
        return f", but too few servers stay in its home region {home}; add one there, or move the home with a switchover"
    return ""


def work_left(survey: Survey, plan: Plan) -> str:
    """Describes the next thing that has to happen. The text is empty when the drained servers may end."""
    if (missing := plan.shards * survey.servers_per_shard - len(plan.staying)) > 0:
        return f"Waiting for {missing} more {'server' if missing == 1 else 'servers'} to join"
    if text := slot_work(survey, plan):
        return text
    drained = {server.id for server in plan.drained}
    remaining = {server.id for server in survey.servers} - drained
    for shard in survey.shards:
        if syncing := [server.name for server in shard.servers if not server.has_copy]:
            return f"Waiting for {', '.join(syncing)} to get the data"
    for shard in survey.shards:
        if sum(server.id not in drained for server in shard.servers) < survey.servers_per_shard:
            return f"Waiting for another replica of {shard.servers[0].name}"
        if leaving := [server.name for server in shard.servers if server.id in drained]:
            return f"Waiting for {', '.join(leaving)} to leave the shard{obstacle_to_leaving(survey, shard, drained)}"
        if 2 * sum(voter in remaining for voter in shard.voters) <= len(shard.voters):
            return f"Waiting for other servers to vote in the shard of {shard.servers[0].name}"
    if with_keys := [server.name for server in plan.drained if server.keys and server in survey.spares]:
        return f"Waiting for {', '.join(with_keys)} to have no keys. If they remain, SWIM.STATUS shows how to delete them"
    if bound := [server.name for server in plan.drained if server not in survey.spares]:
        return f"Waiting for {', '.join(bound)} to have no keys and no shard"
    return ""
