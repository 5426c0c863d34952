#!/usr/bin/python3
"""The pages for operators do what they say: their shell blocks run in a shell, as they stand and in their order, and print
what the `text` block below promises. Blocks without a language are configuration: a server starts with them. A number
behind `sh` is the version that the block is for. `console` changes the machine itself and is not run."""
import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import time

import pytest

from expect import SERVERS
from harness import HOST, LIMIT_FACTOR, MODULE, ROOT, VERSION
from harness import Server, Skipped, check, equal, main, new_folder, say
from processes import BUS_OFFSET, running, take_ports

pytestmark = [pytest.mark.module_only("the pages are about the module"), pytest.mark.also_on("8.0")]

PAGES = ("quick-start.md", "installing.md", "operating.md", "security.md")
PORTS = "700"  # the pages' ports begin with this: 7000 to 7007
MISTAKE = re.compile(r"(\(error\) |ERR |\[ERR\]|.*: command not found|.*: No such file).*")


def blocks(page):
    """(language, text) of each that is for this version, in their order."""
    found = re.findall(r"^```(\w*) ?([\d.]*)\n(.*?)^```$", (ROOT / "docs" / page).read_text(), re.M | re.S)
    check(found, f"{page} has blocks")
    return [(language, text) for language, version, text in found if VERSION.startswith(version)]


def free_ports():
    """What the pages' ports begin with here: as written, unless somebody else has them."""
    for start in (PORTS, *map(str, range(1640, 1999))):
        ports = [int(f"{start}{last}") for last in range(8)]
        if take_ports(ports + [port + BUS_OFFSET for port in ports]):
            return start
    raise Skipped("no eight free ports in a row")


class Shell:
    """A person's: the home folder is empty, and output goes to a terminal."""

    def __init__(self):
        self.folder = new_folder()
        (self.folder / "build/release").mkdir(parents=True)
        (self.folder / "build/release/libvalkey_swim.so").symlink_to(MODULE)
        environment = {
            "HOME": str(self.folder), "PATH": f"{SERVERS / VERSION}:{os.environ['PATH']}", "TERM": "dumb",
        }  # fmt: skip
        self.terminal, end = pty.openpty()
        self.process = subprocess.Popen(
            ["bash", "--noprofile", "--norc"], cwd=self.folder, env=environment, start_new_session=True,
            stdin=subprocess.PIPE, stdout=end, stderr=end,
        )  # fmt: skip
        os.close(end)
        running[self.process.pid] = self.process

    def run(self, block, limit_s=240):
        """What is on the screen afterwards."""
        (self.folder / "block").write_text(block)
        self.process.stdin.write(f". {self.folder}/block </dev/null; echo; echo that was all\n".encode())
        self.process.stdin.flush()
        deadline, seen = time.monotonic() + limit_s * LIMIT_FACTOR, b""
        while not seen.endswith(b"\nthat was all\r\n"):
            left = deadline - time.monotonic()
            if left < 0 or not select.select([self.terminal], [], [], left)[0]:
                raise AssertionError(f"not done within {limit_s} s:\n{block}\n{seen.decode(errors='replace')}")
            seen += os.read(self.terminal, 65536)
        return re.sub(r"\x1b\[[0-9;]*m", "", seen.decode()).replace("\r", "").splitlines()[:-1]

    def end(self):
        """The shell with what it waits for, and the servers, which are nobody's children."""
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait(10)
        os.close(self.terminal)
        for place in pathlib.Path("/proc").glob("[0-9]*/cwd"):
            try:
                if self.folder in place.readlink().parents:
                    os.kill(int(place.parent.name), signal.SIGKILL)
            except OSError:  # ended meanwhile, or somebody else's
                continue


def promised(lines, output, block):
    """Each of these lines is there, in this order."""
    rest = iter(output)
    for line in lines:
        wanted = re.compile(".*".join(map(re.escape, line.split("..."))))
        check(any(wanted.fullmatch(one) for one in rest), "\n".join(["promised:", line, "of:", block, "printed:", *output]))


