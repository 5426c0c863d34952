#!/usr/bin/python3
"""A native cluster that is followed as replicas follow it: over TLS, with a user that has few rights. Its users are here before
the takeover, and what will be different behind it is said."""
import ssl
import subprocess

import pytest

from clusters import Cluster
from expect import VERSION
from harness import HOST, Skipped, check, equal, load_keys, main, missing_keys, wait_until
from processes import take_ports
from resp import Client, tag_of
from servers import Server
from test_addresses import certificates, has_tls
from test_follow import follow, restart_with_module, switch, wait_ready

pytestmark = [pytest.mark.module_only("from a native cluster to the module"), pytest.mark.also_on("8.0")]

SHARDS = 3
KEYS = 1_000
PASSWORD = "of-replicas"
SEVERAL_DATABASES = float(VERSION) >= 9
RIGHTS = "+psync +replconf +ping +info +client +cluster +config|set"


def native_cluster(adapt):
    """Three primaries and their replicas; `adapt` has the servers before they start."""
    cluster = Cluster(2 * SHARDS, config={"save": "3600 1"})
    for server in cluster:
        server.native = True
    adapt(cluster)
    cluster.start()
    cluster.create(replicas=1)
    load_keys(cluster.addresses, KEYS)
    cluster.wait_replicated()
    return cluster


def followed(cluster):
    """[(native primary, its replica that runs the module by now)]"""
    pairs = [(primary, replicas[0]) for primary, replicas, _ in cluster.shards()]
    for _, replica in pairs:
        restart_with_module(replica)
    return pairs


def tls_ports(cluster):
    """As far from the plain port at every server: they are configured alike."""
    distance = next(d for d in range(3_700, 8_000) if take_ports([s.port + d for s in cluster]))
    for server in cluster:
        server.tls_port = server.port + distance


def locked(folder, key):
    """The same key behind a password."""
    subprocess.run(
        ["openssl", "rsa", "-aes128", "-in", key, "-out", folder / "locked.key", "-passout", f"pass:{PASSWORD}"],
        check=True, capture_output=True,
    )  # fmt: skip
    return folder / "locked.key"


class TlsClientWithKey(Client):
    """It shows a certificate, which servers want unless they are told otherwise."""

    def __init__(self, port, config):
        super().__init__(HOST, port)
        context = ssl.create_default_context(cafile=config["tls-ca-cert-file"])
        context.load_cert_chain(config["tls-cert-file"], config["tls-key-file"])
        self._socket = context.wrap_socket(self._socket, server_hostname=HOST)


class SecureServer(Server):
    """One that speaks TLS only."""

    def settings(self):
        return super().settings() | {"port": 0, "tls-port": self.port}

    def connect(self, timeout_s=5.0):
        return TlsClientWithKey(self.port, self.config)


def of_another_authority(folder):
    folder.mkdir()
    ca, certificate, key = certificates(folder)
    return {
        "tls-ca-cert-file": ca, "tls-cert-file": certificate, "tls-key-file": key,
        "tls-client-cert-file": '""', "tls-client-key-file": '""', "tls-client-key-file-pass": '""',
    }  # fmt: skip


