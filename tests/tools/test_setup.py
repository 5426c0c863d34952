"""tools/setup does no harm. A copy of it runs against mocks of apt and systemd, which record how they are called."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SERVICES = {"valkey-server", "valkey-tools", "haproxy", "prometheus", "prometheus-redis-exporter"}


class Machine:
    def __init__(self, folder):
        self.folder = folder
        (folder / "tools").mkdir()
        shutil.copy(ROOT / "tools/setup", folder / "tools")
        self.program("package/usr/bin/valkey-server", "")
        self.program("package/usr/bin/valkey-cli", "echo PONG")
        self.program("bin/apt-get", 'case "$*" in *" download "*) touch some.deb;; esac')
        self.program("bin/dpkg-deb", f'tar -c -C "{folder}/package" .')
        self.program("bin/dpkg-query", 'case "$3" in $MISSING) exit 1;; esac; echo " installed"')
        self.program("bin/id", "echo 0")
        self.program("bin/sudo", "exit 1")
        for name in ("systemctl", "service", "npm", "micromamba"):
            self.program(f"bin/{name}", "")

    def program(self, name, body):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f'#!/bin/sh\necho {path.name} "$@" >>"{self.folder}/calls"\n{body}\n')
        path.chmod(0o755)

    def setup(self, *arguments, missing="*"):
        (self.folder / "calls").write_text("")
        environment = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "VSWIM_SKIP_SERVERS": "1", "MISSING": missing}
        return subprocess.run([self.folder / "tools/setup", *arguments], env=environment, capture_output=True, text=True)

    def calls(self, pattern):
        return re.findall(f"^{pattern}", (self.folder / "calls").read_text(), re.M)

    def installed(self):
        return set(" ".join(self.calls("apt-get .* install (.*)")).split())


@pytest.fixture
def machine(tmp_path):
    if "bookworm" not in pathlib.Path("/etc/os-release").read_text():
        pytest.skip("tools/setup needs Debian 12")
    return Machine(tmp_path)


@pytest.mark.parametrize("level", ["demo", "test", "ci", "release"])
def test_no_service_is_installed_or_touched(machine, level):
    assert machine.setup("--for", level).returncode == 0
    assert "g++" in machine.installed()
    assert not machine.installed() & SERVICES
    assert not machine.calls("(systemctl|service)")
    assert (machine.folder / "build/servers/8.0/valkey-server").exists()


def test_the_demo_gets_only_what_it_needs(machine):
    assert machine.setup("--for", "demo").returncode == 0
    assert not [name for name in machine.installed() if re.search("php|ruby|clang|llvm|node|pytest", name)]
    assert machine.calls("apt-get .* download (.*)") == ["valkey-server valkey-tools"]


def test_the_operators_tool_runs_after_the_smallest_setup(machine):
    assert machine.setup("--for", "demo").returncode == 0
    assert machine.installed() >= {"python3", "python3-redis", "python3-prometheus-client"}


def test_installed_packages_are_not_upgraded(machine):
    assert machine.setup(missing="ccache").returncode == 0
    assert machine.installed() == {"ccache"}


def test_a_second_run_needs_no_network(machine):
    machine.setup("--for", "demo")
    assert machine.setup("--for=demo", missing="none").returncode == 0
    assert not machine.calls("apt-get")


def test_a_server_that_the_user_has_built_is_kept(machine):
    machine.program("build/servers/8.0/valkey-server", "echo mine")
    assert machine.setup("--for", "demo", "--force").returncode == 0
    assert "mine" in (machine.folder / "build/servers/8.0/valkey-server").read_text()


def test_conda_forge_provides_a_version_that_debian_has_dropped(machine):
    machine.program("bin/apt-cache", "")
    machine.setup("--for", "demo", "--server", "9.1")
    assert machine.calls("micromamba create .* -c conda-forge valkey-server=9.1")


def test_root_is_needed_only_for_missing_packages(machine):
    machine.program("bin/id", "echo 1000")
    assert machine.setup("--for", "test", missing="none").returncode == 0
    refused = machine.setup("--for", "test", missing="cmake")
    assert refused.returncode == 1
    assert "as root: apt-get install --no-install-recommends cmake" in refused.stderr


@pytest.mark.parametrize("arguments", ["--frce", "--for", "--for all", "--server 7.2", "--server"])
def test_a_wrong_option_changes_nothing(machine, arguments):
    refused = machine.setup(*arguments.split())
    assert refused.returncode == 1
    assert arguments.split()[0] in refused.stderr
    assert not machine.calls(".")