def follow(page):
    start, shell = free_ports(), Shell()

    def here(text):
        return re.sub(rf"\b(1?){PORTS}(?=[0-9*])", rf"\g<1>{start}", text)

    try:
        output, block = [], ""
        for language, text in blocks(page):
            if language == "sh":
                block = here(text)
                began = time.monotonic()
                output = shell.run(block)
                say(f"{time.monotonic() - began:5.1f} s: {block.splitlines()[0]}")
                mistakes = [line for line in output if MISTAKE.fullmatch(line)]
                check(not mistakes, "\n".join(["mistakes:", *mistakes, "of:", block]))
            elif language == "text":
                promised(here(text).splitlines(), output, block)
    except AssertionError:
        for log in shell.folder.glob("*/*/server.log"):
            print(f"---- {log}", *log.read_text(errors="replace").splitlines()[-25:], sep="\n")
        raise
    finally:
        shell.end()


@pytest.mark.no_sanitizer("the commands of the manual preload nothing")
def test_commands():
    for page in PAGES:
        if any(language == "sh" for language, _ in blocks(page)):
            follow(page)


def test_configurations():
    """Every block of configuration on the pages: a server starts with it. Addresses in it become this server's own."""
    for page in PAGES:
        for text in [text for language, text in blocks(page) if not language]:
            server = Server(new_folder(), "n0")
            (server.folder / "libvalkey_swim.so").symlink_to(MODULE)
            (server.folder / "cluster-secret").write_text("0123456789abcdef" * 4 + "\n")
            text = re.sub(r"\d+(\.\d+){3}:\d+", f"{HOST}:{server.port}", text.replace("/path/to", str(server.folder)))
            text = re.sub(r"\d+(\.\d+){3}$", HOST, text, flags=re.M)
            if "loadmodule" not in text:
                text += f"loadmodule {server.folder}/libvalkey_swim.so\n"
            own = {"port": server.port, "bind": HOST, "dir": server.folder, "logfile": server.log_path}
            (server.folder / "server.conf").write_text(text + "".join(f"{k} {v}\n" for k, v in own.items()))
            server.write_config = lambda path=server.folder / "server.conf": str(path)
            server.start()
            equal(server.cluster_info()["cluster_known_nodes"], "1", f"nodes that a server with this of {page} knows")
            server.kill()


def test_the_reference_has_every_command_and_file():
    """A unit test compares its table of settings with the code."""
    reference, server = (ROOT / "docs/reference.md").read_text(), Server(new_folder(), "n0").start()
    subcommands = re.findall(r"^[A-Z][A-Z-]+", "\n".join(server.call("CLUSTER", "HELP")[1:]), re.M)
    forms = re.findall(r"^  ([A-Z]+(?: [A-Z]+)?)", "\n".join(server.call("SWIM.ALL", "HELP")), re.M)
    files = [path.name for path in server.folder.glob("nodes.conf.swim*") if not path.name.endswith(("tmp", ".new"))]
    check(subcommands and forms and files, "the server has commands and files")
    patterns = [f"`(CLUSTER )?{name}[ `]" for name in subcommands] + [f"`SWIM.ALL {form}" for form in forms] + files
    equal([pattern for pattern in patterns if not re.search(pattern, reference)], [], "what the reference lacks")


def test_the_manual_explains_every_cause():
    source = (ROOT / "src/core/status/verdict.cpp").read_text().partition("causes = {")[2].partition("}")[0]
    section = (ROOT / "docs/monitoring.md").read_text().partition("### Causes\n")[2].partition("\n#")[0]
    first_column = " ".join(re.findall(r"^\|(.*?)\|", section, re.M))
    explained = {"none", *re.findall(r"`(.*?)`", first_column)}
    equal(explained, set(re.findall(r'"(.*?)"', source)), "the causes in the manual")


if __name__ == "__main__":
    main()
