#!/usr/bin/python3
"""tools/valkey-swim on real servers: which certificates its commands accept, `top` in a terminal, and a server that stalls."""
import contextlib
import os
import pty
import select
import subprocess
import sys

import pytest

from harness import HOST, LIMIT_FACTOR, ROOT, Cluster, Server, Skipped, check, equal, main, new_folder, take_port, wait_until
from test_addresses import certificates
from test_metrics import Metrics, name_of

sys.path.append(str(ROOT / "tools"))
from valkey_swim.connection import Access, Connection  # noqa: E402
from valkey_swim.errors import NoReply  # noqa: E402

pytestmark = pytest.mark.module_only("the tool needs the module")

TOOL = ROOT / "tools/valkey-swim"
AT_RISK, NO_ANSWER = 1, 3
WARNING = "was issued for another name"


def run(*words):
    return subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=60 * LIMIT_FACTOR)


class TlsServer(Server):
    """Its certificate is issued for `names` by a CA without a key usage extension, and it requires one from its clients."""

    def __init__(self, names):
        super().__init__(new_folder(), "secure")
        self.ca, self.certificate, self.key = certificates(self.folder, names)
        self.tls_port = take_port(with_bus=False)
        self.tls_address = f"{HOST}:{self.tls_port}"
        self.config = {
            "tls-port": self.tls_port, "tls-ca-cert-file": self.ca, "tls-cert-file": self.certificate, "tls-key-file": self.key,
        }

    def options(self, ca=None):
        return ["--tls", "--cacert", ca or self.ca, "--cert", self.certificate, "--key", self.key]


def try_every_command(server, *options):
    """Yields the name of each command, whether it has reached the server, and what it has printed."""
    for command in ("status", "switch"):
        done = run(TOOL, command, server.tls_address, *options)
        check("Traceback" not in done.stderr and WARNING not in done.stdout, str(done))
        yield command, done.returncode != NO_ANSWER, done.stdout + done.stderr
    with Metrics(server.tls_address, "--only-these", *options) as metrics:
        metrics.read()  # The second scrape must not repeat a warning.
        yield "metrics", metrics.read()["up"][server.tls_address][0] == 1, metrics.log.read_text()


def expect_accepted(server, *options, warnings):
    for command, reached, output in try_every_command(server, *options):
        equal((reached, output.count(WARNING)), (True, warnings), f"success and warnings of {command}: {output}")


def expect_refused(server, *options, reason):
    for command, reached, output in try_every_command(server, *options):
        check(not reached and reason in output, f"{command} should refuse the server with {reason!r}: {output}")


@pytest.mark.smoke
def test_a_certificate_that_valkey_cli_accepts_is_accepted_with_a_warning():
    """All servers of a cluster often share one certificate, which names none of their addresses."""
    server = TlsServer("DNS:cache.test").start()
    ping = run(server.program("valkey-cli"), "-h", HOST, "-p", server.tls_port, *server.options(), "PING")
    equal(ping.stdout.strip(), "PONG", "the reply that valkey-cli gets")
    expect_accepted(server, *server.options(), warnings=1)
    check("Error accepting" not in server.log(), f"a handshake has failed: {server.log_tail()}")


def test_another_name_is_an_error_with_sni_or_verify_name():
    server = TlsServer("DNS:cache.test").start()
    expect_refused(server, *server.options(), "--verify-name", reason="IP address mismatch")
    expect_refused(server, *server.options(), "--sni", "other.test", reason="Hostname mismatch")
    expect_accepted(server, *server.options(), "--sni", "cache.test", warnings=0)


def test_a_certificate_for_the_right_address_causes_no_warning():
    server = TlsServer(f"IP:{HOST}").start()
    expect_accepted(server, *server.options(), warnings=0)
    expect_accepted(server, *server.options(), "--verify-name", warnings=0)


def test_a_certificate_of_another_authority_is_accepted_only_with_insecure():
    server = TlsServer(f"IP:{HOST}").start()
    other_ca, _, _ = certificates(new_folder())
    expect_refused(server, *server.options(other_ca), reason="certificate verify failed")
    expect_accepted(server, *server.options(other_ca), "--insecure", "--sni", "other.test", warnings=0)


