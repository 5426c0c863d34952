#!/usr/bin/python3
"""The package of this build, unpacked into a folder that has nothing else but the server: a cluster runs there. Of the machine
the module needs libc alone, and none that is newer than that of RHEL 9."""
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from expect import SERVERS
from harness import MODULE, ROOT, Cluster, Server, Skipped, check, equal, main, new_folder

pytestmark = pytest.mark.smoke

GLIBC = (2, 34)
PACKAGED = SERVERS / "8.0/usr/bin"  # Debian 12's own build, which runs on the machine's libraries


def run(*words, **more):
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=600, **more)
    equal(done.returncode, 0, f"{words[0]}: {done.stdout}{done.stderr}")
    return done.stdout


def needs_build_folder():
    if not (MODULE.parent / "CPackConfig.cmake").exists():
        raise Skipped(f"{MODULE} lies in no build folder")


@functools.cache
def packages():
    """(the .deb, the .tar.gz) of what is built"""
    needs_build_folder()
    folder = new_folder()
    run("cpack", "--config", MODULE.parent / "CPackConfig.cmake", "-B", folder, cwd=folder, umask=0o027)
    return next(folder.glob("*.deb")), next(folder.glob("*.tar.gz"))


@pytest.mark.no_sanitizer("the package must need no library but libc")
@pytest.mark.root
def test_a_cluster_where_only_the_package_is():
    deb, archive = packages()
    root = new_folder()
    run("tar", "-xzf", archive, "-C", root)
    unpacked = {path.relative_to(root): path.read_bytes() for path in root.rglob("*") if path.is_file()}
    run("dpkg-deb", "-x", deb, root)
    packed = {path.relative_to(root): path.read_bytes() for path in root.rglob("*") if path.is_file()}
    equal(packed.keys() - unpacked.keys(), {pathlib.Path("etc/valkey/swim.conf")}, "what only the .deb has: settings")
    check(all(packed[path] == content for path, content in unpacked.items()), "the two packages differ")
    for line in run("tar", "-tvzf", archive).splitlines():
        mode, owner, *_, path = line.partition(" -> ")[0].split()
        usual = mode[1:] in ("rwxr-xr-x", "rw-r--r--") or mode.startswith("l")
        check("valkey" in path and owner == "root/root" and usual, f"in the archive: {line}")
    needs_libc_alone(root / "usr/lib/valkey/modules/libvalkey_swim.so")

    for program in (PACKAGED / "valkey-server", pathlib.Path("/usr/bin/env")):
        shutil.copy(program, root / "usr/bin" / program.name)
        for file in re.findall(r"(/\S+) \(0x", run("ldd", program)):
            place = root / file[1:]
            place.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, place)
    data = new_folder() / "data"  # under the same name inside and outside
    (root / str(data)[1:]).mkdir(parents=True)
    data.symlink_to(root / str(data)[1:])

    cluster = Cluster(0, folder=data)
    cluster.servers = [Installed(root, data, name) for name in ("a", "b", "c")]
    with cluster.start():
        cluster.create(replicas=0)
        for key in ("one", "two", "three", "four"):
            equal(cluster[0].cli("-c", "SET", key, "written").stdout.strip(), "OK", f"SET {key}")
            equal(cluster[1].cli("-c", "GET", key).stdout.strip(), "written", f"GET {key}")
        command = [root / "usr/bin/valkey-swim-status", "{}:{}".format(*cluster[0].address)]
        status = subprocess.run(command, capture_output=True, text=True, timeout=60)
        check(status.stdout.startswith("AT RISK"), f"shards without replicas: {status}")


@pytest.mark.parametrize("package", ["deb", "archive"])
def test_the_tool_runs_from_the_package_under_all_its_names(package):
    deb, archive = packages()
    root = new_folder()
    run(*(("dpkg-deb", "-x", deb, root) if package == "deb" else ("tar", "-xzf", archive, "-C", root)))
    equal(list(root.rglob("__pycache__")), [], "compiled files in the package")
    for command in ("backup", "restore", "scale", "check-rollout"):
        usage = run(root / "usr/bin/valkey-swim", command, "--help", cwd=root)
        check(usage.startswith(f"usage: valkey-swim {command} "), usage)
    for command in ("status", "top", "metrics", "switch"):
        for words in (["valkey-swim", command], [f"valkey-swim-{command}"]):
            usage = run(root / "usr/bin" / words[0], *words[1:], "--help", cwd=root)
            check(usage.startswith(f"usage: {' '.join(words)} "), usage)


