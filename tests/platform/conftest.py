"""One isolated machine serves all platform tests of a run. pytest shows the logs of the pods when a test fails."""
import pathlib
import sys

import pytest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))

from control_plane import PROGRAMS, start_kubernetes  # noqa: E402
from images import build_images  # noqa: E402
from machine import booted, obstacle  # noqa: E402
from pods import restricted_namespace  # noqa: E402


@pytest.fixture(scope="session")
def helm():
    if not (PROGRAMS / "helm").exists():
        pytest.skip("declared: Kubernetes and Helm are missing; tools/setup --for release needs micromamba for them")
    return PROGRAMS / "helm"


@pytest.fixture(scope="session")
def machine():
    if reason := obstacle():
        pytest.skip(f"declared: {reason}")
    with booted() as machine:
        yield machine


@pytest.fixture(scope="session")
def docker(machine):
    """The machine, with Docker and the images."""
    build_images(machine)
    return machine


@pytest.fixture(scope="session")
def kubernetes(helm, docker):
    """The machine, with Kubernetes."""
    start_kubernetes(docker)
    return docker


@pytest.fixture
def pods(kubernetes):
    with restricted_namespace(kubernetes) as pods:
        yield pods
