"""Runs the simulator of the build that VSWIM_BUILD names, or else that of build/release."""
import os
import pathlib
import subprocess

import pytest

BUILD = pathlib.Path(os.environ.get("VSWIM_BUILD", pathlib.Path(__file__).resolve().parents[2] / "build/release"))


@pytest.fixture
def simulate():
    """A function that runs the simulator and returns its output. The test fails if the simulator reports a violation."""

    def run(*arguments):
        command = [str(word) for word in (BUILD / "simulate", *arguments)]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode:
            findings = [line for line in done.stdout.splitlines() if not line.endswith(": ok")]
            pytest.fail("\n".join([f"{' '.join(command)} ended with status {done.returncode}", *findings]), pytrace=False)
        return done.stdout

    return run