@pytest.mark.parametrize("package", ["deb", "archive"])
def test_the_unit_of_the_keeper_names_a_program_of_the_package(package):
    deb, archive = packages()
    root = new_folder()
    run(*(("dpkg-deb", "-x", deb, root) if package == "deb" else ("tar", "-xzf", archive, "-C", root)))
    program = re.search(r"^ExecStart=/(\S+)", (root / "usr/lib/systemd/system/valkey-swim-keeper.service").read_text(), re.M)[1]
    check(run(root / program, "--help").startswith("usage: valkey-swim-keeper "), "its usage")


def test_the_deb_and_the_image_bring_the_libraries_of_the_tool():
    needed = {"python3", "python3-redis", "python3-prometheus-client"}
    depends = run("dpkg-deb", "--field", packages()[0], "Depends")
    equal(needed - {entry.split()[0] for entry in depends.split(",")}, set(), "what the .deb does not depend on")
    installed = re.search("apt-get install (.*)", (ROOT / "packaging/Containerfile").read_text())[1]
    equal(needed - set(installed.split()), set(), "what the image does not install")


def test_settings_survive():
    """Of whoever installs twice, and with a umask that lets nobody in."""
    needs_build_folder()
    root = new_folder()
    settings = root / "etc/valkey/swim.conf"
    install = ["cmake", "--install", MODULE.parent]
    run(*install, umask=0o027, env={**os.environ, "DESTDIR": str(root)})
    equal((root / "usr/lib/valkey/modules").stat().st_mode & 0o777, 0o755, "the module's folder")
    closed = [path for path in (root / "usr/share/valkey-swim").glob("**") if path.stat().st_mode & 0o777 != 0o755]
    equal(closed, [], "folders of the tool that other users cannot read")
    settings.write_text("# mine\n")
    run(*install, env={**os.environ, "DESTDIR": str(root)})
    equal(settings.read_text(), "# mine\n", "the operator's settings")


def test_the_image():
    """The steps of its Containerfile: the server that it starts reads the settings, and they name the module. Those that an older
    image has stay."""
    _, archive = packages()
    root = new_folder()
    run("tar", "-xzf", archive, "-C", root)
    after_unpacking = (ROOT / "packaging/Containerfile").read_text().partition("\nADD ")[2]
    steps = dict(re.findall(r"^(RUN|CMD) (.*)", after_unpacking, re.M))
    step = steps["RUN"].replace(" /", f" {root}/")
    run("sh", "-c", step)
    settings = json.loads(steps["CMD"])[-1]
    equal(settings, "/etc/valkey/swim.conf", "what the server reads")
    settings = root / settings[1:]
    module = re.search(r"^loadmodule /(.*)", settings.read_text(), re.M)[1]
    check((root / module).exists(), f"{module} is in no archive")
    settings.write_text("# mine\n")
    run("sh", "-c", step)
    equal(settings.read_text(), "# mine\n", "the settings of an older image")


def needs_libc_alone(module):
    needed = set(re.findall(r"\(NEEDED\).*\[(.*?)\.so", run("readelf", "-dW", module)))
    check(needed <= {"libc", "libm", "ld-linux-x86-64", "ld-linux-aarch64"}, f"it needs {needed}")
    check(".symtab" not in run("readelf", "-SW", module), "it is not stripped")
    symbols = [line.split() for line in run("objdump", "-T", module).splitlines() if " D" in line]
    exported = {words[-1] for words in symbols if "*UND*" not in words}
    others = {name for name in exported if not name.startswith(("vswim_", "valkey_swim_"))}  # cluster_provider.h
    equal(others, {"ValkeyModule_OnLoad", "ValkeyModule_OnUnload"}, "what it exports")
    allocated = {"asprintf", "vasprintf", "getline", "getdelim", "open_memstream", "scandir", "strndup", "get_current_dir_name"}
    taken = {words[-1] for words in symbols if "*UND*" in words}
    equal(taken & allocated, set(), "what libc allocates and the module would free (src/runtime/own_memory.cpp)")
    for words in symbols:
        version = re.search(r"GLIBC_(\d+)\.(\d+)", " ".join(words))
        check(not version or tuple(map(int, version.groups())) <= GLIBC, f"too new: {words[-1]}, {version and version[0]}")


class Installed(Server):
    """Sees nothing but `root`, and is configured as the package proposes."""

    def __init__(self, root, folder, name):
        super().__init__(folder, name)
        self.inside = ["chroot", root]
        self.environment = {"LC_ALL": "C"}  # there are no others

    def program(self, name="valkey-server"):
        return f"/usr/bin/{name}" if name == "valkey-server" else str(PACKAGED / name)

    def write_config(self):
        path = pathlib.Path(super().write_config())
        path.write_text(re.sub("^loadmodule .*", "include /etc/valkey/swim.conf", path.read_text()))
        return str(path)


if __name__ == "__main__":
    main()
