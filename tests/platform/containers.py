"""The containers of contrib/docker/compose.yaml, started by the commands at the top of that file."""
import contextlib
import re

from deployment import LIMIT_S, Deployment
from expect import ROOT, wait_until
from instructions import commands_in

FOLDER = "/opt/valkey-swim/contrib/docker"
START, UPGRADE, AFTER_BOOT = commands_in("contrib/docker/compose.yaml")
NAMES = [f"valkey-{number}" for number in range(6)]
SERVICES = [f"{kind}-{number}" for number in range(6) for kind in ("network", "keeper", "valkey")]


class Containers(Deployment):
    def run(self, script):
        return self.machine.run(f"cd {FOLDER}\n{script}")

    def status_script(self):
        return f"cd {FOLDER}; docker compose exec valkey-0 valkey-cli SWIM.STATUS JSON"

    def info_script(self, name):
        return f"cd {FOLDER}; docker compose exec {name} valkey-cli INFO swim"

    def keeper_log(self, name):
        return self.run(f"docker compose logs {name.replace('valkey', 'keeper')}")

    def password(self):
        return self.run(". ./.env; echo $VALKEY_PASSWORD")

    def inspect(self, name, field):
        return self.run(f"docker inspect --format '{{{{{field}}}}}' $(docker compose ps --all --quiet {name})")

    def address(self, name):
        return self.inspect(name.replace("valkey", "network"), "range .NetworkSettings.Networks}}{{.IPAddress}}{{end")

    def identities(self):
        return set(self.run(f"docker compose ps --all --quiet {' '.join(SERVICES)}").split())

    def publish_names(self):
        """Docker resolves the names only for containers, but the writers run beside them. Returns the writers' seeds."""
        hosts = re.sub(r".* valkey-\d\n", "", self.machine.run("cat /etc/hosts") + "\n")
        self.machine.write("/etc/hosts", hosts + "".join(f"{self.address(name)} {name}\n" for name in NAMES))
        return [f"{name}:6379" for name in NAMES]

    def kill_container(self, name):
        pid = self.inspect(name, ".State.Pid")
        self.kill_cgroups_of(pid)
        wait_until(lambda: self.inspect(name, ".State.Pid") not in (pid, "0"), f"{name} runs again", LIMIT_S, 0.5)

    def upgrade(self):
        """A new label makes Compose replace the containers, as a new image would."""
        labels = "".join(f"  {name}: {{labels: {{upgraded: '{self.inspect(name, '.Id')}'}}}}\n" for name in SERVICES)
        self.machine.write(f"{FOLDER}/compose.override.yaml", f"services:\n{labels}")
        self.run(UPGRADE)


@contextlib.contextmanager
def composed(machine, *settings):
    containers, config = Containers(machine), "contrib/kubernetes/valkey.conf"
    original = (ROOT / config).read_text()
    machine.write(f"/opt/valkey-swim/{config}", "\n".join((original, *settings, "")))
    try:
        # valkey-swim status, the last command, succeeds only if no server is at risk.
        *start, status = START.splitlines()
        containers.run("\n".join(start))
        containers.wait_whole(3, 1)
        containers.run(status)
        yield containers
    finally:
        machine.write(f"/opt/valkey-swim/{config}", original)
        print(containers.run("docker compose logs --tail 25; docker compose down --volumes; rm -f compose.override.yaml"))
