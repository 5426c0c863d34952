"""Writes a ctest entry for each script on each server, so that ctest runs several scripts at once, each in its own process.

usage: ctest_entries.py OUTPUT RESULTS_FOLDER SERVER COMMAND...     SERVER is a version or "all"; COMMAND starts pytest
"""
import collections
import contextlib
import io
import pathlib
import sys

import pytest

from tiers import ALL_SERVERS, applies, tiers_of

HANG_TIMEOUT_S = 1200  # of one test


class Collection:
    """A pytest plugin that remembers the tests of each script."""

    def __init__(self):
        self.scripts = collections.defaultdict(list)

    def pytest_itemcollected(self, item):
        self.scripts[item.path].append(item)


def cmake_call(function, *arguments):
    return f"{function}({' '.join(f'[==[{argument}]==]' for argument in arguments)})\n"


def entry(script, tests, version, results, command):
    name = f"cluster.{script.stem.removeprefix('test_')}" + ("" if version == "8.0" else f"_{version}")
    markers = {marker.name for test in tests for marker in test.iter_markers()}
    labels = {"cluster", f"server_{version}"} | {f"{tier}_tier" for test in tests for tier in tiers_of(test, version)}
    labels |= {marker.args[0] for test in tests for marker in test.iter_markers("label")}
    properties = ["LABELS", ";".join(sorted(labels)), "ENVIRONMENT", f"VSWIM_SERVER_VERSION={version}"]
    properties += ["WORKING_DIRECTORY", script.parent, "TIMEOUT", HANG_TIMEOUT_S * (len(tests) + 1)]
    if "previous_release" in markers:
        properties += ["FIXTURES_REQUIRED", "previous_release"]
    # Scripts that exclude others start first, or the last of them would run with nothing beside them.
    if "alone" in markers:
        properties += ["RUN_SERIAL", "ON", "COST", 2000]
    elif "busy" in markers:
        properties += ["RESOURCE_LOCK", "processor", "COST", 1000]
    arguments = [script, f"--junitxml={results}/{name}.xml", f"--timeout={HANG_TIMEOUT_S}"]
    test = cmake_call("add_test", name, *command, *arguments)
    return test + cmake_call("set_tests_properties", name, "PROPERTIES", *properties)


def main(output, results, server, *command):
    folder, collection = pathlib.Path(__file__).resolve().parent, Collection()
    with contextlib.redirect_stdout(io.StringIO()) as report:
        failed = pytest.main(["--collect-only", "-qq", str(folder)], plugins=[collection])
    if failed:
        sys.exit(f"the server tests cannot be collected:\n{report.getvalue()}")
    entries = []
    for script in sorted(folder.glob("test_*.py")):
        tests = collection.scripts[script]
        if not tests:
            sys.exit(f"{script.name} has no function whose name begins with test_")
        for test in tests:
            if not any(applies(test, version) for version in ALL_SERVERS):
                sys.exit(f"{test.nodeid} would never run: its marker names none of the servers {ALL_SERVERS}")
        entries += [entry(script, tests, version, results, command) for version in ALL_SERVERS if server in ("all", version)]
    pathlib.Path(output).write_text("".join(entries))


if __name__ == "__main__":
    main(*sys.argv[1:])
