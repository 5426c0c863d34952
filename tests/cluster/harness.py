"""Real valkey-servers under test: each in a folder and on a port of its own, started and ended by pid only.

Environment:
  VSWIM_MODULE          the module (default build/release/libvalkey_swim.so)
  VSWIM_SERVERS         folder of the servers by version (default build/servers)
  VSWIM_SERVER_VERSION  8.0 (default), 8.1, 9.0 or 9.1
  VSWIM_SEED            the default of --seed, which is otherwise random
  VSWIM_NATIVE=1        native cluster mode instead of the module: the same scenarios, to compare
  VSWIM_KEEP=1          leave the servers' folders (logs, state files) behind
  VSWIM_TALLY           a file for the counts and times of a fault test, as JSON
  VSWIM_LIMIT_FACTOR    stretches every limit
  VSWIM_PRELOAD         libraries that servers start with (a module built with a sanitizer needs that one first); what it
                        then says in a server's log fails the test
What tests import comes from here; it lives in expect, processes, servers, clusters, resp and writer.
"""
import itertools
import pathlib
import re
import sys

from clusters import Cluster  # noqa: F401
from expect import (  # noqa: F401
    HOST, LIMIT_FACTOR, MODULE, NATIVE, PRELOAD, ROOT, VERSION, Skipped, check, equal, say, settles, wait_until,
)  # fmt: skip
from processes import BUS_OFFSET, new_folder, take_port  # noqa: F401
from resp import Client, RespError  # noqa: F401
from servers import Node, Server, cli, servers_of_this_test
from writer import ClusterClient, Writer, load_keys, missing_keys  # noqa: F401


def server_logs():
    lines = []
    for server in servers_of_this_test:
        state = "running" if server.alive() else f"ended {server.process.returncode if server.process else '-'}"
        lines += [f"---- {server} {state}: the last lines of its log", server.log_tail(40)]
    return "\n".join(lines)


def print_logs():
    print(server_logs(), flush=True)


def check_server_logs():
    """No server of this test has crashed with the module, and no sanitizer has reported anything."""
    for server in servers_of_this_test:
        log = server.log_path.read_text(errors="replace") if server.log_path.exists() else ""
        signs = "ERROR: AddressSanitizer|WARNING: ThreadSanitizer|runtime error:"
        signs += "" if server.may_crash or server.native else "|BUG REPORT START|invariant broken"
        found = re.search(rf"({signs}).*(\n.*){{0,30}}", log)
        check(not found, f"{server}: {found and found.group(0)}")


def end_servers(shared_too=False):
    for server in [s for s in servers_of_this_test if shared_too or not s.shared]:
        server.lose()
        servers_of_this_test.remove(server)


def main():
    """Runs the calling script with pytest. Leading words select tests by regular expression; the rest goes to pytest."""
    import pytest  # The demo uses the harness without it.

    script = sys.modules["__main__"]
    sys.modules[pathlib.Path(script.__file__).stem] = script  # A second import would miss the options that it has consumed.
    names = list(itertools.takewhile(lambda word: not word.startswith("-"), sys.argv[1:]))
    sys.exit(pytest.main([script.__file__, "-sv", *(f"--match={name}" for name in names), *sys.argv[1 + len(names):]]))
