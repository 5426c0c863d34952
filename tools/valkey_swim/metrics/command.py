"""The command line of `metrics`."""
from __future__ import annotations

import argparse
import contextlib
import sys

from ..address import split_address
from ..errors import Failure
from ..options import access_of, add_access_options, password_of, tls_options_of
from .catalog import METRICS, PREFIX
from .cluster import Cluster
from .exporter import make_server

DESCRIPTION = """\
Serves the metrics of a valkey-swim cluster to Prometheus. One process is enough for the whole cluster: at each scrape it asks one
server for the members, and then asks every member. docs/monitoring.md describes the alerts and an ACL user for this command."""
CANNOT_LISTEN = 1


def address(text: str) -> str:
    with contextlib.suppress(ValueError):
        split_address(text)
        if text.rpartition(":")[0]:
            return text
    raise argparse.ArgumentTypeError(f"{text!r} is not host:port")


def seconds(text: str) -> float:
    with contextlib.suppress(ValueError):
        if 0 < float(text) <= 60:
            return float(text)
    raise argparse.ArgumentTypeError(f"{text!r} is no number of seconds up to 60")


def make_parser(program: str) -> argparse.ArgumentParser:
    listing = "".join(f"\n  {PREFIX}{metric.name:26}{metric.description}" for metric in METRICS)
    parser = argparse.ArgumentParser(
        prog=program, description=DESCRIPTION, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False,
        epilog=f"The metrics of a server have the labels `shard` and `node` (HOST:PORT); those of a shard have `shard`:{listing}",
    )
    add = parser.add_argument
    add("servers", nargs="*", type=address, default=["127.0.0.1:6379"], metavar="HOST:PORT",
        help="servers of the cluster; one that answers is enough (default 127.0.0.1:6379)")
    add("--only-these", action="store_true", help="ask these servers, and not the other members of their cluster")
    add("--listen", type=address, default="127.0.0.1:9122", metavar="HOST:PORT",
        help="the address that Prometheus scrapes (default 127.0.0.1:9122)")
    add("--timeout", type=seconds, default=3.0, metavar="SECONDS",
        help="a server that is silent for this long counts as down (default 3); keep it well below Prometheus' scrape_timeout")
    add_access_options(parser)
    return parser


def metrics(program: str, arguments: list[str]) -> int:
    parser = make_parser(program)
    options = parser.parse_args(arguments)
    if options.user and password_of(options) is None:
        parser.error("--user needs a password: --pass or VALKEYCLI_AUTH")
    if not options.tls and any(vars(tls_options_of(options)).values()):
        parser.error("the options for certificates and names need --tls")
    try:
        cluster = Cluster(options.servers, options.only_these, access_of(parser, options), options.timeout)
    except Failure as failure:
        parser.error(str(failure))
    try:
        server = make_server(*split_address(options.listen), cluster.samples)
    except OSError as error:
        print(f"cannot listen on {options.listen}: {error.strerror}", file=sys.stderr)
        return CANNOT_LISTEN
    print(f"metrics of {' '.join(options.servers)} at http://{options.listen}/metrics", file=sys.stderr, flush=True)
    with server, contextlib.suppress(KeyboardInterrupt):
        server.serve_forever()
    return 0
