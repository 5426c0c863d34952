"""The .deb under Debian's own unit for the server."""
import re

from expect import ROOT, check, equal, wait_until
from units import SIDECAR, configured_units
from writing import writing

SCRIPT = "/usr/local/bin/on-failover"
CALLS = "/var/lib/valkey/calls"


def test_kills_and_restarts(machine):
    with configured_units(machine, 6, "swim.shards 3") as units:
        units.start()
        units.wait_whole(3, 1)
        with writing(machine, *units.seeds) as writers:
            for fault in (units.kill_process, units.kill_container):
                fault(units.primary())
                units.wait_whole(3, 1)
                writers.survive(fault.__name__)
            units.restart_all()
            units.wait_whole(3, 1)
            writers.survive("a rolling restart")


def test_the_keeper_in_its_own_unit(machine):
    with configured_units(machine, 6, "swim.shards 3", SIDECAR) as units:
        units.start_sidecar()
        units.start()
        units.wait_whole(3, 1)
        with writing(machine, *units.seeds) as writers:
            for _ in range(2):
                units.kill_primary_beside_its_sidecar()
                units.wait_whole(3, 1)
                writers.survive("a killed unit")
                units.restart_sidecar()


def test_reconfig_script(machine):
    """The unit forbids running other programs, and the drop-in of docs/installing.md allows the script."""
    machine.write(SCRIPT, f'#!/bin/sh\necho "$@" >> {CALLS}\n')
    machine.run(f"chmod 755 {SCRIPT}")
    with configured_units(machine, 3, "swim.slots no", f"swim.sentinel-reconfig-script {SCRIPT}") as units:
        check(not machine.succeeds(f"systemctl start {units.names}"), "the servers refuse to start")
        machine.run(f"systemctl stop {units.names}; grep 'is not a file that this server may execute' /var/log/valkey/*.log")
        drop_in = re.search(r"^```ini\n(.*?)^```", (ROOT / "docs/installing.md").read_text(), re.M | re.S)[1]
        machine.write("/etc/systemd/system/valkey-server@.service.d/override.conf", drop_in)
        units.start()
        units.wait_whole(1, 2)
        old = units.primary()
        units.kill_process(old)
        units.wait_whole(1, 2)
        change = f"start 127.0.0.1 {old} 127.0.0.1 {units.primary()}"

        def calls():
            return sorted(line for line in machine.attempt(f"cat {CALLS}").stdout.splitlines() if line.endswith(change))

        wait_until(lambda: len(calls()) >= 3, "every server has run the script", 60, 0.5)
        equal(calls(), [f"mymaster {role} {change}" for role in ("leader", "observer", "observer")], "the script's arguments")


def test_every_subcommand_of_the_installed_tool(machine):
    with configured_units(machine, 4, "swim.shards 2", "swim.rebalance yes") as units:
        units.start()
        units.wait_whole(2, 1)
        address = units.seeds[0]
        cli = f"valkey-cli -c -p {units.ports[0]}"
        machine.run(f"{cli} SET key saved; valkey-swim backup {address} /var/lib/valkey/backup; {cli} SET key later")
        machine.run(f"valkey-swim scale {address} --shards 1; valkey-swim restore {address} /var/lib/valkey/backup --replace")
        equal(machine.run(f"{cli} GET key"), "saved", "the restored key")
        check(machine.run(f"valkey-swim status {address}").startswith("OK"), "the status")
        check("OK" in machine.attempt(f"TERM=xterm timeout 3 script -qfc 'valkey-swim top {address}' /dev/null").stdout, "top")
        check("swim" in machine.attempt(f"valkey-swim switch --back {address}").stdout, "the way back")
        machine.start_daemon("metrics", f"valkey-swim metrics --listen 127.0.0.1:9122 {address}")
        scrape = """python3 -c 'import urllib.request as u; print(u.urlopen("http://127.0.0.1:9122/metrics").read())'"""
        wait_until(lambda: "valkey_swim_" in machine.attempt(scrape).stdout, "the metrics are served", 30, 0.5)
        machine.run("systemctl stop metrics")
