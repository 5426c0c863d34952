"""The command `check-rollout`."""
from __future__ import annotations

import argparse
import json
import sys

from ..errors import Failure
from ..options import ArgumentParser, access_of, add_access_options
from ..status.query import Verdict, best_informed_first, first_answer, json_status
from .plan import natural_order
from .survey import Shard, parse_shard

DESCRIPTION = """\
Checks that a rollout of a StatefulSet would not stop the only copy of a shard. Kubernetes replaces the pod with the highest
number first, even if a pod with a lower number is down. The servers must announce the host names of their pods.

exit code: 0  the rollout may begin
           1  it could stop a shard's only copy
           3  no server answered, or the arguments are wrong"""


def objection_to_rollout(shard: Shard) -> str:
    # Remote replicas cannot take over, so they count only if the home has no replica at all.
    at_home = [server for server in shard.servers if server.region == shard.servers[0].region]
    servers = at_home if len(at_home) > 1 else shard.servers
    # If the shard is down, nobody serves or is in sync, and any server with keys counts.
    copies = [server for server in servers if server.has_copy] or [server for server in servers if server.keys]
    replaced_last = min(servers, key=natural_order)
    if not shard.slots or len(copies) != 1:
        return ""
    holder, other = (server.hostname.partition(".")[0] or server.address for server in (copies[0], replaced_last))
    return "" if holder == other else f"{holder} has the only copy of its shard, and could be replaced before {other} has one."


def check_rollout(program: str, arguments: list[str]) -> int:
    parser = ArgumentParser(prog=program, description=DESCRIPTION, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("servers", metavar="HOST:PORT", nargs="*", default=["127.0.0.1:6379"],
                        help="the servers to ask (default 127.0.0.1:6379)")
    add_access_options(parser)
    options = parser.parse_args(arguments)
    try:
        access = access_of(parser, options)
        _, (_, (status,)) = first_answer(best_informed_first(options.servers, access), access, json_status)
    except Failure as failure:
        print(failure, file=sys.stderr)
        return Verdict.NO_ANSWER
    shards = [parse_shard(shard, {}, set()) for shard in json.loads(status)["shards"]]
    objections = list(filter(None, map(objection_to_rollout, shards)))
    print("\n".join(objections) or "The rollout may begin.")
    return Verdict.AT_RISK if objections else Verdict.OK
