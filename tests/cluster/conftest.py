"""Connects the harness to pytest: options, the meaning of the markers, and cleaning up after each test."""
import os
import re
import shutil
import signal
import sys

import pytest

from expect import NATIVE, PRELOAD, ROOT, SERVERS, VERSION
from harness import check_server_logs, end_servers, server_logs
from network import enter_hub
from rounds import SEED
from tiers import ALL_SERVERS, OPTIONAL_SERVER, PRESENT, applies, tiers_of

sys.path.append(str(ROOT / "build/python"))

TIER = os.environ.get("VSWIM_TIER", "release")  # tools/test sets it.


def pytest_addoption(parser):
    group = parser.getgroup("valkey-swim")
    group.addoption("--match", action="append", default=[], metavar="REGEX", help="run the tests whose names match")
    # Benchmarks share these options with the scripts, which therefore read the values themselves.
    for name in ("seed", "rounds", "minutes", "writers", "events", "slots", "failovers"):
        group.addoption(f"--{name}", type=int, help="see the comment at the top of the script")


def pytest_configure():
    if VERSION not in ALL_SERVERS and not (SERVERS / VERSION).exists():
        raise pytest.UsageError(f"VSWIM_SERVER_VERSION is {VERSION}, but the versions are {', '.join(ALL_SERVERS)}")
    # The harness's own handlers raise SystemExit, after which pytest would continue with the next test.
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)


def pytest_report_header():
    return f"Valkey {VERSION} {'in native cluster mode' if NATIVE else 'with the module'}, --seed {SEED}"


def pytest_collection_modifyitems(config, items):
    patterns = config.getoption("match")
    for pattern in patterns:
        if not any(re.search(pattern, test.name) for test in items):
            raise pytest.UsageError(f"no test matches '{pattern}'; there are: {', '.join(test.name for test in items)}")

    def wanted(test):
        named = not patterns or any(re.search(pattern, test.name) for pattern in patterns)
        return named and TIER in tiers_of(test, VERSION)

    config.hook.pytest_deselected(items=[test for test in items if not wanted(test)])
    items[:] = filter(wanted, items)


def pytest_runtest_setup(item):
    """CI accepts a skip only if a marker declares that the test does not apply. It has all the privileges that tests need."""
    if VERSION == OPTIONAL_SERVER and VERSION not in PRESENT and not shutil.which("micromamba"):
        pytest.skip(f"declared: Valkey {VERSION} is tested only where micromamba can install it")
    if not applies(item, VERSION):
        pytest.skip(f"declared: {item.get_closest_marker('versions').kwargs['reason']}")
    for name, excluded in (("module_only", NATIVE), ("no_sanitizer", PRELOAD)):
        if excluded and (marker := item.get_closest_marker(name)):
            pytest.skip(f"declared: {marker.args[0]}")
    if item.get_closest_marker("root") and os.geteuid() != 0:
        pytest.skip("it needs root")
    if item.get_closest_marker("namespaces"):
        enter_hub()


@pytest.hookimpl(trylast=True)
def pytest_runtest_call():
    """Runs after the test function has passed."""
    check_server_logs()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    report = (yield).get_result()
    if report.failed:
        report.sections.append(("Server logs", server_logs()))


@pytest.fixture(params=["server", "module"])
def runner(request):
    """Who runs transactions, as INFO swim shows it."""
    return request.param


@pytest.fixture
def runner_config(runner):
    return {"swim.server-transactions": "yes" if runner == "server" else "no"}


@pytest.fixture(autouse=True)
def servers_end_with_the_test():
    yield
    end_servers()


@pytest.fixture(autouse=True, scope="module")
def shared_servers_end_with_the_script():
    yield
    end_servers(shared_too=True)
