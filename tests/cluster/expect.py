"""Where things are, and how a test says what it expects."""
import os
import pathlib
import time
import unittest

from resp import RespError

ROOT = pathlib.Path(__file__).resolve().parents[2]
MODULE = pathlib.Path(os.environ.get("VSWIM_MODULE", ROOT / "build/release/libvalkey_swim.so")).absolute()
SERVERS = pathlib.Path(os.environ.get("VSWIM_SERVERS", ROOT / "build/servers"))
NODE_MODULES = pathlib.Path(os.environ.get("VSWIM_NODE_MODULES", ROOT / "build/node/node_modules"))
VERSION = os.environ.get("VSWIM_SERVER_VERSION", "8.0")
PROGRAMS = ROOT / "build/programs/usr"  # HAProxy and the exporter, as tools/setup unpacks them
NATIVE = os.environ.get("VSWIM_NATIVE", "") not in ("", "0")
KEEP = os.environ.get("VSWIM_KEEP", "") not in ("", "0")
PRELOAD = os.environ.get("VSWIM_PRELOAD", "")
LIMIT_FACTOR = float(os.environ.get("VSWIM_LIMIT_FACTOR", "1"))

for variable in ("REDISCLI_AUTH", "VALKEYCLI_AUTH"):  # They hold the password of the user's own server.
    os.environ.pop(variable, None)

HOST = "127.0.0.1"
started_at = time.monotonic()


def say(text):
    print(f"[{time.monotonic() - started_at:7.2f}] {text}", flush=True)


class Skipped(unittest.SkipTest):
    """This test cannot run here; the reason is its text."""


def check(condition, message):
    if not condition:
        raise AssertionError(message)


def equal(found, wanted, what):
    if found != wanted:
        raise AssertionError(f"{what}: {found!r}, expected {wanted!r}")


def check_error(reply, beginning, what="the reply"):
    check(isinstance(reply, Exception) and str(reply).startswith(beginning), f"{what}: {reply!r}, expected -{beginning}...")


def wait_until(condition, what, limit_s=30, every_s=0.03):
    """The first true value of condition(). Replies and connections that fail count as not yet, and so does what has yet to be
    there: a node that is missing in an answer."""
    deadline = time.monotonic() + limit_s * LIMIT_FACTOR
    last = None
    while True:
        try:
            last = condition()
            if last:
                return last
        except (OSError, RespError, LookupError, ValueError) as problem:
            last = problem
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {limit_s * LIMIT_FACTOR:.0f} s: {what} (last: {last!r})")
        time.sleep(every_s)


def settles(checks, *arguments, limit_s=30):
    """What checks() returns once they hold: for views that are read one after the other while something may still change."""
    deadline = time.monotonic() + limit_s * LIMIT_FACTOR
    while True:
        try:
            return checks(*arguments)
        except (AssertionError, LookupError, StopIteration):
            if time.monotonic() > deadline:
                raise
        time.sleep(0.1)
