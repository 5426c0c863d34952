"""Deployments without the module, from which the migration tests start."""
import shutil

import pytest

from harness import VERSION, Cluster, wait_until
from test_follow import ON_DISK, follows, list_of, restart_with_module

PLAIN = ON_DISK | {"cluster-enabled": "no", "swim.slots": "no", "repl-diskless-sync-delay": 0}
from_native = pytest.mark.module_only("from servers without the module to the module")
# For a test that needs another Redis than Debian's, which tools/setup installs only for the release tier.
FROM_CONDA = [
    pytest.mark.release,
    pytest.mark.skipif(not shutil.which("micromamba"), reason="declared: this Redis is tested only where micromamba installs it"),
]


def is_saving(server):
    info = server.fields("INFO", "persistence")
    return any(info[name] != "0" for name in ("rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"))


def plain_servers(count, config=None, version=None):
    """The first one is the primary. Each has the settings for its restart with the module."""
    servers = Cluster(count, config=PLAIN | (config or {}), version=version)
    for server in servers:
        server.native = True
        server.config["swim.follow"] = list_of(servers)
    servers.start()
    for replica in servers[1:]:
        replica.call("REPLICAOF", *servers[0].address)
        wait_until(lambda r=replica: follows(r, servers[0]), f"{replica} follows the primary")
    for server in servers:
        wait_until(lambda s=server: not is_saving(s), f"{server} can save and shut down")
    return servers


def migrate(server):
    """Restarts it as Valkey with the module, and waits until it replicates again."""
    server.version = VERSION
    restart_with_module(server)
    wait_until(lambda: server.replication().get("master_link_status") == "up", f"{server} has a link")
