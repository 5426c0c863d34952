"""The command lines of `status` and `top`."""
from __future__ import annotations

import argparse
import os
import sys

from ..connection import Access
from ..errors import Failure
from ..options import ArgumentParser, access_of, add_access_options, seconds
from .live import watch
from .query import Verdict, best_informed_first, first_answer, json_status, text_status

DESCRIPTION = """\
Queries the given servers, and prints the cluster's status from the one that is in contact with the most other servers. `top`
refreshes the status until you press q, and adds the latest events.

exit code: 0  any one server may fail next without an outage
           1  the next failure may cause an outage
           2  something is down now
           3  no server returned a status, or the arguments are wrong"""


def make_parser(program: str) -> ArgumentParser:
    parser = ArgumentParser(prog=program, description=DESCRIPTION, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("servers", metavar="HOST:PORT", nargs="*", default=["127.0.0.1:6379"], help="the servers to ask (default 127.0.0.1:6379)")
    add("--json", action="store_true", help="print the status as JSON")
    add("--live", action="store_true", help="refresh continuously, as `top` does")
    add("-i", dest="interval", type=seconds, default=1.0, metavar="SECONDS", help="the time between refreshes (default 1)")
    add_access_options(parser)
    return parser


def print_once(addresses: list[str], access: Access, as_json: bool) -> Verdict:
    _, (verdict, lines) = first_answer(best_informed_first(addresses, access), access, json_status if as_json else text_status)
    print("\n".join(lines), flush=True)
    return verdict


def status(program: str, arguments: list[str]) -> int:
    parser = make_parser(program)
    options = parser.parse_args(arguments)
    if options.live and not (sys.stdin.isatty() and sys.stdout.isatty()):
        parser.error("top and --live need a terminal")
    try:
        access = access_of(parser, options)
        if options.live:
            return watch(options.servers, access, options.interval)
        return print_once(options.servers, access, options.json)
    except Failure as failure:
        print(failure, file=sys.stderr)
    except BrokenPipeError:  # The reader, such as `head`, has gone. Python would fail again when it flushes at the exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    return Verdict.NO_ANSWER


def top(program: str, arguments: list[str]) -> int:
    return status(program, ["--live", *arguments])
