"""tools/test selects the right parts, and hides no failure or skip. The reports come from real runs of ctest and pytest."""
import os
import pathlib
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tools/testing"))

import outcomes  # noqa: E402
from command_line import RERUN, parse, rerun_arguments  # noqa: E402
from runner import remember_failures  # noqa: E402

SERVER_TESTS = """
import pytest
from harness import Skipped

def test_passes(): pass
def test_lacks_a_program(): raise Skipped("no such program")
@pytest.mark.versions("8", reason="it is about 8.x")
def test_other_server(): pass
"""


def run_entry(folder, *command):
    words = " ".join(f"[[{word}]]" for word in command)
    (folder / "CTestTestfile.cmake").write_text(f"add_test(t {words})\nset_tests_properties(t PROPERTIES SKIP_RETURN_CODE 77)\n")
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT / "tests/cluster"), "VSWIM_SERVER_VERSION": "9.1"}
    subprocess.run(["ctest", "--output-junit", folder / "ctest.xml"], cwd=folder, env=environment)
    return outcomes.of_ctest(folder / "ctest.xml")


def test_a_skip_beside_a_pass_is_visible_and_fails_ci_unless_declared(tmp_path):
    (tmp_path / "test_it.py").write_text(SERVER_TESTS)
    found = run_entry(tmp_path, sys.executable, "-m", "pytest", "-p", "conftest", "--junitxml=t.xml")
    assert outcomes.summary(found).splitlines() == [
        "SKIPPED t::test_lacks_a_program (no such program)",
        "SKIPPED t::test_other_server (declared: it is about 8.x)",
        "1 passed, 0 failed, 2 skipped",
    ]
    assert [outcome.status for outcome in outcomes.reject_undeclared_skips(found)] == ["passed", "failed", "skipped"]


@pytest.mark.parametrize("body", [
    "Server(new_folder(), 'crashed').log_path.write_text('=== VALKEY BUG REPORT START')",
    "thread = threading.Thread(target=lambda: 1 / 0); thread.start(); thread.join()",
])
def test_a_crashed_server_or_thread_fails_the_test(tmp_path, body):
    (tmp_path / "test_it.py").write_text(f"import threading\nfrom harness import Server, new_folder\ndef test_it(): {body}\n")
    pytest_there = (sys.executable, "-m", "pytest", "-c", ROOT / "pytest.ini", "-p", "conftest", "--junitxml=t.xml", "test_it.py")
    failure, counts = outcomes.summary(run_entry(tmp_path, *pytest_there)).splitlines()
    assert failure.startswith("FAILED t::test_it (") and counts == "0 passed, 1 failed, 0 skipped"


@pytest.mark.parametrize("script, expected", [
    ("true", "1 passed, 0 failed, 0 skipped"),
    ("false", "FAILED t\n0 passed, 1 failed, 0 skipped"),
    ("echo no history && exit 77", "SKIPPED t (no history)\n0 passed, 0 failed, 1 skipped"),
    ("echo :test-result: PASS one >t.trs && kill -9 $$", "FAILED t\n1 passed, 1 failed, 0 skipped"),
    ("echo :test-result: FAIL one >t.trs && false", "FAILED t::one\n0 passed, 1 failed, 0 skipped"),
    ("touch t.trs", "FAILED t\n0 passed, 1 failed, 0 skipped"),
])
def test_the_outcome_of_a_program(tmp_path, script, expected):
    assert outcomes.summary(run_entry(tmp_path, "sh", "-c", script)) == expected


def test_a_missing_program_fails(tmp_path):
    assert run_entry(tmp_path, tmp_path / "missing") == [outcomes.Outcome("t", "failed")]


def test_a_misspelt_test_name_fails():
    done = subprocess.run([ROOT / "tests/cluster/test_history.py", "order", "loses"], capture_output=True, text=True)
    assert done.returncode != 0
    assert "no test matches 'loses'" in done.stderr


@pytest.mark.parametrize("arguments, parts, setup", [
    ("", "unit simulator house servers", "test"),
    ("--quick --asan --no-setup", "unit simulator house asan", None),
    ("--ci", "unit simulator house servers lint model seeds mutations asan-sample tsan", "ci"),
    ("--quick --asan --tidy", "unit simulator house asan tidy", "ci"),
    ("--release fuzz compat", "compat fuzz", "release"),
    ("-L model -j4", "unit simulator house servers lint model seeds mutations", "ci"),
    ("-N house --tests-regex=format -E unit", "house", "ci"),
    ("--release servers -R set_9.0", "servers", "release"),
    ("--quick --fuzz", "unit simulator house fuzz", "release"),
])
def test_arguments_select_parts(arguments, parts, setup):
    request = parse(arguments.split())
    assert ([part.name for part in request.parts], request.setup) == (parts.split(), setup)


@pytest.mark.parametrize("word", ["--relase", "server"])
def test_a_misspelt_argument_is_refused(word, capsys):
    with pytest.raises(SystemExit):
        parse([word])
    assert word in capsys.readouterr().err


@pytest.mark.parametrize("arguments, failed, expected", [
    ("--ci", "servers: cluster.set_9.1::test_it[a: b]", "--ci servers -R ^(cluster.set_9.1)$"),
    ("--quick", "unit: the build", "unit simulator house"),
    ("unit -R unit_core", "unit: the build", "unit -R unit_core"),
])
def test_a_rerun_keeps_the_tier_and_repeats_what_a_failed_build_prevented(arguments, failed, expected):
    assert rerun_arguments(parse(arguments.split()), [failed]) == expected.split()


def test_a_rerun_keeps_the_seed_and_does_not_widen_the_tier(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    RERUN.parent.mkdir()
    first = parse([])
    remember_failures(first, [outcomes.Outcome("servers: cluster.set_9.1::test_it", "failed")])
    remember_failures(parse(["--rerun-failed", "-E", "set"]), [])  # A narrowed rerun forgets no failure.
    again = parse(["--rerun-failed"])
    assert (again.seed, again.setup, again.server_tier(*again.parts)) == (first.seed, "test", "default")
