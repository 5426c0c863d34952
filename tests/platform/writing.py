"""Runs guest/writers.py in the machine while a test or a benchmark causes faults."""
import contextlib
import json
import os
import select
import shlex
import subprocess

from expect import LIMIT_FACTOR, check, equal, say

LIMIT_S = 300
SEARCH_DOMAIN = "LOCALDOMAIN=cluster.local"  # Pods have it too. The plain manifest's redirects need it.


class Writers:
    def __init__(self, process):
        self.process = process

    def read(self, what):
        check(select.select([self.process.stdout], [], [], LIMIT_S * LIMIT_FACTOR)[0], f"not in time: {what}")
        return json.loads(self.process.stdout.readline())

    def longest_pause(self):
        """Waits until every writer has written again, and returns the longest pause since the last call, in seconds."""
        self.process.stdin.write(b"\n")
        return self.read("every writer is served")

    def survive(self, fault):
        say(f"{fault}: the longest pause was {self.longest_pause()} s")


@contextlib.contextmanager
def writing(machine, *arguments, password=None):
    """Fails at the end if an acknowledged write is missing."""
    login = f"REDISCLI_AUTH={shlex.quote(password)}" if password else ""
    unit = f"writers-{os.getpid()}.scope"
    scope = f"systemd-run --quiet --scope --collect --unit {unit}"
    script = f"{SEARCH_DOMAIN} {login} {scope} python3 /opt/guest/writers.py {shlex.join(arguments)}"
    with subprocess.Popen(machine.command(script), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        try:
            writers = Writers(process)
            writers.longest_pause()
            yield writers
            writers.longest_pause()
            process.stdin.close()
            result = writers.read("all writes are read back")
        finally:
            machine.attempt(f"systemctl stop {unit}")
    equal(result["lost"], 0, f"lost writes among {result['acknowledged']}")
    say(f"none of {result['acknowledged']} acknowledged writes was lost")
