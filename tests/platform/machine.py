"""An isolated Debian machine with systemd. It has its own users, mounts, processes, network and cgroup, and no interface to the
outside. Its root is an unprivileged user of the host, so the kernel refuses it every setting of the host. Docker and the kubelet
must only ever run in here: outside, they would change the host's firewall and sysctls."""
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from boot import FIRST_ID
from expect import LIMIT_FACTOR, ROOT, check, wait_until

HERE = pathlib.Path(__file__).resolve().parent
PLATFORM = ROOT / "build/platform"
PACKAGES = pathlib.Path(os.environ.get("VSWIM_PACKAGES", ROOT / "build/release/packages"))
ENVIRONMENT = ("PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "LC_ALL=C.UTF-8")
MASKED = (
    "systemd-sysctl.service", "systemd-binfmt.service", "systemd-modules-load.service", "systemd-random-seed.service",
    "systemd-remount-fs.service", "systemd-pstore.service", "console-getty.service", "proc-sys-fs-binfmt_misc.automount",
    "sys-kernel-debug.mount", "sys-kernel-tracing.mount",
)


def cgroup_tree():
    mounts = (line.split() for line in pathlib.Path("/proc/mounts").read_text().splitlines())
    return next((pathlib.Path(place) for _, place, kind, *_ in mounts if kind == "cgroup2"), None)


def obstacle():
    """Returns why no machine can run here, or None."""
    if os.geteuid() != 0:
        return "only root can prepare the isolated machine"
    if not all((PLATFORM / name).is_dir() for name in ("machine", "image")):
        return "the root file systems are missing: run tools/setup --for release"
    if not cgroup_tree() or not os.access(cgroup_tree(), os.W_OK):
        return "there is no writable cgroup v2 tree"
    if subprocess.run(["unshare", "--user", "--net", "true"], capture_output=True).returncode:
        return "user namespaces are not allowed"
    return None


def shift_owners(top):
    for path in (top, *(os.path.join(folder, name) for folder, folders, files in os.walk(top) for name in folders + files)):
        status = os.lstat(path)
        if status.st_uid < FIRST_ID:  # A file with several hard links is visited more than once.
            os.lchown(path, status.st_uid + FIRST_ID, status.st_gid + FIRST_ID)


def remove_cgroup(top):
    for folder, _, _ in os.walk(top, topdown=False):
        os.rmdir(folder)
    return True


class Machine:
    def __init__(self, root, cgroup, pid):
        self.root, self.cgroup, self.pid = root, cgroup, pid

    def command(self, script):
        """The host's command line that runs a Bash script in the machine."""
        enter = 'mkdir -p "$0" && echo 0 > "$0/cgroup.procs" && exec "$@"'
        return [
            "sh", "-c", enter, str(self.cgroup / "commands"), "env", "-i", *ENVIRONMENT,
            "nsenter", "--target", str(self.pid), "--all", "bash", "-e", "-o", "pipefail", "-c", script,
        ]

    def attempt(self, script, stdin="", limit_s=900):
        return subprocess.run(self.command(script), input=stdin, capture_output=True, text=True, timeout=limit_s * LIMIT_FACTOR)

    def succeeds(self, script):
        return self.attempt(script).returncode == 0

    def run(self, script, stdin="", limit_s=900):
        """Returns the output of a script that must succeed."""
        done = self.attempt(script, stdin, limit_s)
        check(done.returncode == 0, f"exit status {done.returncode} of: {script}\n{done.stdout[-4000:]}{done.stderr[-4000:]}")
        return done.stdout.strip()

    def write(self, path, text):
        self.run(f"mkdir -p $(dirname {path}); cat > {path}", text)

    def copy(self, source, path):
        """Copies a file or a folder of the host to a path that does not exist yet."""
        self.run(f"mkdir -p $(dirname {path})")
        target = self.root / path.lstrip("/")
        subprocess.run(["cp", "-a", "--no-preserve=ownership", "-T", source.resolve(), target], check=True)
        shift_owners(target)

    def start_daemon(self, name, command):
        self.run(f"systemd-run --quiet --unit {name} -p Delegate=yes {command}")


def prepare(root):
    subprocess.run(["cp", "-a", PLATFORM / "machine", root], check=True)
    units = root / "etc/systemd/system"
    for wanted in units.glob("*.wants"):
        shutil.rmtree(wanted)
    for name in MASKED:
        (units / name).symlink_to("/dev/null")
    (root / "etc/hostname").write_text("machine\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost machine\n")
    shift_owners(root)


@contextlib.contextmanager
def booted():
    """A new machine. /opt/valkey-swim has the project's contrib and packaging folders, and the packages in build/packages."""
    with contextlib.ExitStack() as cleanup:
        folder = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="vswim-machine-")))
        os.chown(folder, FIRST_ID, FIRST_ID)
        prepare(folder / "root")
        cgroup = cgroup_tree() / folder.name
        cgroup.mkdir()
        cleanup.callback(wait_until, lambda: remove_cgroup(cgroup), "the machine's cgroup is removed")
        for name in (".", "cgroup.procs", "cgroup.threads", "cgroup.subtree_control"):
            os.chown(cgroup / name, FIRST_ID, FIRST_ID)
        boot = cleanup.enter_context(subprocess.Popen(
            [sys.executable, HERE / "boot.py", folder / "root", cgroup],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True,
        ))
        machine = Machine(folder / "root", cgroup, int(boot.stdout.readline()))
        # Until then, a command would still see the host's files.
        wait_until(lambda: pathlib.Path(f"/proc/{machine.pid}/comm").read_text() == "systemd\n", "systemd starts")
        wait_until(lambda: machine.succeeds("systemctl is-active multi-user.target"), "the machine has booted", 120, 0.2)
        machine.copy(HERE / "guest", "/opt/guest")
        for name in ("contrib", "packaging"):
            machine.copy(ROOT / name, f"/opt/valkey-swim/{name}")
        for package in PACKAGES.glob("valkey-swim[-_]*"):
            machine.copy(package, f"/opt/valkey-swim/build/packages/{package.name}")
        yield machine
