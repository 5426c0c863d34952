"""The command line of `switch`."""
from __future__ import annotations

import argparse
import sys

from ..connection import Access
from ..errors import Failure
from ..options import access_of, add_access_options
from .advice import Advice, Outcome, next_step
from .deployment import Deployment, Kind, list_addresses
from .nodes_conf import nodes_conf
from .survey import survey
from .takeover import hand_back, take_over
from .way_back import advise_back
from .way_forward import advise_forward

DESCRIPTION = """\
Guides the in-place migration of a native cluster to valkey-swim, or of a primary with Sentinels to a set, and its rollback. It
examines the servers and Sentinels, and prints the next step with each server's configuration. Run it again after each step, even
if you have stopped halfway. It changes nothing unless you give --takeover. SENTINEL_AUTH holds the Sentinels' password.

Conditions:
  - The old servers run Valkey, or Redis 6.2 to 7.2.
  - A cluster serves only database 0. A set serves all databases.
  - A server that saves a dump at shutdown resumes from that dump. With `appendonly yes` or without `save`, all data is copied.
  - The replication user (primaryuser) has +info +client +cluster +config|set +config|get. With +acl|list the other users are
    copied too, and with +pubsub|numsub a takeover waits for the last Sentinel.
  - No CLUSTER MIGRATESLOTS runs during the switch. A server with the module crashes on a dump that was saved during one.
  - tls-cluster has no effect, because the cluster secret encrypts the bus. The default port of the bus is then based on `port`,
    if that is set.
  - Each shard has a replica. A new server with the same configuration follows the shard that has the fewest followers.

If a server dies during the takeover, either nothing has changed, or the takeover finishes by itself.
  - If an old primary dies while SWIM.FOLLOW is waiting for it, and it has an append-only file or has saved a dump at its
    shutdown, start it again unchanged. Otherwise SWIM.FOLLOW TAKEOVER FORCE continues with the data of its replica, and says
    what may be missing. After FORCE, never start it unchanged.
  - If a follower dies, start it again. Until then its primary may keep writes paused; CLIENT UNPAUSE resumes them. If that
    primary had already stopped serving, the follower had the only valid copy, and continues from its last dump.

exit code: 0  the migration is complete
           1  the next step was printed
           2  a problem blocks the next step
           3  no server answered"""


def make_parser(program: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=program, description=DESCRIPTION, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("servers", nargs="+", metavar="HOST:PORT", help="some of the servers, with or without the module")
    add("--takeover", action="store_true", help="move all slots, if everything is ready")
    add("--set", action="store_true", help="make a set of standalone servers, even if no Sentinel watches them")
    add("--back", action="store_true", help="return to servers without the module")
    add("--nodes-conf", metavar="HOST:PORT", help="print the file that this server needs for a rollback")
    add_access_options(parser)
    return parser


def advise(deployment: Deployment, options: argparse.Namespace, program: str) -> Advice:
    if refusing := deployment.of_kind(Kind.REFUSING):
        return next_step(f"wait until these can be examined, or remove the cause that is shown above: {list_addresses(refusing)}")
    return advise_back(deployment, program) if options.back else advise_forward(deployment, options.set, program)


def guide(options: argparse.Namespace, access: Access, program: str) -> Outcome:
    deployment = survey(options.servers, access, options.back)
    if not deployment.answering():
        headline = "no server can be examined" if deployment.of_kind(Kind.REFUSING) else "nobody answers"
        print(f"{headline}: " + "; ".join(f"{server.address}: {server.problem}" for server in deployment.servers))
        return Outcome.NO_ANSWER
    if options.nodes_conf:
        print(nodes_conf(options.nodes_conf, deployment))
        return Outcome.DONE
    if options.takeover:
        print(hand_back(deployment.without_standbys(), access, program) if options.back else take_over(deployment, access),
              flush=True)
        deployment = survey([server.address for server in deployment.answering()], access, options.back)
    standby, deployment = deployment.standby_servers(), deployment.without_standbys()
    for server in deployment.servers:
        print(f"{server.address:24} {server.kind.value}{': ' + server.problem if server.problem else ''}")
    if standby:
        print(f"note: these servers belong to a standby, and are left out (see docs/standby.md): {list_addresses(standby)}")
    advice = advise(deployment, options, program)
    print(advice.text)
    return advice.outcome


def switch(program: str, arguments: list[str]) -> int:
    parser = make_parser(program)
    options = parser.parse_args(arguments)
    errors = sys.stderr if options.nodes_conf else sys.stdout  # The output of --nodes-conf is redirected into a file.
    try:
        access = access_of(parser, options)
    except Failure as failure:
        print(failure, file=errors)
        return Outcome.NO_ANSWER
    try:
        return guide(options, access, program)
    except Failure as failure:
        print(failure, file=errors)
        return Outcome.OBSTACLE
