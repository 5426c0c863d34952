"""Boots systemd in a root file system, inside an unprivileged user namespace. usage: boot.py ROOT CGROUP

It prints the process id of systemd, and kills that process when standard input closes. The kernel then ends every process of the
machine, so a test that dies leaves nothing running.
"""
import ctypes
import os
import pathlib
import signal
import sys

FIRST_ID, IDS = 500000, 65536  # The machine's users and groups are this range of the host's.
NEW_USER = 0x10000000
NEW_OTHERS = 0x00020000 | 0x02000000 | 0x04000000 | 0x08000000 | 0x20000000 | 0x40000000  # mount, cgroup, UTS, IPC, PID, network

INIT = """
mount --make-rprivate /
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do
  touch dev/$device
  mount --bind /dev/$device dev/$device
done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . mnt
hash -r
umount --lazy /mnt
mount --make-rshared /
exec /usr/lib/systemd/systemd </dev/null >/dev/null 2>&1
"""


def unshare(flags):
    if ctypes.CDLL(None, use_errno=True).unshare(flags):
        raise OSError(ctypes.get_errno(), f"unshare: {os.strerror(ctypes.get_errno())}")


def supervise(root):
    """Runs as root of the new user namespace."""
    os.setgroups([])
    os.setresgid(0, 0, 0)
    os.setresuid(0, 0, 0)
    unshare(NEW_OTHERS)
    init = os.fork()
    if not init:
        os.setsid()
        os.execve("/bin/sh", ["sh", "-ec", INIT, "sh", root], {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "container": "other"})
    print(init, flush=True)
    sys.stdin.read()
    os.kill(init, signal.SIGKILL)
    os.waitpid(init, 0)


def main(root, cgroup):
    child = os.fork()
    if not child:
        pathlib.Path(cgroup, "cgroup.procs").write_text("0")
        unshare(NEW_USER)
        os.kill(os.getpid(), signal.SIGSTOP)  # Only a process outside of the namespace may map a range of ids.
        return supervise(root)
    if not os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1]):
        sys.exit("cannot create a user namespace")
    for name in ("uid_map", "gid_map"):
        pathlib.Path(f"/proc/{child}/{name}").write_text(f"0 {FIRST_ID} {IDS}")
    os.kill(child, signal.SIGCONT)
    os.waitpid(child, 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
