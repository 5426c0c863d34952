"""What tools/valkey-swim does without any Valkey server: wrong input, missing libraries, and the names in certificates."""
import contextlib
import pathlib
import socket
import ssl
import subprocess
import sys

import pytest

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
sys.path.append(str(TOOLS))
from valkey_swim.metrics.regions import region_samples  # noqa: E402
from valkey_swim.scale.plan import extra_replicas  # noqa: E402
from valkey_swim.scale.survey import Server, Shard, Survey  # noqa: E402
from valkey_swim.tls import TlsOptions, is_issued_for, make_context  # noqa: E402


def run(*words):
    return subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=60, env={})


@pytest.mark.parametrize("regions, replicas, confirming, released", [
    ("wwewwe", 3, 1, "ww"), ("weeww", 2, 0, "ew"), ("weeww", 3, 2, "e"), ("wwwe", 1, 0, "ww"),
])
def test_extra_replicas_are_taken_from_the_regions_that_can_spare_them(regions, replicas, confirming, released):
    blank = Server(**dict.fromkeys(Server._fields))
    servers = [blank._replace(id=number, region=region) for number, region in enumerate(regions)]
    shard = Shard(1, servers[0], servers, [], [])
    survey = Survey([shard], servers, {"swim.replicas": replicas, "swim.min-sync-replicas": confirming}, [], [])
    assert "".join(server.region for server in extra_replicas(survey, shard, servers)) == released


@pytest.mark.parametrize("arguments, code, message", [
    ("", 3, "required: command"),
    ("stats", 3, "invalid choice: 'stats'"),
    ("status --nonsense", 3, "unrecognized arguments: --nonsense"),
    ("status localhost", 3, "'localhost' is not host:port"),
    ("status localhost:99999", 3, "'localhost:99999' is not host:port"),
    ("status --verify-name", 3, "--verify-name needs --tls"),
    ("status --tls --cacert /no/such/file", 3, "cannot load the CA certificates from /no/such/file"),
    ("top", 3, "need a terminal"),
    ("top -i -1", 3, "'-1' is not a number of seconds"),
    ("metrics --verify-name", 2, "need --tls"),
    ("metrics --tls --verify-name --insecure", 2, "cannot be combined with --insecure"),
    ("metrics --listen :9122", 2, "':9122' is not host:port"),
    ("scale localhost:1", 3, "give --shards, --drain or both"),
    ("scale localhost:1 --shards 0", 3, "'0' is not a number from 1 to 1000"),
    ("scale localhost --shards 2", 1, "'localhost' is not host:port"),
    ("backup localhost:1", 3, "required: FOLDER"),
    ("backup localhost /no/such/folder", 1, "'localhost' is not host:port"),
    ("restore localhost:1 /no/such/folder --server /no/such/server", 1, "/no/such/server was not found"),
    ("switch", 2, "required: HOST:PORT"),
    ("switch localhost", 3, "'localhost' is not host:port"),
    ("switch localhost --tls --cert /no/such/file", 3, "cannot load the client certificate and its key from /no/such/file"),
])
def test_wrong_input_is_named(arguments, code, message):
    done = run(TOOLS / "valkey-swim", *arguments.split())
    assert message in done.stdout + done.stderr
    assert done.returncode == code


@pytest.mark.parametrize("command", ["status", "top", "metrics", "switch"])
def test_a_command_also_runs_under_its_own_name_and_through_a_link(command, tmp_path):
    (tmp_path / "check").symlink_to(TOOLS / command)
    own_name = run(tmp_path / "check", "--help").stdout
    subcommand = run(TOOLS / "valkey-swim", command, "--help").stdout
    assert own_name.startswith("usage: check ")
    assert own_name.split() == subcommand.replace(f"usage: valkey-swim {command}", "usage: check").split()


def test_a_missing_library_is_named_and_does_not_look_like_a_verdict():
    done = run(sys.executable, "-S", TOOLS / "status", "--help")  # -S hides the installed libraries.
    assert "the package is python3-redis" in done.stderr
    assert done.returncode == 3


def test_an_address_that_is_taken_is_named():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        done = run(TOOLS / "valkey-swim", "metrics", address, "--listen", address)
    assert (done.returncode, done.stderr) == (1, f"cannot listen on {address}: Address already in use\n")


def test_a_server_of_another_protocol_is_no_answer():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        command = [TOOLS / "valkey-swim", "status", f"127.0.0.1:{listener.getsockname()[1]}"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, env={}) as tool, listener.accept()[0] as peer:
            peer.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            assert "this is not a Valkey server" in tool.communicate(timeout=60)[1]
    assert tool.returncode == 3


def handshake(certificate, host, verify_name):
    """Runs a handshake in memory, and returns the certificate as the client has seen it."""
    server_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server_context.load_cert_chain(certificate)
    to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
    server = server_context.wrap_bio(to_server, to_client, server_side=True)
    client_context = make_context(TlsOptions(cacert=str(certificate), verify_name=verify_name))
    client = client_context.wrap_bio(to_client, to_server, server_hostname=host)
    for side in (client, server):
        with contextlib.suppress(ssl.SSLWantReadError):
            side.do_handshake()
    client.do_handshake()
    return client.getpeercert()


@pytest.mark.parametrize("common_name, alternatives, accepted", [
    ("a.cache.test", "", {"a.cache.test", "A.Cache.Test"}),
    ("127.0.0.1", "", set()),
    ("cache", "DNS:b.cache.test", {"b.cache.test"}),
    ("cache", "IP:127.0.0.1,IP:::1", {"cache", "127.0.0.1", "::1"}),
    ("cache", "DNS:*.cache.test", {"a.cache.test", "A.Cache.Test", "b.cache.test"}),
    ("cache", "DNS:*.test,DNS:a*.cache.test,DNS:127.0.0.1", set()),
])
def test_the_warning_comes_exactly_when_verify_name_would_refuse(common_name, alternatives, accepted, tmp_path):
    certificate = tmp_path / "certificate.pem"
    extension = ["-addext", f"subjectAltName={alternatives}"] if alternatives else []
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split()
    subprocess.run([*request, "-subj", f"/CN={common_name}", "-keyout", certificate, "-out", certificate, *extension], check=True)
    hosts = ("cache", "cache.test", "a.cache.test", "A.Cache.Test", "b.cache.test", "a.b.cache.test", "127.0.0.1", "::1", "::2")
    verified = set()
    for host in hosts:
        with contextlib.suppress(ssl.SSLCertVerificationError):
            handshake(certificate, host, verify_name=True)
            verified.add(host)
    assert verified == accepted
    assert {host for host in hosts if is_issued_for(handshake(certificate, host, verify_name=False), host)} == accepted


@pytest.mark.parametrize("is_drained, regions", [(False, ["east", "west"]), (True, ["east"])])
def test_a_drained_region_needs_no_copy(is_drained, regions):
    shard = {"id": "a", "slot_count": 16384, "home": "east", "nodes": [{"region": "east", "arbiter": False}]}
    spare = {"id": "b", "slot_count": 0, "nodes": [{"region": "west", "arbiter": False, "draining": is_drained}]}
    assert [labels["region"] for _, labels, _ in region_samples([shard, spare])] == regions
