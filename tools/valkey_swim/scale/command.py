"""The command line of `scale`, and its loop."""
from __future__ import annotations

import argparse
import sys
import time
from typing import Hashable

from ..directory import Directory
from ..errors import ErrorReply, Failure
from ..options import ArgumentParser, access_of, add_access_options, seconds
from ..progress import Progress
from .dumps import clear_drained_servers, save_moved_keys
from .plan import Plan, Refusal, failover_warnings, home_replica_warnings, make_plan, slot_work, without_lost_servers, work_left
from .servers import apply, check_room, check_settings, copy_functions
from .survey import Survey, disagreement, take_survey

REFUSED, UNFINISHED = 1, 2
SHARDS_MAX = 1000
POLL_S = 1
DESCRIPTION = """\
Changes the number of shards, or drains servers so that they can be removed. The cluster keeps serving. Start new servers first.
Remove drained servers only after this command has ended with exit code 0. It can be run again at any time.

With --shards N, the servers whose host names or addresses come first stay, as many as N shards need. All others are drained.

exit code: 0  the cluster has the requested shape, and the drained servers may end
           1  the request was refused, and nothing was changed
           2  the cluster is not there yet; it keeps working on it, and the drained servers must keep running
           3  the arguments are wrong"""


def number_of_shards(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 1 <= int(text) <= SHARDS_MAX):
        raise argparse.ArgumentTypeError(f"{text!r} is not a number from 1 to {SHARDS_MAX}")
    return int(text)


def describe(plan: Plan) -> str:
    shards = f"{plan.shards} {'shard' if plan.shards == 1 else 'shards'}"
    return f"{shards}; drained: {', '.join(server.name for server in plan.drained)}" if plan.drained else shards


def shape_of(survey: Survey) -> Hashable:
    """It consists of each shard's number of slots, its servers, and roughly how much it has yet to send."""
    return frozenset((shard.slots, frozenset(server.id for server in shard.servers),
                      sum(move["bytes_left"] for move in shard.moves) >> 16) for shard in survey.shards)


class Scaling:
    def __init__(self, directory: Directory, shards: int | None, names: list[str]) -> None:
        self._directory, self._shards, self._names = directory, shards, names
        self._progress = Progress()
        self._goal = ""  # It describes the plan that was last checked.
        self.has_begun = False

    def _pursue(self, survey: Survey) -> tuple[Plan, str]:
        survey, plan = without_lost_servers(survey, make_plan(survey, self._shards, self._names))
        access = self._directory.access
        if silent := [server for server in survey.servers if not server.answers]:
            raise Failure(f"{silent[0].name} does not answer; start it, or if it is lost, run CLUSTER FORGET {silent[0].id}")
        if describe(plan) != self._goal:
            check_settings(survey, plan, access)
            if not any(shard.moves for shard in survey.shards):  # Keys that are on their way would count twice.
                check_room(survey, plan, access)
            elif not all(server.is_draining for server in plan.drained):
                return plan, slot_work(survey, plan)
            self._goal = describe(plan)
            self._progress.say(f"Goal: {self._goal}")
            for warning in failover_warnings(survey, plan) + home_replica_warnings(survey, plan):
                self._progress.say(warning)
        copy_functions(survey, plan, access)
        self.has_begun = True
        apply(survey, plan, access)
        has_heard = all(server.is_draining == (server in plan.drained) for server in survey.servers)
        work = work_left(survey, plan) or ("" if has_heard else "Waiting for all servers to learn of the change")
        return plan, work or disagreement(survey, self._directory)

    def run(self, patience_s: float) -> Plan:
        """It gives up when the cluster has had no new shape for that long."""
        shapes, said, deadline, has_saved = set(), "", time.monotonic() + patience_s, False
        while True:
            try:
                survey = take_survey(self._directory)
                if (shape := shape_of(survey)) not in shapes:
                    shapes.add(shape)
                    deadline = time.monotonic() + patience_s
                plan, work = self._pursue(survey)
                if not work and has_saved:
                    clear_drained_servers(survey, plan, self._directory.access, self._progress)
                    return plan
                has_saved = False
                if not work:
                    save_moved_keys(plan, self._directory.access, self._progress)
                    has_saved = True
                    continue  # That may have taken long, and a drained server that has restarted may have data again.
            except Failure as failure:
                is_lasting = isinstance(failure, Refusal) or (isinstance(failure, ErrorReply) and "LOADING" not in str(failure))
                if is_lasting:
                    raise
                work = f"Waiting: {failure}"
            if time.monotonic() >= deadline:
                raise Failure(f"nothing has changed for {patience_s:g} s. {work}")
            if work != said:
                self._progress.say(said := work)
            time.sleep(POLL_S)


def scale(program: str, arguments: list[str]) -> int:
    parser = ArgumentParser(prog=program, description=DESCRIPTION, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("address", metavar="HOST:PORT", help="any server of the cluster or set")
    add("--shards", type=number_of_shards, metavar="N", help="the number of shards")
    add("--drain", nargs="+", action="extend", default=[], metavar="SERVER",
        help="servers to drain, each as HOST:PORT, an announced host name or a node id")
    add("--patience", type=seconds, default=600, metavar="SECONDS", help="how long to wait without any progress (default 600)")
    add_access_options(parser)
    options = parser.parse_args(arguments)
    if not options.shards and not options.drain:
        parser.error("give --shards, --drain or both")
    scaling = None
    try:
        scaling = Scaling(Directory(options.address, access_of(parser, options)), options.shards, options.drain)
        plan = scaling.run(options.patience)
    except (Failure, KeyboardInterrupt) as error:
        has_begun = scaling is not None and scaling.has_begun
        outcome = "Scaling is not finished, so do not remove any server yet" if has_begun else "Nothing was changed"
        print(f"{outcome}: {str(error) or 'it was interrupted'}", file=sys.stderr)
        return UNFINISHED if has_begun else REFUSED
    print(f"Done: {describe(plan)}." + (" You can remove the drained servers now." if plan.drained else ""))
    return 0
