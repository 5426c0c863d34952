"""The actions of a lifecycle script, on real servers. None waits for a healthy cluster, and one without a target does nothing."""
import contextlib
import os
import re
import shutil
import signal
import time

from expect import wait_until
from guest_modules import SEARCH, UNUSUAL, through_loader
from history import now
from lifecycle_addresses import Announcements
from lifecycle_copies import DATA_FILES
from lifecycle_machines import UNPRIVILEGED, Disks, UnsyncedFiles, data_folder, reboot
from lifecycle_oracle import Loss, Survey
from lifecycle_scaling import ScalingActions
from lifecycle_script import FILES, SLOW_SCRIPT_S, STALL_LIMIT_MS
from lifecycle_sidecars import SidecarActions
from processes import new_folder, take_port
from resp import RespError, slot_of
from servers import Server

GRACE_PERIOD_S = 10  # An orchestrator kills a server that takes longer to shut down.
SLOW_SAVE_US = 1_000_000  # for each key
SLOW_LOAD_US = {"no": 1_000_000, "yes": 1_000}  # by `appendonly`: for each key of a dump, or each command of an append-only file
SAVE_LIMIT_S = 10
UNSYNCED_S = 0.5
ABSENCE_S = 6  # A primary that has restarted waits 5 s for a replica that is down.
SLOW_SCRIPT = f"#!lua\nlocal ends = os.clock() + {SLOW_SCRIPT_S} repeat until os.clock() >= ends return 1"


def happens(condition, limit_s):
    with contextlib.suppress(AssertionError):
        return wait_until(condition, "it happens", limit_s, every_s=0.1)


def delete(path):
    shutil.rmtree(path) if path.is_dir() else path.unlink(missing_ok=True)


def attempt(server, *command):
    """The reply, or None after an error."""
    with contextlib.suppress(OSError, RespError):
        return server.call(*command)


def is_primary(server):
    return (attempt(server, "ROLE") or [None])[0] == "master"


def region_of(server):
    return server.config.get("swim.region")


def last_save(server):
    """Either "ok" or "err"; None while a save is running or scheduled, or if the server does not answer."""
    info = attempt(server, "INFO", "persistence") or ""
    found = re.search(r"rdb_bgsave_in_progress:0.*rdb_last_bgsave_status:(\w+)", info, re.DOTALL)
    return found and found[1]


def is_stock_panic(log):
    """Whether this log of one process shows a server that has ended itself, as stock Valkey does.

    A replica does so if it loses its primary while it loads a dual-channel sync, and by default if it cannot write
    (replica-ignore-disk-write-errors). A primary that cannot write has to go on, unless it syncs every write.
    """
    if re.search(r"Aborting dual channel sync\n(?:.*\n){0,12}.*Short read or OOM loading DB", log):
        return True
    if "Can't recover from AOF write error when the AOF fsync policy is 'always'" in log:
        return True
    failure = "Background saving (?:error|terminated by signal)|(?:Error|Short write while) writing to the AOF file"
    roles = re.findall(rf"^\d+:([MS]) .* (?:{failure})", log, re.MULTILINE)
    return roles[-1:] == ["S"] and "Replica was unable to write command to disk" in log


