"""Servers under Debian's unit valkey-server@.service, with the module from the .deb."""
import contextlib

from deployment import LIMIT_S, Deployment
from expect import wait_until

FIRST_PORT = 7000
SIDECAR = "swim.sidecar /run/valkey-swim/keeper.sock"


class Units(Deployment):
    """Each unit is named after its port."""

    def __init__(self, machine, count):
        super().__init__(machine)
        self.ports = [str(FIRST_PORT + number) for number in range(count)]
        self.seeds = [f"127.0.0.1:{port}" for port in self.ports]
        self.names = " ".join(f"valkey-server@{port}" for port in self.ports)

    def configure(self, port, settings):
        self.machine.run(f"install -d -o valkey -g valkey /var/lib/valkey/{port}")
        self.machine.write(f"/etc/valkey/valkey-{port}.conf", "\n".join((
            "include /etc/valkey/valkey.conf", "include /etc/valkey/swim.conf", f"port {port}", f"dir /var/lib/valkey/{port}",
            f"pidfile /run/valkey-{port}/valkey-server.pid", f"logfile /var/log/valkey/{port}.log", "appendonly yes",
            f"cluster-announce-human-nodename {port}", f"swim.seeds {','.join(self.seeds)}", *settings, "",
        )))

    def start(self):
        self.machine.run(f"systemctl daemon-reload; systemctl reset-failed; systemctl start {self.names}")

    def status_script(self):
        return f"valkey-cli -p {FIRST_PORT} SWIM.STATUS JSON"

    def info_script(self, port):
        return f"valkey-cli -p {port} INFO swim"

    def keeper_log(self, _port):
        return self.machine.run("journalctl --unit valkey-swim-keeper")

    def start_sidecar(self):
        self.machine.run("systemctl daemon-reload; systemctl enable --now valkey-swim-keeper")

    def restart_sidecar(self):
        """INFO shows a change with a delay. After an immediate restart, it could still describe the old sidecar."""
        self.machine.run("systemctl stop valkey-swim-keeper")
        self.wait_for_sidecars("no")
        self.start_sidecar()

    def pid(self, port):
        return self.machine.run(f"systemctl show --value --property MainPID valkey-server@{port}")

    def wait_ready(self, port):
        wait_until(lambda: self.machine.succeeds(f"valkey-cli -e -p {port} SWIM.READY"), f"{port} is ready", LIMIT_S, 0.5)

    def wait_for_another(self, port, pid):
        wait_until(lambda: self.pid(port) not in (pid, "0"), f"systemd restarts {port}", LIMIT_S, 0.5)
        self.wait_ready(port)
        self.machine.run(f"systemctl reset-failed valkey-server@{port}")  # systemd allows only five starts within 10 s.

    def kill_process(self, port):
        pid = self.pid(port)
        self.machine.run(f"kill -KILL {pid}")
        self.wait_for_another(port, pid)

    def kill_container(self, port):
        """Kills the whole unit."""
        pid = self.pid(port)
        self.kill_cgroups_of(pid)
        self.wait_for_another(port, pid)

    def restart_all(self):
        for port in self.ports:
            self.machine.run(f"systemctl restart valkey-server@{port}")
            self.wait_ready(port)


@contextlib.contextmanager
def configured_units(machine, count, *settings):
    machine.run("dpkg -i /opt/valkey-swim/build/packages/valkey-swim_*.deb")
    units = Units(machine, count)
    try:
        for port in units.ports:
            units.configure(port, settings)
        yield units
    finally:
        print(machine.run(f"systemctl stop {units.names}; tail -n 25 /var/log/valkey/*.log"))
        machine.run("systemctl disable --now valkey-swim-keeper")
        machine.run("rm -rf /var/lib/valkey/* /var/log/valkey/* /etc/systemd/system/valkey-server@.service.d")