def test_tls():
    """All of it over TLS: looking around, following, the takeover and the way back of the old primaries."""
    def adapt(cluster):
        if not has_tls(cluster[0]):
            raise Skipped("this server was built without TLS")
        tls_ports(cluster)
        ca, certificate, key = certificates(cluster.folder)
        for server in cluster:
            server.config |= {
                "tls-port": server.tls_port, "tls-replication": "yes", "tls-ca-cert-file": ca,
                "tls-cert-file": certificate, "tls-key-file": key, "tls-client-cert-file": certificate,
                "tls-client-key-file": locked(cluster.folder, key), "tls-client-key-file-pass": PASSWORD,
                "swim.follow": '"' + ",".join(f"{s.host}:{s.tls_port}" for s in cluster) + '"',
            }  # fmt: skip

    with native_cluster(adapt) as cluster:
        expected = load_keys(cluster.addresses, KEYS, name="before")
        pairs = followed(cluster)
        followers = [replica for _, replica in pairs]
        wait_ready(followers)
        print(followers[0].call("SWIM.FOLLOW"))
        for primary, replica in pairs:
            equal(int(replica.replication()["master_port"]), primary.tls_port, f"where {replica} gets its data")
            slot = primary.nodes()[primary.id()].slots()[0]
            moved = str(replica.ask("GET", f"{{{tag_of(slot)}}}"))
            equal(moved, f"MOVED {slot} {HOST}:{primary.port}", "a redirect without TLS")
            ports = {entry[2][1] for entry in replica.call("CLUSTER", "SLOTS")}
            equal(ports, {p.port for p, _ in pairs}, "ports in CLUSTER SLOTS")
            equal({n.port for n in replica.nodes().values()}, {s.port for s in cluster}, "ports in CLUSTER NODES")

        for name, config, why in (
            ("stranger", of_another_authority(cluster.folder / "other"), "certificate verify failed"),
            ("careless", {"swim.follow": f'"{HOST}:{pairs[0][0].port}"'}, "TLS"),  # the port without it
        ):
            server = Server(cluster.folder, name, config=followers[0].config | {"tls-port": 0} | config).start()
            wait_until(lambda s=server, w=why: w in str(follow(s)["missing"]), f"{name}: {why}", 20)
            print(follow(server)["missing"])
            server.kill()

        equal(followers[0].call("SWIM.FOLLOW", "TAKEOVER"), "OK", "TAKEOVER")
        for primary, _ in pairs:
            for port in (primary.port, primary.tls_port):
                try:
                    Client(HOST, port).close()
                    check(False, f"{primary} still listens on {port}")
                except ConnectionRefusedError:
                    pass
            restart_with_module(primary)
        cluster.wait_ok(cluster.servers)
        for primary, replica in pairs:
            equal(int(primary.replication()["master_port"]), replica.tls_port, f"whom {primary} follows")
        equal(missing_keys(cluster.addresses, expected), [], "keys that are lost")
        secure = TlsClientWithKey(followers[0].tls_port, followers[0].config)
        equal(secure.call("PING"), "PONG", "PING over TLS")
        secure.close()


def test_tls_alone():
    """No server has a port without TLS."""
    cluster = Cluster(0)
    ca, certificate, key_file = certificates(cluster.folder)
    cluster.servers = [SecureServer(cluster.folder, f"n{i}", native=True) for i in range(2 * SHARDS)]
    if not has_tls(cluster[0]):
        raise Skipped("this server was built without TLS")
    for server in cluster:
        server.config = {
            "save": "3600 1", "tls-replication": "yes", "tls-cluster": "yes",
            "tls-ca-cert-file": ca, "tls-cert-file": certificate, "tls-key-file": key_file,
            "swim.follow": '"' + ",".join(f"{s.host}:{s.port}" for s in cluster) + '"',
        }  # fmt: skip
    with cluster.start():
        pairs = list(zip(cluster[:SHARDS], cluster[SHARDS:]))
        cluster.create_small([primary for primary, _ in pairs], [(replica, primary) for primary, replica in pairs])
        keys = {primary: f"{{{tag_of(primary.nodes()[primary.id()].slots()[0])}}}" for primary, _ in pairs}
        for primary, key in keys.items():
            equal(primary.call("SET", key, "there"), "OK", "SET")
        for _, replica in pairs:
            restart_with_module(replica)
        wait_ready([replica for _, replica in pairs])
        first, followers = pairs[0][1], {replica.port for _, replica in pairs}
        equal({shard["follower"] for shard in follow(first)["shards"]}, {f"{HOST}:{port}" for port in followers}, "who follows")
        wait_until(lambda: {entry[3][1] for entry in first.call("CLUSTER", "SLOTS")} == followers, "CLUSTER SLOTS names them")
        moved = str(pairs[0][1].ask("SET", keys[pairs[1][0]], 1))
        check(moved.endswith(f" {HOST}:{pairs[1][0].port}"), f"a redirect: {moved}")
        switch(cluster[0], "certificate verify failed", 3, "--tls")
        secure = ("--tls", "--cacert", ca, "--cert", certificate, "--key", key_file)
        switch(cluster[0], "The slots are here.", 1, "--takeover", *secure)
        for primary, replica in pairs:
            equal(replica.call("GET", keys[primary]), "there", "GET")
            restart_with_module(primary)
        cluster.wait_ok()
        for primary, replica in pairs:
            equal(int(primary.replication()["master_port"]), replica.port, f"whom {primary} follows")