def test_a_newer_redis_py_sends_no_commands_of_its_own_and_keeps_error_codes():
    """The image has a newer version than Debian 12."""
    newer = ROOT / "build/python-redis"
    if not newer.exists():
        raise Skipped("no newer redis-py (tools/setup)")
    server = Server(new_folder(), "alone").start()
    server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    server.call("ACL", "SETUSER", "watcher", "on", ">secret", "+cluster|info")
    command = ["env", f"PYTHONPATH={newer}", TOOL, "status", name_of(server), "--user", "watcher", "--pass"]
    wait_until(lambda: run(*command, "secret").returncode == AT_RISK, "the status of a server without a replica")
    refused = run(*command, "wrong")
    check(refused.returncode == NO_ANSWER and "WRONGPASS" in refused.stderr, str(refused))
    check("setinfo" not in server.call("INFO", "commandstats"), "the library has announced itself")


class Top:
    """Runs `top` in a terminal of its own."""

    def __init__(self, *arguments):
        self.terminal, other_end = pty.openpty()
        self.output = ""
        self.process = subprocess.Popen(
            [TOOL, "top", "-i", "0.1", *map(str, arguments)], stdin=other_end, stdout=other_end, stderr=other_end,
            env=os.environ | {"COLUMNS": "200", "LINES": "40"},
        )
        os.close(other_end)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)

    def read(self):
        with contextlib.suppress(OSError):  # Reading fails once the process has ended and everything has been read.
            while select.select([self.terminal], [], [], 0)[0]:
                self.output += os.read(self.terminal, 65536).decode(errors="replace")
        return self.output

    def wait_for(self, text):
        wait_until(lambda: text in self.read(), f"top shows {text!r}")

    def quit(self):
        """Returns the exit code, and what was printed after the normal screen was restored."""
        os.write(self.terminal, b"q")
        wait_until(lambda: self.read() and self.process.poll() is not None, "top ends")
        _, restored, rest = self.read().partition("\033[?1049l")
        check(restored, "the normal screen was not restored")
        return self.process.returncode, rest


def test_top_turns_to_another_server_when_its_own_is_gone():
    with Cluster(2).start() as cluster:
        primary, replica = cluster
        cluster.create_small([primary], [(replica, primary)])
        with Top(name_of(replica)) as top:
            top.wait_for(f"as {name_of(replica)} sees it")
            check("last events" in top.output, top.output)
            replica.kill()
            top.wait_for(f"as {name_of(primary)} sees it")
            primary.kill()
            top.wait_for("NOBODY ANSWERS")
            equal(top.quit(), (NO_ANSWER, ""), "the exit code and the last output")


def test_top_prints_warnings_after_it_has_left_the_screen():
    server = TlsServer("DNS:cache.test").start()
    equal(server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383), "OK", "ADDSLOTSRANGE")
    with Top(server.tls_address, *server.options()) as top:
        top.wait_for("AT RISK")
        top.wait_for("read the warnings")
        code, rest = top.quit()
        equal((code, rest.count(WARNING)), (AT_RISK, 1), f"the exit code and the warnings in {rest!r}")


def test_a_stalled_server_still_gets_the_command_that_ends_its_pause():
    """`switch --back --takeover` relies on this when it says that nothing has changed."""
    server = Server(new_folder(), "stalled", native=True, config={"cluster-enabled": "no"}).start()
    with Connection(name_of(server), Access(), timeout_s=30 * LIMIT_FACTOR, reply_timeout_s=0.1) as connection:
        server.stop()
        os.waitpid(server.pid, os.WUNTRACED)
        for command in ("CLIENT PAUSE 600000 WRITE", "CLIENT UNPAUSE"):
            with pytest.raises(NoReply, match="timed out"):
                connection.ask(*command.split())
    server.cont()
    wait_until(lambda: "cmdstat_client|pause" in server.call("INFO", "commandstats"), "the server has run the first command")
    equal(server.call("SET", "key", "value"), "OK", "a write")


def test_a_closed_connection_is_not_opened_again():
    """The server may have been restarted, and would then get the second half of a takeover."""
    server = Server(new_folder(), "restarted", native=True, config={"cluster-enabled": "no"}).start()
    with Connection(name_of(server), Access(), timeout_s=30 * LIMIT_FACTOR) as connection:
        equal(connection.ask("PING"), "PONG", "PING")
        server.kill()
        server.start()
        for _ in range(5):  # The library notices the end only when a write fails, and reconnects at the next command.
            with pytest.raises(NoReply):
                connection.ask("SET", "key", "value")
    equal(server.call("DBSIZE"), 0, "keys in the restarted server")


if __name__ == "__main__":
    main()