def kill_group(server):
    """Its saves and rewrites end with it, as they do in a container."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(server.pid, signal.SIGKILL)


class Operator(SidecarActions, ScalingActions):
    def __init__(self, script, version, clients, copies):
        super().__init__()
        deployment = script.deployment
        self.deployment, self.version, self.clients, self.copies = deployment, version, clients, copies
        self.config = {"swim.core-stall-limit-ms": STALL_LIMIT_MS} if script.has("slow_script") else {}
        self.folder, self.servers, self.retired, self.losses = new_folder(), [], [], []
        self.cluster, self.lost_a_disk = deployment.cluster_command(), False
        self.announcements, self.disks = Announcements(deployment.announce), Disks(small=script.has("fill_disk"))
        self.log_starts = {}  # by server, while it is meant to run: the length of its log before its last start
        self.crashed, self.reaped_at = [], now()
        self.findings, self.events = [], []
        self.scripts = {}  # by server: the connection that gets the reply of its last slow script
        self.arbiters = [self.new_server({"swim.arbiter": "yes"}) for _ in range(deployment.arbiters)]
        for _ in range(deployment.data_servers()):
            self.new_server()
        self.seed = None
        self.publish_addresses()

    def new_server(self, more=None):
        number = len(self.servers) + len(self.retired)
        name, config = f"n{number}", self.deployment.config(number) | self.config | (more or {})
        server = Server(self.folder, name, config=config, version=self.version, native=False)
        server.inside = UNPRIVILEGED if os.getuid() == 0 else []
        if self.deployment.search == "yes":
            lines = server.modules if number % 2 else server.config.setdefault("loadmodule", [])
            shares_api = self.version == "8.0"  # Then all modules need the loader, or none may use it.
            lines += [through_loader(SEARCH), through_loader(UNUSUAL) if shares_api else UNUSUAL]
            server.config["swim.migratable-modules"] = "search,odd"
        self.announcements.configure(server, number)
        self.disks.attach(server)
        self.give_sidecar(server, number)
        self.servers.append(server)
        return server

    def close(self):
        self.announcements.close()
        self.disks.close()
        shutil.rmtree(self.folder)

    def publish_addresses(self):
        """Servers learn of them at their next start. A single seed stays the same server until that one is removed."""
        if self.seed not in self.servers:
            self.seed = self.servers[-1 if self.deployment.seeds == "last" else 0]
        with_data = [server for server in self.servers if server not in self.arbiters]
        seeds = {"all": self.servers, "data": with_data}.get(self.deployment.seeds, [self.seed])
        for server in self.servers:
            server.config["swim.seeds"] = ",".join(f"{s.host}:{s.port}" for s in seeds)
        self.clients.use([server.address for server in with_data])

    def running(self):
        return [server for server in self.servers if server.alive()]

    def perform(self, name, *arguments):
        """Returns the server that was chosen, if the action has a target."""
        self.reap()
        if len(arguments) < 2:
            return getattr(self, name)(*map(int, arguments))
        kind, number = arguments
        chosen = [s for s in self.running() if kind == "any" or (s not in self.arbiters and is_primary(s) == (kind == "primary"))]
        if chosen:
            getattr(self, name)(server := chosen[int(number) % len(chosen)])
            return server

    def take_down(self, servers, how, starting=()):
        """Every action that destroys a copy goes through here, so that the oracle knows what has survived."""
        before = self.copies.survey(self.servers)
        how(servers)
        self.reap()
        # A server that cannot write its state file at the start stays out of the cluster, so nobody learns of its copy.
        joining = [server for server in starting if server not in self.disks.failed - self.disks.full]
        self.losses.append(Loss(before, self.copies.survey(self.servers, joining)))
        self.launch(starting)

    def launch(self, servers):
        self.reap()
        self.revive_sidecars(servers)
        for server in servers:
            self.log_starts[server] = len(server.log())
            server.start(wait=False)
        for server in servers:
            try:
                server.wait_for_ping()
            except AssertionError:
                if server.alive() or server not in self.disks.failed:
                    raise

    def log_of_process(self, server):
        return server.log()[self.log_starts[server]:]

    def reap(self):
        """Servers that have ended by themselves are losses, too. Nobody knows what was in their memory."""
        since, self.reaped_at = self.reaped_at, now()
        if gone := [server for server in self.log_starts if not server.alive()]:
            for server in gone:
                log = self.log_of_process(server)
                could_not_start = server in self.disks.failed and "Ready to accept connections" not in log
                if not could_not_start and not is_stock_panic(log):
                    self.crashed.append(server)
            self.ended(gone)
            after = self.copies.survey(self.servers)
            self.losses.append(Loss(Survey(since, since, [copy._replace(jobs=None) for copy in after.copies]), after))

    def note_crash_report(self, server):
        log = self.log_of_process(server)
        if "BUG REPORT START" in log and not is_stock_panic(log):
            self.crashed.append(server)

    # -- ways to end servers

    def ended(self, servers):
        for server in servers:
            saved = server.wait_exit() == 0 and self.deployment.files != "none" and server not in self.disks.full
            self.copies.note_end(server, saved)
            if server in self.log_starts:
                self.note_crash_report(server)
                del self.log_starts[server]

    def by_sigterm(self, servers):
        for server in servers:
            server.process.terminate()
        self.await_end(servers)

    def by_shutdown_now(self, servers):
        for server in servers:
            attempt(server, "SHUTDOWN", "NOW")
        self.await_end(servers)

    def await_end(self, servers):
        deadline = time.monotonic() + GRACE_PERIOD_S
        while any(server.alive() for server in servers) and time.monotonic() < deadline:
            time.sleep(0.01)
        self.by_sigkill(servers)

    def by_sigkill(self, servers):
        for server in servers:
            kill_group(server)
        self.ended(servers)

    def with_machine(self, servers):
        for server in servers:
            server.kill_keeper()
            if server.alive():
                server.stop()
        self.by_sigkill(servers)

    def with_disk(self, servers):
        self.with_machine(servers)
        self.lost_a_disk = True
        for server in servers:
            self.disks.mend(server)
            for path in set(data_folder(server).iterdir()) - {server.log_path}:
                delete(path)
            self.copies.note_wiped(server)

    def by_sigterm_with_disk(self, servers):
        self.by_sigterm(servers)
        self.with_disk(servers)

    def with_data_files(self, servers):
        self.with_machine(servers)
        self.lost_a_disk = True
        for server in servers:
            self.disks.mend(server)
            for name in DATA_FILES:
                delete(data_folder(server) / name)
            self.copies.note_damaged(server)

    def with_end_of_file(self, servers):
        self.with_machine(servers)
        for server in servers:
            for path in sorted(data_folder(server).glob("appendonlydir/*.incr.aof"), key=os.path.getmtime)[-1:]:
                os.truncate(path, path.stat().st_size // 2)
            self.copies.note_damaged(server)

    # -- actions on one server

    def stop(self, server):
        self.take_down([server], self.by_sigterm)

    def stop_now(self, server):
        self.take_down([server], self.by_shutdown_now)

    def kill(self, server):
        self.take_down([server], self.by_sigkill)

    def lose(self, server):
        self.take_down([server], self.with_machine)

    def restart(self, server):
        self.take_down([server], self.by_sigkill, starting=[server])

    def wipe(self, server):
        self.take_down([server], self.with_disk, starting=[server])

    def replace(self, server):
        """As in a rollout of pods without volumes."""
        self.take_down([server], self.by_sigterm_with_disk, starting=[server])

    def erase(self, server):
        """It keeps its state file."""
        self.take_down([server], self.with_data_files, starting=[server])

    def truncate(self, server):
        self.take_down([server], self.with_end_of_file)

    def power_failure(self, server):
        """All servers are killed and start again. This one's machine reboots, and has lost the writes that it had not synced."""
        disk = UnsyncedFiles(server)
        time.sleep(UNSYNCED_S)

        def fail(servers):
            self.with_machine(servers)
            if reboot(server) and disk.roll_back():
                self.copies.note_damaged(server)

        self.take_down(self.running(), fail, starting=self.servers)

    def partial_power_cycle(self, server):
        """All servers lose power, and this one stays down."""
        self.take_down(self.running(), self.with_machine, starting=[other for other in self.servers if other is not server])

    def power_cycle_of_running(self):
        """The servers that were down before stay down."""
        running = self.running()
        self.take_down(running, self.with_machine, starting=running)

    def readdress(self, server):
        self.stop(server)
        server.port = take_port()
        self.publish_addresses()
        self.launch([server])

    def remove(self, server):
        if len(self.servers) - len(self.arbiters) < 2 and server not in self.arbiters:
            return
        self.stop(server)
        self.take_down([], lambda _: self.retire(server))

    def retire(self, server):
        self.lost_a_disk = True
        self.servers.remove(server)
        self.retired.append(server)
        self.arbiters = [arbiter for arbiter in self.arbiters if arbiter is not server]
        self.publish_addresses()

    def forget(self, server):
        node = attempt(server, self.cluster, "MYID")
        self.remove(server)
        for other in self.running()[:1] if node and server in self.retired else ():
            attempt(other, self.cluster, "FORGET", node)

    def failover(self, server):
        attempt(server, self.cluster, "FAILOVER")

    def save(self, server):
        attempt(server, "BGSAVE")

    def rewrite(self, server):
        attempt(server, "BGREWRITEAOF")

    def slow_saves(self, server):
        """This also slows down its rewrites and the full syncs that it sends, and lasts through restarts."""
        server.config["rdb-key-save-delay"] = SLOW_SAVE_US
        attempt(server, "CONFIG", "SET", "rdb-key-save-delay", SLOW_SAVE_US)

    def slow_loads(self, server):
        """From its next start on."""
        server.config["key-load-delay"] = SLOW_LOAD_US[server.settings()["appendonly"]]

    def interrupt_sync(self, server):
        """The server loses its data and misses a change of history. Then all lose power while it loads its full sync."""
        self.take_down([server], self.with_data_files)
        self.rolling_restart()
        time.sleep(ABSENCE_S)
        self.slow_loads(server)
        self.launch([server])
        if server.alive() and happens(lambda: "Loading RDB produced by" in self.log_of_process(server), SAVE_LIMIT_S):
            server.stop()
        self.power_cycle()

    def slow_script(self, server):
        """The script outlasts swim.core-stall-limit-ms, but not the threshold."""
        attempt(server, "CONFIG", "SET", "busy-reply-threshold", 0 if server.port % 2 else 60_000)
        with contextlib.suppress(OSError):
            client = server.connect(timeout_s=60)
            for key in self.copies.keys:
                if client.ask("EVAL", "#!lua\nreturn 1", 1, key) == 1:
                    client.send(["EVAL", SLOW_SCRIPT, 1, key])
                    self.scripts[server] = client
                    return

    def stale_password(self, server):
        """It cannot log in at a primary until it restarts, as after a change of the password. It stays connected for now."""
        attempt(server, "CONFIG", "SET", "masterauth", "wrong")

    def break_link(self, server):
        self.stale_password(server)
        attempt(server, "CLIENT", "KILL", "TYPE", "MASTER")

    def fail_save(self, server):
        """This affects only a save or a rewrite that is running."""
        server.kill_children()

    def fail_disk(self, server):
        """No file can be created in its folder, also after a restart. Saves, rewrites and full syncs fail, but appends do not.

        Only a server with save points answers MISCONF, so this process gets some.
        """
        self.disks.make_read_only(server)
        attempt(server, "CONFIG", "SET", "save", FILES["dumps"]["save"])
        attempt(server, "BGSAVE", "SCHEDULE")
        happens(lambda: not server.alive() or last_save(server) == "err", SAVE_LIMIT_S)

    def fill_disk(self, server):
        """Nothing fails until the server next needs room. It keeps its save points, so that it may never notice."""
        self.disks.fill(server)

    def is_out_of_cluster(self, server):
        """It still runs, but the others treat it as failed."""
        return server.alive() and "the state file cannot be written any more" in self.log_of_process(server)

    def mend(self, server):
        """As docs/recovering.md says: make room and run BGSAVE, or restart a server that could not write its state file."""
        def has_saved():
            if (outcome := last_save(server)) == "err":
                attempt(server, "BGSAVE", "SCHEDULE")
            return outcome == "ok" or not server.alive()

        was_failed = server in self.disks.failed
        self.disks.mend(server)
        if self.is_out_of_cluster(server):
            self.restart(server)
        elif was_failed or "rdb_last_bgsave_status:err" in (attempt(server, "INFO", "persistence") or ""):
            happens(has_saved, SAVE_LIMIT_S)

    def toggle_aof(self, server):
        """It appends nothing until its new file is ready."""
        if server.settings()["appendonly"] == "yes":
            with contextlib.suppress(OSError):
                server.connect().pipeline([["CONFIG", "SET", "appendonly", value] for value in ("no", "yes")])

    def dual_channel(self):
        """This lasts through restarts."""
        for server in self.servers:
            server.config["dual-channel-replication-enabled"] = "yes"
            attempt(server, "CONFIG", "SET", "dual-channel-replication-enabled", "yes")

    def short_backlog(self, server):
        attempt(server, "CONFIG", "SET", "repl-backlog-ttl", 1)

    def prefer(self, server):
        attempt(server, "CONFIG", "SET", "replica-priority", 1)

    def disconnect(self, server):
        attempt(server, "CLIENT", "KILL", "TYPE", "REPLICA" if is_primary(server) else "MASTER")

    # -- other actions

    def start(self, number):
        if down := [server for server in self.servers if not server.alive()]:
            self.launch([down[number % len(down)]])

    def start_all(self):
        self.launch([server for server in self.servers if not server.alive()])

    def mend_disk(self, number):
        if failed := [server for server in self.servers if server in self.disks.failed]:
            self.mend(failed[number % len(failed)])

    def stop_all(self):
        self.take_down(self.running(), self.by_sigterm)

    def power_cycle(self):
        self.take_down(self.running(), self.with_machine, starting=self.servers)

    def rolling_restart(self):
        for server in self.running():
            self.take_down([server], self.by_sigterm, starting=[server])

    def add(self, beside=None):
        if len(self.servers) < self.deployment.most_servers():
            self.add_in_region(beside and region_of(beside))

    def add_in_region(self, region):
        server = self.new_server({"swim.region": region} if region else {})
        self.publish_addresses()
        self.launch([server])

    def migrate(self, number):
        """Moves one subject's slot to the next primary, so that repeating the action brings it back."""
        key = self.copies.keys[number % len(self.copies.keys)]
        primaries = [server for server in self.running() if is_primary(server)] if self.deployment.shards else []
        for source, target in zip(primaries, primaries[1:] + primaries[:1]):
            if self.move_slot(key, source, target):
                return

    def move_slot(self, key, source, target):
        slot = slot_of(key)
        return attempt(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", attempt(target, "CLUSTER", "MYID"))

    def drain(self):
        """The clients remove all jobs and add no more, so that the servers have no keys."""
        filled = [server for server in self.running() if attempt(server, "DBSIZE")]
        if not self.clients.drain():
            return
        for server in filled:
            with contextlib.suppress(AssertionError, OSError):
                wait_until(lambda: attempt(server, "DBSIZE") == 0, f"{server} is empty", 1)
                self.copies.note_drained(server)

    def write(self):
        self.clients.resume()

    def repair(self):
        """Ends what the script has left broken. A server refuses writes until a failed save has succeeded."""
        self.thaw_sidecars()
        for server in self.servers:
            if server.config.pop("rdb-key-save-delay", None):
                attempt(server, "CONFIG", "SET", "rdb-key-save-delay", 0)
            server.config.pop("key-load-delay", None)
            attempt(server, "CONFIG", "SET", "masterauth", "", "key-load-delay", 0)
        for server in self.servers:
            self.mend(server)
        self.start_all()