def notes(server):
    return "\n".join(follow(server)["notes"])


def may_log_in(server, user, password):
    client = Client(*server.address)
    try:
        return client.ask("AUTH", user, password) == "OK"
    finally:
        client.close()


def test_users_and_settings():
    """Every other server has its users in a file of their own."""

    def adapt(cluster):
        user = f"repl on >{PASSWORD} {RIGHTS}"
        for index, server in enumerate(cluster):
            server.config |= {
                "primaryuser": "repl", "primaryauth": PASSWORD,
                "swim.follow": '"' + ",".join(f"{s.host}:{s.port}" for s in cluster) + '"',
            }  # fmt: skip
            if SEVERAL_DATABASES:
                server.config["cluster-databases"] = 4
            if index % 2:
                server.users = server.folder / "users.acl"
                server.users.write_text(f"user default on nopass ~* &* +@all\nuser {user}\n")
                server.config["aclfile"] = server.users
            else:
                server.users = None
                server.config["user"] = user

    with native_cluster(adapt) as cluster:
        primaries = [primary for primary, _, _ in cluster.shards()]
        for primary in primaries:
            equal(primary.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "(~x +get)"), "OK", "SETUSER")
            equal(primary.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"), "OK", "CONFIG SET")
        pairs = followed(cluster)
        followers = [replica for _, replica in pairs]
        wait_ready(followers)
        said = notes(followers[0])
        print(followers[0].call("SWIM.FOLLOW"))
        for primary in primaries:
            check(f"users of {HOST}:{primary.port} may not be read (NOPERM" in said, f"the missing right at {primary}")
        check("settings of" in said, "CONFIG GET is missing, too")

        for primary in primaries:
            equal(primary.call("ACL", "SETUSER", "repl", "+acl|list", "+config|get"), "OK", "SETUSER")
        wait_until(lambda: all(may_log_in(f, "app", "secret") for f in followers), "users are here", 30)
        differs = "maxmemory-policy is noeviction, and allkeys-lru at"
        wait_until(lambda: notes(followers[0]).count(differs) == SHARDS, "the setting is named", 30)
        print(followers[0].call("SWIM.FOLLOW"))
        said = notes(followers[0])
        equal(said.count("user repl has other passwords or rights than at"), SHARDS, "users that differ")
        for follower in followers:
            equal(f"{HOST}:{follower.port}: users that came" in said, follower.users is None, f"{follower} has them in memory")
            if follower.users:
                check("user app on" in follower.users.read_text(), f"{follower} has them in its file")
        equal(follow(followers[0])["state"], "ready", "nothing of this prevents a takeover")

        if SEVERAL_DATABASES:
            client = Client(*primaries[0].address)
            equal([client.ask("SELECT", 3), client.ask("SET", f"{{{tag_of(0)}}}", 1)], ["OK", "OK"], "a key in database 3")
            wait_until(lambda: "has keys in database 3" in str(follow(followers[0])["missing"]), "it is named", 30)
            client.call("FLUSHDB")
            client.close()
            wait_ready(followers)
        equal(followers[0].call("SWIM.FOLLOW", "TAKEOVER"), "OK", "TAKEOVER")
        check(all(may_log_in(f, "app", "secret") for f in followers), "users are here behind it")


if __name__ == "__main__":
    main()
