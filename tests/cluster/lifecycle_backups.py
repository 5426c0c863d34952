"""Backups during a run of the lifecycle fuzzer. Those during the script may fail, but the one after it must have every job."""
import random
import shutil
import threading

from backups import run, single_server
from judge import Finding
from lifecycle_operator import attempt
from processes import new_folder


class Backups(threading.Thread):
    def __init__(self, operator):
        super().__init__(daemon=True)
        self.operator, self.stopping, self.findings = operator, threading.Event(), []

    def run(self):
        while not self.stopping.wait(1):
            folder = new_folder()
            try:
                run("backup", random.choice(self.operator.servers), folder, "--patience", 2, stopping=self.stopping)
            except AssertionError as crash:
                self.findings.append(Finding("backup_crashed", str(crash), []))
            shutil.rmtree(folder)

    def stop(self):
        self.stopping.set()
        if self.is_alive():
            self.join()

    def forget_lost_servers(self, server):
        """Follows the advice of the tool, and returns whether there was such a server. All others are running by now."""
        nodes = attempt(server, self.operator.cluster, "NODES") or ""
        lost = [line.split()[0] for line in nodes.splitlines() if "fail" in line.split()[2].split(",")]
        for node in lost:
            attempt(server, self.operator.cluster, "FORGET", node)
        return bool(lost)

    def check_last(self, keys):
        """The clients have stopped, and all slots are served."""
        folder, reader = new_folder(), single_server(version=self.operator.version)
        for command, server in ("backup", self.operator.running()[0]), ("restore", reader):
            done = run(command, server, folder)
            if "CLUSTER FORGET" in done.stderr.rpartition("The backup has failed")[2] and self.forget_lost_servers(server):
                done = run(command, server, folder)
            if done.returncode != 0:
                return self.findings.append(Finding("no_backup", done.stderr, []))
        for key in keys:
            served = [attempt(server, "SORT", key) for server in self.operator.running()]
            if (restored := reader.call("SORT", key)) not in served:
                self.findings.append(Finding("wrong_backup", f"{key} has {restored}, but the servers have {served}", []))
