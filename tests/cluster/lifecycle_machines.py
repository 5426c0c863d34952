"""What the lifecycle fuzzer does to the machine below a server: it breaks its disk, loses unsynced writes and reboots."""
import functools
import os
import subprocess
import uuid

from disks import Disk
from expect import Skipped
from network import enter_hub
from processes import new_folder

# Without this capability, the permissions of a folder also bind root.
UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"]


def data_folder(server):
    return server.settings()["dir"]


def can_mount():
    try:
        enter_hub()
    except Skipped:
        return False
    return True


class Disks:
    """The disks of all servers. If `small` is set and mounts are allowed, each gets a file system that can fill up."""

    def __init__(self, small):
        self.are_small, self.mounts = small and can_mount(), {}
        self.failed, self.full = set(), set()  # A full disk counts as a failed one, too.

    def attach(self, server):
        if self.are_small:
            self.mounts[server] = Disk(server, "tmpfs")

    def make_read_only(self, server):
        self.failed.add(server)
        data_folder(server).chmod(0o555)

    def fill(self, server):
        if self.are_small:
            self.failed.add(server)
            self.full.add(server)
            self.mounts[server].fail()

    def mend(self, server):
        data_folder(server).chmod(0o755)
        if server in self.full:
            self.mounts[server].mend()
        self.failed.discard(server)
        self.full.discard(server)

    def close(self):
        for server in list(self.failed):
            self.mend(server)
        for disk in self.mounts.values():
            disk.end()


def with_new_boot_id():
    """The beginning of a command line whose program sees a machine that has just booted."""
    boot_id = new_folder() / "boot_id"
    boot_id.write_text(f"{uuid.uuid4()}\n")
    mount = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'
    return ["unshare", "--map-root-user", "--mount", "sh", "-c", mount, str(boot_id), *UNPRIVILEGED]


@functools.cache
def can_reboot():
    return subprocess.run([*with_new_boot_id(), "true"], capture_output=True).returncode == 0


def reboot(server):
    """Takes effect at its next start. Returns False where user namespaces are not allowed."""
    if can_reboot():
        server.inside = with_new_boot_id()
    return can_reboot()


class UnsyncedFiles:
    """A server's append-only file and its marks as they are now, which is the last that the disk is going to keep of them."""

    def __init__(self, server):
        self.server, self.manifest = server, self.read_manifest(server)
        self.marks = {path: path.read_bytes() for path in data_folder(server).glob("*.marks")}
        self.sizes = {path: path.stat().st_size for path in data_folder(server).glob("appendonlydir/*.incr.aof")}

    @staticmethod
    def read_manifest(server):
        manifests = data_folder(server).glob("appendonlydir/*.aof.manifest")
        return [path.read_text() for path in manifests if "temp-" not in path.name]

    def roll_back(self):
        """Returns whether anything can be lost. A rewrite syncs the files."""
        settings = self.server.settings()
        if settings.get("appendfsync") != "everysec" or self.read_manifest(self.server) != self.manifest:
            return False
        for path, content in self.marks.items():
            path.write_bytes(content)
        for path in filter(os.path.exists, self.sizes):
            os.truncate(path, min(self.sizes[path], path.stat().st_size))
        return True
