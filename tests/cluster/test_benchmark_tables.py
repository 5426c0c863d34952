#!/usr/bin/python3
"""README.md, docs/benchmarks.md and bench/profiles.md have the figures and commands of bench/results. No servers."""
import subprocess
import sys

from harness import ROOT, check, equal, main

sys.path.insert(0, str(ROOT / "bench"))

import tables  # noqa: E402


def test_tables():
    for path, generators in tables.PAGES.items():
        page = path.read_text()
        for one in generators:
            check(f"\n\n{one()}\n\n" in page, f"the table of {one.__name__} differs: bench/tables.py --write")


def test_the_pages_show_the_command_of_each_result():
    pages = " ".join("".join(path.read_text() for path in tables.PAGES).replace("\\\n", "").split())
    for name, run in tables.results("runs").items():
        check(run["command"] in pages, f"no page shows the command of {name}: {run['command']}")


def test_the_program_of_each_result_starts():
    words = {word for run in tables.results("runs").values() for word in run["command"].split()}
    for program in sorted(word for word in words if word.endswith(".py")):
        done = subprocess.run([ROOT / program, "--help"], capture_output=True, text=True)
        check(done.returncode == 0, f"{program} does not start: {done.stderr}")


def test_all_results_come_from_one_kind_of_machine():
    runs = tables.results("runs")
    equal({path.stem for path in (ROOT / "bench/results").iterdir()}, {"runs", *runs}, "the files in bench/results")
    machines = {(run["machine"]["cpu"], run["machine"]["cores"]) for run in runs.values()}
    equal(len(machines), 1, f"the number of machines in {machines}")


if __name__ == "__main__":
    main()
